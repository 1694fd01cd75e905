//! The unconsumed parts of a parallel scan. Their ranges are adjacent, and cover the rest of the scan at all times.

use std::collections::VecDeque;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::time::{Duration, Instant};

use parking_lot::{Condvar, Mutex, MutexGuard};

use super::{Chunk, Cores, Screen, Screened, screened};
use crate::storage::{ChunkLimit, Pair, Result, Scan, Store};

/// The intended size of a part.
const PART_BYTES: usize = 512 << 10;
/// A part that turns out larger is cut after this much.
const PART_LIMIT: ChunkLimit = ChunkLimit { pairs: 8_192, bytes: 2 * PART_BYTES };
/// The parts that may be read ahead for each thread of a scan. Large values reduce their number.
const PARTS_PER_THREAD: usize = 4;
/// After this time the rest of a chunk is left to the consumer, which checks for cancellation between pairs.
const MAX_SCREENING: Duration = Duration::from_millis(50);
const PAIRS_PER_TIME_CHECK: usize = 16;
/// If the consumer pauses this long, the workers discard their results and exit, so an idle cursor holds neither.
const MAX_PAUSE: Duration = Duration::from_millis(100);

type Range = Scan<Arc<Store>>;

pub(super) struct Parts {
    queue: Mutex<Queue>,
    changed: Condvar,
    screen: Option<Screen>,
    is_closed: AtomicBool,
}

#[derive(Default)]
struct Queue {
    parts: VecDeque<Part>,
    last_id: u64,
    /// The part for which the engine has not been asked for split keys.
    unsplit: u64,
    /// The number of parts that are running or done, and the size of the latter.
    started: usize,
    done_bytes: usize,
    workers: usize,
    /// Whether the consumer is inside [`Parts::take_first`].
    is_awaited: bool,
}

struct Part {
    id: u64,
    range: Range,
    progress: Progress,
}

enum Progress {
    Unread,
    Running,
    Done { chunk: Result<Chunk>, bytes: usize },
}

impl Queue {
    /// The position of the first unread part, unless enough has been read ahead.
    fn next_unread(&self) -> Option<usize> {
        let position = self.parts.iter().position(|part| matches!(part.progress, Progress::Unread))?;
        let window = PARTS_PER_THREAD * (self.workers + 1);
        (position == 0 || (self.started < window && self.done_bytes < window * PART_BYTES)).then_some(position)
    }

    /// Ends a part at `key`, and queues its remainder. Returns the shortened range.
    fn cut(&mut self, id: u64, key: &[u8]) -> Option<&Range> {
        let position = self.parts.iter().position(|part| part.id == id)?;
        let range = self.parts[position].range.split_after(key);

        self.last_id += 1;
        if self.unsplit == id {
            self.unsplit = self.last_id;
        }
        self.parts.insert(position + 1, Part { id: self.last_id, range, progress: Progress::Unread });
        Some(&self.parts[position].range)
    }

    fn discard_results(&mut self) {
        for part in self.parts.iter_mut().filter(|part| matches!(part.progress, Progress::Done { .. })) {
            part.progress = Progress::Unread;
            self.started -= 1;
        }
        self.done_bytes = 0;
    }
}

impl Parts {
    pub fn new(range: Range, screen: Option<Screen>) -> Arc<Parts> {
        let parts = [Part { id: 0, range, progress: Progress::Unread }].into();
        let queue = Mutex::new(Queue { parts, ..Queue::default() });
        Arc::new(Parts { queue, changed: Condvar::new(), screen, is_closed: AtomicBool::new(false) })
    }

    /// The next chunk for the consumer, which works on other parts while a worker has the first one.
    pub fn take_first(&self) -> Option<Result<Chunk>> {
        let mut queue = self.queue.lock();
        queue.is_awaited = true;
        while !queue.parts.is_empty() {
            let first = queue.parts.pop_front_if(|part| matches!(part.progress, Progress::Done { .. }));
            if let Some(Part { range, progress: Progress::Done { chunk, bytes }, .. }) = first {
                debug_assert!(queue.parts.front().is_none_or(|next| range.is_followed_by(&next.range)));
                queue.started -= 1;
                queue.done_bytes -= bytes;
                queue.is_awaited = false;
                self.changed.notify_all();
                return Some(chunk);
            }

            match queue.next_unread() {
                Some(position) => {
                    self.run(&mut queue, position).unwrap_or_else(|panic| std::panic::resume_unwind(panic))
                }
                None => self.changed.wait(&mut queue),
            }
        }
        debug_assert_eq!((queue.started, queue.done_bytes), (0, 0));
        None
    }

    /// The loop of a worker.
    pub fn serve(&self, cores: &Cores) {
        let mut queue = self.queue.lock();
        queue.workers += 1;
        while !self.is_closed.load(Relaxed) {
            if let Some(position) = queue.next_unread()
                && let Some(_core) = cores.try_activate()
            {
                if self.run(&mut queue, position).is_err() {
                    break;
                }
            } else if self.changed.wait_for(&mut queue, MAX_PAUSE).timed_out() && !queue.is_awaited {
                break;
            }
        }
        queue.workers -= 1;
        queue.discard_results();
    }

    /// Makes the workers exit.
    pub fn close(&self) {
        let _queue = self.queue.lock();
        self.is_closed.store(true, Relaxed);
        self.changed.notify_all();
    }

    /// Reads and screens a part outside the lock. After a panic the part is unread again, so that no row is lost.
    fn run(&self, queue: &mut MutexGuard<'_, Queue>, position: usize) -> std::thread::Result<()> {
        let id = queue.parts[position].id;
        let range = queue.parts[position].range.clone();
        let is_unsplit = queue.unsplit == id;
        queue.parts[position].progress = Progress::Running;
        queue.started += 1;

        let work = || {
            let pairs = self.read(id, range, is_unsplit);
            let bytes = pairs.iter().flatten().map(|(key, value)| key.len() + value.len()).sum::<usize>();
            (pairs.map(|pairs| self.apply_screen(pairs)), bytes)
        };
        let (progress, result) = match MutexGuard::unlocked(queue, || catch_unwind(AssertUnwindSafe(work))) {
            Ok((chunk, bytes)) => {
                queue.done_bytes += bytes;
                (Progress::Done { chunk, bytes }, Ok(()))
            }
            Err(panic) => {
                queue.started -= 1;
                (Progress::Unread, Err(panic))
            }
        };

        if let Some(part) = queue.parts.iter_mut().find(|part| part.id == id) {
            part.progress = progress;
        }
        self.changed.notify_all();
        result
    }

    /// Reads one chunk, and offers the rest of the range to other threads as early as possible.
    fn read(&self, id: u64, mut range: Range, is_unsplit: bool) -> Result<Vec<Pair>> {
        if is_unsplit {
            let keys = range.split_keys(PART_BYTES)?;
            let mut queue = self.queue.lock();
            for key in keys.iter().rev() {
                range = queue.cut(id, key).cloned().unwrap_or(range);
            }
            self.changed.notify_all();
        }

        let pairs = range.read(PART_LIMIT)?;
        if let Some((last, _)) = pairs.last().filter(|_| PART_LIMIT.is_reached_by(&pairs)) {
            self.queue.lock().cut(id, last);
            self.changed.notify_all();
        }
        Ok(pairs)
    }

    fn apply_screen(&self, pairs: Vec<Pair>) -> Chunk {
        let mut rest = pairs.into_iter();
        let mut items = Vec::new();
        let started = Instant::now();

        while self.screen.is_some()
            && rest.len() > 0
            && !self.is_closed.load(Relaxed)
            && started.elapsed() < MAX_SCREENING
        {
            for pair in rest.by_ref().take(PAIRS_PER_TIME_CHECK) {
                match (screened(pair, self.screen.as_ref()), items.last_mut()) {
                    (Screened::Rejected { bytes: more, .. }, Some(Screened::Rejected { count, bytes })) => {
                        *count += 1;
                        *bytes += more;
                    }
                    (item, _) => items.push(item),
                }
            }
        }
        Chunk { screened: items.into_iter(), rest }
    }
}
