//! `jettra-shell bench`: a load generator that measures throughput and latency.
//!
//! The load is a closed loop: each client keeps one connection, and sends its next request when it has received the previous
//! response. Requests are preformatted and response bodies are not parsed, which leaves the CPU to colocated nodes.
//!
//! With `--workload`, the load is a long stream of bulk writes instead. A row every few seconds reports the throughput and
//! each node's memory and disk usage.

mod closed_loop;
mod connection;
mod options;
mod response;
mod run;
mod sizes;
mod target;
mod workload;

pub use options::BenchOptions;
pub use run::run;
