//! Advisory leases on the leader, with which a write that lost a conflict succeeds on its next attempt.
//!
//! While a lease is held, other writes to its documents wait before they are proposed. Leases provide only progress:
//! `apply` validates every command regardless. They are not replicated, and losing one costs its holder a retry.
//!
//! - `claims`: the documents of a lease or a command
//! - `inserts`: the inserts that pass a lease on the results of queries
//! - `table`: the order of leases and writes, as a pure core
//! - `gate`: waiting and expiry on the leader
//! - `requester`: acquires and releases a lease from any node

mod claims;
mod gate;
mod inserts;
mod requester;
mod table;
#[cfg(test)]
mod tests;

pub use self::claims::Claims;
pub use self::gate::{Gate, MAX_TERM};
pub use self::requester::{Lease, Leases};
pub use self::table::LeaseId;
