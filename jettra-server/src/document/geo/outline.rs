//! A line or ring on the sphere, with a hierarchy of bounding caps, so that a point is tested only against nearby edges.
//!
//! Seen from outside its cap, a chain of edges differs from the single edge between its ends by a constant area.

use std::ops::RangeInclusive;

use super::sphere::{Vector, antipode};

/// A chain with at most this many edges is not divided.
const LEAF_EDGES: usize = 4;
/// Widens each cap far beyond any rounding error.
const MARGIN: f64 = 1e-9;

#[derive(Debug)]
pub struct Outline {
    pub vertices: Vec<Vector>,
    root: Chain,
}

#[derive(Debug)]
struct Chain {
    vertices: RangeInclusive<usize>,
    center: Vector,
    /// The squared chord from the center to the rim of the cap.
    reach: f64,
    /// The signed area between the chain and the edge that joins its ends.
    area: f64,
    halves: Option<Box<[Chain; 2]>>,
}

impl Outline {
    pub fn new(vertices: Vec<Vector>) -> Outline {
        debug_assert!(vertices.len() >= 2);
        Outline { root: Chain::new(&vertices, 0, vertices.len() - 1), vertices }
    }

    /// [`Vector::opposite_area`] for a ring.
    pub fn opposite_area(&self, point: Vector) -> f64 {
        let mut area = 0.0;
        self.root.simplify(&self.vertices, point, &mut |line, omitted| area += point.opposite_area(line) + omitted);
        area
    }

    /// Whether a point lies on one of the edges.
    pub fn touches(&self, point: Vector) -> bool {
        let mut touches = false;
        self.root.simplify(&self.vertices, point, &mut |line, _| touches |= point.is_on(line));
        touches
    }
}

impl Chain {
    fn new(all: &[Vector], first: usize, last: usize) -> Chain {
        let own = &all[first..=last];
        let mean = Vector::mean(own.iter());
        let center = Vector::of(mean);
        let radius = own.iter().map(|vertex| center.squared_chord(*vertex)).fold(0.0, f64::max).sqrt() + MARGIN;
        // Only a cap that is smaller than a hemisphere contains the edges between its points.
        let reach = if radius < 1.0 { radius * radius } else { f64::INFINITY };

        let outside = Vector::of(antipode(mean));
        let area = outside.opposite_area(own) - outside.opposite_area(&[all[first], all[last]]);

        let middle = first.midpoint(last);
        let divide = || Box::new([Chain::new(all, first, middle), Chain::new(all, middle, last)]);
        Chain { vertices: first..=last, center, reach, area, halves: (last - first > LEAF_EDGES).then(divide) }
    }

    /// Visits the parts of a line that is exact only near `point`, each with the area that it omits.
    fn simplify(&self, all: &[Vector], point: Vector, visit: &mut impl FnMut(&[Vector], f64)) {
        if self.center.squared_chord(point) > self.reach {
            visit(&[all[*self.vertices.start()], all[*self.vertices.end()]], self.area);
        } else if let Some(halves) = &self.halves {
            halves.iter().for_each(|half| half.simplify(all, point, visit));
        } else {
            visit(&all[self.vertices.clone()], 0.0);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::document::geo::Point;

    #[test]
    fn a_point_is_tested_against_few_edges_with_the_same_result() {
        for size in [0.001, 1.0, 65.0] {
            let at = |n: u32, scale: f64| {
                let angle = f64::from(n % 3_000) * std::f64::consts::TAU / 3_000.0;
                let radius = scale * size * (1.0 + 0.2 * libm::sin(9.0 * angle));
                Vector::of(Point { x: 179.5 + radius * libm::cos(angle), y: 10.0 + radius * libm::sin(angle) })
            };
            let ring = Outline::new((0..=3_000).map(|n| at(n, 1.0)).collect());

            for n in (0..3_000).step_by(125) {
                assert!(ring.touches(at(n, 1.0)));
                for point in [0.3, 0.999, 1.001, 2.5].map(|scale| at(n, scale)) {
                    assert!((ring.opposite_area(point) - point.opposite_area(&ring.vertices)).abs() < 1e-6);
                    assert!(!ring.touches(point));

                    let mut edges = 0;
                    ring.root.simplify(&ring.vertices, point, &mut |line, _| edges += line.len() - 1);
                    assert!(edges < 60, "{edges}");
                }
            }
        }
    }
}
