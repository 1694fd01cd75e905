//! What is asked of documents: filters, orders and pipelines over one view at one revision. Pure: no async, no network.
//!
//! - [`source`]: what is read: the documents and indexes of a collection at one revision
//! - `bounds`: what of an index a condition needs
//! - `plan`: which index serves a query, and why not the others
//! - `find`: running it; `cursor`: where the next page begins; `explain`: what it did, for people
//! - `locate`: the plan of an update that `apply` evaluates
//! - [`budget`]: the memory and time of one request
//! - `aggregate`: pipelines
//! - `view`: the state as such a source
//! - [`collections`]: what pipelines and statements read

pub mod aggregate;
mod bounds;
pub mod budget;
pub mod collections;
mod cursor;
mod explain;
mod find;
mod locate;
#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod model;
mod plan;
pub mod source;
#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests;
mod view;

pub use budget::Budget;
pub use collections::Collections;
pub use cursor::Cursor;
pub use explain::explain;
pub use find::{Find, count, exists, find};
pub use locate::locate;
pub use view::{Database, Held, Pinned, Sources};
