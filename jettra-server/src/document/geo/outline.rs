//! The edges of some lines or rings in a strip tree (Ballard, 1981), which finds those near a point or another edge.
//!
//! Unlike boxes, strips stay narrow around the long, nearly parallel edges of a jagged border.

use std::sync::OnceLock;

use super::edge::Edge;
use super::effort::Effort;
use super::grid::Grid;
use super::sphere::Vector;

const LEAF_EDGES: usize = 4;
/// Widens each strip far beyond any rounding error.
const MARGIN: f64 = 1e-12;

/// An edge, with the position of its line or ring in the input.
#[derive(Debug, Clone, Copy)]
pub struct Link {
    pub edge: Edge,
    pub chain: usize,
}

#[derive(Debug, Default)]
pub struct Outline {
    /// Each chain is contiguous, and follows one that is close to it.
    pub links: Vec<Link>,
    /// The leaves first. A strip encloses the edges of two of the previous level. It is computed when a search first
    /// reaches it, since the search for one point needs few.
    levels: Vec<Vec<OnceLock<Strip>>>,
}

/// A ball in space.
#[derive(Debug, Clone, Copy)]
pub struct Ball {
    center: Vector,
    pub radius: f64,
}

/// Encloses edges whose vertices are within `width` of the chord of `axis`.
#[derive(Debug)]
struct Strip {
    axis: Edge,
    normal: Vector,
    width: f64,
    ball: Ball,
}

impl Outline {
    /// No edge may be [long](Edge::is_long).
    pub fn new(chains: &[Vec<Vector>]) -> Outline {
        let mut order = Vec::from_iter(0..chains.len());
        order.sort_by_cached_key(|chain| Grid::EARTH.code(chains[*chain][0].point()));

        let mut links = Vec::with_capacity(chains.iter().map(|vertices| vertices.len() - 1).sum());
        for chain in order {
            links.extend(Edge::along(&chains[chain]).map(|edge| Link { edge, chain }));
        }
        debug_assert!(links.iter().all(|link| !link.edge.is_long()));

        let height = links.len().div_ceil(LEAF_EDGES).next_power_of_two().ilog2();
        let levels =
            (0..=height).map(|level| links.chunks(LEAF_EDGES << level).map(|_| OnceLock::new()).collect()).collect();
        Outline { links, levels }
    }

    pub fn edges(&self) -> impl Iterator<Item = Edge> {
        self.links.iter().map(|link| link.edge)
    }

    pub fn chains(&self) -> impl Iterator<Item = &[Link]> {
        self.links.chunk_by(|a, b| a.chain == b.chain)
    }

    /// A ball around all edges, if there are any.
    pub fn ball(&self) -> Option<Ball> {
        Some(self.strip(self.levels.len().checked_sub(1)?, 0)?.ball)
    }

    fn strip(&self, level: usize, position: usize) -> Option<&Strip> {
        // Strips around strips would be cheaper to build, but several times as wide.
        Some(self.levels[level].get(position)?.get_or_init(|| {
            let links = &self.links[position * (LEAF_EDGES << level)..];
            Strip::around(&links[..links.len().min(LEAF_EDGES << level)])
        }))
    }

    pub fn touches(&self, point: Vector, effort: &Effort) -> bool {
        self.any_near(Edge::at(point), effort, |link| link.edge.touches(point))
    }

    /// Whether `test` accepts one of the edges that may meet `probe`.
    pub fn any_near(&self, probe: Edge, effort: &Effort, mut test: impl FnMut(Link) -> bool) -> bool {
        let Some(root) = self.levels.len().checked_sub(1) else { return false };
        let probe = Strip { axis: probe, normal: probe.normal(), width: MARGIN, ball: Ball::around(probe) };
        let enters = |strip: &Strip| effort.spend() && strip.may_meet(&probe);
        self.search(root, 0, &enters, &mut |link| effort.spend() && test(link))
    }

    /// The edges that may reach into a ball, in their order.
    pub fn edges_in(&self, ball: Ball, effort: &Effort) -> Vec<Edge> {
        let mut edges = Vec::new();
        if let Some(root) = self.levels.len().checked_sub(1) {
            self.search(root, 0, &|strip| effort.spend() && strip.ball.meets(ball), &mut |link| {
                edges.push(link.edge);
                false
            });
        }
        edges
    }

    fn search(
        &self,
        level: usize,
        position: usize,
        enters: &impl Fn(&Strip) -> bool,
        test: &mut impl FnMut(Link) -> bool,
    ) -> bool {
        if !self.strip(level, position).is_some_and(enters) {
            return false;
        }
        if level == 0 {
            return self.links[position * LEAF_EDGES..].iter().take(LEAF_EDGES).any(|link| test(*link));
        }
        self.search(level - 1, 2 * position, enters, test) || self.search(level - 1, 2 * position + 1, enters, test)
    }
}

impl Ball {
    /// Contains the whole sphere.
    pub const ALL: Ball = Ball { center: Vector::ZERO, radius: 2.0 };

    fn around(edge: Edge) -> Ball {
        Ball { center: (edge.from + edge.to) * 0.5, radius: edge.chord().length() / 2.0 }
    }

    pub fn contains(self, point: Vector) -> bool {
        self.meets(Ball { center: point, radius: 0.0 })
    }

    fn meets(self, other: Ball) -> bool {
        let reach = self.radius + other.radius;
        self.center.squared_chord(other.center) <= reach * reach
    }
}

impl Strip {
    fn around(links: &[Link]) -> Strip {
        // Any axis is correct. One between distant vertices makes the strip narrow.
        let farthest = |origin: Vector| {
            let starts = links.iter().map(|link| (origin.squared_chord(link.edge.from), link.edge.from));
            let last = links[links.len() - 1].edge.to;
            starts.fold((origin.squared_chord(last), last), |best, next| if next.0 > best.0 { next } else { best }).1
        };
        let from = farthest(links[0].edge.from);
        let axis = Edge { from, to: farthest(from) };

        let chord = axis.chord();
        let scale = 1.0 / chord.dot(chord).max(f64::MIN_POSITIVE);
        let center = Ball::around(axis).center;
        let mut squared_width = 0.0_f64;
        let mut squared_radius = 0.0_f64;
        links.iter().flat_map(|link| [link.edge.from, link.edge.to]).for_each(|vertex| {
            let share = ((vertex - from).dot(chord) * scale).clamp(0.0, 1.0);
            squared_width = squared_width.max(vertex.squared_chord(from + chord * share));
            squared_radius = squared_radius.max(vertex.squared_chord(center));
        });

        // An arc rises above its chord by less than the square of half that chord.
        let ball = Ball { center, radius: squared_radius.sqrt() + squared_radius + MARGIN };
        Strip { axis, normal: axis.normal(), width: squared_width.sqrt() + MARGIN, ball }
    }

    fn may_meet(&self, probe: &Strip) -> bool {
        let is_beside = |edge: Edge, normal: Vector, gap: f64| {
            let from = normal.dot(edge.from);
            let to = normal.dot(edge.to);
            from.min(to) > gap || from.max(to) < -gap
        };

        // An arc that is not long is at most twice as far from a plane as its chord.
        self.ball.meets(probe.ball)
            && !is_beside(self.axis, probe.normal, self.width)
            && !is_beside(probe.axis, self.normal, 2.0 * self.width)
    }
}
