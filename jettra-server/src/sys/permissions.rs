//! Keeps a node's files private. They contain documents, password hashes, the token key and the cluster secret.
//!
//! The process creates no file that another user could open ([`set_private_umask`]), and it restricts an accessible data
//! directory to its owner before using it ([`directory`]). This also prevents other users from taking the directory's lock.

#![allow(clippy::disallowed_methods, reason = "a node reaches the system calls here through its environment")]

use std::fs::{Metadata, Permissions};
use std::io;
use std::os::unix::fs::{DirBuilderExt as _, MetadataExt as _, PermissionsExt as _};
use std::path::Path;

use nix::sys::stat::{Mode, umask};
use nix::unistd::geteuid;

use crate::sys::fatal::shell_word;

/// The permission bits of the group and of other users.
const GROUP_AND_OTHER_BITS: u32 = 0o077;
/// The sticky bit, which marks a directory that all users share, such as `/tmp`.
const STICKY_BIT: u32 = 0o1000;

/// Sets the umask so that only this process's user can open new files and directories. Call it before creating any.
pub fn set_private_umask() {
    umask(Mode::S_IRWXG | Mode::S_IRWXO);
}

/// Creates the data directory `dir`, or restricts an existing one and its contents to the owner.
///
/// # Errors
/// If the directory is unusable, or is accessible to others and cannot safely be restricted: it belongs to another user, is
/// shared, or contains unrelated files. The message says how to fix that.
pub fn directory(dir: &Path) -> Result<(), String> {
    let shown = dir.display();
    let unusable =
        |e: &io::Error| format!("the data directory {shown} cannot be written: {e}: choose another with --data-dir");
    let missing: Vec<&Path> =
        dir.ancestors().take_while(|path| !path.as_os_str().is_empty() && !path.exists()).collect();
    std::fs::DirBuilder::new().recursive(true).mode(0o700).create(dir).map_err(|e| unusable(&e))?;
    // Sync `dir` even if it existed: an earlier start may have created it and crashed before this point.
    for path in missing.into_iter().rev().chain([dir]) {
        crate::sys::files::sync_parent(path).map_err(|e| unusable(&e))?;
    }
    let found = std::fs::metadata(dir).map_err(|e| unusable(&e))?;
    if !found.is_dir() {
        return Err(format!("the data directory {shown} is a file: choose another with --data-dir"));
    }
    if !is_open(&found) {
        return restrict_contents(dir).map_err(|e| unusable(&e));
    }
    let word = shell_word(&shown.to_string());
    if found.mode() & STICKY_BIT != 0 {
        return Err(format!(
            "{shown} is shared by all users of this machine, but a data directory must be private: choose a \
             dedicated directory, such as --data-dir {}",
            shell_word(&dir.join("jettra").display().to_string())
        ));
    }
    let user = geteuid();
    if found.uid() != user.as_raw() && !user.is_root() {
        return Err(format!(
            "other users can access the data directory {shown}, which is owned by user {} instead of this user \
             ({user}): run: sudo chown {user} {word} && chmod 700 {word}; or choose another with --data-dir",
            found.uid()
        ));
    }
    if !holds_only_ours(dir).map_err(|e| unusable(&e))? {
        return Err(format!(
            "other users can access the data directory {shown}, which also contains unrelated files: run: chmod 700 \
             {word}; or choose another with --data-dir"
        ));
    }
    let closed = close(dir, &found).and_then(|()| std::fs::metadata(dir));
    match closed {
        Ok(now) if !is_open(&now) => {
            tracing::warn!(
                directory = %shown,
                "other users could access the data directory; restricted it to its owner"
            );
            restrict_contents(dir).map_err(|e| unusable(&e))
        }
        // Some file systems accept the permission change but ignore it.
        Ok(_) => Err(format!(
            "other users can access the data directory {shown}, and its file system ignores permission changes: \
             choose a directory on another file system with --data-dir"
        )),
        Err(e) => Err(format!(
            "other users can access the data directory {shown}, and its permissions cannot be changed ({e}): run: \
             chmod 700 {word}"
        )),
    }
}

/// Creates `dir`, or restricts an existing one and its contents to the owner. It skips the checks of [`directory`], so use
/// it only for a directory whose name the node chose.
pub fn closed(dir: &Path) -> io::Result<()> {
    std::fs::DirBuilder::new().recursive(true).mode(0o700).create(dir)?;
    let found = std::fs::metadata(dir)?;
    if is_open(&found) {
        close(dir, &found)?;
    }
    restrict_contents(dir)
}

/// Removes group and other access from everything below `dir`. An entry that cannot be changed, such as another user's,
/// is only logged, because `dir` itself protects it.
fn restrict_contents(dir: &Path) -> io::Result<()> {
    for entry in std::fs::read_dir(dir)? {
        let entry = entry?;
        let found = match entry.metadata() {
            Ok(found) => found,
            Err(e) if e.kind() == io::ErrorKind::NotFound => continue,
            Err(e) => return Err(e),
        };
        let path = entry.path();
        if (found.is_dir() || found.is_file())
            && is_open(&found)
            && let Err(error) = close(&path, &found)
        {
            tracing::warn!(
                path = %path.display(),
                %error,
                "failed to restrict permissions; only the enclosing directory protects this path"
            );
            continue;
        }
        if found.is_dir() && (found.uid() == geteuid().as_raw() || geteuid().is_root()) {
            restrict_contents(&path)?;
        }
    }
    Ok(())
}

/// If this process runs as root, gives everything below `dir` to the owner of `dir`, which is the user that runs the node.
/// Does nothing if `dir` does not exist.
pub fn keep_owner(dir: &Path) -> io::Result<()> {
    match std::fs::metadata(dir) {
        Ok(found) if geteuid().is_root() && found.uid() != 0 => give(dir, (found.uid(), found.gid())),
        Err(e) if e.kind() != io::ErrorKind::NotFound => Err(e),
        _ => Ok(()),
    }
}

fn give(dir: &Path, owner: (u32, u32)) -> io::Result<()> {
    for entry in std::fs::read_dir(dir)? {
        let entry = entry?;
        std::os::unix::fs::lchown(entry.path(), Some(owner.0), Some(owner.1))?;
        if entry.file_type()?.is_dir() {
            give(&entry.path(), owner)?;
        }
    }
    Ok(())
}

fn close(path: &Path, found: &Metadata) -> io::Result<()> {
    std::fs::set_permissions(path, Permissions::from_mode(found.mode() & 0o7777 & !GROUP_AND_OTHER_BITS))
}

fn is_open(found: &Metadata) -> bool {
    found.mode() & GROUP_AND_OTHER_BITS != 0
}

/// Whether `dir` is a data directory, or contains only entries that may precede a node's first start.
fn holds_only_ours(dir: &Path) -> io::Result<bool> {
    if ["node.json", "log.acked", "state/CURRENT"].iter().any(|name| dir.join(name).exists()) {
        return Ok(true);
    }
    for entry in std::fs::read_dir(dir)? {
        let entry = entry?;
        if !precedes_first_start(&entry.file_name().to_string_lossy(), entry.file_type()?.is_dir()) {
            return Ok(false);
        }
    }
    Ok(true)
}

/// Whether an interrupted first start, or a script that starts a node, may have put this entry into the data
/// directory: a configuration file, redirected output, a pid file.
fn precedes_first_start(name: &str, is_directory: bool) -> bool {
    const NAMES: [&str; 9] = ["lock", "log", "logs", "state", "lost+found", "pid", ".gitkeep", ".gitignore", ".keep"];
    // Also `server.log.1` and `config.json.bak`.
    let is_script_file = name.split('.').skip(1).any(|suffix| ["log", "out", "err", "pid"].contains(&suffix))
        || (name.contains("config") && name.contains(".json"));
    NAMES.contains(&name) || (is_script_file && !is_directory)
}

/// A warning if the configuration file contains secrets and other users can read it. Group access is accepted if another
/// user, such as `root`, owns the file, because that is the usual way to give a service its configuration.
pub fn warning_about(config: &Path, secrets: &[&str]) -> Option<String> {
    let found = std::fs::metadata(config).ok()?;
    let readable = if found.uid() == geteuid().as_raw() { 0o044 } else { 0o004 };
    if secrets.is_empty() || found.mode() & readable == 0 {
        return None;
    }
    let (shown, word) = (config.display(), shell_word(&config.display().to_string()));
    Some(format!("other users can read {shown}, which contains {}: run: chmod 600 {word}", secrets.join(" and ")))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn mode(path: &Path) -> u32 {
        std::fs::metadata(path).unwrap().mode() & 0o777
    }

    fn set(path: &Path, mode: u32) {
        std::fs::set_permissions(path, Permissions::from_mode(mode)).unwrap();
    }

    #[test]
    fn a_directory_is_made_closed_and_an_open_one_is_closed_with_what_it_holds() {
        let root = tempfile::tempdir().unwrap();
        let dir = root.path().join("a/data");
        directory(&dir).unwrap();
        assert_eq!(mode(&dir), 0o700);
        std::fs::create_dir_all(dir.join("before-recovery-1/log")).unwrap();
        std::fs::write(dir.join("before-recovery-1/log/chunk"), "x").unwrap();
        std::fs::write(dir.join("node.json"), "x").unwrap();
        std::os::unix::fs::symlink(root.path(), dir.join("elsewhere")).unwrap();
        set(root.path(), 0o755);
        for open in [0o755, 0o700] {
            for path in [dir.clone(), dir.join("before-recovery-1"), dir.join("before-recovery-1/log")] {
                set(&path, if path == dir { open } else { 0o755 });
            }
            set(&dir.join("before-recovery-1/log/chunk"), 0o644);
            directory(&dir).unwrap();
            assert_eq!(mode(&dir), 0o700);
            assert_eq!(mode(&dir.join("before-recovery-1/log")), 0o700);
            assert_eq!(mode(&dir.join("before-recovery-1/log/chunk")), 0o600);
            assert_eq!(mode(root.path()), 0o755, "what a link leads to is not ours");
        }
    }

    #[test]
    #[ignore = "needs root to change the owner of a file"]
    fn what_an_administrator_writes_is_the_directorys_owners() {
        let root = tempfile::tempdir().unwrap();
        std::fs::create_dir_all(root.path().join("log")).unwrap();
        std::fs::write(root.path().join("log/chunk"), "x").unwrap();
        let owner = |name: &str| std::fs::metadata(root.path().join(name)).unwrap().uid();
        keep_owner(root.path()).unwrap();
        assert_eq!(owner("log"), 0);
        std::os::unix::fs::chown(root.path(), Some(4711), Some(4711)).unwrap();
        keep_owner(root.path()).unwrap();
        assert_eq!((owner("log"), owner("log/chunk")), (4711, 4711));
        keep_owner(&root.path().join("none")).unwrap();
    }

    #[test]
    fn a_directory_with_other_things_or_of_all_users_is_not_closed() {
        let root = tempfile::tempdir().unwrap();
        set(root.path(), 0o755);
        std::fs::write(root.path().join("letter.txt"), "x").unwrap();
        let refused = directory(root.path()).unwrap_err();
        assert!(refused.contains("chmod 700") && mode(root.path()) == 0o755, "{refused}");
        std::fs::remove_file(root.path().join("letter.txt")).unwrap();
        set(root.path(), 0o1777);
        let refused = directory(root.path()).unwrap_err();
        assert!(refused.contains("--data-dir"), "{refused}");
        set(root.path(), 0o755);
        std::fs::write(root.path().join("config.json"), "{}").unwrap();
        directory(root.path()).unwrap();
        assert_eq!(mode(root.path()), 0o700);
    }

    #[test]
    fn a_configuration_with_secrets_that_others_can_read_is_named() {
        let root = tempfile::tempdir().unwrap();
        let file = root.path().join("config.json");
        std::fs::write(&file, "{}").unwrap();
        for (bits, told) in [(0o644, true), (0o640, true), (0o604, true), (0o600, false)] {
            set(&file, bits);
            let warning = warning_about(&file, &["AdminPassword"]);
            assert_eq!(warning.is_some(), told, "{bits:o}");
            assert!(warning.is_none_or(|text| text.contains("AdminPassword") && text.contains("chmod 600")));
            assert_eq!(warning_about(&file, &[]), None);
        }
    }
}
