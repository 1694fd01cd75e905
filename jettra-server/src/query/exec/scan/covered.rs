//! Scans that an index answers alone. They return stand-ins for documents, as far as the [`Demand`] allows.

use std::sync::Arc;

use bytes::Bytes;

use super::entries::Entries;
use super::ordered::Stream;
use super::reader::{Hit, Pending, Reader, items};
use crate::document::extended::id;
use crate::document::index::contents::Contents;
use crate::document::index::key::KEY_PREFIX_BYTES;
use crate::document::path::Path;
use crate::document::sort::NaturalOrder;
use crate::document::value::Kind;
use crate::document::value::compose::ObjectWriter;
use crate::error::Result;
use crate::query::logical::Demand;
use crate::query::memory::Sorter;
use crate::query::optimize::access::{Access, IndexAccess, Sortedness};
use crate::query::optimize::candidates::Planner;
use crate::query::source::{Index, Items};
use crate::storage::Order;

/// A document with the fields that the demand names, if the entry of a hit determines them.
pub fn stand_in(reader: &Reader, path: &Access, hit: &Hit) -> Option<Bytes> {
    let (has_id, field) = match &reader.scan.demand {
        Demand::Count => return Some(Bytes::from_static(b"{}")),
        Demand::Fields { has_id, field } => (*has_id, field),
        _ => return None,
    };
    let mut out = Vec::with_capacity(96);
    let mut object = ObjectWriter::new(&mut out);
    if has_id {
        // Other types share their ids. In a `bson` document, `_id` is the first field.
        let is_object_id = reader.scan.sort.model().is_bson() && hit.id.starts_with(id::class(Kind::ObjectId));
        object.key("_id").extend(is_object_id.then(|| id::value_of(&hit.id))??);
    }
    if let Some(name) = field {
        let access = path.as_index().filter(|access| !access.index.contents.has(Contents::ARRAYS))?;
        write_field(&mut object, access, &hit.key, access.keys().iter().position(|key| key.path.text() == &**name)?)?;
    }
    object.end();
    Some(out.into())
}

/// Writes the top-level field at a position of a key, if it can be restored exactly.
fn write_field(object: &mut ObjectWriter<'_>, access: &IndexAccess, key: &[u8], position: usize) -> Option<()> {
    let path = &access.keys()[position].path;
    if key.len() >= KEY_PREFIX_BYTES || path.names().len() > 1 || access.index.contents.has(Contents::VARIANTS) {
        return None;
    }
    let json = access.key_part(key, position + 1)?.to_json()?;
    object.key(path.text()).extend(json);
    Some(())
}

/// Visits each run of entries with equal values once, which MySQL calls a loose index scan.
pub struct Runs {
    pub access: Arc<IndexAccess>,
    /// The positions of the grouped paths in the index, in ascending order.
    positions: Vec<usize>,
}

impl Runs {
    /// The scan for a demand of distinct values or groups, if an index allows one.
    pub fn plan(reader: &Reader, planner: &Planner<'_>) -> Option<Runs> {
        let paths = match &reader.scan.demand {
            Demand::Values(path) => std::slice::from_ref(path),
            Demand::Groups { paths, .. } => paths,
            _ => return None,
        };
        // Skipped entries would be missing from a read set.
        if reader.scan.is_paged() || reader.source.unrecorded().is_some() {
            return None;
        }
        // The first entry of a key must be its first document.
        if reader.scan.sort.uses_insertion != (reader.source.natural_order() == NaturalOrder::ByInsertion) {
            return None;
        }
        let hint = planner.hint().ok()?;
        let indexes =
            reader.source.indexes().iter().filter(|index| hint.is_none_or(|name| name == index.definition.name));
        indexes.filter_map(|index| Runs::of(reader, planner, index, paths)).min_by_key(|runs| runs.trailing_paths())
    }

    fn of(reader: &Reader, planner: &Planner<'_>, index: &Index, paths: &[Path]) -> Option<Runs> {
        if *index.definition.collation() != reader.scan.sort.collation {
            return None;
        }
        let position = |path: &Path| index.definition.keys.iter().position(|key| key.path == *path);
        let mut positions = paths.iter().map(position).collect::<Option<Vec<_>>>()?;
        positions.sort_unstable();
        positions.dedup();
        let (last, access) = (*positions.last()?, planner.exact_path(index)?);
        let is_ordered = access.order.as_ref().is_some_and(|order| {
            order.streams.len() == 1 && last < order.sorted.end && order.ties.sortedness() == Sortedness::Sorted
        });
        let is_by_id = reader.scan.sort.is_by_id();
        let is_allowed = match reader.scan.demand {
            Demand::Groups { is_counted, .. } => {
                !index.contents.has(Contents::ARRAYS) && (is_by_id || (is_ordered && !is_counted))
            }
            // The other elements of a matching array lie outside the bounds.
            _ => is_by_id && (!index.is_multikey_at(last) || access.bounds.is_empty()),
        };
        let has_no_gap = (access.equalities..last).all(|position| positions.contains(&position));
        (is_allowed && has_no_gap).then(|| Runs { access: access.into(), positions })
    }

    fn trailing_paths(&self) -> usize {
        self.access.keys().len() - self.positions.last().map_or(0, |last| last + 1)
    }

    /// The prefix of a hit's key, if all documents under it match and have the same values at the grouped paths.
    fn prefix(&self, entries: &Entries, hit: &Hit) -> Option<Bytes> {
        let mut end = 0;
        for position in &self.positions {
            let part = entries.part(&hit.key, *position)?;
            let is_shared = matches!(part.kind, Kind::Null | Kind::Undefined | Kind::Array);
            if is_shared && self.access.index.contents.has(Contents::NULLS) {
                return None;
            }
            end = part.end();
        }
        (hit.pending == Pending::Nothing).then(|| hit.key.slice(..end))
    }

    pub fn hits(self, reader: &Arc<Reader>) -> Result<Items<Hit>> {
        let Some(order) = self.access.order.as_ref().filter(|_| !reader.scan.sort.is_by_id()) else {
            return self.by_id(reader.clone());
        };
        let (mut stream, path) =
            (Stream::new(reader, &self.access, order, &order.streams[0]), Access::Index(self.access.clone()));
        let firsts = items(move || {
            let Some(hit) = stream.next_hit()? else { return Ok(None) };
            self.prefix(&stream.entries, &hit).map_or(Ok(()), |prefix| stream.skip_run(&prefix))?;
            Ok(Some(hit))
        });
        Ok(reader.verified(firsts, &path))
    }

    /// The first document of each run in the order of the tiebreaker, repeated for each entry if they are counted.
    fn by_id(self, reader: Arc<Reader>) -> Result<Items<Hit>> {
        let (needs_first, is_counted, needs_least) = match reader.scan.demand {
            Demand::Groups { needs_first, is_counted, .. } => (needs_first, is_counted, true),
            _ => (false, false, self.access.index.contents.has(Contents::VARIANTS)),
        };
        let reads_runs = is_counted || (needs_least && self.trailing_paths() > 0);
        let (mut entries, mut sorter) = (Entries::all(&reader, &self.access), Sorter::new(reader.memory(), None));
        let mut key = Vec::new();
        while let Some(first) = entries.next_hit()? {
            let (prefix, mut count) = (self.prefix(&entries, &first), 1_u64);
            let Some(mut first) = reader.verify(first, None)? else { continue };
            match &prefix {
                Some(prefix) if reads_runs => {
                    while let Some(next) = entries.next_under(prefix)? {
                        count += u64::from(is_counted);
                        if reader.tiebreaker(&next) < reader.tiebreaker(&first) {
                            first = next;
                        }
                    }
                }
                Some(prefix) => entries.skip_run(prefix)?,
                None => {}
            }
            let stand_in = prefix.filter(|_| !needs_first).and_then(|prefix| self.stand_in(&prefix));
            key.clear();
            reader.push_tiebreaker(&mut key, &first, Order::Ascending);
            sorter.push(&key, &[count.to_be_bytes().as_slice(), &stand_in.unwrap_or_default()].concat())?;
        }
        let (mut records, mut current, mut left) = (sorter.finish()?, Hit::default(), 0);
        Ok(items(move || {
            if left == 0 {
                let Some(record) = records.next().transpose()? else { return Ok(None) };
                current = reader.hit_of_tiebreaker(record.key());
                let mut payload = record.into_payload();
                left = bytes::Buf::get_u64(&mut payload);
                current.body = (!payload.is_empty()).then_some(payload);
                reader.fetch(&mut current)?;
            }
            left -= 1;
            reader.budget.step().map(|()| Some(Hit { body: current.body.clone(), ..Hit::default() }))
        }))
    }

    fn stand_in(&self, key: &[u8]) -> Option<Vec<u8>> {
        let mut out = Vec::new();
        let mut object = ObjectWriter::new(&mut out);
        self.positions.iter().try_for_each(|position| write_field(&mut object, &self.access, key, *position))?;
        object.end();
        Some(out)
    }
}
