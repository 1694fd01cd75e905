//! Tracks how far a scan was consumed, so that a transaction does not depend on the rest.

use std::sync::Arc;

use parking_lot::Mutex;

use super::work::{RecordRange, TransactionState};
use crate::error::{Cause, Result};
use crate::query::source::Items;

/// A scan that records how far it was read: when it is dropped, or when the transaction commits.
pub(super) struct RecordedScan<T> {
    items: Items<T>,
    progress: Arc<Mutex<Progress<T>>>,
    record: Arc<RecordRange>,
}

enum Progress<T> {
    /// Nothing has been read since the last record.
    Recorded,
    At(T),
    End,
}

impl<T: Send + 'static> RecordedScan<T> {
    /// `note` records the scan up to an item, or all of it.
    pub fn new(
        items: Items<T>,
        work: &Mutex<TransactionState>,
        note: impl Fn(Option<&T>) + Send + Sync + 'static,
    ) -> Self {
        let progress = Arc::new(Mutex::new(Progress::Recorded));
        let shared = progress.clone();
        let record: Arc<RecordRange> =
            Arc::new(move || match std::mem::replace(&mut *shared.lock(), Progress::Recorded) {
                Progress::Recorded => {}
                Progress::At(last) => note(Some(&last)),
                Progress::End => note(None),
            });
        work.lock().add_open_scan(Arc::downgrade(&record));
        RecordedScan { items, progress, record }
    }
}

impl<T: Clone> Iterator for RecordedScan<T> {
    type Item = Result<T>;

    fn next(&mut self) -> Option<Self::Item> {
        let next = self.items.next();
        *self.progress.lock() = match &next {
            Some(Ok(item)) => Progress::At(item.clone()),
            // The statement starts again, and records its reads then.
            Some(Err(error)) if error.has_cause(Cause::NeedsThread) => Progress::Recorded,
            Some(Err(_)) | None => Progress::End,
        };
        next
    }
}

impl<T> Drop for RecordedScan<T> {
    fn drop(&mut self) {
        (self.record)();
    }
}
