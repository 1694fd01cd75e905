//! The one way to read and the one way to write.
//!
//! An operation names its [`Need`], and each step returns the handle that the next one takes, so none can be skipped:
//!
//! ```text
//! Service::read   access, names     -> Reading   barrier                             -> Catalog
//!                                                barrier or transaction, quarantine  -> Documents
//! Service::write  access, the queue -> Writing   proposes commands, and opens the Documents that they are computed from
//! ```
//!
//! `clippy.toml` rejects the methods of `State` that [`Documents`] replaces.
//!
//! - `need`: the permissions; `read`, `write`: the two frames; `documents`: the barrier and the quarantine
//! - `transaction`: the entry into a transaction; `deadline`: the time limits of a request

mod deadline;
mod documents;
mod need;
mod read;
mod transaction;
mod write;

pub use self::deadline::{Deadline, LastApplied};
pub(super) use self::documents::{Barrier, Documents, Extent};
pub use self::need::Need;
pub(super) use self::read::{Catalog, Feed, Reading};
pub(super) use self::transaction::{in_use, was_applied};
pub(super) use self::write::Writing;
