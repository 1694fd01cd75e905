//! The interface through which a transaction records the results of its scans.

use std::sync::Arc;

use super::logical::Scan;
use super::source::{Found, Items, Source};
use crate::error::Result;

/// A collection whose scans can be validated by their results instead of by the ranges that they examine.
pub trait Observable {
    /// Begins to record a collated scan; `None` if its ranges must be recorded instead. `is_narrowed` says whether the
    /// scan can avoid reading the whole collection.
    fn observe(&self, scan: &Scan, is_narrowed: &dyn Fn() -> bool) -> Option<Box<dyn Observer>>;
}

/// Records one scan.
pub trait Observer {
    /// The same documents, including the transaction's own, without a record of what is examined.
    fn source(&self) -> Arc<dyn Source>;

    /// Records whole matching documents as they are consumed. They include those that the offset skips.
    ///
    /// # Errors
    /// `too_large` if the transaction has read too much.
    fn record(self: Box<Self>, matches: Items<Found>, candidates: Candidates<'_>) -> Result<Items<Found>>;

    /// Records a scan without its matches, so that any write that leaves a document matching is a conflict. The caller
    /// must record the documents whose removal would change its result.
    fn record_unread_matches(&self);

    /// Records that the scan has failed, which any document may have caused.
    fn record_failure(&self);
}

/// The documents that can match a scan, according to its access path.
pub enum Candidates<'a> {
    Ids(Vec<&'a str>),
    Ranges,
    Collection,
}
