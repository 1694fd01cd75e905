//! Decides which leases a request takes after a conflict, so that concurrent writers wait their turn.
//!
//! - `statements`: the retries of an update outside a transaction
//! - `attempts`: the lease of a transaction, from its beginning to its commit; `registry`: the open attempts
//! - `retries`: the conflicts that nodes remember for the next attempt of a transaction
//! - `turns`: the first statements whose transactions queue before they have had a conflict
//! - `shapes`: the query shape under which a command's conflicts and waits are reported

pub(super) mod attempts;
pub(super) mod registry;
mod retries;
pub(super) mod shapes;
pub(super) mod statements;
mod turns;

pub use self::attempts::receive;
pub use self::registry::Hints;
pub use self::retries::{ConflictNotice, FirstStatement, collection_hash};
pub use self::turns::FirstWrite;
