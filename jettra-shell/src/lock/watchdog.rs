//! A process that kills the program if this process dies, since no handler sees SIGKILL.
//!
//! It waits for the end of a pipe. Unlike `PR_SET_PDEATHSIG`, that reaches the program's descendants too, and works on
//! every Unix.

use std::io::{self, Write};
use std::os::unix::process::CommandExt;
use std::process::{ChildStdin, Command, Stdio};

use nix::unistd::Pid;

/// The first line is the process group, and a second line dismisses the watchdog. A service manager sends its signals to
/// all processes, so they are ignored.
const SCRIPT: &str = r#"trap '' HUP INT QUIT TERM; read -r group || exit 0; read -r line || kill -s KILL -- "-$group""#;

/// Dropping the watchdog kills the group that it guards.
pub struct Watchdog(ChildStdin);

impl Watchdog {
    pub fn start() -> io::Result<Watchdog> {
        // In a group of its own, it survives a signal for the group of this process.
        let mut command = Command::new("/bin/sh");
        command.args(["-c", SCRIPT, "jettra-lock-watchdog"]).env_clear().process_group(0);
        command.stdin(Stdio::piped()).stdout(Stdio::null()).stderr(Stdio::null());

        let child = command.spawn().map_err(|error| io::Error::other(format!("--supervise needs /bin/sh: {error}")))?;
        child.stdin.map(Watchdog).ok_or_else(|| io::ErrorKind::BrokenPipe.into())
    }

    pub fn guard(&mut self, group: Pid) -> io::Result<()> {
        self.0.write_all(format!("{group}\n").as_bytes())
    }

    /// An error means that the watchdog has already ended.
    pub fn dismiss(mut self) {
        self.0.write_all(b"\n").ok();
    }
}
