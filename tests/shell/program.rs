//! Runs the shell and the server to completion, within a time limit.

use std::ffi::OsStr;
use std::process::Output;

use assert_cmd::Command;

use crate::common::{process, shell_program};

/// A command that is killed if it does not exit in time.
pub fn timed(program: impl AsRef<OsStr>) -> Command {
    let mut command = Command::from_std(process::command(program));
    command.timeout(process::EXIT_LIMIT);
    command
}

pub fn timed_shell() -> Command {
    timed(shell_program())
}

/// A shell whose standard error goes to its standard output, so that both appear in the order of a terminal.
pub fn interleaved_shell() -> Command {
    let mut command = timed("sh");
    command.args(["-c", r#"exec "$0" "$@" 2>&1"#]).arg(shell_program());
    command
}

/// Whether the output has an error or a note, as opposed to only results and confirmations.
pub fn has_remark(output: &str) -> bool {
    output.lines().any(|line| line.starts_with("error: ") || line.starts_with("note: "))
}

/// Runs `command` and returns its exit code, stdout and stderr.
pub fn run(command: &mut Command) -> (i32, String, String) {
    parts(command.output().unwrap())
}

/// Like [`run`], without blocking the thread.
pub async fn finish(command: &mut tokio::process::Command) -> (i32, String, String) {
    parts(process::output(command).await)
}

fn parts(output: Output) -> (i32, String, String) {
    let code = output.status.code().unwrap_or_else(|| panic!("it timed out, or a signal ended it: {output:?}"));
    (code, String::from_utf8(output.stdout).unwrap(), String::from_utf8(output.stderr).unwrap())
}
