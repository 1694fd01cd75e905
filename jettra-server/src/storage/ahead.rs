//! A long scan on two processors: one thread reads the next chunk while another looks at the last one. Reading is half of a query's work.

use std::collections::VecDeque;
use std::sync::mpsc::{Receiver, sync_channel};
use std::sync::{Arc, LazyLock};
use std::thread::JoinHandle;

use tokio::sync::Semaphore;

use super::{Pair, Result, Scan, Store};

/// A scan that has taken so many chunks is long enough to be worth a thread.
const LONG: usize = 12;

/// Threads that read ahead. More of them would find no processor free.
static THREADS: LazyLock<Semaphore> =
    LazyLock::new(|| Semaphore::new(std::thread::available_parallelism().map_or(0, |count| count.get() / 2)));

/// The pairs of a scan; no more than two chunks are read before they are asked for.
pub struct ReadAhead {
    scan: Scan<Arc<Store>>,
    chunks: usize,
    fetched: VecDeque<Pair>,
    /// Goes on in the place of `scan`.
    reader: Option<Reader>,
}

struct Reader {
    chunks: Receiver<Result<Vec<Pair>>>,
    thread: JoinHandle<()>,
}

impl Reader {
    fn start(scan: &Scan<Arc<Store>>) -> Option<Reader> {
        let (permit, mut scan) = (THREADS.try_acquire().ok()?, scan.clone());
        let (sender, chunks) = sync_channel(1);
        let thread = std::thread::Builder::new().name("read-ahead".to_owned()).spawn(move || {
            while scan.next_chunk().is_some_and(|chunk| sender.send(chunk).is_ok()) {}
            drop(permit);
        });
        Some(Reader { chunks, thread: thread.ok()? })
    }

    /// Waits until it has let go of the store.
    fn end(self) -> std::thread::Result<()> {
        drop(self.chunks);
        self.thread.join()
    }
}

impl ReadAhead {
    /// Of a scan that has not begun.
    pub fn new(scan: Scan<Arc<Store>>) -> Self {
        ReadAhead { scan, chunks: 0, fetched: VecDeque::new(), reader: None }
    }

    fn next_chunk(&mut self) -> Option<Result<Vec<Pair>>> {
        self.chunks += 1;
        if self.chunks > LONG && self.reader.is_none() && !self.scan.ended {
            self.reader = Reader::start(&self.scan);
        }
        let Some(reader) = &self.reader else { return self.scan.next_chunk() };
        if let Ok(chunk) = reader.chunks.recv() {
            return Some(chunk);
        }
        self.scan.ended = true;
        // A thread that has died must not pass for the end of the pairs.
        self.reader.take()?.end().unwrap_or_else(|panic| std::panic::resume_unwind(panic));
        None
    }
}

impl Iterator for ReadAhead {
    type Item = Result<Pair>;

    fn next(&mut self) -> Option<Self::Item> {
        if self.fetched.is_empty() {
            match self.next_chunk()? {
                Ok(chunk) => self.fetched = chunk.into(),
                Err(error) => return Some(Err(error)),
            }
        }
        self.fetched.pop_front().map(Ok)
    }
}

impl Drop for ReadAhead {
    fn drop(&mut self) {
        // Nobody wants what it could have failed to read.
        drop(self.reader.take().map(Reader::end));
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use std::ops::Bound::Unbounded;

    use super::*;
    use crate::storage::{Batch, Order};

    #[test]
    fn it_gives_what_the_scan_gives_and_leaves_no_thread_behind() {
        // Whatever the machine has, and other tests take.
        THREADS.add_permits(64);
        let (store, mut batch) = (Arc::new(Store::in_memory()), Batch::default());
        (0..20_000u32).for_each(|n| batch.put(n.to_be_bytes(), "v".into()));
        store.apply(batch).unwrap();
        for order in [Order::Ascending, Order::Descending] {
            let scan = || Scan::new(Arc::clone(&store), Unbounded, Unbounded, order);
            let mut whole = ReadAhead::new(scan());
            assert!(whole.by_ref().map(Result::unwrap).eq(scan().map(Result::unwrap)));
            assert!(whole.next().is_none());
            let mut given_up = ReadAhead::new(scan());
            assert!(given_up.nth(14_000).is_some() && given_up.reader.is_some());
        }
        assert_eq!(Arc::strong_count(&store), 1);
    }
}
