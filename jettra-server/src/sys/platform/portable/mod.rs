//! The implementation for any Unix, which macOS uses. It omits the calls that only tune a server.

#![allow(clippy::unnecessary_wraps, reason = "the signatures are those of the implementation for Linux")]
#![allow(clippy::disallowed_methods, reason = "a node reaches the system calls here through its environment")]

pub mod socket_owner;

use std::fs::File;
use std::io;
use std::os::unix::process::ExitStatusExt as _;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use nix::sys::resource::{UsageWho, getrusage};
use sysinfo::{Pid, Process, ProcessRefreshKind, ProcessesToUpdate, System};

/// macOS reports no hard limit, but rejects a soft one above its `OPEN_MAX`.
pub const MAX_OPEN_FILES: u64 = 10_240;

pub fn disable_huge_pages() -> nix::Result<()> {
    Ok(())
}

pub fn running_program() -> PathBuf {
    std::env::current_exe().unwrap_or_else(|_| "jettra-server".into())
}

pub fn resident_bytes() -> Option<u64> {
    measure(Process::memory)
}

/// Unknown, so the node counts only the memory that its work has reserved.
pub fn anonymous_bytes() -> Option<u64> {
    None
}

pub fn virtual_bytes() -> Option<u64> {
    measure(Process::virtual_memory)
}

fn measure(figure: fn(&Process) -> u64) -> Option<u64> {
    let pid = Pid::from_u32(std::process::id());
    let memory = ProcessRefreshKind::nothing().without_tasks().with_memory();

    let mut system = System::new().ok()?;
    system.refresh_processes_specifics(ProcessesToUpdate::Some(&[pid]), false, memory);
    system.process(pid).map(figure)
}

/// Whether this process ignores SIGHUP, as under `nohup`. A child inherits that, and then survives the signal.
pub fn ignores_hangup() -> bool {
    Command::new("/bin/sh").args(["-c", "kill -HUP $$"]).status().is_ok_and(|status| status.signal().is_none())
}

/// Does nothing, because the niceness would apply to the whole process.
pub fn set_thread_niceness(_niceness: i32) {}

/// How often any thread has slept. A slow read is therefore taken for one that waited for the disk, which is safe.
pub fn thread_sleeps() -> std::ffi::c_long {
    getrusage(UsageWho::RUSAGE_SELF).map_or(0, |usage| usage.voluntary_context_switches())
}

/// Only Linux tells whether the page cache has some bytes.
pub fn read_without_waiting(_file: &File, _out: &mut [u8], _offset: u64) -> io::Result<usize> {
    Err(io::ErrorKind::Unsupported.into())
}

/// The reads use the page cache.
pub fn open_direct(path: &Path) -> io::Result<File> {
    File::open(path)
}

pub fn punch_hole(_file: &File, _offset: u64, _length: u64) -> nix::Result<()> {
    Err(nix::Error::ENOTSUP)
}

/// Keepalives and the deadlines of requests still end a dead connection.
pub fn set_user_timeout(_socket: &socket2::Socket, _timeout: Duration) -> io::Result<()> {
    Ok(())
}

pub fn limit_unsent_bytes(_socket: &socket2::Socket, _bytes: u32) -> io::Result<()> {
    Ok(())
}
