//! A search with the vector cache equals brute force at every pinned revision, and reads few documents.

use std::cell::Cell;
use std::ops::Bound::Unbounded;

use proptest::prelude::*;
use serde_json::{Value, json};

use super::*;
use crate::document::IndexDefinition;
use crate::document::vector::{Similarity, VectorField};
use crate::query::logical::{Pipeline, Plan};
use crate::query::{self, Budget, Database};
use crate::storage::Order;

const MODEL: ValueModel = ValueModel::Json;
const LARGE_CACHE: usize = 64 << 20;

/// A replica whose collections have an index on `group`, a vector index on `v` and a TTL index on `until`.
struct Fixture {
    replica: Replica,
    field: VectorField,
    seed: u64,
}

impl Fixture {
    fn new(cache_bytes: usize, dimensions: usize, similarity: Similarity) -> Fixture {
        let mut store = Store::in_memory();
        store.vector_cache_bytes = cache_bytes;
        let mut replica = Replica::on(Arc::new(store));
        replica.run(Op::RaiseFeatureLevel { level: feature::LEVEL }).unwrap();

        let path = crate::document::path::Path::parse("v", MODEL).unwrap();
        Fixture { replica, field: VectorField { path, dimensions, similarity, filters: Arc::default() }, seed: 0 }
    }

    /// Sets the filter fields of the indexes that are created from now on.
    fn declare_filters(&mut self, paths: &[&str]) {
        self.field.filters =
            paths.iter().map(|path| crate::document::path::Path::parse(path, MODEL).unwrap()).collect();
    }

    fn below(&mut self, end: usize) -> usize {
        self.seed = self.seed.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1);
        (self.seed >> 33) as usize % end
    }

    fn vector(&mut self) -> Vec<f64> {
        (0..self.field.dimensions).map(|_| self.below(2_000) as f64 - 999.5).collect()
    }

    /// Includes ties, and values that are huge or tiny.
    fn unusual_vector(&mut self) -> Vec<f64> {
        let factor = [1e35, 1e-36, 1.0, 1.0, 1.0, 1.0][self.below(6)];
        let vector = if self.below(4) == 0 { vec![7.0; self.field.dimensions] } else { self.vector() };
        vector.into_iter().map(|component| component * factor).collect()
    }

    fn create(&mut self, col: &str, documents: usize) {
        let mut fields = json!([{
            "type": "vector",
            "path": "v",
            "numDimensions": self.field.dimensions,
            "similarity": self.field.similarity.name(),
        }]);
        let filters = self.field.filters.iter().map(|path| json!({ "type": "filter", "path": path.text() }));
        fields.as_array_mut().unwrap().extend(filters);

        for definition in [
            IndexDefinition::of_vector_fields("v", MODEL.value(fields.to_string().as_bytes())),
            IndexDefinition::parse(br#"{"field":"group"}"#),
            IndexDefinition::parse(br#"{"field":"until","expireAfterSeconds":1}"#),
        ] {
            let definition = Box::new(definition.unwrap());
            self.replica.run(Op::CreateIndex { db: database("db"), col: collection(col), definition }).unwrap();
        }
        self.write(col, 0..documents, |this, n| Some(json!({ "group": n % 50, "n": n, "v": this.vector() })));
    }

    /// Saves the bodies, and deletes the documents that have none.
    fn write(&mut self, col: &str, ids: impl Iterator<Item = usize>, body: impl Fn(&mut Self, usize) -> Option<Value>) {
        let mut writes = Vec::new();
        for n in ids {
            let id = format!("{n:05}");
            writes.push(write("db", col, body(self, n).map_or(delete(&id), |body| save(&id, &body.to_string()))));
        }
        for batch in writes.chunks(500) {
            self.replica.run(Op::Batch(batch.to_vec())).unwrap();
        }
    }

    fn warm(&self) {
        let mut warmer = VectorWarmer::default();
        while warmer.step(&self.replica.state).unwrap() {}
    }

    /// Compares a search and the count of vectors with brute force. Returns the number of documents that it read.
    fn check(&self, col: &str, pin: &Pin, vector: &[f64], filter: &Value, limit: usize) -> u64 {
        let state = &self.replica.state;
        let similarity = self.field.similarity;
        let condition = Filter::parse(filter.to_string().as_bytes(), MODEL).unwrap();

        let mut expected = Vec::new();
        let mut usable = 0;
        let mut stored = Vec::new();
        for doc in state.collection_at(&database("db"), col, pin).documents(Unbounded, Unbounded, Order::Ascending) {
            let body = doc.unwrap().body;
            let is_usable = self.field.read(MODEL.value(&body), &mut stored).is_ok();
            usable += u64::from(is_usable);
            if is_usable && condition.matches(&body).unwrap() {
                expected.push((similarity.score(similarity.distance(&stored, vector)), body));
            }
        }
        expected.sort_by(|a, b| b.0.total_cmp(&a.0));

        let search = json!({ "index": "v", "path": "v", "queryVector": vector, "limit": limit, "filter": filter });
        let pipeline = Pipeline::parse(json!([{ "$vectorSearch": search }]).to_string().as_bytes(), MODEL).unwrap();
        let source = Arc::new(Database::at(state.clone(), database("db"), pin.clone(), MODEL));
        let budget = Budget::standalone(|| Ok(()));
        let found = query::exec::run(Plan::aggregate(col, pipeline), &source.executor(budget.clone())).unwrap();
        let found: Vec<Bytes> = found.map(Result::unwrap).collect();
        assert_eq!(found, Vec::from_iter(expected.into_iter().take(limit).map(|(_, body)| body)), "{search}");

        let count = query::count_vectors(&source.source(col), &self.field, &budget).unwrap();
        assert!(count.is_none_or(|count| count == usable), "{count:?} instead of {usable}");
        assert!(state.vector_cache_bytes() <= state.store().vector_cache_bytes);
        budget.documents_examined()
    }

    fn reads(&mut self, col: &str, filter: Value) -> u64 {
        let vector = self.vector();
        self.check(col, &self.replica.state.pin(), &vector, &filter, 5)
    }

    fn change_randomly(&mut self) {
        let first = self.below(900);
        let ids = (first..900).step_by(1 + self.below(9)).take([1, 5, 30, 300][self.below(4)]);
        let zero = vec![0; self.field.dimensions];
        match self.below(24) {
            0..=2 => self.write("c", ids, |_, _| None),
            3 => self.write("c", ids, |_, n| Some(json!({ "v": ([json!(null), json!("x"), json!(zero)][n % 3]) }))),
            4 => self.write("c", ids, |this, _| Some(json!({ "v": this.vector(), "until": this.replica.now_ms }))),
            5 | 6 => {
                self.replica.now_ms += 60_000;
                self.replica.run(Op::Expire).unwrap();
            }
            7 => {
                let settings = Settings { max_change_revisions: [2, 1_000][first % 2], ..Settings::default() };
                self.replica.run(Op::SetSettings(settings.to_map())).unwrap();
            }
            8 => drop(self.replica.run(Op::History(HistoryOp::Purge { db: None, col: None })).unwrap()),
            9 => {
                self.create("new", 400);
                self.warm();
                self.replica.run(Op::DeleteCollection { db: database("db"), name: collection("c") }).unwrap();
                let rename = Op::RenameCollection { db: database("db"), from: collection("new"), to: collection("c") };
                self.replica.run(rename).unwrap();
            }
            10..=12 => _ = VectorWarmer::default().step(&self.replica.state).unwrap(),
            _ => self.write("c", ids, |this, n| {
                Some(json!({ "group": [this.below(50), this.below(50)], "n": n, "v": this.unusual_vector() }))
            }),
        }
    }
}

/// Changes a collection at random, and compares searches at recent revisions with brute force.
fn check_random_history(fixture: &mut Fixture) {
    let filters = [
        json!({}),
        json!({}),
        json!({ "group": 3 }),
        json!({ "group": { "$gte": 10 }, "n": { "$lt": 500 } }),
        json!({ "$or": [{ "group": 1 }, { "_id": { "$gt": "00650" } }] }),
        json!({ "n": { "$gte": 200 } }),
        json!({ "n": { "$in": [5, 305, 605] } }),
    ];
    fixture.create("c", 700);

    let mut pins = Vec::new();
    for _ in 0..12 {
        for _ in 0..=fixture.below(3) {
            fixture.change_randomly();
            pins.push(fixture.replica.state.pin());
        }
        for age in [fixture.below(6), fixture.below(2)] {
            let vector = fixture.unusual_vector();
            let filter = &filters[fixture.below(filters.len())];
            let limit = [1, 4, 40][fixture.below(3)];
            fixture.check("c", &pins[pins.len().saturating_sub(1 + age)], &vector, filter, limit);
        }
    }
}

proptest! {
    // Each case runs all six combinations of similarity and cache size.
    #![proptest_config(ProptestConfig::with_cases(crate::testing::cases(1, 63)))]

    #[test]
    fn a_cached_vector_search_equals_brute_force_at_every_pin(
        seed in any::<u64>(),
        small_cache in 3_000..16_000_usize,
        dimensions in 1..6_usize,
        filter_fields in 0..3_usize,
    ) {
        let mut seed = seed;
        for similarity in Similarity::ALL {
            for cache_bytes in [LARGE_CACHE, small_cache] {
                let mut fixture = Fixture { seed, ..Fixture::new(cache_bytes, dimensions, similarity) };
                fixture.declare_filters(&["n", "group"][..filter_fields]);
                check_random_history(&mut fixture);
                // The next combination gets another history.
                seed = fixture.seed;
            }
        }
    }
}

#[test]
fn the_vector_cache_rules_out_most_documents() {
    for similarity in Similarity::ALL {
        let mut fixture = Fixture::new(LARGE_CACHE, 8, similarity);
        fixture.create("c", 1_000);
        assert!(fixture.reads("c", json!({ "group": 7 })) <= 25);
        assert_eq!(fixture.replica.state.vector_cache_bytes(), 0, "a selective search does not wait for the cache");

        assert!(fixture.reads("c", json!({})) < 20);
        assert!(fixture.reads("c", json!({ "group": 7 })) < 15);
        assert!(fixture.reads("c", json!({ "group": { "$gte": 10 } })) < 30);
        assert!(fixture.reads("c", json!({ "n": { "$gte": 500 } })) < 40);

        let old = fixture.replica.state.pin();
        fixture.write("c", 0..100, |this, _| Some(json!({ "v": this.vector() })));
        assert!(fixture.reads("c", json!({})) < 20);
        assert!((100..120).contains(&fixture.check("c", &old, &[1.0; 8], &json!({}), 5)));
    }
}

#[test]
fn a_small_vector_cache_serves_a_part_and_prefers_the_index_in_use() {
    let mut fixture = Fixture::new(14_000, 8, Similarity::Cosine);
    fixture.create("idle", 1_000);
    fixture.warm();
    assert!(fixture.replica.state.vector_cache_bytes() > 10_000);

    fixture.create("c", 1_000);
    for _ in 0..2 {
        assert!((500..520).contains(&fixture.reads("c", json!({}))));
        assert!(fixture.reads("idle", json!({})) >= 1_000);
        fixture.warm();
    }

    for col in ["c", "idle"] {
        assert!(fixture.reads(col, json!({})) < 520);
        let name = "v".to_owned();
        fixture.replica.run(Op::DeleteIndex { db: database("db"), col: collection(col), name, by: None }).unwrap();
        fixture.warm();
    }
    assert_eq!(fixture.replica.state.vector_cache_bytes(), 0);
}

#[test]
fn a_canceled_load_of_vectors_keeps_its_progress_and_continues_after_writes() {
    let mut fixture = Fixture::new(LARGE_CACHE, 3, Similarity::Euclidean);
    fixture.create("c", 4_500);
    let old = fixture.replica.state.pin();
    let view = fixture.replica.state.collection_at(&database("db"), "c", &old);
    let vectors = view.vectors(&fixture.field, MODEL).unwrap();
    let one_step = || {
        let is_canceled = Cell::new(false);
        vectors.load(&|| if is_canceled.replace(true) { Err(Error::timeout("canceled")) } else { Ok(()) })
    };

    assert!(one_step().is_err());
    fixture.write("c", [1, 4_400, 9_000].into_iter(), |_, _| Some(json!({ "v": [1, 1, 1] })));
    one_step().unwrap();
    for pin in [&old, &fixture.replica.state.pin(), &old] {
        assert!(fixture.check("c", pin, &[1.0; 3], &json!({}), 4) < 20);
    }
}

#[test]
fn the_vector_cache_takes_little_more_than_a_byte_per_dimension() {
    let mut fixture = Fixture::new(LARGE_CACHE, 384, Similarity::Cosine);
    fixture.create("c", 100);
    fixture.warm();
    assert!((100 * 384..110 * 384).contains(&fixture.replica.state.vector_cache_bytes()));
}
