//! The limit on file descriptors, and its division between storage and client connections.
//!
//! A running node opens files for new log segments, and for a second store when it installs a snapshot. If that fails, the
//! node must stop. Client connections therefore never get all of the descriptors.

#![allow(clippy::disallowed_methods, reason = "a node reaches the system calls here through its environment")]

use std::io;
use std::time::{Duration, Instant};

use nix::errno::Errno;
use nix::sys::resource::{Resource, getrlimit, setrlimit};

/// The descriptors reserved for the node itself: the store (82), a second store, log segments (32, and four times as many
/// while a snapshot is sent), connections to other nodes, and the connection slots reserved for when all others are taken.
const RESERVED_DESCRIPTORS: usize = 352;
/// The open table files of a store that [`RESERVED_DESCRIPTORS`] includes.
const MIN_TABLE_FILES: usize = 48;
/// The minimum number of client connections. A node does not start if its limit allows fewer.
const MIN_CONNECTIONS: usize = 64;
/// The descriptors that stay free for files. An accepted connection that would leave fewer is closed immediately.
pub const SPARE: usize = 128;

/// Raises this process's limit of open files as far as the system allows, and returns the new limit.
#[allow(clippy::unnecessary_min_or_max, reason = "only some platforms have a limit of their own")]
pub fn raise() -> io::Result<usize> {
    let (soft, hard) = getrlimit(Resource::RLIMIT_NOFILE)?;
    let raised = hard.min(super::platform::MAX_OPEN_FILES).max(soft);
    if soft < raised {
        setrlimit(Resource::RLIMIT_NOFILE, raised, hard)?;
    }
    Ok(usize::try_from(raised).unwrap_or(usize::MAX))
}

/// This process's limit of open files, or `usize::MAX` if the system does not report it.
pub fn limit() -> usize {
    getrlimit(Resource::RLIMIT_NOFILE).map_or(usize::MAX, |(soft, _)| usize::try_from(soft).unwrap_or(usize::MAX))
}

/// The default of `MaxConnections` for a node with `memory` bytes and `limit` descriptors. The store and the log may
/// each use an eighth of the descriptors.
pub fn default_connections(memory: usize, limit: usize) -> usize {
    /// Several times the buffers and the task of a connection, which leaves most of the memory for other uses.
    const MEMORY_PER_CONNECTION: usize = 160 << 10;

    let descriptors = (limit - limit / 4).saturating_sub(RESERVED_DESCRIPTORS);
    (memory / MEMORY_PER_CONNECTION).min(descriptors).clamp(1_000, 50_000)
}

/// The number of client connections that `limit` descriptors allow, up to `wanted`.
///
/// # Errors
/// If the limit is too low to run a node. The message explains how to raise it.
pub fn fit(wanted: usize, limit: usize) -> Result<usize, String> {
    let room = limit.saturating_sub(RESERVED_DESCRIPTORS + 2 * (table_files(limit) - MIN_TABLE_FILES));
    if room < MIN_CONNECTIONS {
        return Err(format!(
            "this process may open only {limit} files, but a node needs {}: raise the limit with ulimit -n 4096, or \
             with LimitNOFILE= in the systemd unit",
            RESERVED_DESCRIPTORS + MIN_CONNECTIONS
        ));
    }
    Ok(wanted.min(room))
}

/// The table files that a store keeps open. Two stores exist while a snapshot is installed.
pub fn table_files(limit: usize) -> usize {
    (limit.saturating_sub(4_096) / 16).clamp(MIN_TABLE_FILES, 2_048)
}

/// The scope of the open-file limit that was reached.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Shortage {
    /// This process.
    Process,
    /// All processes together.
    System,
}

/// The open-file limit that caused `e`, if one did. Such an error is transient and does not indicate corruption.
pub fn shortage(e: &io::Error) -> Option<Shortage> {
    match Errno::from_raw(e.raw_os_error()?) {
        Errno::EMFILE => Some(Shortage::Process),
        Errno::ENFILE => Some(Shortage::System),
        _ => None,
    }
}

/// How long to wait for a free descriptor.
pub const OPEN_TIMEOUT: Duration = Duration::from_secs(10);
/// The interval between attempts to open a file.
pub const PAUSE: Duration = Duration::from_millis(20);

/// Calls `open`, and retries for up to [`OPEN_TIMEOUT`] while descriptors are exhausted. `open` must be safe to retry. Blocks.
pub fn retry_open<T>(open: impl FnMut() -> io::Result<T>) -> io::Result<T> {
    patiently_for(OPEN_TIMEOUT, open)
}

fn patiently_for<T>(limit: Duration, mut open: impl FnMut() -> io::Result<T>) -> io::Result<T> {
    let began = Instant::now();
    loop {
        match open() {
            Err(e) if shortage(&e).is_some() && began.elapsed() < limit => std::thread::sleep(PAUSE),
            other => return other,
        }
    }
}

/// Whether descriptors are currently exhausted.
pub fn are_short() -> bool {
    !has_room(1)
}

/// Blocks until a descriptor is free, or for [`OPEN_TIMEOUT`]. Call it before a library that would not retry opens a file.
pub fn wait_for_one() {
    // If the shortage persists, the library reports its own error.
    wait_for(1).ok();
}

/// Blocks until `files` more files can be open at the same time. Fails if that takes longer than [`OPEN_TIMEOUT`].
pub fn wait_for(files: usize) -> io::Result<()> {
    retry_open(|| open_at_once(files))
}

/// Whether at least `files` descriptors are currently free.
pub fn has_room(files: usize) -> bool {
    !open_at_once(files).is_err_and(|e| shortage(&e).is_some())
}

fn open_at_once(files: usize) -> io::Result<()> {
    (0..files).map(|_| std::fs::File::open("/dev/null")).collect::<io::Result<Vec<_>>>().map(drop)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_default_fits_thirty_pools_behind_one_address_on_a_small_node() {
        assert!(default_connections(1 << 30, 65_536) / 2 >= 30 * 102);
        assert_eq!(default_connections(1 << 30, 4_096), 2_720);
        assert_eq!(default_connections(0, 65_536), 1_000);
        assert_eq!(default_connections(1 << 30, 1_024), 1_000);
        assert_eq!(default_connections(1 << 40, usize::MAX), 50_000);
    }

    #[test]
    fn connections_fit_below_the_limit_or_the_node_does_not_start() {
        assert_eq!(fit(1_000, usize::MAX), Ok(1_000));
        assert_eq!(fit(1_000, 20_000), Ok(1_000));
        assert_eq!(fit(1_000, 1_024), Ok(672));
        assert_eq!(fit(1_000, RESERVED_DESCRIPTORS + MIN_CONNECTIONS), Ok(MIN_CONNECTIONS));
        for limit in [0, 256, RESERVED_DESCRIPTORS + MIN_CONNECTIONS - 1] {
            assert!(fit(16, limit).unwrap_err().contains("ulimit -n"));
        }
    }

    #[test]
    fn what_cannot_be_opened_for_now_is_waited_for_and_nothing_else_is() {
        let code = io::Error::from_raw_os_error;
        let mut left = vec![code(24), code(23)];
        assert_eq!(retry_open(|| left.pop().map_or(Ok(7), Err)).unwrap(), 7);
        let mut tries = 0;
        let refused = retry_open(|| -> io::Result<()> {
            tries += 1;
            Err(code(13))
        });
        assert_eq!(refused.unwrap_err().raw_os_error(), Some(13));
        assert_eq!(tries, 1);
        let short = patiently_for(Duration::from_millis(50), || -> io::Result<()> { Err(code(24)) });
        assert_eq!(shortage(&short.unwrap_err()), Some(Shortage::Process), "not for ever");
    }
}
