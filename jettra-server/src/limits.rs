//! Fixed limits and timeouts that users notice or that several modules depend on.
//!
//! `docs/reference/limits.md` lists them for users. Configurable limits are in [`crate::config`] and the cluster settings.

use std::sync::LazyLock;
use std::time::Duration;

/// `timeout`, divided by the environment variable `TEST_TIMEOUT_DIVISOR` in a debug build. It lets a test reach a fixed
/// timeout without waiting for it in full.
pub fn shortened_in_tests(timeout: Duration) -> Duration {
    static DIVISOR: LazyLock<Option<u32>> = LazyLock::new(|| std::env::var("TEST_TIMEOUT_DIVISOR").ok()?.parse().ok());
    DIVISOR.filter(|_| cfg!(debug_assertions)).and_then(|divisor| timeout.checked_div(divisor)).unwrap_or(timeout)
}

/// How long a node's stopping takes altogether. Operators are promised 5 s, so the exit has to fit in, too.
pub const STOP: Duration = Duration::from_millis(4_500);
/// Of that, how long requests under way have to finish once the node stops; the rest is for handing over and the disk.
pub const REQUESTS_FINISH: Duration = Duration::from_millis(1_500);
/// When the process ends although the node has not stopped.
pub const EXIT: Duration = Duration::from_millis(4_700);
/// What operators are promised for the end of a node.
#[cfg(test)]
pub const STOP_PROMISED: Duration = Duration::from_secs(5);

/// How long one round of a leader with its majority may take that confirms a read.
pub const LEADER_ROUND: Duration = Duration::from_secs(2);
/// How long confirming the leader may take on any node, whoever waits: two such rounds, and the way.
pub const CONFIRMING: Duration = Duration::from_secs(5);

/// The default of `RequestTimeoutMs`.
pub const REQUEST_TIMEOUT: Duration = Duration::from_secs(10);
/// Stands for the absence of a time limit.
pub const UNLIMITED: Duration = Duration::from_hours(10 * 365 * 24);
/// How long a request may ask to wait at most (`timeout=`).
pub const TIMEOUT: Duration = Duration::from_secs(600);
/// A connection that sends no complete head for so long is closed.
pub const HEAD: Duration = Duration::from_secs(30);
/// How long a body may take to arrive.
pub const BODY: Duration = Duration::from_secs(60);
/// Bytes in the longest body of a route that is open to everybody.
pub const PUBLIC_BODY: usize = 8 << 10;
/// KiB of such bodies at once.
pub const STRANGERS_KIB: usize = 8 << 10;
/// Requests of one HTTP/2 connection that are answered at once.
pub const STREAMS: u32 = 64;

/// Bytes of the longest command: the longest body that can be configured, and what a transaction has read. Whatever is in the log
/// has to reach every member, however that one is configured.
pub const COMMAND: usize = 3 << 29;

/// The longest stored text of a document that meets its size limit as BSON: three times the largest such limit. It fits the
/// memory budgets of a query, of the watchers and of in-flight writes. `apply` decides by it.
pub const DOCUMENT_TEXT: usize = 48 << 20;
/// The size of a forwarded command or its result that every node accepts. A command may contain two versions of a document,
/// and a result contains one as an escaped string.
pub const FORWARDED: usize = 2 * DOCUMENT_TEXT + (8 << 20);

/// The part of a memory budget that one write is charged at most, so that a larger write can run beside small ones.
pub const fn largest_share(budget: usize) -> usize {
    budget - budget / 4
}

/// The memory that a log entry may stage unless every member has reserved more for it. `apply` decides by it.
pub const ENTRY_MEMORY: u64 = 64 << 20;
/// The memory that only `apply` uses: such an entry, the earlier ones of its batch, and the documents that it reads.
pub const APPLY_RESERVE: usize = ENTRY_MEMORY as usize + (48 << 20);
/// The memory for the blocks that checkpoints and compactions work on.
pub const COMPACTION_RESERVE: usize = 48 << 20;

/// Documents in one bulk request.
pub const BULK_DOCUMENTS: usize = 10_000;
/// Files that are imported at once.
pub const IMPORTS: usize = 8;
/// Queries that read a collection at once: each holds back what may be deleted.
pub const SCANS: usize = 64;
/// What one user may have of those.
pub const SCANS_OF_ONE: usize = SCANS / 4 * 3;
/// Queries that have run for long and no longer count against [`SCANS`], if the node has the memory for them.
pub const LONG_SCANS: usize = 256;
/// Running operations that one node reports, oldest first.
pub const LISTED_OPERATIONS: usize = 1_000;
/// Query shapes in the slow-query log of one node.
pub const SLOW_QUERY_SHAPES: usize = 500;
/// Pairs of a database and a user whose recent writes the leader reports.
pub const REPORTED_WRITERS: usize = 256;
/// How long a download or a report waits for one of those slots. A query waits until its deadline.
pub const SCAN_TURN: Duration = Duration::from_secs(2);
/// How long a query takes at most that does not say otherwise, unless it is for a whole collection.
pub const QUERY: Duration = Duration::from_secs(30);
/// Build steps that are proposed at once. One step may advance several indexes of a collection.
pub const INDEX_BUILDS: usize = 2;
/// How long an answer that makes an index waits until it is ready.
pub const INDEX_BUILD: Duration = Duration::from_secs(30);
/// A query that takes longer is broken off, since its view holds back what may be deleted.
pub const SCAN: Duration = Duration::from_secs(600);
/// Fields that a projection names.
pub const FIELDS: usize = 10_000;
/// Events of the journal in one answer.
pub const EVENTS: usize = 10_000;

/// Watchers of one node at once.
pub const WATCHERS: usize = 1_000;
/// A watcher is told its position after so long without a change.
pub const WATCH_PROGRESS: Duration = Duration::from_secs(5);
/// A watcher that takes nothing for so long is cut off. It is told something more often than that.
pub const WATCH_IDLE: Duration = Duration::from_secs(10);
/// Readers of the page's stream of one node at once.
pub const PAGES: usize = 64;

/// How long a token lives after it was issued or renewed, in milliseconds.
pub const TOKEN_MS: u64 = 15 * 60 * 1000;
/// How long it lives at most after it was issued, however often it is renewed, in milliseconds.
pub const TOKEN_LONGEST_MS: u64 = 12 * 60 * 60 * 1000;

/// Logins in one answer.
pub const LOGINS: usize = 10_000;

/// How long a registration or a promotion is waited for before it goes on in the background.
pub const JOIN: Duration = Duration::from_secs(30);
/// The time to open a connection to another node, including the name lookup, TLS and any proxy.
pub const PEER_CONNECT: Duration = Duration::from_secs(30);
/// The silence after which a registration or the formation of a cluster treats a node as unreachable.
pub const PEER_FIRST_CONTACT: Duration = Duration::from_secs(15);

/// Open cursors of one node, and likewise its open change streams.
pub const CURSORS: usize = 20_000;
/// The change streams of drivers that read the change log concurrently. The others wait.
pub const CHANGE_READERS: usize = 8;
/// A cursor that is not read for this long is closed.
pub const CURSOR_IDLE: Duration = Duration::from_secs(10 * 60);
/// The estimated memory of a parsed pipeline or expression for each byte of its JSON.
pub const PARSED_BYTES_PER_BYTE: usize = 8;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_depends_on_another_fits_it() {
        assert!(REQUESTS_FINISH < STOP && STOP < EXIT && EXIT < STOP_PROMISED);
        assert!(CONFIRMING >= 2 * LEADER_ROUND);
        assert!(SCAN_TURN < SCAN && TIMEOUT <= SCAN);
        assert!(HEAD < BODY);
        assert!(WATCH_PROGRESS < WATCH_IDLE, "who takes what it is told is not idle");
        const { assert!(TOKEN_MS < TOKEN_LONGEST_MS) };
    }
}
