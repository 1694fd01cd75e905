//! Reads the cold records of a batch in parallel, so that the serial `apply` does not wait for them one by one.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use bytes::Bytes;
use futures_util::future::join_all;

use crate::state::{Prefetch, State};
use crate::sys::blocking::off_runtime;
use crate::sys::environment::Blocking;

/// The threads mostly wait for the disk, so their number does not follow the cores.
const MAX_THREADS: usize = 16;
/// A thread stops after this many consecutive writes during which no read has waited.
const MAX_WARM_WRITES: usize = 4;
/// Commands up to this total size are decoded on the async thread.
const MAX_INLINE_BYTES: usize = 64 << 10;

/// Returns when the records of `commands` are cached, or have turned out to be cached already.
pub(super) async fn warm(state: &State, commands: Vec<Bytes>, blocking: &Blocking) {
    let decode = || commands.iter().flat_map(Prefetch::of).collect::<Arc<[Prefetch]>>();
    let is_small = commands.iter().map(Bytes::len).sum::<usize>() <= MAX_INLINE_BYTES;
    let writes = if is_small { decode() } else { off_runtime(decode) };
    if writes.len() < 2 {
        return;
    }

    let next = Arc::new(AtomicUsize::new(0));
    let mut threads = Vec::new();
    for _ in 0..writes.len().min(MAX_THREADS) {
        let state = state.clone();
        let writes = Arc::clone(&writes);
        let next = Arc::clone(&next);
        threads.push(blocking.spawn(move || work(&state, &writes, &next)));
    }
    join_all(threads).await;

    let prefetched = next.load(Ordering::Relaxed).min(writes.len());
    metrics::counter!("jettra_apply_prefetched_writes_total").increment(prefetched as u64);
}

fn work(state: &State, writes: &[Prefetch], next: &AtomicUsize) {
    let cold_reads = state.store().cold_reads();
    let mut warm_writes = 0;

    while warm_writes < MAX_WARM_WRITES
        && let Some(write) = writes.get(next.fetch_add(1, Ordering::Relaxed))
    {
        let before = cold_reads.count();
        write.run(state);
        warm_writes = if cold_reads.count() == before { warm_writes + 1 } else { 0 };
    }
}
