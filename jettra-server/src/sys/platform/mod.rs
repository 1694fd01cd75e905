//! The services that differ between operating systems. Both implementations have the same functions.
//!
//! The feature `portable` selects the second one on Linux, where it can be tested.

#[cfg_attr(all(target_os = "linux", not(feature = "portable")), path = "linux/mod.rs")]
#[cfg_attr(any(not(target_os = "linux"), feature = "portable"), path = "portable/mod.rs")]
mod selected;

pub use selected::*;
