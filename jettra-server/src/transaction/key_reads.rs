//! Records the reads behind the unique checks of statements.
//!
//! The commit checks only the final keys. That also covers an earlier statement, unless a later one removes the
//! duplicate that it would have met. A later statement can do so by releasing:
//!
//! - a key that the transaction took. Its absence in other documents becomes a read.
//! - a key that a concurrent write has given to a document. The indexed fields of that document become a read.
//! - a key in an index that is newer than the snapshot. The definitions of the indexes become a read.

use bytes::Bytes;

use super::reads::Read;
use super::session::{Session, failed};
use super::writes::Transition;
use crate::error::Result;
use crate::state::{CollectionView, Definition, Index};

impl Session {
    /// Records the reads for a successful statement, whose writes follow the first `count`.
    pub(super) fn record_key_checks(&self, count: usize) -> Result<()> {
        let writes = self.work.lock().writes.transitions(count);
        for write in &writes {
            let (db, col) = &write.place;
            let snapshot = self.state.collection_at(db, col.as_str(), &self.pin);
            let has_others = write.previous.is_some() || self.work.lock().writes.count_in(&write.place) > 1;
            let indexes = snapshot.indexes().iter();
            let mut unique =
                indexes.filter(|index| index.is_ready() && index.definition.rejects_duplicates()).peekable();
            if !has_others && unique.peek().is_none() {
                continue;
            }

            let stored = snapshot.document(&write.id).map_err(failed)?;
            let may_release = write.previous.is_some() || stored.is_some();
            if has_others && may_release {
                self.use_definition(&write.place, &snapshot, Definition::EnforcedIndexes);
            }
            for index in unique {
                self.record_released_keys(&snapshot, index, write, stored.as_ref())?;
                self.record_inputs(&snapshot, index, write, stored.as_ref())?;
            }
        }
        Ok(())
    }

    fn record_released_keys(
        &self,
        snapshot: &CollectionView,
        index: &Index,
        write: &Transition,
        stored: Option<&Bytes>,
    ) -> Result<()> {
        let Some(Some(previous)) = &write.previous else { return Ok(()) };

        // The transaction did not take the keys that the document has in the snapshot.
        let mut released = index.definition.keys_of(previous).unwrap_or_default();
        for body in write.body.iter().chain(stored) {
            let keys = index.definition.keys_of(body).unwrap_or_default();
            released.retain(|key| keys.binary_search(key).is_err());
        }

        for key in released {
            let from = hex::encode(&key);
            let to = format!("{from}00");
            let read = Read::Keys(index.id.0, (from, Some(to)));
            self.work.lock().record(&write.place, || snapshot.mark(), |reads| reads.read_in_scan(read))?;
        }
        Ok(())
    }

    fn record_inputs(
        &self,
        snapshot: &CollectionView,
        index: &Index,
        write: &Transition,
        stored: Option<&Bytes>,
    ) -> Result<()> {
        let model = index.definition.model;
        let paths = index.definition.input_paths();
        let digest = |body: &Bytes| paths.digest(model.value(body));
        let old = write.previous.as_ref().map_or(stored, Option::as_ref);
        if old.zip(write.body.as_ref()).is_some_and(|(old, new)| digest(old) == digest(new)) {
            return Ok(());
        }

        // A single change leads directly to the final keys, so it may still be merged with concurrent writes.
        let mut work = self.work.lock();
        let Some(first) = work.key_changes.get_mut(&index.id.0).map(Option::take) else {
            work.key_changes.insert(index.id.0, Some(write.id.clone()));
            return Ok(());
        };
        drop(work);

        let observe = |id: &str, body: &Bytes| {
            self.work.lock().record(
                &write.place,
                || snapshot.mark(),
                |reads| reads.observe(id, model.value(body), &paths),
            );
        };
        if let Some(id) = first
            && let Some(body) = snapshot.document(&id).map_err(failed)?
        {
            observe(&id, &body);
        }
        if let Some(body) = stored {
            observe(&write.id, body);
        }
        Ok(())
    }
}
