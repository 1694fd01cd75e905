//! Starts the processes of tests, so that they behave the same however the tests were started.
//!
//! A child inherits variables, ignored and blocked signals, the umask and the standard input. A test must create its
//! commands here, which a test in `tests/system/conventions.rs` enforces.

use std::ffi::OsStr;
use std::path::Path;
use std::process::{Command, Output, Stdio};
use std::sync::Once;
use std::time::Duration;

use nix::sys::signal::{SigSet, Signal};
use nix::sys::stat::{Mode, umask};
use tokio::signal::unix::SignalKind;

use super::checkout::repository;
use super::programs::programs_dir;

/// The time after which a process that should have exited counts as stuck.
pub const EXIT_LIMIT: Duration = Duration::from_secs(120);

/// The only variables that a child inherits. They choose the place of temporary files and the detail of a panic.
const INHERITED_VARIABLES: [&str; 2] = ["TMPDIR", "RUST_BACKTRACE"];

/// The signals that shells, `nohup` and service managers set to be ignored.
const IGNORABLE_SIGNALS: [Signal; 7] = [
    Signal::SIGHUP,
    Signal::SIGINT,
    Signal::SIGQUIT,
    Signal::SIGTERM,
    Signal::SIGTSTP,
    Signal::SIGTTIN,
    Signal::SIGTTOU,
];

/// A command with no input, default signal actions, the umask 022, the time zone UTC and the C locale.
///
/// Its `PATH` begins with the programs under test, and ends with the substitute for curl in `tests/curl`.
pub fn command(program: impl AsRef<OsStr>) -> Command {
    let mut command = toolchain_command(program);
    command.env_clear();
    for name in INHERITED_VARIABLES {
        command.envs(std::env::var_os(name).map(|value| (name, value)));
    }

    let mut path = vec![programs_dir()];
    path.extend(std::env::split_paths(&std::env::var_os("PATH").unwrap_or_default()));
    path.push(programs_dir().join("examples"));
    command.env("PATH", std::env::join_paths(path).unwrap());

    // Without `HOME`, curl would look up the user's folder and read the `.curlrc` there.
    command.env("CURL_HOME", repository().join("tests/curl"));
    command.env("TZ", "UTC");
    command
}

/// Like [`command`], for async tests. The process is killed when its handle is dropped.
pub fn async_command(program: impl AsRef<OsStr>) -> tokio::process::Command {
    let mut command = tokio::process::Command::from(command(program));
    command.kill_on_drop(true);
    command
}

/// A command that also gets the user's variables, except the settings of JettraDB.
///
/// It is for compilers and package managers, which need those variables to find their files and their registries.
pub fn toolchain_command(program: impl AsRef<OsStr>) -> Command {
    reset_inherited_state();

    let mut command = Command::new(program);
    command.stdin(Stdio::null());
    for (name, _) in std::env::vars_os() {
        // `JETTRA_SERVER` and `JETTRA_SERVER_<COMMIT>` name the programs that the scripts in `tests/` use.
        let bytes = name.as_encoded_bytes();
        if bytes.starts_with(b"JETTRA_") && !bytes.starts_with(b"JETTRA_SERVER") {
            command.env_remove(name);
        }
    }
    command
}

/// Runs a command and returns its output. Panics unless it exits within [`EXIT_LIMIT`].
pub async fn output(command: &mut tokio::process::Command) -> Output {
    let output = tokio::time::timeout(EXIT_LIMIT, command.output()).await;
    let output = output.unwrap_or_else(|_| panic!("{:?} did not exit", command.as_std()));
    output.unwrap_or_else(|error| panic!("cannot run {:?}: {error}", command.as_std()))
}

/// Copies a file or a directory, with its modes and times.
pub fn copy(from: &Path, to: &Path) {
    assert!(command("cp").arg("-a").args([from, to]).status().unwrap().success());
}

/// Resets the state of this process that a child would inherit and that `Command` cannot set.
///
/// A test that depends on the mode of a file that it creates must call this first, or set that mode.
pub fn reset_inherited_state() {
    static ONCE: Once = Once::new();
    ONCE.call_once(|| {
        umask(Mode::S_IWGRP | Mode::S_IWOTH);
        std::thread::spawn(handle_ignored_signals).join().unwrap();
    });

    // The signal mask belongs to the thread.
    SigSet::empty().thread_set_mask().unwrap();
}

/// Gives each ignored signal a handler that does nothing.
///
/// This process thus stays immune, as `nohup` intends. `exec` resets a handler to the default action, whereas it would
/// keep the signal ignored.
fn handle_ignored_signals() {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_io().build().unwrap();
    let _context = runtime.enter();

    for signal in IGNORABLE_SIGNALS.into_iter().filter(|signal| is_ignored(*signal)) {
        // Tokio never removes a handler that it has installed.
        drop(tokio::signal::unix::signal(SignalKind::from_raw(signal as i32)).unwrap());
    }
}

/// Only Linux reports this without `unsafe` code. Elsewhere, a signal that is ignored stays so in the children.
fn is_ignored(signal: Signal) -> bool {
    let status = std::fs::read_to_string("/proc/self/status").unwrap_or_default();
    let Some(mask) = status.lines().find_map(|line| line.strip_prefix("SigIgn:")) else { return false };
    u64::from_str_radix(mask.trim(), 16).unwrap() & (1 << (signal as i32 - 1)) != 0
}
