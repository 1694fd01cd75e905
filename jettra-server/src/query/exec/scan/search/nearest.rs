//! The candidates of `$near`, by a best-first search of the index's quadtree (Hjaltason and Samet: "Distance browsing in
//! spatial databases", 1999). The points and each size class of shapes are separate trees that share one queue.

use std::cmp::Reverse;
use std::collections::{BinaryHeap, HashSet};
use std::sync::Arc;

use bytes::Bytes;
use geo_types::Rect;

use super::{Candidates, Checks, Ranked, Ranker, is_by, other_conditions};
use crate::document::geo::grid::{Cell, Grid};
use crate::document::geo::near::{Near, Unit};
use crate::document::index::fault::IndexFault;
use crate::document::index::special::Layout;
use crate::document::index::special::geo::GeoIndex;
use crate::document::index::special::geo_key::{Location, SizeClass, decode, shape_prefix};
use crate::document::path::Path;
use crate::document::projection::metadata::Meta;
use crate::error::Result;
use crate::query::exec::scan::reader::{Hit, Reader, SEEK_COST, items};
use crate::query::memory::{Consumer, Reservation};
use crate::query::optimize::access::{Access, IndexOrder, Ties};
use crate::query::optimize::candidates::Planner;
use crate::query::optimize::special_path::{cell_keys, unordered};
use crate::query::source::{Entry, Index};
use crate::state::InsertPosition;
use crate::storage::Order;
use crate::storage::keys::after_prefix;

/// A cell with this many entries is split. It is the size of the store's first read.
const CELL_ENTRIES: usize = 24;
/// The memory of an item in the queue or the set, without its id.
const ITEM_BYTES: usize = 96;
/// A measured document is read again later if its size times the length of the queue exceeds this.
const MAX_CARRIED_BYTES: usize = 1 << 20;

pub(super) fn candidates(reader: &Arc<Reader>, near: &Near) -> Result<Candidates> {
    let (residual, is_ordered) = (other_conditions(&reader.scan.filter), is_by(&reader.scan.sort, Meta::Distance));
    let checks = |near| Checks { reader: reader.clone(), residual: residual.clone(), ranker: Ranker::Near(near) };
    // As in MongoDB, a collection that does not exist needs no index.
    if !reader.source.unrecorded().as_ref().unwrap_or(&reader.source).exists() && reader.source.count() == 0 {
        let (ranked, path) = (Box::new(std::iter::empty()), Access::all(&reader.scan.sort));
        return Ok(Candidates { ranked, is_ordered, path, checks: checks(near.clone()) });
    }
    let near = near.clone().at(near.path.as_ref().map_or_else(|| only_field(reader), Ok)?.clone());
    let (index, layout, path, prefix) = choose_index(reader, &near)?;
    let shown = [(near.min_distance.to_string(), near.max_distance.to_string())];
    let mut access = unordered(index, path, shown, Vec::new(), residual.clone());
    access.order = is_ordered.then(|| IndexOrder {
        direction: Order::Ascending,
        sorted: 0..1,
        ties: Ties::InOrder,
        streams: Vec::new(),
    });
    let mut search = Nearest {
        reader: reader.clone(),
        index: index.id,
        grid: layout.grid,
        prefix,
        near: near.clone(),
        queue: BinaryHeap::new(),
        returned: (index.multikey.is_set() || reader.source.unrecorded().is_some()).then(HashSet::new),
        measured: HashSet::new(),
        dense_levels: (reader.source.estimated_count() / CELL_ENTRIES as u64).max(1).ilog(4),
        memory: reader.budget.reservation(Consumer::Named("the search for the nearest points")),
    };
    search.add_node(Node::root(None))?;
    if layout.is_spherical {
        search.add_size_classes()?;
    }

    let path = Access::Index(Arc::new(access));
    Ok(Candidates { ranked: items(move || search.next()), is_ordered, path, checks: checks(near) })
}

fn geo_indexes(reader: &Reader) -> impl Iterator<Item = (&Index, &GeoIndex)> {
    reader.source.indexes().iter().filter_map(|index| match index.definition.layout()? {
        Layout::Geo(layout) if index.is_ready && !index.definition.hidden => Some((index, layout)),
        _ => None,
    })
}

/// The field for `$geoNear` without `key`. A `2d` index takes precedence.
fn only_field(reader: &Reader) -> Result<&Path> {
    let is_spherical = geo_indexes(reader).all(|(_, layout)| layout.is_spherical);
    let layouts = geo_indexes(reader).filter(|(_, layout)| layout.is_spherical == is_spherical);
    let mut fields = layouts.filter_map(|(_, layout)| layout.fields.first());
    match fields.next() {
        Some(first) if fields.all(|other| other == first) => Ok(&first.path),
        Some(_) => Err(IndexFault::IndexRequired.error("there are several geospatial indexes: give $geoNear a key")),
        None => Err(IndexFault::IndexRequired.error("$geoNear requires a 2d or 2dsphere index, but none were found")),
    }
}

/// The index, its layout, the field, and the prefix of the keys to search. A partition is preferred.
fn choose_index<'a>(reader: &'a Reader, near: &'a Near) -> Result<(&'a Index, &'a GeoIndex, &'a Path, Vec<u8>)> {
    let (planner, conjuncts) = (Planner::new(&*reader.source, &reader.scan), reader.scan.filter.conjuncts());
    let hint = planner.hint()?;
    let usable = geo_indexes(reader).filter(|(index, layout)| {
        near.unit != if layout.is_spherical { Unit::Flat } else { Unit::Meters }
            && hint.is_none_or(|name| name == index.definition.name)
            && planner.may_use(index)
    });
    let choices = usable.filter_map(|(index, layout)| {
        let path = near.path.as_ref()?;
        Some((index, layout, path, layout.prefix_of_query(path, &conjuncts)?))
    });
    choices.max_by_key(|(.., prefix)| prefix.len()).ok_or_else(|| {
        let (kind, path) =
            (if near.unit == Unit::Flat { "2d" } else { "2dsphere" }, near.path.as_ref().map_or("", Path::text));
        // Programs look for MongoDB's words and for `field=`, and then create the index.
        IndexFault::NoPlan.error(format!("unable to find index for $geoNear query: field={path} needs a {kind} index"))
    })
}

/// The unread part of a cell.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Node {
    /// `None` for points.
    class: Option<SizeClass>,
    cell: Cell,
    /// The first unread code.
    from: u64,
}

impl Node {
    fn root(class: Option<SizeClass>) -> Node {
        Node { class, cell: Cell::ROOT, from: 0 }
    }
}

/// At the same distance, documents come last, so that ties are returned in the order of the tiebreaker.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
enum Item {
    Node(Node),
    /// A document at the distance of a rectangle around its shape.
    Unmeasured(Option<InsertPosition>, String),
    Document(Option<InsertPosition>, String, Option<Bytes>),
}

impl Item {
    fn memory(&self) -> usize {
        match self {
            Item::Node(_) => ITEM_BYTES,
            Item::Unmeasured(_, id) => ITEM_BYTES + id.len(),
            Item::Document(_, id, body) => ITEM_BYTES + id.len() + body.as_ref().map_or(0, Bytes::len),
        }
    }
}

struct Nearest {
    reader: Arc<Reader>,
    index: u64,
    grid: Grid,
    prefix: Vec<u8>,
    near: Near,
    /// By the bits of the distance, which sort as non-negative floats do.
    queue: BinaryHeap<Reverse<(u64, Item)>>,
    /// Present if a document may have several keys. Only its nearest one counts.
    returned: Option<HashSet<String>>,
    /// In that case, the documents whose shapes have been measured.
    measured: HashSet<String>,
    /// Above this level even an average cell would be split, so those around the center are split unread.
    dense_levels: u32,
    memory: Reservation,
}

impl Nearest {
    fn next(&mut self) -> Result<Option<Ranked>> {
        while let Some(Reverse((bits, item))) = self.queue.pop() {
            self.memory.shrink(item.memory());
            let distance = f64::from_bits(bits);
            match item {
                Item::Node(node) if bits == 0 && node.class.is_none() && node.cell.level() < self.dense_levels => {
                    self.split(node)?
                }
                Item::Node(node) => self.read(node)?,
                Item::Unmeasured(position, id) => self.measure(Hit { id, position, ..Hit::default() })?,
                Item::Document(position, id, body) => {
                    if self.is_first(&id)? && distance >= self.near.min_distance {
                        return Ok(Some((Hit { id, position, body, ..Hit::default() }, Some(distance))));
                    }
                }
            }
        }
        Ok(None)
    }

    fn is_first(&mut self, id: &str) -> Result<bool> {
        let Some(returned) = &mut self.returned else { return Ok(true) };
        if !returned.insert(id.to_owned()) {
            return Ok(false);
        }
        self.memory.grow(ITEM_BYTES + id.len()).map(|()| true)
    }

    /// Queues a document at its exact distance.
    fn measure(&mut self, mut hit: Hit) -> Result<()> {
        if self.returned.is_some() {
            if !self.measured.insert(hit.id.clone()) {
                return Ok(());
            }
            self.memory.grow(ITEM_BYTES + hit.id.len())?;
        }

        let Some(body) = self.reader.fetch(&mut hit)? else { return Ok(()) };
        self.reader.cover_shapes(body)?;
        let Some((distance, _)) = self.near.nearest(self.reader.source.model().value(body)) else { return Ok(()) };

        // Without a copy, it would keep its whole block in memory.
        let carried = (body.len() * (1 + self.queue.len()) < MAX_CARRIED_BYTES).then(|| Bytes::copy_from_slice(body));
        self.add(distance, Item::Document(hit.position, hit.id, carried))
    }

    /// Queues the root of each size class that has entries.
    fn add_size_classes(&mut self) -> Result<()> {
        let mut start = shape_prefix(&self.prefix);
        let end = after_prefix(&start);
        loop {
            self.reader.charge(SEEK_COST)?;
            let first = self.reader.source.first_entries(self.index, &start, end.as_deref(), Order::Ascending).next();
            let Some((_, Location::Shape(class, _))) = first.transpose()?.map(|entry| decode(&entry.key)) else {
                return Ok(());
            };

            self.add_node(Node::root(Some(class)))?;
            start = self.prefix_of(Some(SizeClass(class.0 + 1)));
        }
    }

    fn prefix_of(&self, class: Option<SizeClass>) -> Vec<u8> {
        class.map_or_else(|| self.prefix.clone(), |class| [shape_prefix(&self.prefix), vec![class.0]].concat())
    }

    /// Queues the entries of a cell. If it has many, its children take the place of the unread ones.
    fn read(&mut self, node: Node) -> Result<()> {
        self.reader.charge(SEEK_COST)?;
        let (start, end) = cell_keys(&self.prefix_of(node.class), (node.from, node.cell.codes().1));
        let mut entries = self.reader.source.entries(self.index, &start, end.as_deref(), Order::Ascending);
        if node.cell.is_smallest() {
            return entries.try_for_each(|entry| self.add_entry(entry?));
        }

        let mut first = entries.take(CELL_ENTRIES).collect::<Result<Vec<_>>>()?;
        if let Some((last, _)) = first.get(CELL_ENTRIES - 1).map(|entry| decode(&entry.key)) {
            first.retain(|entry| decode(&entry.key).0 < last);
            self.split(Node { from: last, ..node })?;
        }
        first.into_iter().try_for_each(|entry| self.add_entry(entry))
    }

    fn split(&mut self, node: Node) -> Result<()> {
        node.cell.children().into_iter().try_for_each(|cell| self.add_node(Node { cell, ..node }))
    }

    fn add_node(&mut self, node: Node) -> Result<()> {
        let (first, last) = node.cell.codes();
        if last < node.from {
            return Ok(());
        }

        let cell = self.grid.rect(node.cell);
        let reach = node.class.map_or(cell, |class| Rect::new(cell.min(), cell.max() + class.diagonal()));
        self.add_within(reach, Item::Node(Node { from: node.from.max(first), ..node }))
    }

    fn add_entry(&mut self, Entry { key, position, id }: Entry) -> Result<()> {
        self.reader.count_key()?;
        let position = position.filter(|_| self.reader.scan.sort.uses_insertion);
        match decode(&key).1 {
            Location::Shape(_, rect) => self.add_within(rect, Item::Unmeasured(position, id)),
            Location::Point(point) => {
                let Some(distance) = self.near.distance(point) else { return Ok(()) };
                self.add(distance, Item::Document(position, id, None))
            }
        }
    }

    /// Queues an item that lies somewhere in a rectangle.
    fn add_within(&mut self, rect: Rect, item: Item) -> Result<()> {
        if self.returned.is_none() && self.near.is_too_near(rect) {
            return Ok(());
        }
        self.add(self.near.least_distance(rect), item)
    }

    fn add(&mut self, distance: f64, item: Item) -> Result<()> {
        if distance <= self.near.max_distance {
            self.memory.grow(item.memory())?;
            self.queue.push(Reverse((distance.to_bits(), item)));
        }
        Ok(())
    }
}
