//! Open files, which connections are too: how many this process may have, and what of it is set aside.
//!
//! The log and the store open files while the node runs: a new piece of the log, a fresh store beside the old one when
//! a snapshot comes. Where that fails the node has to stop. So connections of clients never get all that there is.

#![allow(clippy::disallowed_methods, reason = "a node reaches the system calls here through its environment")]

use std::io;
use std::time::{Duration, Instant};

use nix::errno::Errno;
use nix::sys::resource::{Resource, getrlimit, setrlimit};

/// Files that a node has open or may come to need itself: the store (82), a fresh one beside it, pieces of the log (32, and
/// four times as many while a snapshot is sent), calls to other nodes, and the places that are kept for those who come when
/// all others are taken.
const OWN: usize = 352;
/// The open table files of a store that [`OWN`] includes.
const MIN_TABLE_FILES: usize = 48;
/// Connections below which a node would be of no use.
const FEWEST: usize = 64;
/// Files that can still be opened whatever comes: a connection that would leave fewer is closed at once.
pub const SPARE: usize = 128;

/// Lets this process open as many files as the system allows. Returns how many that is.
///
/// # Errors
/// What the system says.
#[allow(clippy::unnecessary_min_or_max, reason = "only some platforms have a limit of their own")]
pub fn raise() -> io::Result<usize> {
    let (soft, hard) = getrlimit(Resource::RLIMIT_NOFILE)?;
    let raised = hard.min(super::platform::MAX_OPEN_FILES).max(soft);
    if soft < raised {
        setrlimit(Resource::RLIMIT_NOFILE, raised, hard)?;
    }
    Ok(usize::try_from(raised).unwrap_or(usize::MAX))
}

/// How many files this process may have open; as many as one could wish where the system does not tell.
pub fn limit() -> usize {
    getrlimit(Resource::RLIMIT_NOFILE).map_or(usize::MAX, |(soft, _)| usize::try_from(soft).unwrap_or(usize::MAX))
}

/// The default of `MaxConnections` for a node with `memory` bytes and `limit` descriptors. The store and the log may
/// each use an eighth of the descriptors.
pub fn default_connections(memory: usize, limit: usize) -> usize {
    /// Several times the buffers and the task of a connection, which leaves most of the memory for other uses.
    const MEMORY_PER_CONNECTION: usize = 160 << 10;

    let descriptors = (limit - limit / 4).saturating_sub(OWN);
    (memory / MEMORY_PER_CONNECTION).min(descriptors).clamp(1_000, 50_000)
}

/// The connections that fit below `limit`, `wanted` at most.
///
/// # Errors
/// One line where too few are left, with what to do.
pub fn fit(wanted: usize, limit: usize) -> Result<usize, String> {
    let room = limit.saturating_sub(OWN + 2 * (table_files(limit) - MIN_TABLE_FILES));
    if room < FEWEST {
        return Err(format!(
            "this process may open only {limit} files, but a node needs {}: raise the limit with ulimit -n 4096, or \
             with LimitNOFILE= in the systemd unit",
            OWN + FEWEST
        ));
    }
    Ok(wanted.min(room))
}

/// The table files that a store keeps open. Two stores exist while a snapshot is installed.
pub fn table_files(limit: usize) -> usize {
    (limit.saturating_sub(4_096) / 16).clamp(MIN_TABLE_FILES, 2_048)
}

/// Who has as many files open as may be.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Shortage {
    /// This process.
    Process,
    /// All processes together.
    System,
}

/// Whether something failed for want of files that may be opened. Nothing is damaged then, and it passes.
pub fn shortage(e: &io::Error) -> Option<Shortage> {
    match Errno::from_raw(e.raw_os_error()?) {
        Errno::EMFILE => Some(Shortage::Process),
        Errno::ENFILE => Some(Shortage::System),
        _ => None,
    }
}

/// How long it is waited for a file that may be opened.
pub const PATIENCE: Duration = Duration::from_secs(10);
/// How long between two tries.
pub const PAUSE: Duration = Duration::from_millis(20);

/// Tries again while no more files may be opened, for 10 s at most. Blocks. `open` must be able to be repeated.
///
/// # Errors
/// Those of `open`.
pub fn patiently<T>(open: impl FnMut() -> io::Result<T>) -> io::Result<T> {
    patiently_for(PATIENCE, open)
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

/// Whether no file can be opened at the moment.
pub fn are_short() -> bool {
    !has_room(1)
}

/// Waits until one more file can be opened, where a library that opens one next would not try again. Blocks.
pub fn wait_for_one() {
    // What the library meets then is its own to tell.
    wait_for(1).ok();
}

/// Waits until so many more files can be opened at once, for 10 s at most. Blocks.
///
/// # Errors
/// What the system says.
pub fn wait_for(files: usize) -> io::Result<()> {
    patiently(|| open_at_once(files))
}

/// Whether so many more files can be opened at once at the moment.
pub fn has_room(files: usize) -> bool {
    !open_at_once(files).is_err_and(|e| shortage(&e).is_some())
}

fn open_at_once(files: usize) -> io::Result<()> {
    (0..files).map(|_| std::fs::File::open("/dev/null")).collect::<io::Result<Vec<_>>>().map(drop)
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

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
        assert_eq!(fit(1_000, OWN + FEWEST), Ok(FEWEST));
        for limit in [0, 256, OWN + FEWEST - 1] {
            assert!(fit(16, limit).unwrap_err().contains("ulimit -n"));
        }
    }

    #[test]
    fn what_cannot_be_opened_for_now_is_waited_for_and_nothing_else_is() {
        let code = io::Error::from_raw_os_error;
        let mut left = vec![code(24), code(23)];
        assert_eq!(patiently(|| left.pop().map_or(Ok(7), Err)).unwrap(), 7);
        let mut tries = 0;
        let refused = patiently(|| -> io::Result<()> {
            tries += 1;
            Err(code(13))
        });
        assert_eq!(refused.unwrap_err().raw_os_error(), Some(13));
        assert_eq!(tries, 1);
        let short = patiently_for(Duration::from_millis(50), || -> io::Result<()> { Err(code(24)) });
        assert_eq!(shortage(&short.unwrap_err()), Some(Shortage::Process), "not for ever");
    }
}
