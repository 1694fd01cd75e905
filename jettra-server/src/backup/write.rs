//! Writes a backup file.

use std::fs::File;
use std::io::{BufWriter, Seek, SeekFrom, Write};
use std::path::Path;

use zip::write::SimpleFileOptions;
use zip::{CompressionMethod, ZipWriter};

use super::file::{
    Collection, ENCRYPTED_COLLECTIONS, ENCRYPTED_FORMAT, ENCRYPTED_RECORDS, FORMAT, HASH, MANIFEST, Manifest, RECORDS,
    Result, USERS, failed, hash, zip_failed,
};
use super::keys::BackupKeys;
use super::output::SyncingWriter;
use crate::document::DatabaseName;
use crate::state::{Pin, State};
use crate::storage::records::RecordWriter;
use crate::sys::age_key::{EncryptingWriter, Recipients};

/// The progress of [`write`].
#[derive(Debug, Clone, Copy)]
pub struct WriteProgress {
    pub records: u64,
    pub expected_records: u64,
    /// The bytes that are written next.
    pub next_bytes: usize,
}

/// Writes a backup of the database `db`, or of all, to `path`, and syncs it. `check_canceled` is called between its steps.
/// Also returns the hash that the file ends with. Blocks.
///
/// # Errors
/// Fails on an I/O error, or with the error of `check_canceled`, which cancels the backup.
pub fn write(
    path: &Path,
    state: &State,
    cluster: &str,
    db: Option<&DatabaseName>,
    mut check_canceled: impl FnMut(WriteProgress) -> Result<()>,
) -> Result<(Manifest, String)> {
    let failed = failed(path);
    let mut file = File::options().create(true).truncate(true).read(true).write(true).open(path).map_err(&failed)?;
    let mut zip = ZipWriter::new(BufWriter::with_capacity(1 << 20, SyncingWriter::new(&file)));
    let options = SimpleFileOptions::default().compression_method(CompressionMethod::Stored).large_file(true);

    // In this order, a backup of a revision after a change of keys uses the new ones.
    let pin = state.pin_without_changes();
    let keys = BackupKeys::of(&state.settings());
    let recipients = Recipients::parse(&keys.data)?;
    let entry = if recipients.is_empty() { RECORDS } else { ENCRYPTED_RECORDS };
    zip.start_file(entry, options).map_err(zip_failed(path))?;
    let mut packed = zstd::Encoder::new(recipients.writer(&mut zip).map_err(&failed)?, 1).map_err(&failed)?;
    let mut records = RecordWriter::default();
    let mut emit = |chunk: &[u8]| {
        let head = [chunk.len() as u32, crc_fast::crc32_iso_hdlc(chunk)].map(u32::to_be_bytes);
        packed.write_all(head.as_flattened()).and_then(|()| packed.write_all(chunk)).map_err(&failed)
    };

    let export = state.backup(&pin, db).map_err(|e| e.to_string())?;
    let expected_records = export.expected_records();
    let mut check_canceled =
        |records, next_bytes| check_canceled(WriteProgress { records, expected_records, next_bytes });
    for (record, count) in export.zip(1..) {
        records.push(&record.map_err(|e| e.to_string())?, |chunk| {
            check_canceled(count, chunk.len()).and_then(|()| emit(chunk))
        })?;
    }
    let count = records.count;
    records.flush(|chunk| check_canceled(count, chunk.len()).and_then(|()| emit(chunk)))?;
    packed.write_all(&[0; 4]).and_then(|()| packed.write_all(&records.count.to_be_bytes())).map_err(&failed)?;
    packed.finish().and_then(EncryptingWriter::finish).map_err(&failed)?;

    let mut manifest = manifest(state, &pin, cluster, db);
    if db.is_none() {
        manifest.keys = Some(keys.clone()).filter(|keys| !keys.is_empty());
        manifest.since = state.remembers_since(&pin).map_err(|e| e.to_string())?;
    }
    if db.is_none() && !keys.users.is_empty() {
        let (users, count) = state.users_for_backup(&pin).map_err(|e| e.to_string())?;
        zip.start_file(USERS, options.large_file(false)).map_err(zip_failed(path))?;
        zip.write_all(&Recipients::parse(&keys.users)?.encrypt(&users).map_err(&failed)?).map_err(&failed)?;
        manifest.users = Some(count);
    }
    drop(pin);

    if !recipients.is_empty() {
        // A digest would confirm a guess of the documents.
        let collections = serde_json::to_vec(&std::mem::take(&mut manifest.collections)).map_err(|e| e.to_string())?;
        zip.start_file(ENCRYPTED_COLLECTIONS, options.large_file(false)).map_err(zip_failed(path))?;
        zip.write_all(&recipients.encrypt(&collections).map_err(&failed)?).map_err(&failed)?;
        manifest.format = ENCRYPTED_FORMAT;
        manifest.recipients = recipients.labels;
    }

    zip.start_file(MANIFEST, options.large_file(false)).map_err(zip_failed(path))?;
    let json = serde_json::to_vec_pretty(&manifest).map_err(|e| e.to_string())?;
    zip.write_all(&json).map_err(&failed)?;
    zip.set_comment("0".repeat(HASH)).map_err(zip_failed(path))?;
    zip.finish().map_err(zip_failed(path))?.into_inner().map_err(|e| failed(e.into_error()))?;

    let hash = hash(&mut file, || check_canceled(count, 0).map_err(std::io::Error::other)).map_err(&failed)?;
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
        recipients: Vec::new(),
        keys: None,
        since: None,
        continuous: db.is_none() && state.settings().is_backup_continuous(),
        chain: Some(pin.chain().hash).filter(|hash| db.is_none() && *hash != 0),
        clock_errors: state.clock_errors().as_ref().clone(),
        feature_level: state.feature_level(),
        documents: collections.iter().map(|collection| collection.documents).sum(),
        collections,
    }
}
