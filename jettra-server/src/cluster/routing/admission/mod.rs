//! Admission by cost: limits the work that is ahead of a small write.
//!
//! The log is applied in order, so the leader decides about fairness before it proposes a command. It keeps only a few
//! milliseconds of estimated `apply` time in the log, and further commands wait here, where cheaper ones can pass them.
//! Nothing of this is replicated. It orders only concurrent commands, so a wrong estimate affects only latency.
//!
//! - `demand`: the tenant and the shape of a command
//! - `costs`: estimates from the measured `apply` times
//! - `queue`: the order of commands, as a pure core
//! - `usage`: the recent work and waits of each tenant
//! - `controller`: makes requests wait as the queue decides

mod controller;
mod costs;
mod demand;
mod queue;
#[cfg(test)]
mod tests;
mod usage;

pub use self::controller::{Admission, Ticket, count_rejection, missed_deadline};
pub use self::demand::Demand;
