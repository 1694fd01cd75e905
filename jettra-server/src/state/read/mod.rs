//! How the state is read: on any thread, beside applies.
//!
//! In comes a name, an id or a position, and for what takes long a [`Pin`](super::Pin); out goes what was there at one
//! revision. Nothing here writes to a store that a node uses.
//!
//! - `documents`: one document, its versions, or all of a collection; `collection`: with its indexes, for queries;
//!   `near`: documents by ids that lie near each other; `positions`: documents by their rank; `capped`: in insertion order
//! - `system`: catalog, members, users, settings; `logins`: who is logged in; `journal`: what happened to the cluster
//! - `changes`: what changed, in log order, for those who watch
//! - `as_of`: any moment in the recovery window; `history`: the extent of that window, and sizes
//! - `backup`: what is kept outside of the cluster; `past`: how that was at an earlier moment
//! - `snapshot`: everything, as records; and a new store filled from such records

mod as_of;
mod backup;
mod capped;
mod changes;
mod collection;
mod documents;
mod history;
mod journal;
mod logins;
mod near;
mod past;
mod past_catalog;
mod positions;
mod snapshot;
mod system;

pub use as_of::AsOf;
pub use backup::Saved;
pub use capped::InsertionOrder;
pub use changes::{Changes, ChangesLimit};
pub use collection::CollectionView;
pub use documents::Doc;
pub use past::{Past, Wanted};
pub use snapshot::{Importer, Tally};
