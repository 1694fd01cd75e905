//! Faults: their kinds, the plan of a seed, and their injection.
//!
//! Each effect is a function that injects the fault, waits, and heals it. It returns `None` if the fault does not
//! apply, for example because its victim is already down.

mod amnesia;
mod clocks;
mod disks;
mod failovers;
mod finale;
mod floods;
mod injection;
mod injector;
mod kinds;
mod links;
mod loads;
mod names;
mod plan;
mod processes;

pub use self::injector::Injector;
pub use self::kinds::{Effect, Phase, Selection};
pub use self::plan::{Fault, Plan};
