use std::f64::consts::TAU;

use proptest::prelude::*;
use serde_json::{Value, json};

use super::Point;
use super::edge::Edge;
use super::effort::Effort;
use super::geometry::Geometry;
use super::outline::Outline;
use super::polygon::Polygon;
use super::region::Region;
use super::sphere::{AXIS, Vector};
use super::sweep::find_crossing;
use crate::document::{IndexDefinition, ValueModel};
use crate::replay::STORED_SHAPES;

const GOLDEN: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/golden/shapes.txt");

fn at(x: f64, y: f64) -> Vector {
    Vector::of(Point { x, y })
}

fn closed(vertices: impl IntoIterator<Item = Vector>) -> Vec<Vector> {
    let mut ring = Vec::from_iter(vertices);
    ring.push(ring[0]);
    ring
}

fn holds(operator: &'static str, operand: &Value, stored: &Value) -> bool {
    let region = Region::parse(operator, ValueModel::Json.value(operand.to_string().as_bytes())).unwrap();
    region.holds(ValueModel::Json.value(stored.to_string().as_bytes()), true).unwrap()
}

/// Each line with a geometry is followed by indented lines with its keys or its error.
#[test]
fn the_keys_and_errors_of_shapes_do_not_change() {
    let index = IndexDefinition::parse(br#"{"keys":[["a","2dsphere"]]}"#).unwrap();
    let recorded = std::fs::read_to_string(GOLDEN).unwrap();

    let mut found = String::new();
    for line in recorded.lines().filter(|line| !line.starts_with(' ')) {
        found += &format!("{line}\n");
        if line.starts_with('{') {
            match index.keys_at(format!(r#"{{"a":{line}}}"#).as_bytes(), STORED_SHAPES.level) {
                Ok(keys) => found.extend(keys.iter().map(|key| format!("  {}\n", hex::encode(key)))),
                Err(error) => found += &format!("  {}\n", error.message()),
            }
        }
    }

    let mut lines = found.lines();
    for line in recorded.lines() {
        assert!(lines.any(|other| other == line), "{line} has changed, which needs a feature level:\n{found}");
    }
    if std::env::var_os("JETTRA_WRITE_EXPECTED").is_some() {
        std::fs::write(GOLDEN, found).unwrap();
    } else {
        assert_eq!(found, recorded, "record a new case with JETTRA_WRITE_EXPECTED=1");
    }
}

#[test]
fn shapes_that_touch_relate_alike_everywhere() {
    for (east, north) in [(0.0, 0.0), (-37.3, -37.3), (176.0, 10.0), (178.0, 70.0)] {
        let position = |x: i32, y: i32| [(east + f64::from(x) + 180.0) % 360.0 - 180.0, north + f64::from(y)];
        let ring = |w, s, e, n| [position(w, s), position(w, n), position(e, n), position(e, s), position(w, s)];
        let zone = |w, s, e, n| json!({"type": "Polygon", "coordinates": [ring(w, s, e, n)]});
        let line = |a, b, c, d| json!({"type": "LineString", "coordinates": [position(a, b), position(c, d)]});
        let points = |a, b, c, d| json!({"type": "MultiPoint", "coordinates": [position(a, b), position(c, d)]});
        let square = zone(0, 0, 4, 4);
        let frame = json!({"type": "Polygon", "coordinates": [ring(-2, -2, 6, 6), ring(0, 0, 4, 4)]});

        for (region, stored, intersects, is_within) in [
            (&square, square.clone(), true, true),
            (&square, zone(4, 0, 8, 4), false, false),
            (&square, zone(0, 4, 4, 8), false, false),
            (&square, zone(4, 4, 8, 8), false, false),
            (&square, zone(4, 1, 5, 2), false, false),
            (&square, zone(3, 1, 4, 2), true, true),
            (&square, zone(3, 1, 5, 2), true, false),
            (&square, zone(-1, -1, 5, 5), true, false),
            (&square, line(0, 0, 4, 4), true, true),
            (&square, line(0, 0, 4, 0), true, true),
            (&square, line(4, 0, 0, 0), false, false),
            (&square, line(4, -1, 4, 5), true, false),
            (&square, line(4, 4, 5, 5), false, false),
            (&square, points(4, 4, 4, 2), true, true),
            (&square, points(0, 2, 5, 2), true, false),
            (&frame, frame.clone(), true, true),
            (&frame, square.clone(), false, false),
            (&frame, zone(1, 1, 2, 2), false, false),
            (&frame, zone(-1, -1, 5, 5), true, false),
            (&frame, zone(-2, -2, 6, 6), true, false),
            (&frame, zone(4, 0, 6, 4), true, true),
        ] {
            let operand = json!({"$geometry": region});
            assert_eq!(holds("$geoIntersects", &operand, &stored), intersects, "{region} {stored}");
            assert_eq!(holds("$geoIntersects", &json!({"$geometry": stored}), region), intersects, "{stored} {region}");
            assert_eq!(holds("$geoWithin", &operand, &stored), is_within, "{stored} in {region}");
        }
        assert!(holds("$geoIntersects", &json!({"$geometry": line(0, 0, 4, 4)}), &line(4, 4, 5, 0)));
    }
}

#[test]
fn a_region_may_exceed_a_hemisphere_and_an_invalid_shape_matches_nothing() {
    let ring = |y: i32| json!([[[0, y], [-120, y], [120, y], [0, y]]]);
    let arctic = json!({"type": "Polygon", "coordinates": ring(60)});
    let coast = json!({"type": "MultiLineString", "coordinates": ring(60)});
    let crossed = json!({"type": "Polygon", "coordinates": [[[0, 0], [1, 1], [1, 0], [0, 1], [0, 0]]]});
    let crs = json!({"type": "name", "properties": {"name": "urn:x-mongodb:crs:strictwinding:EPSG:4326"}});

    let small =
        json!({"$geometry": {"type": "Polygon", "coordinates": [[[0, 0], [1, 0], [0, 1], [0, 0]]], "crs": crs}});
    assert!(holds("$geoIntersects", &small, &json!({"type": "LineString", "coordinates": [[1, 0], [2, 2]]})));

    for all_but_the_pole in [
        json!({"$centerSphere": [[0, -90], 3.1]}),
        json!({"$geometry": {"type": "Polygon", "coordinates": ring(85), "crs": crs}}),
    ] {
        let results = [&arctic, &coast, &crossed].map(|stored| holds("$geoWithin", &all_but_the_pole, stored));
        assert_eq!(results, [false, true, false], "{all_but_the_pole}");
    }
}

#[test]
fn a_query_accepts_polygons_that_an_index_rejects() {
    let outer = json!([[0, 0], [9, 0], [9, 9], [0, 9], [0, 0]]);
    for rings in [
        json!([outer, [[5, 5], [12, 5], [5, 6], [5, 5]]]),
        json!([outer, [[20, 0], [21, 0], [20, 1], [20, 0]]]),
        json!([[[0, 0], [4, 4], [8, 0], [8, 8], [4, 4], [0, 8], [0, 0]]]),
        json!([[[0, 0], [9, 0], [0, 9], [1e-8, 1e-8], [1e-8, -1e-8], [0, 0]]]),
    ] {
        let polygon = json!({"type": "Polygon", "coordinates": rings});
        assert!(Geometry::stored(ValueModel::Json.value(polygon.to_string().as_bytes())).unwrap().validate().is_err());
        assert!(holds("$geoWithin", &json!({"$geometry": polygon}), &json!([1, 3])), "{rings}");
    }
}

#[test]
fn a_flat_polygon_excludes_the_area_that_it_encircles_twice() {
    let spiral = json!({"$polygon": [[0, 0], [6, 0], [6, 6], [2, 6], [2, 2], [8, 2], [8, 8], [0, 8]]});
    let points = [[1, 2], [4, 4], [7, 4], [7, 1], [8, 5]];
    assert_eq!(points.map(|point| holds("$geoWithin", &spiral, &json!(point))), [true, false, true, false, true]);
}

#[test]
fn large_polygons_take_few_tests_for_each_edge() {
    const VERTICES: u32 = 10_000;
    let polar = |turns: f64, radius: f64| at(179.5 + radius * libm::cos(turns * TAU), radius * libm::sin(turns * TAU));
    let share = |n: u32| f64::from(n) / f64::from(VERTICES);

    let star = vec![closed((0..VERTICES).map(|n| polar(share(n), 1.0 + share(n * 7_919 % VERTICES))))];
    let arm = |gap: u32| (0..VERTICES / 2).map(move |n| polar(f64::from(n) / 4.0, 1.0 + share(n + gap)));
    let spiral = vec![closed(arm(0).chain(arm(2).rev()))];
    let square =
        |x: f64, y: f64, side: f64| closed([at(x, y), at(x + side, y), at(x + side, y + side), at(x, y + side)]);
    let mut sieve = vec![square(-1.0, -1.0, 10.0)];
    sieve.extend((0..VERTICES / 4).map(|n| square(f64::from(n % 70) / 10.0, f64::from(n / 70) / 10.0, 0.05)));

    for (name, rings) in [("star", star), ("spiral", spiral), ("sieve", sieve)] {
        let polygon = Polygon::new(rings, false);
        let effort = Effort::new(300 * u64::from(VERTICES));
        let result = polygon.check(&effort);
        assert!(result.is_ok() && !effort.is_exhausted(), "{name}: {result:?}");

        if name == "star" {
            let effort = Effort::new(500 * u64::from(VERTICES));
            assert!(polygon.contains_line(polygon.outline.edges(), &effort) && !effort.is_exhausted());
        }
    }
}

/// A ring on a coarse grid, so that many of its edges touch. Sorting by bearing leaves few crossings.
fn any_ring() -> impl Strategy<Value = Vec<Vector>> {
    let centers = vec![(0.0, 0.0), (180.0, 40.0), (10.0, 89.0), (AXIS.point().x + 0.1, AXIS.point().y + 0.07)];
    let offsets = prop::collection::vec((-6..=6_i32, -6..=6_i32), 4..30);
    let steps = prop::sample::select(vec![1e-6, 0.25, 6.0]);
    (prop::sample::select(centers), steps, offsets).prop_map(|((east, north), step, mut offsets)| {
        let bearing = |(x, y): &(i32, i32)| libm::atan2(f64::from(*y), f64::from(*x));
        offsets[1..].sort_by(|a, b| bearing(a).total_cmp(&bearing(b)));
        closed(offsets.into_iter().map(|(x, y)| at(east + step * f64::from(x), north + step * f64::from(y))))
    })
}

proptest! {
    #[test]
    fn the_sweep_and_the_strips_agree_with_testing_every_pair(ring in any_ring()) {
        let outline = Outline::new(&[ring]);
        let edges = Vec::from_iter(outline.edges());
        let effort = Effort::unlimited();

        let crossing = find_crossing(&outline.links, &effort, |a, b| edges[a].crosses(edges[b]));
        let is_crossed = edges.iter().any(|one| edges.iter().any(|other| one.crosses(*other)));
        prop_assert_eq!(crossing.is_some(), is_crossed);

        for one in &edges {
            for other in edges.iter().filter(|other| one.abuts(**other) || one.crosses(**other)) {
                prop_assert!(outline.any_near(*one, &effort, |link| link.edge == *other));
            }
        }
    }

    #[test]
    fn crossing_rings_agrees_with_summing_areas(ring in any_ring()) {
        let shape = Geometry { lines: Outline::default(), polygons: vec![Polygon::new(vec![ring.clone()], false)] };
        for corner in ring.windows(3) {
            let point = (corner[0] + corner[1] * 1.3 + corner[2] * 1.7).unit();
            if Edge::along(&ring).all(|edge| edge.distance(point) > 1e-12) {
                let area: f64 = Edge::along(&ring).map(|edge| edge.opposite_area(point)).sum();
                let windings = libm::round(area / (2.0 * TAU)) as i32;
                prop_assert_eq!(shape.covers(point), windings % 2 != 0);
            }
        }
    }
}
