//! Leader priority, zones and the replacement of dead voters.

mod api;
mod priority;
mod replacement;
mod spread;
mod steps;
