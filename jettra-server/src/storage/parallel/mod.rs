//! Long scans on several cores.
//!
//! The rest of the key range is cut into parts, which the consumer and its worker threads read and screen concurrently.
//! The consumer receives them in key order, so its results and errors are those of a sequential scan.
//!
//! - `parts`: the queue of parts, and the work on one
//! - `cores`: which cores are idle

mod cores;
mod parts;
#[cfg(test)]
mod tests;

use std::sync::Arc;
use std::thread::JoinHandle;

pub use self::cores::{CorePermit, Cores};
use self::parts::Parts;
use super::{Pair, Result, Scan, Store};

/// A scan starts workers after this many chunks. The delay doubles whenever its consumer has paused.
const FIRST_DELAY: usize = 8;
const MAX_DELAY: usize = 256;

/// Decides on any thread whether a value is wanted. `None` leaves the decision, and any error, to the consumer.
pub type Screen = Arc<dyn Fn(&[u8]) -> Option<bool> + Send + Sync>;

/// An item of a scan after its [`Screen`].
#[derive(Debug, PartialEq, Eq)]
pub enum Screened<T> {
    Undecided(T),
    Accepted(T),
    /// Consecutive unwanted items, and their total size.
    Rejected {
        count: usize,
        bytes: usize,
    },
}

impl<T> Screened<T> {
    #[inline]
    pub fn map<U>(self, convert: impl FnOnce(T) -> U) -> Screened<U> {
        match self {
            Screened::Undecided(item) => Screened::Undecided(convert(item)),
            Screened::Accepted(item) => Screened::Accepted(convert(item)),
            Screened::Rejected { count, bytes } => Screened::Rejected { count, bytes },
        }
    }
}

fn screened(pair: Pair, screen: Option<&Screen>) -> Screened<Pair> {
    match screen.and_then(|screen| screen(&pair.1)) {
        None => Screened::Undecided(pair),
        Some(true) => Screened::Accepted(pair),
        Some(false) => Screened::Rejected { count: 1, bytes: pair.1.len() },
    }
}

/// Consecutive pairs, of which the first ones have been screened.
#[derive(Default)]
struct Chunk {
    screened: std::vec::IntoIter<Screened<Pair>>,
    rest: std::vec::IntoIter<Pair>,
}

/// The pairs of a scan, in its order. It ends after the first error.
pub struct ParallelScan {
    scan: Scan<Arc<Store>>,
    /// May be replaced before the first item is taken.
    pub screen: Option<Screen>,
    current: Chunk,
    /// Continues in place of `scan` once a worker has been available.
    parts: Option<Arc<Parts>>,
    workers: Vec<JoinHandle<()>>,
    /// The chunks since the start or the last pause, and how many of them precede the workers.
    chunks: usize,
    delay: usize,
}

impl ParallelScan {
    /// Takes over a scan that has not started.
    pub fn new(scan: Scan<Arc<Store>>, screen: Option<Screen>) -> Self {
        let current = Chunk::default();
        ParallelScan { scan, screen, current, parts: None, workers: Vec::new(), chunks: 0, delay: FIRST_DELAY }
    }

    fn next_chunk(&mut self) -> Option<Result<Chunk>> {
        if self.scan.ended {
            return None;
        }
        if self.workers.iter().any(JoinHandle::is_finished) {
            self.workers.retain(|worker| !worker.is_finished());
            self.chunks = 0;
            self.delay = (2 * self.delay).min(MAX_DELAY);
        }
        self.chunks += 1;
        // Passing cached pairs from one core to another costs about as much as reading them.
        let has_work = self.screen.is_some() || !self.scan.fits_cache;
        if has_work && self.chunks > self.delay && self.workers.len() < Cores::MAX_WORKERS {
            self.add_worker();
        }

        let Some(parts) = &self.parts else {
            return Some(self.scan.next_chunk()?.map(|pairs| Chunk { rest: pairs.into_iter(), ..Chunk::default() }));
        };
        let chunk = parts.take_first();
        if !matches!(chunk, Some(Ok(_))) {
            self.end();
        }
        chunk
    }

    fn add_worker(&mut self) {
        let store = self.scan.store.clone();
        let Some(permit) = store.cores.try_add_worker() else { return };
        let parts = self.parts.get_or_insert_with(|| Parts::new(self.scan.clone(), self.screen.clone())).clone();

        // The consumer does all of the work if no thread can be started.
        let worker = std::thread::Builder::new().name("scan".to_owned()).spawn(move || {
            parts.serve(&store.cores);
            drop(permit);
        });
        self.workers.extend(worker.ok());
    }

    /// Waits until the workers have released the store.
    fn end(&mut self) {
        self.scan.ended = true;
        if let Some(parts) = self.parts.take() {
            parts.close();
        }
        self.workers.drain(..).for_each(|worker| drop(worker.join()));
    }
}

impl Iterator for ParallelScan {
    type Item = Result<Screened<Pair>>;

    fn next(&mut self) -> Option<Self::Item> {
        loop {
            if let Some(item) = self.current.screened.next() {
                return Some(Ok(item));
            }
            if let Some(pair) = self.current.rest.next() {
                return Some(Ok(screened(pair, self.screen.as_ref())));
            }
            match self.next_chunk()? {
                Ok(chunk) => self.current = chunk,
                Err(error) => return Some(Err(error)),
            }
        }
    }
}

impl Drop for ParallelScan {
    fn drop(&mut self) {
        self.end();
    }
}
