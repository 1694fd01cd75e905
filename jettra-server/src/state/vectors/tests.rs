//! The bounds hold for any values, and a table behaves as a map.

use std::collections::BTreeMap;

use proptest::collection::{btree_map, vec};
use proptest::prelude::*;

use super::*;
use crate::document::vector::{MAX_DIMENSIONS, Similarity};
use crate::storage::Cores;
use crate::testing::cases;

fn put(id: &str, vector: &[f64], similarity: Similarity) -> RowChange {
    let (codes, scaling) = quantize(vector, similarity);
    RowChange::Put(Row { id: id.to_owned(), codes: codes.into(), scaling, filter_keys: Vec::new() })
}

/// Searches for each of the vectors among all of them.
fn check_bounds(vectors: &[Vec<f64>]) {
    for similarity in Similarity::ALL {
        let usable: Vec<_> = vectors.iter().filter(|vector| !similarity.distance(vector, vector).is_nan()).collect();
        let rows = usable.iter().enumerate().map(|(n, vector)| put(&format!("{n:03}"), vector, similarity));
        let mut table = VectorTable::empty(0);
        table.apply(rows.collect(), vectors[0].len());

        for vector in &usable {
            let query = QuantizedQuery::new(vector, similarity);
            let nearest = |count| table.nearest(&query, &table.all_rows(), count, &Cores::default());
            let all = nearest(usable.len());
            assert_eq!(all.len(), usable.len());
            assert!(nearest(2).iter().map(|one| one.min_distance).eq(all.iter().take(2).map(|one| one.min_distance)));

            for Candidate { row, min_distance } in all {
                let distance = similarity.distance(usable[table.id(row).parse::<usize>().unwrap()], vector);
                assert!(min_distance <= distance, "{similarity:?}: {min_distance} exceeds {distance}");
                assert_eq!(table.min_distance(&query, row), min_distance);
            }
        }
    }
}

/// Vectors of any magnitude that a document may have. Some have outliers, and some have no rounding error.
fn vector(dimensions: usize) -> impl Strategy<Value = Vec<f64>> {
    let components = prop_oneof![
        vec(-1.0..1.0_f64, dimensions),
        vec((-1.0..1.0_f64).prop_map(|component| component.powi(31)), dimensions),
        vec((-1..=1_i32).prop_map(|sign| f64::from(sign) * 127.0 / 128.0), dimensions),
    ];
    (components, prop_oneof![Just(0), Just(127), Just(-125), -128..128_i32]).prop_map(|(components, exponent)| {
        let scaled = components.into_iter().map(|component| component * 2_f64.powi(exponent));
        scaled.map(|component| if (component as f32).is_normal() { component } else { 0.0 }).collect()
    })
}

#[test]
fn the_longest_vectors_overflow_no_sum() {
    let extremes = [f32::MAX, f32::MIN, f32::MIN_POSITIVE, 1.0, 0.0];
    check_bounds(&extremes.map(|component| vec![f64::from(component); MAX_DIMENSIONS]));
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(cases(256, 20_000)))]

    #[test]
    fn no_bound_exceeds_its_distance(
        vectors in prop_oneof![1..4_usize, 1..70_usize].prop_flat_map(|dimensions| vec(vector(dimensions), 6)),
    ) {
        check_bounds(&vectors);
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(12))]

    #[test]
    fn a_table_keeps_its_rows_through_splits_and_merges(
        rounds in vec((btree_map("[a-déè]{1,5}", any::<i8>(), 1..600), 0..900_usize, 0..600_usize), 8),
    ) {
        let mut table = VectorTable::empty(0);
        let mut model = BTreeMap::<String, i8>::new();
        for (written, first, count) in rounds {
            let removed: Vec<_> = model.keys().skip(first).take(count).cloned().collect();
            table.apply(removed.iter().cloned().map(RowChange::Remove).collect(), 1);
            for id in &removed {
                model.remove(id);
                assert_eq!(table.find(id), None);
            }
            assert!(table.segments.len() <= 1 + 4 * model.len() / max_rows(1));

            let scaling = quantize(&[1.0], Similarity::Cosine).1;
            let rows = written.iter().map(|(id, code)| Row { id: id.clone(), codes: vec![*code].into(), scaling, filter_keys: Vec::new() });
            table.apply(rows.map(RowChange::Put).collect(), 1);
            model.extend(written);

            let rows = table.segments.iter().flat_map(|segment| segment.rows());
            assert!(rows.map(|row| (row.id, row.codes[0])).eq(model.clone()));
            assert!(model.keys().all(|id| table.id(table.find(id).unwrap()) == *id));
            assert_eq!(table.all_rows().count(), model.len());
        }
    }
}
