//! The conventions that differ between Unix and Windows.

use std::ffi::OsStr;
use std::path::{Path, PathBuf};
use std::process::Command;

/// The editor if neither `VISUAL` nor `EDITOR` is set.
pub const DEFAULT_EDITOR: &str = if cfg!(windows) { "notepad" } else { "vi" };

/// The path in an environment variable, unless it is empty.
pub fn path_in(variable: &str) -> Option<PathBuf> {
    std::env::var_os(variable).filter(|value| !value.is_empty()).map(PathBuf::from)
}

/// The user's directory for settings.
pub fn config_directory() -> Option<PathBuf> {
    user_directory("XDG_CONFIG_HOME", "APPDATA", ".config")
}

/// The user's directory for the history.
pub fn state_directory() -> Option<PathBuf> {
    user_directory("XDG_STATE_HOME", "LOCALAPPDATA", ".local/state")
}

fn user_directory(variable: &str, on_windows: &str, in_home: &str) -> Option<PathBuf> {
    path_in(variable).or_else(|| if cfg!(windows) { path_in(on_windows) } else { Some(path_in("HOME")?.join(in_home)) })
}

/// Runs a command line that the user has written, in the system's shell.
#[cfg(unix)]
pub fn command_line(line: impl AsRef<OsStr>) -> Command {
    let mut command = Command::new("/bin/sh");
    command.arg("-c").arg(line);
    command
}

/// Runs a command line that the user has written, in the system's shell.
#[cfg(windows)]
pub fn command_line(line: impl AsRef<OsStr>) -> Command {
    use std::os::windows::process::CommandExt as _;

    // With `/S`, it removes the outer quotes and keeps all others.
    let mut quoted = std::ffi::OsString::from("\"");
    quoted.extend([line.as_ref(), OsStr::new("\"")]);
    let mut command = Command::new("cmd");
    command.args(["/D", "/S", "/C"]).raw_arg(quoted);
    command
}

/// Runs a command line with a file as its last argument. The path passes through a variable, so it is not parsed.
pub fn command_line_for(line: &str, file: &Path) -> Command {
    let variable = if cfg!(windows) { "%EDITED_FILE%" } else { "$1" };
    let mut command = command_line(format!("{line} \"{variable}\""));
    if cfg!(windows) {
        command.env("EDITED_FILE", file);
    } else {
        command.arg("sh").arg(file);
    }
    command
}
