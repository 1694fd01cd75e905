//! The manifest, which lists the files of the tree, and the checks of its integrity.
//!
//! ```text
//! durable        the checkpoint marker: the manifest in use must have at least this number
//! tree/current   the number and the checksum of the manifest in use
//! tree/v7        manifest 7, which lists the tables of each level
//! tree/tables/   the tables
//! ```
//!
//! A flipped bit in `current` or the manifest would silently leave out tables. So would an older `current`, which a file
//! system returns after it has lost a rename. Both are verified when the store is opened.
//!
//! A manifest is an archive of named sections (crate `sfa`). Only the section `tables` is read and written here:
//!
//! ```text
//! levels u8, each: runs u8, each: tables u32, each: id u64, 0 u8, checksum u128, global seqno u64      (little-endian)
//! ```

use std::collections::BTreeSet;
use std::fs;
use std::io::{self, Cursor, Read, Seek, SeekFrom, Write as _};
use std::path::{Path, PathBuf};

use bytes::{Buf as _, BufMut as _};
use xxhash_rust::xxh3::xxh3_128;

use super::failure::guarded;
use super::policy::LEVELS;
use crate::storage::probe::{Point, Probe};
use crate::storage::{Result, StorageError, mark_path};
use crate::sys::checksummed;
use crate::sys::fd_limit::retry_open;

/// A checkpoint fails rather than add to this many runs in level 0. A manifest can count 255.
pub(super) const MAX_RUNS: usize = 200;
/// The version of the library's file format.
const FORMAT_VERSION: u8 = 3;

/// The contents of the file `current`.
struct Current {
    manifest: u64,
    checksum: u128,
}

impl Current {
    fn read(tree: &Path) -> io::Result<Current> {
        let bytes = retry_open(|| fs::read(tree.join("current")))?;
        let parts = bytes.split_first_chunk().and_then(|(manifest, rest)| {
            let (checksum, rest) = rest.split_first_chunk()?;
            (rest == [0])
                .then(|| Current { manifest: u64::from_le_bytes(*manifest), checksum: u128::from_le_bytes(*checksum) })
        });
        parts.ok_or_else(|| io::Error::new(io::ErrorKind::InvalidData, "invalid manifest pointer"))
    }
}

/// The number of the manifest in use. Each checkpoint and each compaction increments it.
fn number(tree: &Path) -> io::Result<u64> {
    Ok(Current::read(tree)?.manifest)
}

/// The manifest in use.
pub(super) struct Manifest {
    dir: PathBuf,
    number: u64,
    /// The names and contents of its sections.
    sections: Vec<(Vec<u8>, Vec<u8>)>,
}

impl Manifest {
    pub fn dir(&self) -> &Path {
        &self.dir
    }

    pub fn number(&self) -> u64 {
        self.number
    }

    /// Whether `current` certainly still refers to this manifest.
    pub fn is_current(&self) -> bool {
        number(&self.dir).is_ok_and(|number| number == self.number)
    }

    /// Writes a manifest that lists `entries`, and puts it in use. Returns when both steps are on disk.
    pub fn replace(&mut self, entries: &Entries, probe: &Probe) -> io::Result<()> {
        let tables = encode(entries)?;
        let mut archive = sfa::Writer::from_writer(Cursor::new(Vec::new()));
        for (name, content) in &self.sections {
            archive.start(name.clone())?;
            archive.write_all(if name == TABLES { &tables } else { content })?;
        }
        let bytes = archive.into_inner().map_err(|e| io::Error::other(format!("{e:?}")))?.into_inner();

        // The manifest is synced under a new name first. After a crash here, `current` still refers to the previous one.
        let next = self.number + 1;
        probe.reach(Point::WriteManifest)?;
        crate::sys::files::write(&self.dir.join(format!("v{next}")), &bytes)?;
        // Replacing `current` by a synced rename is the commit point. Only then may the previous manifest be deleted.
        let pointer = [&next.to_le_bytes()[..], &xxh3_128(&bytes).to_le_bytes(), &[0]].concat();
        probe.reach(Point::SwitchManifest)?;
        crate::sys::files::write(&self.dir.join("current"), &pointer)?;
        probe.reach(Point::SyncManifest)?;

        // If this fails, the next start removes the file.
        fs::remove_file(self.dir.join(format!("v{}", self.number))).ok();
        self.number = next;
        Ok(())
    }

    /// Removes the other manifests, and the tables that `entries` does not list.
    pub fn remove_unlisted_files(&self, entries: &Entries) -> io::Result<()> {
        let tables = self.dir.join("tables");
        // A copy of an empty store may lack the directory.
        fs::create_dir_all(&tables)?;
        // The last process may have ended before it synced `current`, and the previous manifest needs those files.
        crate::sys::files::sync_parent(&tables)?;

        let listed: BTreeSet<u64> = entries.iter().flatten().flatten().map(|table| table.id).collect();
        remove_files(&tables, |name| name.parse().is_ok_and(|id| !listed.contains(&id)))?;
        remove_files(&self.dir, |name| name.starts_with('v') && name != format!("v{}", self.number))
    }
}

/// Whether `tree` has a table below `number` that is not `listed`. If not, the deletion of all such tables is durable.
pub(super) fn has_other_tables(tree: &Path, listed: &BTreeSet<u64>, number: u64) -> io::Result<bool> {
    for file in fs::read_dir(tree.join("tables"))? {
        let id = file?.file_name().to_str().and_then(|name| name.parse::<u64>().ok());
        if id.is_some_and(|id| id < number && !listed.contains(&id)) {
            return Ok(true);
        }
    }
    crate::sys::files::sync_parent(&table_path(tree, number)).map(|()| false)
}

fn remove_files(dir: &Path, is_removed: impl Fn(&str) -> bool) -> io::Result<()> {
    for file in retry_open(|| fs::read_dir(dir))? {
        let file = file?;
        if file.file_name().to_str().is_some_and(&is_removed) {
            fs::remove_file(file.path())?;
        }
    }
    Ok(())
}

/// Reads and verifies the manifest of the store in `store`. If the store is new, `make` first creates an empty tree.
pub(super) fn open(store: &Path, make: impl FnOnce(&Path) -> Result<()>) -> Result<(Manifest, Entries)> {
    let fresh = store.join("tree.new");
    let tree = store.join("tree");
    let mark = mark_path(store);
    let marked = marked(&mark).map_err(|e| StorageError::io(&mark, &e))?;
    if tree.exists() {
        return load(&tree, marked);
    }
    if marked.is_some() {
        return Err(StorageError::damage(&tree, "the tree is missing, although a checkpoint wrote to it"));
    }
    // The tree is built under a temporary name and renamed once it is synced, so `tree` is never incomplete. An
    // interrupted first start may have left the temporary directory.
    let failed = |e: io::Error| StorageError::io(&fresh, &e);
    if fresh.exists() {
        fs::remove_dir_all(&fresh).map_err(failed)?;
    }
    make(&fresh)?;
    crate::sys::files::sync_tree(&fresh).and_then(|()| crate::sys::files::replace(&fresh, &tree)).map_err(failed)?;
    load(&tree, None)
}

/// Notes that a checkpoint has written manifest `number`, which must be on disk. Returns when the note is on disk.
pub(super) fn mark(store: &Path, number: u64) -> Result<()> {
    let mark = mark_path(store);
    crate::sys::files::write(&mark, checksummed::line(&number.to_string()).as_bytes())
        .map_err(|e| StorageError::io(&mark, &e))
}

fn marked(mark: &Path) -> io::Result<Option<u64>> {
    let Some(bytes) = checksummed::bytes_of(mark)? else { return Ok(None) };
    let number = checksummed::read_line(&bytes).and_then(|text| text.parse().ok());
    number.ok_or_else(|| checksummed::damaged(mark)).map(Some)
}

/// Reads the manifest in use. Fails if it is corrupt, or older than the checkpoint marker `marked`.
fn load(tree: &Path, marked: Option<u64>) -> Result<(Manifest, Entries)> {
    let pointer = tree.join("current");
    let current = Current::read(tree).map_err(|e| StorageError::io(&pointer, &e))?;
    // A newer manifest is normal: compactions do not update the marker, and a crash can precede a checkpoint's update.
    if marked.is_some_and(|marked| current.manifest < marked) {
        return Err(StorageError::damage(&pointer, "it refers to an older manifest than the last checkpoint wrote"));
    }
    let manifest = tree.join(format!("v{}", current.manifest));
    let bytes = retry_open(|| fs::read(&manifest)).map_err(|e| StorageError::io(&manifest, &e))?;
    if xxh3_128(&bytes) != current.checksum {
        return Err(StorageError::damage(&manifest, "it does not match the checksum in `current`"));
    }

    guarded(&manifest, "opening", || {
        let sections = sections(&bytes)?;
        let format =
            sections.iter().find(|(name, _)| name == b"format_version").and_then(|(_, content)| content.first());
        if format != Some(&FORMAT_VERSION) {
            return Err(lsm_tree::Error::InvalidVersion(format.copied().unwrap_or(0)));
        }

        let entries =
            levels_of(&bytes).filter(|levels| levels.len() == LEVELS).ok_or(lsm_tree::Error::Unrecoverable)?;
        Ok((Manifest { dir: tree.to_owned(), number: current.manifest, sections }, entries))
    })
}

/// The library allocates for a table's list of sections before it verifies that list, so a flipped bit in the count would abort
/// the process. A table ends with the position and the length of the list, which starts with a magic number and the count.
pub(super) fn check_section_count(table: &mut (impl Read + Seek)) -> io::Result<()> {
    let length = table.seek(SeekFrom::End(0))?;
    let mut position = [0; 8];
    table.seek(SeekFrom::Start(length.saturating_sub(16)))?;
    table.read_exact(&mut position)?;

    let mut count = [0; 4];
    table.seek(SeekFrom::Start(u64::from_le_bytes(position).min(length) + 4))?;
    table.read_exact(&mut count)?;
    if u64::from(u32::from_le_bytes(count)) > length.saturating_sub(u64::from_le_bytes(position)) {
        return Err(io::Error::new(io::ErrorKind::InvalidData, "the list of its sections is corrupt"));
    }
    Ok(())
}

/// The tables of the manifest in use, even if one bit of that manifest or of `current` has flipped.
pub(super) fn corrected_levels(tree: &Path) -> io::Result<Entries> {
    let pointer = fs::read(tree.join("current"))?;
    let checksum = pointer.get(8..).and_then(<[u8]>::first_chunk).map(|bytes| u128::from_le_bytes(*bytes));
    let is_current = |bytes: &[u8]| checksum.is_some_and(|checksum| (checksum ^ xxh3_128(bytes)).count_ones() <= 1);
    let mut files = fs::read_dir(tree)?.filter_map(|entry| fs::read(entry.ok()?.path()).ok());
    let corrected = || checksummed::with_one_bit_mended(&read(tree, number(tree).ok()?).ok()?, is_current);
    let levels = files.find(|bytes| is_current(bytes)).or_else(corrected).and_then(|bytes| levels_of(&bytes));
    levels.ok_or_else(|| io::Error::new(io::ErrorKind::InvalidData, "the list of its tables is corrupt"))
}

/// The tables that an intact manifest lists. Of more than 255 runs, the library wrote only the lowest byte of their number.
fn levels_of(manifest: &[u8]) -> Option<Entries> {
    let (_, tables) = sections(manifest).ok()?.into_iter().find(|(name, _)| name == TABLES)?;
    (0..tables.len()).step_by(256).find_map(|uncounted| decode(&tables, uncounted))
}

/// The name of the section that lists the tables.
const TABLES: &[u8] = b"tables";

/// A table as a manifest lists it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct TableEntry {
    pub id: u64,
    pub checksum: u128,
    /// Added to the sequence number of each item in the table.
    pub global_seqno: u64,
}

/// The tables of each run of each level.
pub(super) type Entries = Vec<Vec<Vec<TableEntry>>>;

pub(super) fn table_path(tree: &Path, id: u64) -> PathBuf {
    tree.join(format!("tables/{id}"))
}

fn read(tree: &Path, number: u64) -> io::Result<Vec<u8>> {
    retry_open(|| fs::read(tree.join(format!("v{number}"))))
}

/// The names and contents of the sections of a manifest.
fn sections(bytes: &[u8]) -> io::Result<Vec<(Vec<u8>, Vec<u8>)>> {
    let invalid = || io::Error::new(io::ErrorKind::InvalidData, "the manifest cannot be parsed");
    let archive = sfa::Reader::from_reader(&mut Cursor::new(bytes)).map_err(|_| invalid())?;
    let section = |entry: &sfa::TocEntry| {
        let content = bytes.get(usize::try_from(entry.pos()).ok()?..)?.get(..usize::try_from(entry.len()).ok()?)?;
        Some((entry.name().to_vec(), content.to_vec()))
    };
    archive.toc().iter().map(section).collect::<Option<_>>().ok_or_else(invalid)
}

fn encode(levels: &Entries) -> io::Result<Vec<u8>> {
    let too_many = |_| io::Error::other("the manifest cannot list that many runs");
    let mut out = vec![u8::try_from(levels.len()).map_err(too_many)?];
    for level in levels {
        out.put_u8(u8::try_from(level.len()).map_err(too_many)?);
        for run in level {
            out.put_u32_le(u32::try_from(run.len()).map_err(too_many)?);
            for table in run {
                out.put_u64_le(table.id);
                out.put_u8(0);
                out.put_u128_le(table.checksum);
                out.put_u64_le(table.global_seqno);
            }
        }
    }
    Ok(out)
}

/// Parses the section `tables`, assuming that level 0 has `uncounted` more runs than the section states.
fn decode(mut bytes: &[u8], mut uncounted: usize) -> Option<Entries> {
    let mut levels = Vec::new();
    for _ in 0..bytes.try_get_u8().ok()? {
        let mut level = Vec::new();
        for _ in 0..usize::from(bytes.try_get_u8().ok()?) + std::mem::take(&mut uncounted) {
            let mut run = Vec::new();
            for _ in 0..bytes.try_get_u32_le().ok().filter(|count| *count > 0)? {
                let id = bytes.try_get_u64_le().ok()?;
                bytes.try_get_u8().ok().filter(|checksum_type| *checksum_type == 0)?;
                let (checksum, global_seqno) = (bytes.try_get_u128_le().ok()?, bytes.try_get_u64_le().ok()?);
                run.push(TableEntry { id, checksum, global_seqno });
            }
            level.push(run);
        }
        levels.push(level);
    }
    bytes.is_empty().then_some(levels)
}
