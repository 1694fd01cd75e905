//! Sizes the slices into which a job divides its steps while other clients write.
//!
//! A small write waits for the entry ahead of it, so a slice is a few milliseconds of work. The job waits for the commit
//! of each slice, so slices grow with the time that a commit takes.

use std::time::Duration;

use super::StepSize;
use crate::cluster::Cluster;
use crate::document::IndexDefinition;
use crate::error::Result;
use crate::service::context::Namespace;

/// The `apply` time of a slice on a fast network and disk.
const MIN_WORK: Duration = Duration::from_millis(4);
/// The `apply` time of a slice as a multiple of the commit latency.
const WORK_PER_LATENCY: u32 = 2;

/// Estimates of the `apply` time in nanoseconds.
const DOCUMENT_NS: usize = 8_000;
const INDEX_ENTRY_NS: usize = 4_000;
const BYTE_NS: usize = 16;
/// For an index that may have an entry for each word or field.
const DENSE_INDEX_BYTE_NS: usize = 150;

/// The limits of the next slice of inserts into a collection; `None` while no small write would wait for it.
pub fn slice_size(cluster: &Cluster, (db, col): &Namespace) -> Result<Option<StepSize>> {
    let consensus = cluster.consensus()?;
    let state = consensus.state();
    // The clock of a follower may differ from cluster time by seconds.
    if !state.expects_small_writes(state.time_ms()) {
        return Ok(None);
    }

    let indexes = state.indexes(db, col);
    let dense = indexes.iter().filter(|(index, _)| is_dense(&index.definition)).count();
    Ok(Some(size_for(consensus.commit_latency(), indexes.len(), dense)))
}

/// Whether an index may have an entry for each word or field of a document.
pub fn is_dense(definition: &IndexDefinition) -> bool {
    definition.keys.is_empty() && definition.vector().is_none()
}

fn size_for(commit_latency: Duration, indexes: usize, dense_indexes: usize) -> StepSize {
    let work_ns = MIN_WORK.max(WORK_PER_LATENCY * commit_latency).as_nanos() as usize;
    let documents = work_ns / (DOCUMENT_NS + indexes * INDEX_ENTRY_NS);
    let bytes = work_ns / (BYTE_NS + dense_indexes * DENSE_INDEX_BYTE_NS);
    StepSize::new(documents.max(1), bytes)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn slices_shrink_with_indexes_and_grow_with_the_latency() {
        let documents = |latency_ms, indexes, dense| {
            size_for(Duration::from_millis(latency_ms), indexes, dense).fitting(std::iter::repeat_n(400, 5_000))
        };
        assert_eq!(documents(1, 1, 0), 333);
        assert!(documents(1, 8, 0) < 200);
        assert!(documents(1, 1, 1) < 100);
        assert_eq!(documents(60, 1, 0), 5_000);
    }
}
