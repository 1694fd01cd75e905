//! The readable records of a corrupt store, and the key ranges that could not be read.
//!
//! An engine reports its records in *layers*, oldest first. A record is *certain* unless a newer layer has a gap at its key,
//! which may hide a later version or a delete.

use std::ops::{Bound, RangeBounds};

use bytes::{Buf as _, Bytes};

use super::{Batch, Result, Store, is_empty_range};

/// A range of keys.
pub type KeyRange = (Bound<Vec<u8>>, Bound<Vec<u8>>);

/// The newest readable version of a key.
pub struct Remnant {
    /// `None` if the key is deleted or was not found.
    pub value: Option<Bytes>,
    pub is_certain: bool,
}

/// A copy of everything readable in one store.
pub struct Remains {
    /// Each value is `layer u32 | is present u8 | value`.
    copy: Store,
    layer: u32,
    gaps: Vec<(u32, KeyRange)>,
}

impl Remains {
    /// Collects records in the empty store `copy`.
    pub fn new(copy: Store) -> Remains {
        Remains { copy, layer: 1, gaps: Vec::new() }
    }

    /// Starts a layer, whose records replace those of all earlier ones.
    pub fn next_layer(&mut self) {
        self.layer += 1;
    }

    /// Adds a record, or a delete, to the current layer.
    pub fn add(&mut self, key: &[u8], value: Option<&[u8]>) -> Result<()> {
        let mut batch = Batch::default();
        let stored = [&self.layer.to_be_bytes()[..], &[u8::from(value.is_some())], value.unwrap_or_default()].concat();
        batch.put(key, stored.into());
        self.copy.apply(batch)
    }

    /// Notes that the current layer is unreadable in `range`.
    pub fn add_gap(&mut self, range: KeyRange) {
        self.gaps.push((self.layer, range));
    }

    /// The newest readable version of `key`.
    pub fn get(&self, key: &[u8]) -> Result<Remnant> {
        Ok(self.remnant(key, self.copy.get(key)?))
    }

    /// The records and deletes whose keys start with `prefix`, in order.
    pub fn scan<'a>(&'a self, prefix: &[u8]) -> impl Iterator<Item = Result<(Bytes, Remnant)>> + use<'a> {
        self.copy
            .scan_prefix(prefix)
            .map(|pair| pair.map(|(key, stored)| (key.clone(), self.remnant(&key, Some(stored)))))
    }

    /// The unreadable ranges that may have held keys with `prefix`.
    pub fn gaps<'a>(&'a self, prefix: &'a [u8]) -> impl Iterator<Item = &'a KeyRange> {
        self.gaps.iter().map(|(_, range)| range).filter(move |range| {
            let (from, to) = borrowed(range);
            let is_after =
                matches!(from, Bound::Included(key) | Bound::Excluded(key) if key > prefix && !key.starts_with(prefix));
            !is_after && !is_empty_range(Bound::Included(prefix), to)
        })
    }

    /// Whether all keys with `prefix` were readable.
    pub fn is_intact(&self, prefix: &[u8]) -> bool {
        self.gaps(prefix).next().is_none()
    }

    fn remnant(&self, key: &[u8], stored: Option<Bytes>) -> Remnant {
        let (layer, value) =
            stored.map_or((0, None), |mut stored| (stored.get_u32(), (stored.get_u8() == 1).then_some(stored)));
        Remnant { value, is_certain: !self.gaps.iter().any(|(newer, range)| *newer > layer && contains(range, key)) }
    }
}

fn borrowed((from, to): &KeyRange) -> (Bound<&[u8]>, Bound<&[u8]>) {
    (super::as_slice(from), super::as_slice(to))
}

pub(super) fn contains(range: &KeyRange, key: &[u8]) -> bool {
    RangeBounds::<[u8]>::contains(&borrowed(range), key)
}

#[cfg(test)]
pub(super) mod tests {
    use std::path::Path;

    use super::*;
    use crate::storage::{EngineKind, Options};

    const COUNT: u32 = 3_000;

    fn key(n: u32) -> Vec<u8> {
        format!("k{n:05}").into_bytes()
    }

    /// Incompressible. Some are large enough for sled to split them.
    fn value(n: u32, version: u8) -> Bytes {
        let mut value = vec![0; if n.is_multiple_of(500) { 5_000 } else { 64 }];
        blake3::Hasher::new().update(&key(n)).update(&[version]).finalize_xof().fill(&mut value);
        value.into()
    }

    fn write_versions(path: &Path, engine: EngineKind, versions: u8) {
        let store = Store::open(path, &Options { engine, ..Options::default() }).unwrap();
        for version in 1..=versions {
            let mut batch = Batch::default();
            for n in 0..COUNT {
                batch.put(key(n), value(n, version));
            }
            store.apply(batch).and_then(|()| store.durable_point()).unwrap();
        }
    }

    /// Flips a bit in each copy of `needle` in the files of `dir`.
    pub fn corrupt(dir: &Path, needle: &[u8]) {
        for path in std::fs::read_dir(dir).unwrap().map(|entry| entry.unwrap().path()) {
            let mut bytes = std::fs::read(&path).unwrap();
            let found: Vec<usize> = (0..bytes.len()).filter(|at| bytes[*at..].starts_with(needle)).collect();
            found.iter().for_each(|at| bytes[*at] ^= 1);
            std::fs::write(path, bytes).unwrap();
        }
    }

    #[test]
    fn records_between_bad_blocks_are_read_and_outdated_ones_are_not_certain() {
        for (engine, files, versions) in [(EngineKind::Fjall, "tree/tables", 2), (EngineKind::Sled, "tree/slabs", 1)] {
            let dir = tempfile::tempdir().unwrap();
            let path = dir.path().join("store");
            write_versions(&path, engine, versions);
            [701, 2_201].iter().for_each(|n| corrupt(&path.join(files), &value(*n, versions)[8..24]));
            let remains = Remains::read(&path, &dir.path().join("scratch")).unwrap();
            let (certain, doubtful): (Vec<u32>, Vec<u32>) =
                (0..COUNT).partition(|n| remains.get(&key(*n)).unwrap().is_certain);
            assert!(
                certain.iter().all(|n| remains.get(&key(*n)).unwrap().value == Some(value(*n, versions))),
                "{engine}"
            );
            assert!(
                doubtful.contains(&701) && doubtful.contains(&2_201) && doubtful.len() <= 512,
                "{engine}: {doubtful:?}"
            );
            assert!(remains.is_intact(b"k015") && !remains.is_intact(b"k007") && !remains.is_intact(b"k"));
        }
    }

    #[test]
    fn a_flipped_bit_in_the_metadata_of_a_tree_is_corruption_and_loses_no_record() {
        let dir = tempfile::tempdir().unwrap();
        let (path, tree) = (dir.path().join("store"), dir.path().join("store/tree"));
        write_versions(&path, EngineKind::Fjall, 1);
        let table = std::fs::read_dir(tree.join("tables")).unwrap().next().unwrap().unwrap().path();
        let (bytes, pointer) = (std::fs::read(&table).unwrap(), tree.join("current"));
        let manifest = tree.join(format!("v{}", std::fs::read(&pointer).unwrap()[0]));
        let section_count = bytes.windows(4).rposition(|magic| magic == b"TOC!").unwrap() + 7;
        let places =
            [(&table, section_count), (&table, bytes.len() - 9), (&pointer, 0), (&pointer, 12), (&manifest, 30)];
        for (n, (file, at)) in places.into_iter().enumerate() {
            let intact = std::fs::read(file).unwrap();
            let mut flipped = intact.clone();
            flipped[at] ^= 0x80;
            std::fs::write(file, flipped).unwrap();
            assert_eq!(Store::open(&path, &Options::default()).err().unwrap().kind, crate::sys::fatal::Kind::Damage);
            let remains = Remains::read(&path, &dir.path().join(n.to_string())).unwrap();
            assert!(remains.is_intact(b"") && remains.scan(b"").count() == COUNT as usize, "{file:?} at {at}");
            std::fs::write(file, intact).unwrap();
        }
    }
}
