//! Reads skip the unapplied entries that cannot change their result, and no others.
//!
//! - `cases`: the data, and pairs of a write and a read that it changes
//! - `linearizable`: races each pair with `apply` delayed at random
//! - `stalled`: what a node serves while its `apply` stands still

mod cases;
mod linearizable;
mod stalled;
