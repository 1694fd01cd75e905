//! The steps that surround every operation.

mod deadline;

pub use self::deadline::{Deadline, LastApplied};
