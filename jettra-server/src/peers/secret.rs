//! The cluster secret.

use std::fmt;
use std::io;
use std::path::Path;

use crate::sys::environment::{Disk, Random, SystemDisk};

/// The secret that authenticates the nodes of a cluster to each other.
#[derive(Clone, PartialEq, Eq)]
pub struct Secret(String);

impl fmt::Debug for Secret {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Secret(…)")
    }
}

impl Secret {
    /// A random secret of 256 bits.
    pub fn random() -> Self {
        Secret::random_in(&Random::system())
    }

    /// A secret of 256 bits drawn from `random`.
    pub(crate) fn random_in(random: &Random) -> Self {
        Secret(random.hex::<32>())
    }

    /// Trims `text`; `None` if it is then empty.
    pub fn new(text: &str) -> Option<Self> {
        let text = text.trim();
        (!text.is_empty()).then(|| Secret(text.to_owned()))
    }

    /// The HMAC key.
    pub fn bytes(&self) -> &[u8] {
        self.0.as_bytes()
    }

    /// The text, for sending to a joining node.
    pub fn reveal(&self) -> &str {
        &self.0
    }

    /// Reads the secret from `path`. Returns `None` if there is no file, and an error if the file is corrupt.
    pub fn load(path: &Path) -> io::Result<Option<Self>> {
        Secret::load_in(path, &SystemDisk)
    }

    /// Like [`Secret::load`], from `disk`.
    pub(crate) fn load_in(path: &Path, disk: &dyn Disk) -> io::Result<Option<Self>> {
        let Some(bytes) = disk.read(path)? else { return Ok(None) };
        let text = crate::sys::checksummed::read_line(&bytes).ok_or_else(|| crate::sys::checksummed::damaged(path))?;
        Ok(Secret::new(text))
    }

    /// Writes the secret to `path`, readable only by the owner. Blocks until it is durable.
    pub fn store(&self, path: &Path) -> io::Result<()> {
        self.store_in(path, &SystemDisk)
    }

    /// Like [`Secret::store`], on `disk`.
    pub(crate) fn store_in(&self, path: &Path, disk: &dyn Disk) -> io::Result<()> {
        disk.write_private(path, crate::sys::checksummed::line(&self.0).as_bytes())
    }
}

/// The secrets that a node accepts: one, or two during a rotation.
#[derive(Debug, Clone)]
pub struct Secrets {
    /// The cluster's secret.
    pub now: Secret,
    /// The previous secret, until every node has the new one.
    pub before: Option<Secret>,
}

impl Secrets {
    /// The secrets, newest first.
    pub fn iter(&self) -> impl Iterator<Item = &Secret> {
        std::iter::once(&self.now).chain(&self.before)
    }
}

impl From<Secret> for Secrets {
    fn from(now: Secret) -> Self {
        Secrets { now, before: None }
    }
}
