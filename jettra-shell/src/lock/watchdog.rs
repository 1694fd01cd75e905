//! A process that kills the program if this process dies, since no handler sees SIGKILL.
//!
//! It waits for the end of a pipe. Unlike `PR_SET_PDEATHSIG`, that reaches the program's descendants too, and works on
//! every Unix.

use std::collections::BTreeSet;
use std::io::{self, Write};
use std::os::unix::process::CommandExt;
use std::process::{ChildStdin, Command, Stdio};

use nix::unistd::Pid;

/// Each line lists process groups, and the last one applies. A service manager sends its signals to all processes, so they
/// are ignored.
const SCRIPT: &str = r#"
trap '' HUP INT QUIT TERM USR1 USR2 ALRM
while read -r line; do groups=$line; done
for group in $groups; do kill -s KILL -- "-$group"; done"#;

/// Dropping the watchdog kills the groups that it guards.
pub struct Watchdog {
    /// Also the id of its process group.
    pub pid: Pid,
    input: ChildStdin,
    guarded: BTreeSet<Pid>,
}

impl Watchdog {
    pub fn start() -> io::Result<Watchdog> {
        // In a group of its own, it survives a signal for the group of this process.
        let mut command = Command::new("/bin/sh");
        command.args(["-c", SCRIPT, "jettra-lock-watchdog"]).env_clear().process_group(0);
        command.stdin(Stdio::piped()).stdout(Stdio::null()).stderr(Stdio::null());

        let child = command.spawn().map_err(|error| {
            io::Error::other(format!("its supervision needs /bin/sh: {error}; install a shell, or pass --no-supervise"))
        })?;
        let pid = Pid::from_raw(i32::try_from(child.id()).map_err(io::Error::other)?);
        let input = child.stdin.ok_or(io::ErrorKind::BrokenPipe)?;
        Ok(Watchdog { pid, input, guarded: BTreeSet::new() })
    }

    /// Replaces the guarded groups.
    pub fn guard(&mut self, groups: BTreeSet<Pid>) -> io::Result<()> {
        if groups != self.guarded {
            let ids: Vec<String> = groups.iter().map(Pid::to_string).collect();
            self.input.write_all(format!("{}\n", ids.join(" ")).as_bytes())?;
            self.guarded = groups;
        }
        Ok(())
    }
}
