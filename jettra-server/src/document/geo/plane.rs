//! Rectangles and polygons in the plane. Every shape includes its boundary.

use geo_types::{Line, Polygon, Rect};

use super::Point;

pub(super) fn rect_contains(rect: &Rect, point: Point) -> bool {
    (rect.min().x..=rect.max().x).contains(&point.x) && (rect.min().y..=rect.max().y).contains(&point.y)
}

pub fn rects_intersect(a: &Rect, b: &Rect) -> bool {
    let precedes = |first: &Rect, second: &Rect| first.max().x < second.min().x || first.max().y < second.min().y;
    !precedes(a, b) && !precedes(b, a)
}

/// `None` for a polygon without vertices.
pub(super) fn bounding_rect(polygon: &Polygon) -> Option<Rect> {
    let vertices = || polygon.exterior().coords().copied();
    let min = vertices().reduce(|a, b| Point { x: a.x.min(b.x), y: a.y.min(b.y) })?;
    let max = vertices().reduce(|a, b| Point { x: a.x.max(b.x), y: a.y.max(b.y) })?;
    Some(Rect::new(min, max))
}

/// By the even-odd rule, as in MongoDB, if the ring crosses itself.
pub(super) fn polygon_contains(polygon: &Polygon, point: Point) -> bool {
    let mut is_inside = false;
    for side in polygon.exterior().lines() {
        if rect_contains(&Rect::new(side.start, side.end), point) && orientation(side, point) == 0.0 {
            return true;
        }

        // Count the sides that cross the ray from the point to the right.
        let rises = side.end.y > point.y;
        is_inside ^= (side.start.y > point.y) != rises && (orientation(side, point) > 0.0) == rises;
    }
    is_inside
}

/// Positive if the point is to the left of the line, and exactly zero if it is on it.
fn orientation(line: Line, point: Point) -> f64 {
    let [start, end, point] = [line.start, line.end, point].map(|Point { x, y }| robust::Coord { x, y });
    robust::orient2d(start, end, point)
}
