//! The users in a backup: sealed for whoever holds the key, in the format of age.
//!
//! Nodes know only the public half of the key. So neither a backup that is stolen nor a node that is gives passwords' hashes away
//! beyond those that it has.

use std::io::Write as _;
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::{Path, PathBuf};

use age::pq::Identity;
use age::secrecy::ExposeSecret as _;

use crate::sys::age_key::recipient;

/// Seals `users` for the holder of `key`.
///
/// # Errors
/// For a key that is none.
pub fn seal(users: &[u8], key: &str) -> Result<Vec<u8>, String> {
    age::encrypt(&recipient(key)?, users).map_err(|e| e.to_string())
}

/// Opens what was sealed, by the key in the file at `path`.
///
/// # Errors
/// I/O errors, a file without a key, and another key than that which it was sealed for.
pub fn open(sealed: &[u8], path: &Path) -> Result<Vec<u8>, String> {
    let shown = path.display();
    let text = std::fs::read_to_string(path).map_err(|e| format!("{shown}: {e}"))?;
    let mut keys = text.lines().map(str::trim).filter(|line| !line.is_empty() && !line.starts_with('#'));
    let key: Identity =
        keys.next().unwrap_or_default().parse().map_err(|e| format!("{shown} does not contain a backup key: {e}"))?;
    age::decrypt(&key, sealed).map_err(|e| format!("the key in {shown} does not decrypt the users of this backup: {e}"))
}

/// Makes a key in a new file at `path`, and its public half, which is returned, in one beside it.
///
/// # Errors
/// I/O errors; where there is a file already.
pub fn make_key(path: &Path) -> std::io::Result<PathBuf> {
    let key = Identity::generate();
    let mut file = std::fs::File::options().write(true).create_new(true).mode(0o600).open(path)?;
    writeln!(file, "{}", key.to_string().expose_secret())?;
    file.sync_all()?;
    let public = path.with_added_extension("pub");
    std::fs::write(&public, format!("{}\n", key.to_public()))?;
    Ok(public)
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use super::*;

    #[test]
    fn only_the_holder_of_the_key_reads_them() {
        let dir = tempfile::tempdir().unwrap();
        let [own, other] = ["own", "other"].map(|name| dir.path().join(name));
        let (key, _) = (std::fs::read_to_string(make_key(&own).unwrap()).unwrap(), make_key(&other).unwrap());
        let key = key.trim();
        assert!(make_key(&own).is_err(), "it would replace a key");
        let sealed = seal(b"[]", key).unwrap();
        assert_eq!(open(&sealed, &own).unwrap(), b"[]");
        assert!(open(&sealed, &other).unwrap_err().contains("does not decrypt"));
        std::fs::write(&other, "# nothing").unwrap();
        assert!(open(&sealed, &other).unwrap_err().contains("does not contain a backup key"));
        assert!(seal(b"", "age1").unwrap_err().contains("backup key"));
    }
}
