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

/// The time limit of a node's entire shutdown. Operators are promised 5 s, which must also cover the process's exit.
pub const STOP: Duration = Duration::from_millis(4_500);
/// The part of [`STOP`] in which in-flight requests may finish. The rest is for leadership transfer and closing storage.
pub const REQUESTS_FINISH: Duration = Duration::from_millis(1_500);
/// The time after which the process exits even if the shutdown has not finished.
pub const EXIT: Duration = Duration::from_millis(4_700);
/// The shutdown time that operators are promised.
#[cfg(test)]
pub const STOP_PROMISED: Duration = Duration::from_secs(5);

/// How long every member runs a new release before the cluster raises its feature level by itself.
pub const ROLLBACK_PERIOD: Duration = Duration::from_secs(24 * 60 * 60);

/// The timeout of one round in which the leader confirms a read with a majority.
pub const LEADER_ROUND: Duration = Duration::from_secs(2);
/// The timeout for obtaining a read index on any node, regardless of the callers' deadlines. It allows for two
/// [`LEADER_ROUND`]s and the network delay.
pub const READ_INDEX_TIMEOUT: Duration = Duration::from_secs(5);

/// The default of `RequestTimeoutMs`.
pub const REQUEST_TIMEOUT: Duration = Duration::from_secs(10);
/// Stands for the absence of a time limit.
pub const UNLIMITED: Duration = Duration::from_hours(10 * 365 * 24);
/// The longest timeout that a request may set with `timeout=`.
pub const TIMEOUT: Duration = Duration::from_secs(600);
/// A connection is closed if it sends no complete request header for this long.
pub const HEAD: Duration = Duration::from_secs(30);
/// The timeout for receiving a request body.
pub const BODY: Duration = Duration::from_secs(60);
/// The maximum body size, in bytes, of a request that needs no credentials.
pub const PUBLIC_BODY: usize = 8 << 10;
/// One network may have a quarter of this many KiB of unauthenticated request bodies in flight.
pub const UNAUTHENTICATED_KIB: usize = 8 << 10;
/// The maximum number of concurrent requests on one HTTP/2 connection.
pub const STREAMS: u32 = 64;

/// The maximum size of a command in bytes: the largest configurable body plus a transaction's read set. It is fixed
/// because every log entry must reach every member, however that member is configured.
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
/// The least that a member is taken to have for one entry. Even the smallest has it while it is idle and catches up.
pub const MIN_ENTRY_CAPACITY: u64 = 256 << 20;
/// The memory for the blocks that checkpoints and compactions work on.
pub const COMPACTION_RESERVE: usize = 48 << 20;

/// The maximum number of documents in one bulk request.
pub const BULK_DOCUMENTS: usize = 10_000;
/// The maximum number of concurrent file imports.
pub const IMPORTS: usize = 8;
/// The maximum number of concurrent scans. Each holds a snapshot, which delays the deletion of obsolete data.
pub const SCANS: usize = 64;
/// One user's quota of [`SCANS`].
pub const SCANS_PER_USER: usize = SCANS / 4 * 3;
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
/// The time limit of a query that sets no timeout and does not read an entire collection.
pub const QUERY: Duration = Duration::from_secs(30);
/// Build steps that are proposed at once. One step may advance several indexes of a collection.
pub const INDEX_BUILDS: usize = 2;
/// How long a request that creates an index waits for it. After that, the build continues in the background.
pub const INDEX_BUILD: Duration = Duration::from_secs(30);
/// The time limit of a full scan that sets no timeout, and of any query while the disk is full. A query's snapshot delays
/// the deletion of obsolete data.
pub const SCAN: Duration = Duration::from_secs(600);
/// The maximum number of fields in a projection.
pub const FIELDS: usize = 10_000;
/// The maximum number of cluster events in one response.
pub const EVENTS: usize = 10_000;

/// The maximum number of concurrent watchers on one node.
pub const WATCHERS: usize = 1_000;
/// A watcher is sent its current position if it has been sent nothing for this long.
pub const WATCH_PROGRESS: Duration = Duration::from_secs(5);
/// A watcher that reads nothing for this long is disconnected. It must exceed [`WATCH_PROGRESS`].
pub const WATCH_IDLE: Duration = Duration::from_secs(10);
/// The maximum number of concurrent web UI streams on one node.
pub const UI_STREAMS: usize = 64;

/// The lifetime of a token from its issue or last renewal, in milliseconds.
pub const TOKEN_MS: u64 = 15 * 60 * 1000;
/// The maximum lifetime of a token from its issue, including all renewals, in milliseconds.
pub const TOKEN_LONGEST_MS: u64 = 12 * 60 * 60 * 1000;

/// Logins in one answer.
pub const LOGINS: usize = 10_000;
/// Only administrators create users beyond this number.
pub(crate) const USERS: usize = 10_000;

/// How long a request waits for a registration or a promotion. After that, the change continues in the background.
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
        assert!(READ_INDEX_TIMEOUT >= 2 * LEADER_ROUND);
        assert!(SCAN_TURN < SCAN && TIMEOUT <= SCAN);
        assert!(HEAD < BODY);
        assert!(WATCH_PROGRESS < WATCH_IDLE, "who takes what it is told is not idle");
        const { assert!(TOKEN_MS < TOKEN_LONGEST_MS) };
    }
}
