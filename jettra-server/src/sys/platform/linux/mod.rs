//! The system calls and `/proc` files that only Linux has.

pub mod socket_owner;
mod socket_table;

use std::fs::File;
use std::io;
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::{Path, PathBuf};
use std::time::Duration;

use nix::fcntl::{FallocateFlags, OFlag, fallocate};
use nix::sys::resource::{UsageWho, getrusage};
use rustix::io::{ReadWriteFlags, preadv2};

/// The hard limit is the only one.
pub const MAX_OPEN_FILES: u64 = u64::MAX;

/// Disables transparent huge pages for this process.
pub fn disable_huge_pages() -> nix::Result<()> {
    nix::sys::prctl::set_thp_disable(true)
}

/// A path that executes the running program, even if its file has been removed.
pub fn running_program() -> PathBuf {
    std::env::current_exe().ok().filter(|path| path.exists()).unwrap_or_else(|| "/proc/self/exe".into())
}

/// The bytes of this process in memory.
pub fn resident_bytes() -> Option<u64> {
    status_bytes("VmRSS:")
}

/// The resident bytes of this process that no file backs.
pub fn anonymous_bytes() -> Option<u64> {
    status_bytes("RssAnon:")
}

/// The size of this process's address space.
pub fn virtual_bytes() -> Option<u64> {
    status_bytes("VmSize:")
}

/// Whether this process ignores SIGHUP, as under `nohup`.
pub fn ignores_hangup() -> bool {
    let ignored = process_status("SigIgn:").and_then(|mask| u64::from_str_radix(&mask, 16).ok());
    ignored.is_some_and(|mask| mask & 1 != 0)
}

fn status_bytes(label: &str) -> Option<u64> {
    let value = process_status(label)?;
    let kib: u64 = value.strip_suffix("kB")?.trim().parse().ok()?;
    Some(kib << 10)
}

/// The value after `label`, such as `VmRSS:`, in the kernel's status of this process.
fn process_status(label: &str) -> Option<String> {
    let status = std::fs::read_to_string("/proc/self/status").ok()?;
    let value = status.lines().find_map(|line| line.strip_prefix(label))?;
    Some(value.trim().to_owned())
}

/// Sets the niceness of the calling thread, if permitted.
pub fn set_thread_niceness(niceness: i32) {
    rustix::process::setpriority_process(None, niceness).ok();
}

/// How often the calling thread has slept, for example to wait for the disk.
pub fn thread_sleeps() -> std::ffi::c_long {
    getrusage(UsageWho::RUSAGE_THREAD).map_or(0, |usage| usage.voluntary_context_switches())
}

/// Reads as much as the page cache has. Fails with `WouldBlock` if it lacks the first byte, and with another error if the
/// file system cannot tell.
pub fn read_without_waiting(file: &File, out: &mut [u8], offset: u64) -> io::Result<usize> {
    Ok(preadv2(file, &mut [io::IoSliceMut::new(out)], offset, ReadWriteFlags::NOWAIT)?)
}

/// Opens a file for reads that bypass the page cache. Some file systems reject this.
pub fn open_direct(path: &Path) -> io::Result<File> {
    File::options().read(true).custom_flags(OFlag::O_DIRECT.bits()).open(path)
}

/// Frees the disk space of a range of bytes, and keeps the length of the file.
pub fn punch_hole(file: &File, offset: u64, length: u64) -> nix::Result<()> {
    let flags = FallocateFlags::FALLOC_FL_PUNCH_HOLE | FallocateFlags::FALLOC_FL_KEEP_SIZE;
    fallocate(file, flags, offset.cast_signed(), length.cast_signed())
}

/// Makes the kernel close the connection if sent data stays unacknowledged for `timeout`.
pub fn set_user_timeout(socket: &socket2::Socket, timeout: Duration) -> io::Result<()> {
    socket.set_tcp_user_timeout(Some(timeout))
}

/// Makes writes wait while the kernel holds this many bytes that it has not sent yet.
pub fn limit_unsent_bytes(socket: &socket2::Socket, bytes: u32) -> io::Result<()> {
    socket.set_tcp_notsent_lowat(bytes)
}
