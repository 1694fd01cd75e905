//! Stored lines and polygons.

use serde_json::json;

use super::search::{MODELS, aggregate, collection, run, scan};
use super::*;
use crate::document::geo::near::Near;
use crate::document::path::Path;
use crate::query::logical::{Pipeline, Plan};
use crate::query::memory::Pool;

const SPHERE: &str = r#"{"keys":[["a","2dsphere"]]}"#;
const INDEXES: [&str; 3] = [
    r#"{"name":"geo","keys":[["a.g","2dsphere"]]}"#,
    r#"{"name":"geo","keys":[["a.k",1],["a.g","2dsphere"]]}"#,
    r#"{"name":"geo","keys":[["a.h","2dsphere"],["a.g","2dsphere"]],"filter":{"a.k":1}}"#,
];

fn square(x: f64, y: f64, side: f64) -> Value {
    json!({"type": "Polygon", "coordinates": [[[x, y], [x + side, y], [x + side, y + side], [x, y + side], [x, y]]]})
}

#[test]
fn finding_the_zones_of_a_point_examines_few_keys_and_documents() {
    let zones = (0..4_900_i32).map(|n| square(f64::from(n / 70) / 8.0, f64::from(n % 70) / 8.0, 0.125));
    let memory = collection(ValueModel::Json, zones.chain([square(-9.0, -9.0, 30.0)]), &[SPHERE]);
    let point = json!({"$geometry": {"type": "Point", "coordinates": [5.05, 5.01]}});

    for (condition, expected, max_keys, max_documents) in [
        (json!({"$geoIntersects": point}), &[2_840, 4_900][..], 150, 2),
        (json!({"$geoWithin": {"$geometry": square(5.0, 5.0, 0.125)}}), &[2_840], 200, 10),
        (json!({"$near": point}), &[2_840, 4_900, 2_839], 400, 3),
    ] {
        let scan = Scan { limit: Some(3), ..scan(&memory, &json!({"a": condition}), "") };
        let (found, (keys, documents)) = run(&memory, &scan);
        assert_eq!(found, expected);
        assert!(keys <= max_keys && documents <= max_documents, "{condition}: {keys} {documents}");
    }
}

#[test]
fn only_a_ready_index_over_all_shapes_of_a_path_replaces_their_validation() {
    let valid = square(0.0, 0.0, 2.0);
    let mut invalid = valid.clone();
    let outside_hole = square(5.0, 5.0, 1.0)["coordinates"][0].clone();
    invalid["coordinates"].as_array_mut().unwrap().push(outside_hole);

    let condition = json!({"a": {"$geoIntersects": {"$geometry": {"type": "Point", "coordinates": [1, 1]}}}});
    let alternatives = json!({"$or": [condition, {"b": 1}]});
    let documents = [json!({"a": valid}).to_string(), json!({"a": invalid}).to_string()];
    assert_eq!(Memory::new(&documents, &[SPHERE]).documents.len(), 1, "the index rejects the invalid shape");

    for (index, is_ready, expected) in [
        (SPHERE, true, &[0, 1][..]),
        (SPHERE, false, &[0]),
        (r#"{"keys":[["a","2dsphere"]],"filter":{"k":1}}"#, true, &[0]),
        (r#"{"keys":[["a",1],["g","2dsphere"]]}"#, true, &[0]),
        (r#"{"keys":[["a","2d"]]}"#, true, &[0]),
    ] {
        // The documents bypass the index, so the invalid shape matches exactly if its validation is skipped.
        let mut memory = Memory::new(&[], &[index]);
        memory.documents = Memory::new(&documents, &[]).documents;
        memory.indexes[0].is_ready = is_ready;
        let memory = Arc::new(memory);

        for filter in [&condition, &alternatives] {
            let by_id = Scan { hint: Some(IndexChoice::Name("_id".into())), ..scan(&memory, filter, "") };
            assert_eq!(run(&memory, &by_id).0, expected, "{index}, ready: {is_ready}, {filter}");
        }
    }
}

#[test]
fn geospatial_options_take_the_forms_that_mongodb_accepts() {
    let memory = collection(ValueModel::Bson, [json!([0, 0])], &[SPHERE]);
    let near = |distance: &str, location: &str| {
        let options = json!({"near": [0, 0], "spherical": "yes", "distanceField": distance, "includeLocs": location});
        json!({"$geoNear": options})
    };
    let within = |region: Value| json!([{"$match": {"a": {"$geoWithin": region}}}]);

    for (stages, expected) in [
        (json!([{"$match": {}}, near("a", "a")]), json!([0, 0])),
        (json!([near("d", "a.at")]), json!({"at": [0, 0]})),
        (within(json!({"$centerSphere": [[180, 0], {"$numberDecimal": "Infinity"}]})), json!([0, 0])),
        (within(json!({"$center": [[9, 9], {"$numberDouble": "Infinity"}]})), json!([0, 0])),
        (within(json!({"$box": [[0, 0], [1, 1], [2, 2]]})), json!([0, 0])),
    ] {
        assert_eq!(aggregate(&memory, &stages).unwrap()[0]["a"], expected, "{stages}");
    }
}

#[test]
fn parsed_shapes_and_regions_count_towards_the_memory_pool() {
    const VERTICES: usize = 4_000;

    let line = json!({"type": "LineString", "coordinates": Vec::from_iter((0..VERTICES).map(|n| [n % 2, 0]))});
    let point = json!({"type": "Point", "coordinates": [0, 0]});
    let meets = |shape: &Value| json!({"$match": {"a": {"$geoIntersects": {"$geometry": shape}}}});
    let plan = |stages: &Value| {
        Plan::aggregate("c", Pipeline::parse(stages.to_string().as_bytes(), ValueModel::Json).unwrap())
    };

    for (stored, indexes, stages) in [
        (&line, &[][..], json!([meets(&point)])),
        (&line, &[], json!([{"$limit": 9}, meets(&point)])),
        (&line, &[SPHERE], json!([{"$geoNear": {"near": point, "distanceField": "d"}}])),
        (&point, &[], json!([meets(&line)])),
        (&point, &[], json!([{"$limit": 9}, meets(&line)])),
    ] {
        let memory = collection(ValueModel::Json, [stored.clone(), stored.clone()], indexes);
        let pool = Pool::new(64 << 20, None);
        let mut rows = exec::run(plan(&stages), &memory.database().executor(Budget::new(&pool, || Ok(())))).unwrap();

        rows.next().unwrap().unwrap();
        assert!(pool.used_bytes().0 >= 100 * VERTICES, "{:.80}", stages.to_string());
        drop(rows);
        assert_eq!(pool.used_bytes(), (0, 0));
    }
    assert!(plan(&json!([meets(&line)])).memory() >= 100 * VERTICES, "a cursor keeps the region");
}

/// Positions on grids of several sizes, so that shapes share vertices, also on the antimeridian and at the poles.
fn any_positions() -> impl Strategy<Value = Vec<[f64; 2]>> {
    let centers = prop::sample::select(vec![(0.0, 0.0), (180.0, 30.0), (40.0, 89.0), (-180.0, -89.0)]);
    let steps = prop::sample::select(vec![1e-5, 0.5, 0.5, 0.5, 4.0, 37.0]);
    (centers, steps, prop::collection::vec((-4..=4_i32, -4..=4_i32), 3)).prop_map(|((east, north), step, offsets)| {
        let position = |(x, y): (i32, i32)| {
            let x: f64 = east + step * f64::from(x);
            let y: f64 = north + step * f64::from(y);
            [if x.abs() > 180.0 { x - 360_f64.copysign(x) } else { x }, y.clamp(-90.0, 90.0)]
        };
        offsets.into_iter().map(position).collect()
    })
}

fn any_geometry() -> BoxedStrategy<Value> {
    let single = || {
        (any_positions(), 0..6_u8).prop_map(|(all, kind)| match kind {
            0 => json!({"type": "Point", "coordinates": all[0]}),
            1 => json!({"type": "MultiPoint", "coordinates": all}),
            2 => json!({"type": "LineString", "coordinates": all}),
            _ => json!({"type": "Polygon", "coordinates": [[all[0], all[1], all[2], all[0]]]}),
        })
    };
    let parts = prop::collection::vec(single(), 1..16);
    let collected = parts.prop_map(|parts| json!({"type": "GeometryCollection", "geometries": parts}));
    prop_oneof![9 => single(), 1 => collected].boxed()
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(12))]

    #[test]
    fn an_index_over_shapes_changes_no_result(
        stored in prop::collection::vec(prop::collection::vec(any_geometry(), 1..3), 0..120),
        queries in prop::collection::vec((any_geometry(), any_positions(), 0.0..1.5_f64), 4),
        model in prop::sample::select(&MODELS[..]),
        index in prop::sample::select(&INDEXES[..]),
    ) {
        let values = stored.iter().enumerate().map(|(n, shapes)| {
            shapes.iter().map(|shape| json!({"k": (n % 4).min(1), "g": shape})).collect::<Value>()
        });
        let memory = collection(model, values, &[index]);
        let through = |name: &str, filter: &Filter| {
            run(&memory, &scan_of(filter, &Sort::parse("", model).unwrap(), Some(name))).0
        };
        let parse = |condition: &Value| {
            Filter::parse(json!({"a.k": 1, "a.g": condition}).to_string().as_bytes(), model)
        };

        for (geometry, centers, scale) in queries {
            let radius = scale * scale * scale;
            let regions = [
                json!({"$geoIntersects": {"$geometry": geometry}}),
                json!({"$geoWithin": {"$geometry": geometry}}),
                json!({"$geoWithin": {"$centerSphere": [centers[0], radius]}}),
            ];
            for filter in regions.iter().filter_map(|condition| parse(condition).ok()) {
                prop_assert_eq!(through("geo", &filter), through("_id", &filter));
            }

            let min = (radius - 1.0).max(0.0);
            let condition = json!({"$nearSphere": centers[0], "$minDistance": min, "$maxDistance": radius});
            let near = Near::parse(model.value(condition.to_string().as_bytes())).unwrap().unwrap();
            let near = near.at(Path::parse("a.g", model).unwrap());
            let measure = |body: &Bytes| near.nearest(model.value(body)).map_or(f64::NAN, |(distance, _)| distance);
            let distances: Vec<_> = memory.documents.values().map(measure).collect();

            let mut expected = through("_id", &parse(&json!({"$exists": true})).unwrap());
            expected.retain(|n| (min..=radius).contains(&distances[*n]));
            expected.sort_by(|a, b| distances[*a].total_cmp(&distances[*b]));
            prop_assert_eq!(through("geo", &parse(&condition).unwrap()), expected);
        }
    }
}
