//! Which files make up the tree, and whether that can be believed.
//!
//! ```text
//! durable        the number of a manifest that a durable point wrote, or an older one
//! tree/current   the number of the manifest in use, and its checksum
//! tree/v7        the manifest: the tables of each level
//! tree/tables/   the tables
//! ```
//!
//! The library believes `current` and the manifest as they are. A flipped bit there would leave out tables without a word,
//! and so would an older `current`, which a file system that lost a rename gives back. So both are looked at first.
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
use lsm_tree::Table;
use xxhash_rust::xxh3::xxh3_128;

use crate::storage::{Result, StorageError, mark_path};
use crate::sys::checksummed;
use crate::sys::fd_limit::patiently;

/// What `current` says.
struct Current {
    manifest: u64,
    checksum: u128,
}

impl Current {
    fn read(tree: &Path) -> io::Result<Current> {
        let bytes = patiently(|| fs::read(tree.join("current")))?;
        let parts = bytes.split_first_chunk().and_then(|(manifest, rest)| {
            let (checksum, rest) = rest.split_first_chunk()?;
            (rest == [0])
                .then(|| Current { manifest: u64::from_le_bytes(*manifest), checksum: u128::from_le_bytes(*checksum) })
        });
        parts.ok_or_else(|| io::Error::new(io::ErrorKind::InvalidData, "invalid manifest pointer"))
    }
}

/// The number of the manifest in use: it changes with each write and each merge.
pub(super) fn number(tree: &Path) -> io::Result<u64> {
    Ok(Current::read(tree)?.manifest)
}

/// Where the tree of the store at `store` lies, which is made by `make` where there is none, and looked at where there is.
pub(super) fn prepare(store: &Path, make: impl FnOnce(&Path) -> Result<()>) -> Result<PathBuf> {
    let (fresh, tree, mark) = (store.join("tree.new"), store.join("tree"), mark_path(store));
    let marked = marked(&mark).map_err(|e| StorageError::io(&mark, &e))?;
    if tree.exists() {
        check(&tree, marked)?;
        return Ok(tree);
    }
    if marked.is_some() {
        return Err(StorageError::damage(&tree, "the tree is missing, although a checkpoint wrote to it"));
    }
    // Whatever a first start that was cut off has left.
    let failed = |e: io::Error| StorageError::io(&fresh, &e);
    if fresh.exists() {
        fs::remove_dir_all(&fresh).map_err(failed)?;
    }
    make(&fresh)?;
    crate::sys::files::keep_all(&fresh).and_then(|()| crate::sys::files::replace(&fresh, &tree)).map_err(failed)?;
    Ok(tree)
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

/// Fails where the manifest in use is not as it was written, or older than `marked`.
fn check(tree: &Path, marked: Option<u64>) -> Result<()> {
    let pointer = tree.join("current");
    let current = Current::read(tree).map_err(|e| StorageError::io(&pointer, &e))?;
    if marked.is_some_and(|marked| current.manifest < marked) {
        return Err(StorageError::damage(&pointer, "it refers to an older manifest than the last checkpoint wrote"));
    }
    let manifest = tree.join(format!("v{}", current.manifest));
    let bytes = patiently(|| fs::read(&manifest)).map_err(|e| StorageError::io(&manifest, &e))?;
    if xxh3_128(&bytes) != current.checksum {
        return Err(StorageError::damage(&manifest, "it does not match the checksum in `current`"));
    }
    levels_of(&bytes).unwrap_or_default().iter().flatten().flatten().try_for_each(|table| {
        let path = table_path(tree, table.id);
        patiently(|| check_section_count(&mut fs::File::open(&path)?)).map_err(|e| StorageError::io(&path, &e))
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
pub(super) fn corrected_levels(tree: &Path) -> io::Result<Levels> {
    let pointer = fs::read(tree.join("current"))?;
    let checksum = pointer.get(8..).and_then(<[u8]>::first_chunk).map(|bytes| u128::from_le_bytes(*bytes));
    let is_current = |bytes: &[u8]| checksum.is_some_and(|checksum| (checksum ^ xxh3_128(bytes)).count_ones() <= 1);
    let mut files = fs::read_dir(tree)?.filter_map(|entry| fs::read(entry.ok()?.path()).ok());
    let corrected = || checksummed::with_one_bit_mended(&read(tree, number(tree).ok()?).ok()?, is_current);
    let levels = files.find(|bytes| is_current(bytes)).or_else(corrected).and_then(|bytes| levels_of(&bytes));
    levels.ok_or_else(|| io::Error::new(io::ErrorKind::InvalidData, "the list of its tables is corrupt"))
}

/// The tables that an intact manifest lists.
fn levels_of(manifest: &[u8]) -> Option<Levels> {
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

impl TableEntry {
    pub fn of(table: &Table) -> TableEntry {
        TableEntry { id: table.id(), checksum: table.checksum().into_u128(), global_seqno: table.global_seqno() }
    }
}

/// The tables of each run of each level.
pub(super) type Levels = Vec<Vec<Vec<TableEntry>>>;

pub(super) fn table_path(tree: &Path, id: u64) -> PathBuf {
    tree.join(format!("tables/{id}"))
}

fn read(tree: &Path, number: u64) -> io::Result<Vec<u8>> {
    patiently(|| fs::read(tree.join(format!("v{number}"))))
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

/// Makes a copy of the manifest in use that lists `levels` instead, and puts the copy in use. Returns when both are on disk.
pub(super) fn replace_tables(tree: &Path, levels: &Levels) -> io::Result<()> {
    let current = number(tree)?;
    let mut archive = sfa::Writer::from_writer(Cursor::new(Vec::new()));
    for (name, content) in sections(&read(tree, current)?)? {
        let content = if name == TABLES { encode(levels)? } else { content };
        archive.start(name)?;
        archive.write_all(&content)?;
    }
    let bytes = archive.into_inner().map_err(|e| io::Error::other(format!("{e:?}")))?.into_inner();
    let next = current + 1;
    crate::sys::files::write(&tree.join(format!("v{next}")), &bytes)?;
    let pointer = [&next.to_le_bytes()[..], &xxh3_128(&bytes).to_le_bytes(), &[0]].concat();
    crate::sys::files::write(&tree.join("current"), &pointer)
}

fn encode(levels: &Levels) -> io::Result<Vec<u8>> {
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
fn decode(mut bytes: &[u8], mut uncounted: usize) -> Option<Levels> {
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

/// The tables of the manifest in use if it lists more than 255 runs in level 0. The library then writes every run but only the
/// lowest byte of their number.
pub(super) fn overflowed_levels(tree: &Path) -> io::Result<Option<Levels>> {
    let levels = levels_of(&read(tree, number(tree)?)?);
    Ok(levels.filter(|levels| levels.first().is_some_and(|level| level.len() > usize::from(u8::MAX))))
}

/// Removes the table files that `levels` does not list, and returns the highest number that it lists.
pub(super) fn remove_unlisted_tables(tree: &Path, levels: &Levels) -> io::Result<u64> {
    let listed: BTreeSet<u64> = levels.iter().flatten().flatten().map(|table| table.id).collect();
    for file in fs::read_dir(tree.join("tables"))? {
        let file = file?;
        if file.file_name().to_str().and_then(|name| name.parse::<u64>().ok()).is_some_and(|id| !listed.contains(&id)) {
            fs::remove_file(file.path())?;
        }
    }
    Ok(listed.last().copied().unwrap_or(0))
}
