//! Support for restoring a dump of a whole MongoDB server, and for comparing the result.
//!
//! - `users`: the users and roles in a dump; `old_indexes`: the index specifications of old servers
//! - `oplog`: `applyOps`; `diff`: the updates in its entries
//! - `hash`: `dbHash`
//! - `nested`: runs the ordinary commands of which these consist

mod diff;
mod hash;
mod nested;
mod old_indexes;
mod oplog;
mod users;

pub use self::hash::db_hash;
pub use self::old_indexes::upgrade_index;
pub use self::oplog::apply_ops;
pub use self::users::{merge_users, reject_users};
