//! Checks that the rings of each polygon bound one area.
//!
//! A vertex may rest on another edge. MongoDB accepts or rejects that depending on rounding.

use std::collections::BTreeSet;

use super::edge::Edge;
use super::effort::Effort;
use super::geometry::Geometry;
use super::outline::Link;
use super::polygon::{OUTER, Polygon};
use super::sphere::{AXIS, AXIS_NORMALS};
use super::sweep::find_crossing;
use crate::error::{Error, Result};

/// Keeps the work linear, as `apply` charges it. Jagged rings and thousands of holes need a fraction.
const MAX_TESTS_PER_EDGE: u64 = 1_000;
/// Moves a point off an edge along the equator, where the side of the point would be undefined.
const NUDGE: f64 = 1e-15;

impl Geometry {
    /// Checks a stored shape.
    ///
    /// # Errors
    /// `bad_request` with the cause and its location.
    pub fn validate(&self) -> Result<()> {
        self.polygons.iter().try_for_each(|polygon| with_limit(&polygon.outline.links, |effort| polygon.check(effort)))
    }

    /// Checks only that no ring clearly crosses itself. A query accepts everything else.
    pub(super) fn validate_rings(&self) -> Result<()> {
        self.polygons.iter().flat_map(|polygon| polygon.outline.chains()).try_for_each(|ring| {
            with_limit(ring, |effort| check_crossings(ring, effort, |a, b| ring[a].edge.crosses_clearly(ring[b].edge)))
        })
    }
}

fn with_limit(links: &[Link], check: impl FnOnce(&Effort) -> Result<()>) -> Result<()> {
    let effort = Effort::new(MAX_TESTS_PER_EDGE * links.len() as u64);
    let result = check(&effort);
    if effort.is_exhausted() {
        return Err(Error::bad_request("a polygon is too intricate to validate: simplify or divide it"));
    }
    result
}

impl Polygon {
    pub(super) fn check(&self, effort: &Effort) -> Result<()> {
        let links = &self.outline.links;
        let mut successors = Vec::with_capacity(links.len());
        let mut predecessors = Vec::with_capacity(links.len());
        for ring in self.outline.chains() {
            let start = successors.len();
            successors.extend((0..ring.len()).map(|n| start + (n + 1) % ring.len()));
            predecessors.extend((0..ring.len()).map(|n| start + (n + ring.len() - 1) % ring.len()));
        }

        let mut probed = shared_vertices(links, &predecessors)?;
        let edge = |n: usize| links[n].edge;
        let passes = |a: usize, b: usize| {
            passes_through(edge(predecessors[a]), edge(a), edge(b))
                || passes_through(edge(a), edge(successors[a]), edge(b))
        };
        check_crossings(links, effort, |a, b| edge(a).crosses(edge(b)) || passes(a, b) || passes(b, a))?;

        // Without crossings, a ring can enter another only at a shared vertex. The first edge may rest on another ring.
        probed.extend((0..links.len()).filter(|n| predecessors[*n] > *n).flat_map(|first| [first, first + 1]));
        self.check_holes(probed.into_iter().map(|n| links[n]).filter(|link| link.chain != OUTER), effort)
    }

    /// Checks that only the outer ring encloses these edges of holes. Each is close to the previous one.
    fn check_holes(&self, links: impl Iterator<Item = Link>, effort: &Effort) -> Result<()> {
        let mut position = AXIS;
        let mut rings = self.rings_around(position, effort);
        for Link { edge, chain } in links {
            let Some(middle) = edge.middle() else { continue };
            let probe = middle + AXIS_NORMALS[0] * NUDGE;
            let is_touched = |other: Link| other.chain != chain && other.edge.touches(middle);
            if self.outline.any_near(Edge::at(middle), effort, is_touched) {
                continue;
            }

            self.travel(Edge { from: position, to: probe }, &mut rings, effort);
            position = probe;

            let problem = match rings.iter().find(|ring| ![OUTER, chain].contains(ring)) {
                _ if !rings.contains(&OUTER) => "is not inside the outer ring, which must come first".to_owned(),
                Some(other) => format!("overlaps hole {other}"),
                None => continue,
            };
            return Err(Error::bad_request(format!("hole {chain} at {} {problem}", edge.from)));
        }
        Ok(())
    }
}

fn check_crossings(links: &[Link], effort: &Effort, cross: impl Fn(usize, usize) -> bool) -> Result<()> {
    let Some([one, other]) = find_crossing(links, effort, cross) else { return Ok(()) };
    let crossed = if one.chain == other.chain { "itself".to_owned() } else { name(other.chain) };
    Err(Error::bad_request(format!("{} crosses {crossed}: {} meets {}", name(one.chain), one.edge, other.edge)))
}

/// Whether a ring changes to the other side of `wall` at the vertex between two of its edges.
fn passes_through(arriving: Edge, leaving: Edge, wall: Edge) -> bool {
    let is_along = |edge: Edge| edge.touches(wall.from) || edge.touches(wall.to) || wall.touches(edge.to);
    !wall.ends_at(leaving.from)
        && wall.touches(leaving.from)
        && !is_along(arriving.reversed())
        && !is_along(leaving)
        && wall.has_on_left(arriving.from) != wall.has_on_left(leaving.to)
}

/// The positions of the edges that begin at a vertex of another ring.
///
/// # Errors
/// If a ring repeats a vertex, two rings share an edge, or a hole shares two vertices with the outer ring.
fn shared_vertices(links: &[Link], predecessors: &[usize]) -> Result<BTreeSet<usize>> {
    let mut vertices: Vec<_> = links.iter().enumerate().map(|(n, link)| (link.edge.from.bits(), n)).collect();
    vertices.sort_unstable();

    let mut shared = BTreeSet::new();
    let mut attached_holes = BTreeSet::new();
    for group in vertices.chunk_by(|a, b| a.0 == b.0).filter(|group| group.len() > 1) {
        let is_on_outer = group.iter().any(|(_, n)| links[*n].chain == OUTER);
        let mut rings = BTreeSet::new();
        let mut adjacent = BTreeSet::new();
        for &(_, n) in group {
            let Link { edge, chain } = links[n];
            let ends = BTreeSet::from([edge.to.bits(), links[predecessors[n]].edge.from.bits()]);
            let problem = if !rings.insert(chain) {
                "has a duplicate vertex"
            } else if !ends.into_iter().all(|end| adjacent.insert(end)) {
                "shares an edge with another ring"
            } else if is_on_outer && chain != OUTER && !attached_holes.insert(chain) {
                "shares a second vertex with the outer ring"
            } else {
                shared.insert(n);
                continue;
            };
            return Err(Error::bad_request(format!("{} {problem} at {}", name(chain), edge.from)));
        }
    }
    Ok(shared)
}

fn name(ring: usize) -> String {
    if ring == OUTER { "the outer ring".to_owned() } else { format!("hole {ring}") }
}
