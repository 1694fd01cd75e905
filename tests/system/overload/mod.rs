//! No request takes a node down: memory totals, consensus beside heavy clients, and overload.

mod consensus;
mod memory;
mod missing_member;
mod mix;
mod requests;
mod slow_clients;
mod small_cluster;
pub mod stalls;
mod writes;
