//! Membership changes under load. Each test checks the response, the members that every node shows afterwards, and that
//! writes continue. A dry run precedes each change, and the two must agree.

mod joins;
mod late_stop;
mod leaving;
mod moves;
mod pausing;
mod refusals;
mod replicas;
mod story;
