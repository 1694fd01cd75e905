//! Standard output and standard error, for a process that must keep running if they fail.
//!
//! A closed terminal, a dead or stalled pipe reader, or a full log disk must neither stop nor block the node. Log lines
//! ([`Lines`]) and diagnostics ([`complain`]) therefore go through a bounded queue to the only thread that writes to
//! standard error. A line is dropped and counted if the queue is full, and dropped silently if the write fails. Command
//! results ([`print()`]) are written directly and block until they are read, as in any command-line tool.
//!
//! Nothing here panics, and no other code in this crate writes to either stream.

use std::io::{self, Write};
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering};
use std::sync::mpsc::{Receiver, SyncSender, sync_channel};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use parking_lot::RwLock;
use tracing_subscriber::fmt::MakeWriter;

/// The maximum number of queued lines.
const MAX_QUEUED_LINES: usize = 8 << 10;
/// The maximum number of queued bytes.
const MAX_QUEUED_BYTES: usize = 4 << 20;

/// Whether log lines are discarded. It is locked while one is queued, so that none follows [`final_error`].
static IS_LOG_CLOSED: RwLock<bool> = RwLock::new(false);

/// Standard error's queue.
struct Queue {
    lines: SyncSender<Entry>,
    /// The number of queued bytes.
    bytes: Arc<AtomicUsize>,
    /// The lines dropped because the queue was full, since the writer last reported them.
    dropped: Arc<AtomicU64>,
}

enum Entry {
    Line(Vec<u8>),
    /// A marker that the writer acknowledges once it has written all earlier entries.
    Flush(SyncSender<()>),
}

/// The queue, created on first use. Returns `None` if the writer thread cannot be started.
fn queue() -> Option<&'static Queue> {
    static QUEUE: OnceLock<Option<Queue>> = OnceLock::new();
    QUEUE
        .get_or_init(|| {
            let (lines, waiting) = sync_channel(MAX_QUEUED_LINES);
            let (bytes, dropped) = (Arc::new(AtomicUsize::new(0)), Arc::new(AtomicU64::new(0)));
            let (taken, lost) = (bytes.clone(), dropped.clone());
            let writer = std::thread::Builder::new().name("stderr".to_owned());
            writer.spawn(move || write_all(&waiting, &taken, &lost)).ok()?;
            Some(Queue { lines, bytes, dropped })
        })
        .as_ref()
}

fn write_all(waiting: &Receiver<Entry>, bytes: &AtomicUsize, dropped: &AtomicU64) {
    // Do not hold the lock between writes: a panic in another thread may need standard error.
    let mut stderr = io::stderr();
    while let Ok(entry) = waiting.recv() {
        match entry {
            Entry::Line(line) => {
                drop(stderr.write_all(&line));
                bytes.fetch_sub(line.len(), Ordering::Relaxed);
            }
            // The waiting thread may have timed out.
            Entry::Flush(done) => drop(done.try_send(())),
        }
        let lost = dropped.swap(0, Ordering::Relaxed);
        if lost > 0 {
            metrics::counter!("jettra_log_lines_dropped_total").increment(lost);
            drop(writeln!(
                stderr,
                "jettra-server: {lost} log lines were dropped because the log's reader was too slow"
            ));
        }
    }
}

/// Queues complete lines for standard error. Never blocks.
fn enqueue(line: &[u8]) {
    let Some(queue) = queue() else { return };
    let fits = queue.bytes.fetch_add(line.len(), Ordering::Relaxed) + line.len() <= MAX_QUEUED_BYTES;
    if !fits || queue.lines.try_send(Entry::Line(line.to_vec())).is_err() {
        queue.bytes.fetch_sub(line.len(), Ordering::Relaxed);
        queue.dropped.fetch_add(1, Ordering::Relaxed);
    }
}

/// Queues an error or a notice for standard error.
pub fn complain(what: impl std::fmt::Display) {
    enqueue(format!("{what}\n").as_bytes());
}

/// Reports why the process exits, and discards later log lines. Threads that are still running would otherwise push the
/// reason off the last line, where operators look for it.
pub fn final_error(what: impl std::fmt::Display) {
    *IS_LOG_CLOSED.write() = true;
    complain(what);
}

/// Writes a result and a newline to standard output. Blocks until the reader accepts them.
///
/// # Errors
/// If the write fails. A closed pipe, as after `head` has exited, is not an error.
pub fn print(result: impl std::fmt::Display) -> io::Result<()> {
    let mut stdout = io::stdout();
    match writeln!(stdout, "{result}").and_then(|()| stdout.flush()) {
        Err(e) if e.kind() == io::ErrorKind::BrokenPipe => Ok(()),
        written => written,
    }
}

/// Waits up to `limit` until the queued lines are written to standard error. Call it before the process exits.
pub fn flush(limit: Duration) {
    let Some(queue) = queue() else { return };
    let (done, written) = sync_channel(1);
    if queue.lines.try_send(Entry::Flush(done)).is_ok() {
        // On a timeout the reader has stalled, and it loses the last lines.
        written.recv_timeout(limit).ok();
    }
}

/// Installs a panic hook that reports through the queue. The default hook writes to standard error directly, so a stalled
/// pipe would block the panicking thread.
pub fn install_panic_hook() {
    std::panic::set_hook(Box::new(|panic| {
        let payload = panic.payload();
        let text = payload.downcast_ref::<&str>().copied();
        let text = text.or_else(|| payload.downcast_ref::<String>().map(String::as_str)).unwrap_or("a panic");
        let place = panic.location().map_or_else(String::new, |at| format!(" at {}:{}", at.file(), at.line()));
        let thread = std::thread::current().name().unwrap_or("<unnamed>").to_owned();
        complain(format_args!("jettra-server: the thread {thread} panicked{place}: {text}"));
        let trace = std::backtrace::Backtrace::capture();
        if trace.status() == std::backtrace::BacktraceStatus::Captured {
            complain(trace);
        }
    }));
}

/// The writer for `tracing`. It queues each event as one entry.
#[derive(Debug, Clone, Copy)]
pub struct Lines;

impl Write for Lines {
    fn write(&mut self, line: &[u8]) -> io::Result<usize> {
        let is_closed = IS_LOG_CLOSED.read();
        if !*is_closed {
            enqueue(line);
        }
        Ok(line.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

impl MakeWriter<'_> for Lines {
    type Writer = Lines;

    fn make_writer(&self) -> Lines {
        Lines
    }
}

/// Formats and prints a line, and ignores write errors. Use it to report on work that is already complete.
macro_rules! say {
    ($($text:tt)*) => { drop($crate::sys::stdio::print(format_args!($($text)*))) };
}
pub(crate) use say;
