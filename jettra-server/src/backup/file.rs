//! The format of a backup file, and its reader.

use std::fs::File;
use std::io::{BufReader, Read, Seek, SeekFrom};
use std::ops::ControlFlow;
use std::path::Path;

use bytes::Bytes;
use serde::{Deserialize, Serialize};
use zip::ZipArchive;

use super::keys::{BackupKeys, labels};
use crate::document::date::Moment;
use crate::state::{ClockErrors, ClockReading, Expander, Halt, Neighbours, Past, Saved, Tally, When};
use crate::storage::records::{MAX_CHUNK_BYTES, RecordReader};
use crate::sys::age_key::Identities;

/// Version of this format.
pub(super) const FORMAT: u32 = 1;
pub(super) const ENCRYPTED_FORMAT: u32 = 2;
/// The names of the entries in the ZIP file.
pub(super) const RECORDS: &str = "backup.jettra";
pub(super) const ENCRYPTED_RECORDS: &str = "backup.jettra.age";
pub(super) const ENCRYPTED_COLLECTIONS: &str = "collections.json.age";
pub(super) const MANIFEST: &str = "manifest.json";
/// More than the stored text of any document. It limits the memory that a small compressed file can claim.
const MAX_RECORD_BYTES: u64 = 512 << 20;
/// The length of the ZIP comment, which is the file's hash in hexadecimal.
pub(super) const HASH: usize = 64;
pub(super) const USERS: &str = "users.age";
/// The size limit of the manifest and of the users entry, in bytes.
const MANIFEST_LIMIT: u64 = 64 << 20;

/// The metadata of a backup.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Manifest {
    /// Version of the format.
    pub format: u32,
    /// The program's version.
    pub version: String,
    /// The id of the source cluster.
    pub cluster: String,
    /// The database in the backup. `None` means all databases, with the settings and previous versions.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub database: Option<String>,
    /// The revision at which the backup was taken.
    pub rev: u64,
    /// The cluster time at that revision, in milliseconds since 1970.
    pub time: u64,
    /// The earliest cluster time that the backup can restore. `None` if it contains no previous versions.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub since: Option<u64>,
    /// The number of users in the backup, which are encrypted. `None` if users are not included.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub users: Option<u64>,
    /// Whether an archive continues it.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub continuous: bool,
    /// The hash of the redo record of its revision, if that record is chained.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub chain: Option<u64>,
    /// The periods in which cluster time was ahead of the clocks.
    #[serde(default, skip_serializing_if = "ClockErrors::is_empty")]
    pub clock_errors: ClockErrors,
    /// See [`crate::feature`].
    pub feature_level: u64,
    /// The total number of documents.
    pub documents: u64,
    /// Short forms of the public keys for which it is encrypted.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub recipients: Vec<String>,
    /// The complete public keys of a full backup that has any. Releases before 0.5 do not record them.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub keys: Option<BackupKeys>,
    /// The collections that had documents. An encrypted backup lists them only after [`Backup::unlock`].
    pub collections: Vec<Collection>,
}

/// The statistics of one collection in a backup.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Collection {
    /// Its database.
    pub db: String,
    /// Its name.
    pub col: String,
    /// The number of documents.
    pub documents: u64,
    /// The total size of the documents.
    pub bytes: u64,
    /// The collection's digest, as `GET /api/cluster` reports it.
    pub digest: String,
}

/// A result whose error is a message for the operator.
pub(super) type Result<T, E = String> = std::result::Result<T, E>;

pub(super) fn failed(path: &Path) -> impl Fn(std::io::Error) -> String + '_ {
    move |e| format!("{}: {e}", path.display())
}

pub(super) fn zip_failed(path: &Path) -> impl Fn(zip::result::ZipError) -> String + '_ {
    move |e| match e {
        zip::result::ZipError::Io(e) if e.kind() == std::io::ErrorKind::Other => failed(path)(e),
        e => format!("{} is not a complete ZIP file: {e}", path.display()),
    }
}

/// Hashes a file except for its last [`HASH`] bytes, which store the hash. An error from `check_canceled` cancels the work.
pub(super) fn hash(
    file: &mut (impl Read + Seek),
    mut check_canceled: impl FnMut() -> std::io::Result<()>,
) -> std::io::Result<String> {
    let length = file.seek(SeekFrom::End(0))?.saturating_sub(HASH as u64);
    file.seek(SeekFrom::Start(0))?;
    let mut hasher = blake3::Hasher::new();
    let mut buffer = vec![0; 1 << 20];
    let mut rest = BufReader::new(file).take(length);
    loop {
        check_canceled()?;
        match rest.read(&mut buffer)? {
            0 => return Ok(hasher.finalize().to_hex().to_string()),
            read => hasher.update(&buffer[..read]),
        };
    }
}

impl Manifest {
    pub fn is_encrypted(&self) -> bool {
        self.format == ENCRYPTED_FORMAT
    }

    /// Names the keys of its users.
    pub fn users_keys(&self) -> String {
        self.keys.as_ref().map_or_else(|| "the key that backupUsers had then".to_owned(), |keys| labels(&keys.users))
    }

    pub fn ends_before(&self, when: When) -> bool {
        match when {
            When::Rev(rev) => rev > self.rev,
            When::Time(ms) => ms > self.time,
        }
    }

    /// Reads the manifest of a backup without verifying the file. Blocks.
    pub fn peek(file: impl Read + Seek, path: &Path) -> Result<Manifest> {
        Manifest::read(&mut ZipArchive::new(file).map_err(zip_failed(path))?, path)
    }

    fn read(zip: &mut ZipArchive<impl Read + Seek>, path: &Path) -> Result<Manifest> {
        let mut json = Vec::new();
        let read = zip.by_name(MANIFEST).map_err(zip_failed(path))?.take(MANIFEST_LIMIT).read_to_end(&mut json);
        read.map_err(failed(path))?;
        serde_json::from_slice(&json).map_err(|e| format!("{}: {MANIFEST}: {e}", path.display()))
    }
}

/// A local or remote file.
pub trait Input: Read + Seek + Send + Sync + 'static {}

impl<T: Read + Seek + Send + Sync + 'static> Input for T {}

/// A backup that is open for reading.
pub struct Backup {
    pub manifest: Manifest,
    zip: ZipArchive<BufReader<Box<dyn Input>>>,
    path: std::path::PathBuf,
    identities: Identities,
}

/// Part of the error message for a ZIP file that has no manifest.
pub const NOT_OURS: &str = "is not a JettraDB backup";

impl Backup {
    /// Opens the backup at `path` and verifies its hash. Blocks.
    ///
    /// # Errors
    /// Fails on an I/O error, on corruption, and if the backup has another version's format.
    pub fn open(path: &Path) -> Result<Backup> {
        Backup::from_file(File::open(path).map_err(failed(path))?, path)
    }

    /// Like [`Self::open`] for an open file, which messages call `path`.
    pub fn from_file(mut file: impl Input, path: &Path) -> Result<Backup> {
        let found = hash(&mut file, || Ok(())).map_err(failed(path))?;
        let file: Box<dyn Input> = Box::new(file);
        let mut zip = ZipArchive::new(BufReader::new(file)).map_err(zip_failed(path))?;
        if zip.by_name(MANIFEST).is_err() {
            return Err(format!("{} {NOT_OURS}: it has no {MANIFEST}", path.display()));
        }
        let told = String::from_utf8_lossy(zip.comment()).into_owned();
        if told != found {
            return Err(format!(
                "{} is corrupt: its hash is {found}, expected {told}: use another copy",
                path.display()
            ));
        }
        let manifest = Manifest::read(&mut zip, path)?;
        if manifest.format != FORMAT && !manifest.is_encrypted() {
            let format = manifest.format;
            return Err(format!(
                "{} has format {format}, but this version reads formats up to {ENCRYPTED_FORMAT}",
                path.display()
            ));
        }
        crate::feature::check(manifest.feature_level, &path.display().to_string())?;
        Ok(Backup { manifest, zip, path: path.to_owned(), identities: Identities::default() })
    }

    /// Opens a backup of which only a small part is needed, without reading the rest for its hash. Blocks.
    pub(super) fn peek(file: impl Input, path: &Path) -> Result<Backup> {
        let file: Box<dyn Input> = Box::new(file);
        let mut zip = ZipArchive::new(BufReader::new(file)).map_err(zip_failed(path))?;
        let manifest = Manifest::read(&mut zip, path)?;
        Ok(Backup { manifest, zip, path: path.to_owned(), identities: Identities::default() })
    }

    /// The keys of a full backup. If the manifest lacks them, they are read from the settings, which precede the
    /// documents. Blocks.
    pub(super) fn keys(&mut self) -> Result<BackupKeys> {
        let has_none = !self.manifest.is_encrypted() && self.manifest.users.is_none();
        if has_none || self.manifest.keys.is_some() {
            return Ok(self.manifest.keys.clone().unwrap_or_default());
        }

        let mut settings = None;
        self.read(|key, value| {
            settings = Saved::settings(&key, &value).map_err(|e| e.to_string())?;
            Ok(if settings.is_some() { ControlFlow::Break(()) } else { ControlFlow::Continue(()) })
        })?;
        settings.as_ref().map(BackupKeys::of).ok_or_else(|| format!("{} has no settings", self.path.display()))
    }

    /// Provides the keys for later reads. An unencrypted backup needs none. Blocks.
    ///
    /// # Errors
    /// Corruption, or no key decrypts the backup.
    pub fn unlock(&mut self, identities: &Identities) -> Result<()> {
        self.identities = identities.clone();
        if self.manifest.is_encrypted() {
            let list = serde_json::from_reader(BufReader::new(self.entry(ENCRYPTED_COLLECTIONS)?.take(MANIFEST_LIMIT)));
            self.manifest.collections = list.map_err(|e| format!("{} is corrupt: {e}", self.path.display()))?;
        }
        Ok(())
    }

    /// Like [`Self::unlock`] for a check that also works without keys. Returns whether the records are readable.
    pub fn unlock_if_given(&mut self, identities: &Identities) -> Result<bool> {
        if identities.is_empty() {
            return Ok(!self.manifest.is_encrypted());
        }
        self.unlock(identities).map(|()| true)
    }

    /// The content of a file in the ZIP, which is decrypted if the backup is encrypted.
    fn entry(&mut self, name: &str) -> Result<Box<dyn Read + '_>> {
        let file = self.zip.by_name(name).map_err(zip_failed(&self.path))?;
        if !self.manifest.is_encrypted() {
            return Ok(Box::new(file));
        }

        self.identities.reader(file).map_err(failed(&self.path))?.ok_or_else(|| {
            let keys = self.manifest.recipients.join(", ");
            format!("{} is encrypted for {keys}, and {}", self.path.display(), self.identities.advice())
        })
    }

    /// Decrypts the users with the private key in the file `key`. Returns `None` if the backup has no users.
    ///
    /// # Errors
    /// Fails if the backup is corrupt or the key does not decrypt the users.
    pub fn users(&mut self, key: &Path) -> Result<Option<Vec<u8>>> {
        if self.manifest.users.is_none() {
            return Ok(None);
        }

        let Some(users) = self.decrypt_users(&Identities::read(&[key.to_owned()])?)? else {
            return Err(format!(
                "the key in {} does not decrypt the users of this backup, which need {}",
                key.display(),
                self.manifest.users_keys()
            ));
        };
        Ok(Some(users))
    }

    /// Verifies its users, if it has any. Returns a warning if `identities` do not decrypt them. Blocks.
    pub fn verify_users(&mut self, identities: &Identities) -> Result<Option<String>> {
        if self.manifest.users.is_none() || self.decrypt_users(identities)?.is_some() {
            return Ok(None);
        }
        let keys = self.manifest.users_keys();
        Ok(Some(format!("not checked: the users, which no given key decrypts; they need {keys} (setting backupUsers)")))
    }

    fn decrypt_users(&mut self, identities: &Identities) -> Result<Option<Vec<u8>>> {
        let file = self.zip.by_name(USERS).map_err(zip_failed(&self.path))?;
        let Some(decrypted) = identities.reader(file).map_err(failed(&self.path))? else { return Ok(None) };

        let mut users = Vec::new();
        decrypted.take(MANIFEST_LIMIT).read_to_end(&mut users).map_err(failed(&self.path))?;
        Ok(Some(users))
    }

    /// Passes the stored records to `take` until it breaks. Only the checksums of their chunks are verified.
    pub(super) fn read(&mut self, mut take: impl FnMut(Bytes, Bytes) -> Result<ControlFlow<()>>) -> Result<()> {
        let path = self.path.clone();
        let failed = failed(&path);
        let records = self.entry(if self.manifest.is_encrypted() { ENCRYPTED_RECORDS } else { RECORDS })?;
        let mut records = zstd::Decoder::new(records).map_err(&failed)?;
        let damaged = |what: &str| format!("{} is corrupt: {what}", path.display());
        let mut reader = RecordReader::new(MAX_RECORD_BYTES);
        loop {
            let length = number(&mut records).map_err(&failed)? as usize;
            if length == 0 {
                let mut told = [0; 8];
                records.read_exact(&mut told).map_err(&failed)?;
                return reader.finish(u64::from_be_bytes(told)).map_err(|why| damaged(&why));
            }
            if length > MAX_CHUNK_BYTES {
                return Err(damaged(&format!("a chunk of {length} bytes exceeds the limit")));
            }
            let crc = number(&mut records).map_err(&failed)?;
            let mut chunk = vec![0; length];
            records.read_exact(&mut chunk).map_err(&failed)?;
            if crc_fast::crc32_iso_hdlc(&chunk) != crc {
                return Err(damaged(&format!("checksum mismatch after record {}", reader.count)));
            }
            reader.push(&chunk);
            while let Some((key, value)) = reader.pop().map_err(|why| damaged(&why))? {
                if take(key, value)?.is_break() {
                    return Ok(());
                }
            }
        }
    }

    /// Reads all records and checks each collection against its digest. Blocks.
    pub fn verify(&mut self) -> Result<()> {
        self.verify_and(|_, _| Ok(()))
    }

    /// Like [`Self::verify`], and also passes each record to `look`, which can abort with an error. Blocks.
    pub fn verify_and(&mut self, mut look: impl FnMut(&Bytes, &Bytes) -> Result<(), Halt>) -> Result<()> {
        self.read_verified(|key, value| look(&key, &value).map_err(|e| e.to_string()))
    }

    /// Passes each record to `take`, with deltas expanded. The digests are verified only at the end. Blocks.
    pub fn read_verified(&mut self, mut take: impl FnMut(Bytes, Bytes) -> Result<()>) -> Result<()> {
        let mut tally = Tally::default();
        let mut expander = Expander::new(MAX_RECORD_BYTES);
        self.read(|key, value| {
            let value = expander.expand(&key, value).map_err(|e| e.to_string())?;
            tally.count(&key, &value).and_then(|()| Saved::check(&key, &value)).map_err(|e| e.to_string())?;
            take(key, value).map(ControlFlow::Continue)
        })?;
        tally.check().map_err(|e| e.to_string())
    }

    /// Checks that `when` is within the period that the backup covers. The error gives the reason and a recovery hint.
    pub fn reaches(&self, when: When) -> Result<()> {
        self.check_clocks(when, None)?;

        let Manifest { rev, time, since, database, .. } = &self.manifest;
        let why = match since {
            _ if self.manifest.ends_before(when) => {
                format!(
                    "the backup ends at revision {rev} ({}): use a backup created after the restore point, or the \
                     archive of a continuous backup",
                    moment(*time)
                )
            }
            None if database.is_some() => {
                "the backup contains no previous versions: use a backup of all databases".to_owned()
            }
            None => "the backup contains no previous versions".to_owned(),
            Some(since) if matches!(when, When::Time(ms) if ms < *since) => self.forgotten(*since),
            Some(_) => return Ok(()),
        };
        Err(format!("at: {}: {why}", self.path.display()))
    }

    /// Checks the restore point after all records were read, and returns its revision.
    ///
    /// # Errors
    /// Why the backup lacks that point, and the remedy. It names a document only if the caller `may_read` the data.
    pub fn reached(&self, when: When, past: &mut Past, may_read: bool) -> Result<u64> {
        let end = past.end();
        self.check_clocks(when, Some(past.neighbours(self.manifest.time)))?;

        let why = match end {
            Err(id) => format!(
                "the version of {} at the restore point is no longer retained, because the document \
                 was written too often: use an earlier backup created after the restore point, or omit the \
                 documents of its collection with skip",
                id.filter(|_| may_read).map_or_else(|| "a document".to_owned(), |id| format!("document {id:?}"))
            ),
            Ok((rev, ms)) => match (when, self.manifest.since) {
                (When::Rev(at), Some(since)) if at < self.manifest.rev && ms < since => self.forgotten(since),
                _ => return Ok(rev),
            },
        };
        Err(format!("at: {}: {why}", self.path.display()))
    }

    /// Fails if a clock error obscures the restore point.
    fn check_clocks(&self, when: When, neighbours: Option<Neighbours>) -> Result<()> {
        let When::Time(at_ms) = when else { return Ok(()) };
        let now = ClockReading { cluster_ms: self.manifest.time, clock_ms: crate::sys::clock::now_ms() };
        let checked = self.manifest.clock_errors.check_restore(at_ms, neighbours, now);
        checked.map_err(|why| format!("at: {}: {why}", self.path.display()))
    }

    fn forgotten(&self, since: u64) -> String {
        format!(
            "the backup records deletions only since {}, and the restore point may be earlier: use an earlier \
             backup created after the restore point, or give a time instead of a revision",
            moment(since)
        )
    }
}

/// Formats a time in milliseconds since 1970 for messages.
pub fn moment(ms: u64) -> String {
    i64::try_from(ms).ok().and_then(Moment::of_ms).map_or_else(String::new, |time| time.to_string())
}

fn number(input: &mut impl Read) -> std::io::Result<u32> {
    let mut bytes = [0; 4];
    input.read_exact(&mut bytes)?;
    Ok(u32::from_be_bytes(bytes))
}
