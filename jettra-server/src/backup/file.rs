//! A backup's file.

use std::fs::File;
use std::io::{BufReader, BufWriter, Read, Seek, SeekFrom, Write};
use std::path::Path;

use bytes::Bytes;
use serde::{Deserialize, Serialize};
use zip::write::SimpleFileOptions;
use zip::{CompressionMethod, ZipArchive, ZipWriter};

use super::output::SyncingWriter;
use super::users;
use crate::document::DatabaseName;
use crate::document::date::Moment;
use crate::state::{Expander, Halt, Past, Pin, Saved, State, Tally, When};
use crate::storage::records::{MAX_CHUNK_BYTES, RecordReader, RecordWriter};

/// Version of this format.
const FORMAT: u32 = 1;
/// The names in the ZIP.
const RECORDS: &str = "backup.jettra";
const MANIFEST: &str = "manifest.json";
/// More than the stored text of any document. It limits the memory that a small compressed file can claim.
const MAX_RECORD_BYTES: u64 = 512 << 20;
/// Bytes of the comment: a hash in hexadecimal digits.
const HASH: usize = 64;
const USERS: &str = "users.age";
/// Bytes that the manifest may have, and the users.
const MANIFEST_LIMIT: u64 = 64 << 20;

/// What a backup is.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Manifest {
    /// Version of the format.
    pub format: u32,
    /// The program's version.
    pub version: String,
    /// The cluster that it was taken of.
    pub cluster: String,
    /// The database; absent: all of them, with settings and versions.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub database: Option<String>,
    /// The revision that it shows.
    pub rev: u64,
    /// Cluster time then, in milliseconds since 1970.
    pub time: u64,
    /// Cluster time from which on it knows how its documents were; absent: only as they were at its revision.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub since: Option<u64>,
    /// How many users it holds, sealed; absent: none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub users: Option<u64>,
    /// Whether an archive continues it.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub continuous: bool,
    /// The hash of the redo record of its revision, if that record is chained.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub chain: Option<u64>,
    /// See [`crate::feature`].
    pub feature_level: u64,
    /// How many documents there are.
    pub documents: u64,
    /// The collections that had documents.
    pub collections: Vec<Collection>,
}

/// A collection in a backup.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Collection {
    /// Its database.
    pub db: String,
    /// Its name.
    pub col: String,
    /// How many documents.
    pub documents: u64,
    /// Bytes of them.
    pub bytes: u64,
    /// Their digest, as `GET /api/cluster` shows it.
    pub digest: String,
}

/// What went wrong, for people.
type Result<T, E = String> = std::result::Result<T, E>;

fn failed(path: &Path) -> impl Fn(std::io::Error) -> String + '_ {
    move |e| format!("{}: {e}", path.display())
}

fn zip_failed(path: &Path) -> impl Fn(zip::result::ZipError) -> String + '_ {
    move |e| match e {
        zip::result::ZipError::Io(e) if e.kind() == std::io::ErrorKind::Other => failed(path)(e),
        e => format!("{} is not a complete ZIP file: {e}", path.display()),
    }
}

/// The progress of [`write`].
#[derive(Debug, Clone, Copy)]
pub struct Progress {
    pub records: u64,
    pub expected_records: u64,
    /// The bytes that are written next.
    pub next_bytes: usize,
}

/// Writes a backup of the database `db`, or of all, to `path`, and syncs it. `go_on` is called between its steps.
/// Also returns the hash that the file ends with. Blocks.
///
/// # Errors
/// I/O errors, and what `go_on` says.
pub fn write(
    path: &Path,
    state: &State,
    cluster: &str,
    db: Option<&DatabaseName>,
    mut go_on: impl FnMut(Progress) -> Result<()>,
) -> Result<(Manifest, String)> {
    let failed = failed(path);
    let mut file = File::options().create(true).truncate(true).read(true).write(true).open(path).map_err(&failed)?;
    let mut zip = ZipWriter::new(BufWriter::with_capacity(1 << 20, SyncingWriter::new(&file)));
    let options = SimpleFileOptions::default().compression_method(CompressionMethod::Stored).large_file(true);
    zip.start_file(RECORDS, options).map_err(zip_failed(path))?;
    let mut packed = zstd::Encoder::new(&mut zip, 1).map_err(&failed)?;
    let mut records = RecordWriter::default();
    let mut emit = |chunk: &[u8]| {
        let head = [chunk.len() as u32, crc_fast::crc32_iso_hdlc(chunk)].map(u32::to_be_bytes);
        packed.write_all(head.as_flattened()).and_then(|()| packed.write_all(chunk)).map_err(&failed)
    };

    let pin = state.pin_without_changes();
    let export = state.backup(&pin, db).map_err(|e| e.to_string())?;
    let expected_records = export.expected_records();
    let mut go_on = |records, next_bytes| go_on(Progress { records, expected_records, next_bytes });
    for (record, count) in export.zip(1..) {
        records
            .push(&record.map_err(|e| e.to_string())?, |chunk| go_on(count, chunk.len()).and_then(|()| emit(chunk)))?;
    }
    let count = records.count;
    records.flush(|chunk| go_on(count, chunk.len()).and_then(|()| emit(chunk)))?;
    packed.write_all(&[0; 4]).and_then(|()| packed.write_all(&records.count.to_be_bytes())).map_err(&failed)?;
    packed.finish().map_err(&failed)?;

    let mut manifest = manifest(state, &pin, cluster, db);
    let key = &state.settings().backup_users;
    if db.is_none() {
        manifest.since = state.remembers_since(&pin).map_err(|e| e.to_string())?;
    }
    if db.is_none() && !key.is_empty() {
        let (users, count) = state.users_for_backup(&pin).map_err(|e| e.to_string())?;
        zip.start_file(USERS, options.large_file(false)).map_err(zip_failed(path))?;
        zip.write_all(&users::seal(&users, key)?).map_err(&failed)?;
        manifest.users = Some(count);
    }
    drop(pin);

    zip.start_file(MANIFEST, options.large_file(false)).map_err(zip_failed(path))?;
    let json = serde_json::to_vec_pretty(&manifest).map_err(|e| e.to_string())?;
    zip.write_all(&json).map_err(&failed)?;
    zip.set_comment("0".repeat(HASH)).map_err(zip_failed(path))?;
    zip.finish().map_err(zip_failed(path))?.into_inner().map_err(|e| failed(e.into_error()))?;

    let hash = hash(&mut file, || go_on(count, 0).map_err(std::io::Error::other)).map_err(&failed)?;
    let sealed = file.seek(SeekFrom::End(-(HASH as i64))).and_then(|_| file.write_all(hash.as_bytes()));
    sealed.and_then(|()| file.sync_all()).map_err(&failed)?;
    Ok((manifest, hash))
}

fn manifest(state: &State, pin: &Pin, cluster: &str, db: Option<&DatabaseName>) -> Manifest {
    let collections: Vec<Collection> = state
        .held(pin, db)
        .into_iter()
        .map(|held| Collection {
            db: held.db,
            col: held.col,
            documents: held.stats.count,
            bytes: held.stats.bytes,
            digest: format!("{:032x}", held.stats.digest),
        })
        .collect();
    Manifest {
        format: FORMAT,
        version: env!("CARGO_PKG_VERSION").to_owned(),
        cluster: cluster.to_owned(),
        database: db.map(|db| db.to_string()),
        rev: pin.rev(),
        time: pin.time_ms(),
        users: None,
        since: None,
        continuous: db.is_none() && state.settings().is_backup_continuous(),
        chain: Some(pin.chain().hash).filter(|hash| db.is_none() && *hash != 0),
        feature_level: state.feature_level(),
        documents: collections.iter().map(|collection| collection.documents).sum(),
        collections,
    }
}

/// The hash of a file but for its last bytes, where it stands itself.
fn hash(file: &mut (impl Read + Seek), mut go_on: impl FnMut() -> std::io::Result<()>) -> std::io::Result<String> {
    let length = file.seek(SeekFrom::End(0))?.saturating_sub(HASH as u64);
    file.seek(SeekFrom::Start(0))?;
    let mut hasher = blake3::Hasher::new();
    let mut buffer = vec![0; 1 << 20];
    let mut rest = BufReader::new(file).take(length);
    loop {
        go_on()?;
        match rest.read(&mut buffer)? {
            0 => return Ok(hasher.finalize().to_hex().to_string()),
            read => hasher.update(&buffer[..read]),
        };
    }
}

impl Manifest {
    /// Reads the manifest of a backup without verifying the file. Blocks.
    ///
    /// # Errors
    /// I/O errors and corruption.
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

/// A backup that is open to be read.
pub struct Backup {
    /// What it is.
    pub manifest: Manifest,
    zip: ZipArchive<BufReader<Box<dyn Input>>>,
    path: std::path::PathBuf,
}

/// A file that is a ZIP, but no backup of this product.
pub const NOT_OURS: &str = "is not a JettraDB backup";

impl Backup {
    /// Opens the file at `path` once its hash is right. Blocks.
    ///
    /// # Errors
    /// I/O errors, damage, and a format of another version.
    pub fn open(path: &Path) -> Result<Backup> {
        Backup::from_file(File::open(path).map_err(failed(path))?, path)
    }

    /// Like [`Self::open`] for an open file, which messages call `path`.
    ///
    /// # Errors
    /// As [`Self::open`].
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
        if manifest.format != FORMAT {
            let format = manifest.format;
            return Err(format!("{} has format {format}, but this version reads format {FORMAT}", path.display()));
        }
        crate::feature::check(manifest.feature_level, &path.display().to_string())?;
        Ok(Backup { manifest, zip, path: path.to_owned() })
    }

    /// Its users, opened by the key in the file at `key`; `None` where it holds none.
    ///
    /// # Errors
    /// Damage, and a key that does not open them.
    pub fn users(&mut self, key: &Path) -> Result<Option<Vec<u8>>> {
        if self.manifest.users.is_none() {
            return Ok(None);
        }
        let mut sealed = Vec::new();
        let file = self.zip.by_name(USERS).map_err(zip_failed(&self.path))?;
        file.take(MANIFEST_LIMIT).read_to_end(&mut sealed).map_err(failed(&self.path))?;
        users::open(&sealed, key).map(Some)
    }

    /// Hands each record to `take`, once the checksum of its chunk holds.
    fn read(&mut self, mut take: impl FnMut(Bytes, Bytes) -> Result<()>) -> Result<()> {
        let path = self.path.clone();
        let failed = failed(&path);
        let records = self.zip.by_name(RECORDS).map_err(zip_failed(&path))?;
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
                take(key, value)?;
            }
        }
    }

    /// Reads all of it, and sees whether each collection is as its digest says. Blocks.
    ///
    /// # Errors
    /// Damage.
    pub fn verify(&mut self) -> Result<()> {
        self.verify_and(|_, _| Ok(()))
    }

    /// The same, and hands each record to `look`, too. Blocks.
    ///
    /// # Errors
    /// Damage, and what `look` says.
    pub fn verify_and(&mut self, mut look: impl FnMut(&Bytes, &Bytes) -> Result<(), Halt>) -> Result<()> {
        self.read_verified(|key, value| look(&key, &value).map_err(|e| e.to_string()))
    }

    /// Passes each record to `take`, with deltas expanded. The digests are verified only at the end. Blocks.
    ///
    /// # Errors
    /// Damage, and what `take` says.
    pub fn read_verified(&mut self, mut take: impl FnMut(Bytes, Bytes) -> Result<()>) -> Result<()> {
        let mut tally = Tally::default();
        let mut expander = Expander::new(MAX_RECORD_BYTES);
        self.read(|key, value| {
            let value = expander.expand(&key, value).map_err(|e| e.to_string())?;
            tally.count(&key, &value).and_then(|()| Saved::check(&key, &value)).map_err(|e| e.to_string())?;
            take(key, value)
        })?;
        tally.check().map_err(|e| e.to_string())
    }

    /// Whether it may know how its documents were at `when`.
    ///
    /// # Errors
    /// Why it does not, and what helps.
    pub fn reaches(&self, when: When) -> Result<()> {
        let Manifest { rev, time, since, database, .. } = &self.manifest;
        let is_later = match when {
            When::Rev(at) => at > *rev,
            When::Time(ms) => ms > *time,
        };
        let why = match since {
            _ if is_later => {
                format!(
                    "the backup ends at revision {rev} ({}): use a backup created after the restore point",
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

    /// The same once all records were read: the revision that is shown.
    ///
    /// # Errors
    /// Why it does not, and what helps.
    pub fn reached(&self, when: When, past: &mut Past) -> Result<u64> {
        let why = match past.end() {
            Err(id) => format!(
                "the version of {} at the restore point is no longer retained, because the document \
                 was written too often: use an earlier backup created after the restore point, or omit the \
                 documents of its collection with skip",
                id.map_or_else(|| "a document".to_owned(), |id| format!("document {id:?}"))
            ),
            Ok((rev, ms)) => match (when, self.manifest.since) {
                (When::Rev(at), Some(since)) if at < self.manifest.rev && ms < since => self.forgotten(since),
                _ => return Ok(rev),
            },
        };
        Err(format!("at: {}: {why}", self.path.display()))
    }

    fn forgotten(&self, since: u64) -> String {
        format!(
            "the backup records deletions only since {}, and the restore point may be earlier: use an earlier \
             backup created after the restore point, or give a time instead of a revision",
            moment(since)
        )
    }
}

/// A time as people read it.
pub fn moment(ms: u64) -> String {
    i64::try_from(ms).ok().and_then(Moment::of_ms).map_or_else(String::new, |time| time.to_string())
}

fn number(input: &mut impl Read) -> std::io::Result<u32> {
    let mut bytes = [0; 4];
    input.read_exact(&mut bytes)?;
    Ok(u32::from_be_bytes(bytes))
}
