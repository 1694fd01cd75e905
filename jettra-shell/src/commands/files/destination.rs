//! Writes a download to a local file without ever leaving a partial file in its place.

use std::borrow::Cow;
use std::fs::{self, File};
use std::io::{self, Write};
use std::path::{Path, PathBuf};

use tempfile::NamedTempFile;

use crate::signals::{Cleanup, Signals};

/// Replaces a leading `~` with the home directory, as a Unix shell does.
pub fn expand_home(path: &str) -> Cow<'_, str> {
    match (path.strip_prefix('~'), std::env::home_dir()) {
        (Some(rest), Some(home)) if rest.is_empty() || rest.starts_with(std::path::is_separator) => {
            Cow::Owned(format!("{}{rest}", home.display()))
        }
        _ => Cow::Borrowed(path),
    }
}

/// Whether a path is a name of the standard input.
pub fn is_standard_input(path: &Path) -> bool {
    ["-", "/dev/stdin", "/dev/fd/0", "/proc/self/fd/0"].iter().any(|name| path == Path::new(name))
}

/// The target of a download.
pub(super) enum Destination {
    /// A device or a pipe, which cannot be replaced.
    Stream(File),
    /// A temporary file that replaces `path` when it is complete, and is removed otherwise.
    Replacement { temporary: NamedTempFile, path: PathBuf, _cleanup: Cleanup },
}

impl Destination {
    /// Prepares to write `path`. An existing file keeps its permissions, and a symbolic link keeps pointing to it.
    pub(super) async fn create(path: &Path, signals: &Signals) -> io::Result<Destination> {
        // Opening without truncation checks that the file may be written.
        let existing = match File::options().append(true).open(path) {
            Ok(file) if !file.metadata()?.is_file() => return Ok(Destination::Stream(file)),
            // Such a name refers to a descriptor that was redirected to a file.
            Ok(file) if path == Path::new("/dev/stdout") || path.starts_with("/dev/fd") => {
                return Ok(Destination::Stream(file));
            }
            Ok(file) => Some(file.metadata()?),
            Err(error) if error.kind() == io::ErrorKind::NotFound => None,
            Err(error) => return Err(error),
        };
        let path = if existing.is_some() { fs::canonicalize(path)? } else { std::path::absolute(path)? };
        let mut builder = tempfile::Builder::new();
        builder.prefix(".jettra-").suffix(".part");
        #[cfg(unix)]
        if existing.is_none() {
            // The umask applies, as for any new file.
            builder.permissions(std::os::unix::fs::PermissionsExt::from_mode(0o666));
        }
        let cleanup = signals.cleanup().await;
        let temporary = builder.tempfile_in(path.parent().unwrap_or(&path)).map_err(|error| error.kind())?;
        if let Some(existing) = existing {
            copy_access(&existing, temporary.as_file())?;
        }
        Ok(Destination::Replacement { temporary, path, _cleanup: cleanup })
    }

    pub(super) fn write_all(&mut self, bytes: &[u8]) -> io::Result<()> {
        match self {
            Destination::Stream(file) => file.write_all(bytes),
            Destination::Replacement { temporary, .. } => temporary.as_file_mut().write_all(bytes),
        }
    }

    pub(super) fn commit(self) -> io::Result<()> {
        if let Destination::Replacement { temporary, path, _cleanup } = self {
            temporary.as_file().sync_all()?;
            temporary.persist(path)?;
        }
        Ok(())
    }
}

/// Gives `file` the permissions and, if this user may, the owner of the file that it will replace.
pub fn copy_access(replaced: &fs::Metadata, file: &File) -> io::Result<()> {
    #[cfg(unix)]
    {
        use std::os::unix::fs::{MetadataExt as _, fchown};
        let group = Some(replaced.gid());
        fchown(file, Some(replaced.uid()), group).or_else(|_| fchown(file, None, group)).ok();
    }
    file.set_permissions(replaced.permissions())
}
