//! Fatal errors, which prevent a node from starting or continuing, and their recovery hints.
//!
//! The code that fails classifies the error. This module turns the class into advice for the operator.

use std::fmt;
use std::io;
use std::path::Path;

use crate::sys::fd_limit::Shortage;

/// The class of a fatal error, which selects the recovery hint.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Kind {
    /// The stored data is corrupt.
    Damage,
    /// Another version wrote the data. The message says which version to start.
    OtherVersion,
    /// The disk is full.
    DiskFull,
    /// The disk fails to read or write.
    Disk,
    /// Another process is using the resource.
    InUse,
    /// The operating system denies or does not support the operation.
    Config,
    /// This process has reached its limit of open files.
    ProcessFiles,
    /// The system-wide limit of open files is reached.
    SystemFiles,
    /// Any other error. No hint is added to its message.
    Other,
}

impl Kind {
    /// Classifies an I/O error.
    pub fn of(e: &io::Error) -> Kind {
        match crate::sys::fd_limit::shortage(e) {
            Some(Shortage::Process) => Kind::ProcessFiles,
            Some(Shortage::System) => Kind::SystemFiles,
            // A library may have wrapped the error and kept only its message.
            None if e.raw_os_error().is_none() => Kind::of_words(&e.to_string()).unwrap_or(Kind::of_io(e.kind())),
            None => Kind::of_io(e.kind()),
        }
    }

    /// Classifies an I/O error of which only the [`io::ErrorKind`] is known.
    pub fn of_io(kind: io::ErrorKind) -> Kind {
        use io::ErrorKind as E;
        match kind {
            E::InvalidData | E::NotFound | E::UnexpectedEof => Kind::Damage,
            E::StorageFull | E::QuotaExceeded | E::FileTooLarge | E::WriteZero => Kind::DiskFull,
            E::WouldBlock | E::ResourceBusy | E::AddrInUse => Kind::InUse,
            E::PermissionDenied | E::Unsupported => Kind::Config,
            E::InvalidInput => Kind::Other,
            _ => Kind::Disk,
        }
    }

    /// Classifies an error by the OS error code in its message, if the message contains one.
    pub fn of_words(words: &str) -> Option<Kind> {
        let code = words.split_once("os error ").or_else(|| words.split_once("code: "))?.1;
        let code: i32 = code.split(|c: char| !c.is_ascii_digit()).next()?.parse().ok()?;
        Some(Kind::of(&io::Error::from_raw_os_error(code)))
    }
}

/// Why a node cannot start or continue. `Display` prints the problem, and [`FatalError::with_hint`] adds the recovery hint.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FatalError {
    /// The description of the problem and its location.
    what: String,
    kind: Kind,
}

impl FatalError {
    /// An error of the given kind, with the message `what`.
    pub fn new(kind: Kind, what: impl Into<String>) -> Self {
        FatalError { what: what.into(), kind }
    }

    /// `doing` failed with `e`.
    pub fn io(doing: impl fmt::Display, e: &io::Error) -> Self {
        FatalError::new(Kind::of(e), format!("{doing}: {e}"))
    }

    /// An unexpected error, which has no recovery hint.
    pub fn other(what: impl Into<String>) -> Self {
        FatalError::new(Kind::Other, what)
    }

    pub fn kind(&self) -> Kind {
        self.kind
    }

    /// The message and its recovery hint, for the node that uses `data_dir`.
    pub fn with_hint(&self, data_dir: &Path) -> String {
        let (what, dir) = (&self.what, shell_word(&data_dir.display().to_string()));
        match self.kind {
            Kind::Damage => format!("{what}: stop the node and run: {}", repair_command(data_dir)),
            Kind::DiskFull => format!(
                "the disk that holds {} is full{}: {what}: free disk space (df -h {dir}) and start the node again; \
                 acknowledged writes are safe",
                data_dir.display(),
                crate::sys::host_metrics::disk_space(data_dir)
                    .map_or_else(String::new, |(_, free)| format!(" ({free} bytes are free)"))
            ),
            Kind::Disk => format!(
                "the disk that holds {} is failing: {what}: look for disk errors in the system log (dmesg); once \
                 the disk works again, check the data: {}",
                data_dir.display(),
                repair_command(data_dir)
            ),
            Kind::Config => {
                format!(
                    "{what}: check the owner of {dir} and this user's permissions and limits (ls -ld {dir}; ulimit \
                     -a), then start the node again"
                )
            }
            Kind::ProcessFiles => format!(
                "{what}: this process has reached its limit of {} open files: raise the limit (ulimit -n, \
                 LimitNOFILE= in the systemd unit) or lower MaxConnections, then start the node again; acknowledged \
                 writes are safe",
                crate::sys::fd_limit::limit()
            ),
            Kind::SystemFiles => format!(
                "{what}: the system-wide limit of open files is reached (cat /proc/sys/fs/file-nr): find the \
                 process that holds them (lsof) or raise the limit (sysctl -w fs.file-max=…), then start the node \
                 again; acknowledged writes are safe"
            ),
            Kind::OtherVersion | Kind::InUse | Kind::Other => what.clone(),
        }
    }
}

impl fmt::Display for FatalError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.kind {
            Kind::DiskFull => write!(f, "its disk is full: {}", self.what),
            Kind::Disk => write!(f, "its disk is failing: {}", self.what),
            _ => f.write_str(&self.what),
        }
    }
}

/// The command that reports corruption in `data_dir`, and repairs it or explains how to.
pub fn repair_command(data_dir: &Path) -> String {
    format!("jettra-server repair --data-dir {}", shell_word(&data_dir.display().to_string()))
}

/// The advice for a corrupt state of which no healthy copy exists.
pub fn salvage_advice(data_dir: &Path) -> String {
    let dir = shell_word(&data_dir.display().to_string());
    format!("copy what is readable: jettra-server salvage {dir} [directories of other members] --into <new directory>")
}

/// The way to a working cluster if all members wait for each other's state.
pub fn salvage_steps(data_dir: &Path) -> String {
    format!(
        "If every member reports this, none has a healthy copy and waiting does not help. In that case delete nothing, \
         stop all members, bring their data directories to this machine and {}. Start this node on the new directory, \
         then start the others with empty directories and \"Bootstrap\": false, and register them. See \"Every member \
         is corrupt\" in docs/operate/recovery.md",
        salvage_advice(data_dir)
    )
}

/// The remedies for a log entry during which the node on `data_dir` has died. `has_peers` says whether there are other members.
pub fn fatal_entry_steps(data_dir: &Path, has_peers: bool) -> String {
    let steps = if has_peers {
        "If it keeps dying there, keep starting it: it fetches the state of any running member that has applied the \
         entry. If no member has, stop all of them and plan a recovery, adding their data directories to this command"
    } else {
        "If it keeps dying there, stop it and plan a recovery, which keeps every write that can be applied"
    };
    format!(
        "If the node was killed from outside or lost power, no action is needed. See \"A log entry stops the nodes\" in \
         docs/operate/runbook.md. {steps}: `jettra-server recover --plan {}`",
        shell_word(&data_dir.display().to_string())
    )
}

/// Quotes `text`, if necessary, so that a POSIX shell reads it as one word.
pub fn shell_word(text: &str) -> String {
    let plain = |c: char| c.is_ascii_alphanumeric() || "/._-:".contains(c);
    if !text.is_empty() && text.chars().all(plain) {
        text.to_owned()
    } else {
        format!("'{}'", text.replace('\'', r"'\''"))
    }
}

/// The recovery steps for a member that has lost its vote or acknowledged log entries: deregister it through another
/// member, then register it as a new one. If the cluster has only `two` voters, the other may first have to be recovered
/// as a single node.
pub fn rejoin_steps(data_dir: &Path, url: Option<&str>, other: Option<&str>, two: bool) -> String {
    let (url, other) = (url.unwrap_or("http://<this node>"), other.unwrap_or("http://<another member>"));
    // With -f, curl fails if the request is rejected, so the command after `&&` does not run.
    let post = |call: &str| format!("curl -fu admin -X POST {other}/api/cluster/{call} -d '{{\"url\":\"{url}\"}}'");
    let aside = shell_word(&format!("{}.damaged", data_dir.display()));
    let aside = format!("mv {} {aside}", shell_word(&data_dir.display().to_string()));
    let alone = match two {
        true => {
            " (one of two voters is not a majority, so if there is no leader, stop the other member and recover it \
             as a single node: jettra-server recover --plan <its data directory>)"
        }
        false => "",
    };
    format!(
        "run: {} && {aside}{alone}; then start the node with \"Bootstrap\": false (copy its configuration file back \
         if it was in the data directory), and run: {}",
        post("deregister"),
        post("register")
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_path_is_one_word_of_the_command() {
        assert_eq!(repair_command(Path::new("/var/lib/j")), "jettra-server repair --data-dir /var/lib/j");
        assert_eq!(repair_command(Path::new("/a b/it's")), r"jettra-server repair --data-dir '/a b/it'\''s'");
    }

    #[test]
    fn each_kind_of_fault_has_its_own_remedy() {
        let dir = Path::new("/srv/my jettra-server data");
        let told = |e: io::Error| FatalError::io("the raft log in /srv/log cannot be written", &e).with_hint(dir);
        let full = told(io::Error::from_raw_os_error(28));
        assert!(
            full.contains("free disk space") && full.contains("df -h '/srv/my") && !full.contains("repair"),
            "{full}"
        );
        let failing = told(io::Error::from_raw_os_error(5));
        assert!(failing.contains("dmesg") && failing.contains("repair --data-dir '/srv/my"), "{failing}");
        for (code, remedy) in [(13, "ulimit -a"), (24, "LimitNOFILE="), (23, "fs.file-max")] {
            let limited = told(io::Error::from_raw_os_error(code));
            assert!(limited.contains(remedy) && !limited.contains("repair"), "{limited}");
            // The hint is the same if a library has kept only the error's message.
            let words = io::Error::other(format!("the writer has stopped: {}", io::Error::from_raw_os_error(code)));
            assert!(told(words).contains(remedy));
        }
        let damaged = told(io::Error::new(io::ErrorKind::InvalidData, "a checksum is wrong"));
        assert!(damaged.ends_with("run: jettra-server repair --data-dir '/srv/my jettra-server data'"), "{damaged}");
        assert_eq!(FatalError::new(Kind::OtherVersion, "start the version 9").with_hint(dir), "start the version 9");
    }

    #[test]
    fn the_words_of_a_library_tell_the_system_s_code() {
        assert_eq!(Kind::of_words("unwrap on Err: Os { code: 28, kind: StorageFull }"), Some(Kind::DiskFull));
        assert_eq!(Kind::of_words("No space left on device (os error 28)"), Some(Kind::DiskFull));
        assert_eq!(Kind::of_words("index out of bounds"), None);
    }
}
