//! The serde mapping, with generated values.

use std::collections::BTreeMap;
use std::fmt::Debug;

use chrono::{DateTime, Utc};
use fastrand::Rng;
use futures_util::TryStreamExt;
use jettra_client::bson::doc;
use jettra_client::values::{self, Date};
use jettra_client::{
    BatchOperation, BulkOperation, Collection, Error, FindAndModifyOptions, JettraClient, QueryOptions, WatchOptions,
    WriteOptions,
};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use serde_json::json;

use crate::support::{client_of, databases, node};

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
enum Shape {
    Point,
    Circle(f64),
    Line(i32, i32),
    Label { text: String },
}

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
struct Sample {
    _id: String,
    double: f64,
    single: f32,
    integer: i64,
    text: String,
    optional: Option<bool>,
    shapes: Vec<Shape>,
    by_name: BTreeMap<String, (u8, char)>,
}

fn double(rng: &mut Rng) -> f64 {
    std::iter::repeat_with(|| f64::from_bits(rng.u64(..))).find(|number| number.is_finite()).unwrap()
}

fn samples() -> Vec<Sample> {
    let mut rng = Rng::with_seed(1);
    let edges = [0.0, -0.0, f64::MAX, f64::MIN, f64::MIN_POSITIVE, 5e-324, 1e15, 1e16, 1e21, 9_007_199_254_740_993.0];
    let mut doubles: Vec<f64> = edges.into_iter().chain((1..=1000).map(|n| f64::from(n) / 7.0)).collect();
    doubles.extend((0..500).map(|_| double(&mut rng)));

    let sample = |(n, number)| {
        let text: String = (0..rng.usize(..12)).map(|_| rng.char(..)).chain(['"', '\\', '\n', '\0']).collect();
        Sample {
            _id: format!("s{n:05}"),
            double: number,
            single: std::iter::repeat_with(|| f32::from_bits(rng.u32(..))).find(|x| x.is_finite()).unwrap(),
            integer: [i64::MIN, i64::MAX, 0, rng.i64(..)][n % 4],
            optional: rng.bool().then(|| rng.bool()),
            shapes: vec![
                Shape::Point,
                Shape::Circle(double(&mut rng)),
                Shape::Line(rng.i32(..), rng.i32(..)),
                Shape::Label { text: text.clone() },
            ],
            by_name: BTreeMap::from([(rng.alphabetic().to_string(), (rng.u8(..), rng.char(..)))]),
            text,
        }
    };
    doubles.into_iter().enumerate().map(sample).collect()
}

/// `Debug` prints the shortest exact form of a float, and tells -0.0 from 0.0.
fn assert_same<T: Debug>(found: &[T], expected: &[T]) {
    assert_eq!(found.len(), expected.len());
    for (found, expected) in found.iter().zip(expected) {
        assert_eq!(format!("{found:?}"), format!("{expected:?}"));
    }
}

async fn assert_round_trip(collection: &Collection<Sample>) {
    let samples = samples();
    let changes = collection.changes(&WatchOptions::new()).await.unwrap();
    let (saved, inserted) = samples.split_at(samples.len() / 2);
    collection.save_many(saved).await.unwrap();
    collection.insert_many(inserted).await.unwrap();

    assert_same(&collection.find("{}").sort("_id").all().await.unwrap(), &samples);
    assert_same(&collection.aggregate(json!([{"$sort": {"_id": 1}}])).await.unwrap(), &samples);
    let watched = futures_util::StreamExt::take(changes.into_stream(), samples.len());
    assert_same(&watched.map_ok(|change| change.document.unwrap()).try_collect::<Vec<_>>().await.unwrap(), &samples);

    // The same numbers as operands of filters and updates.
    let returning = FindAndModifyOptions::new().return_new();
    for (sample, other) in samples.iter().take(10).chain(samples.iter().step_by(40).skip(1)).zip(samples.iter().cycle())
    {
        let filter = json!({"_id": sample._id, "double": sample.double, "integer": sample.integer});
        let update = json!({"$set": {"shapes": [{"Circle": other.double}]}});
        let updated = collection.find_one_and_update(filter, update, &returning).await.unwrap();
        assert_same(&[updated], &[Some(Sample { shapes: vec![Shape::Circle(other.double)], ..sample.clone() })]);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn generated_values_come_back_with_the_same_bits() {
    let node = node().await;
    let [json, bson] = databases(&client_of(&node)).await;
    assert_round_trip(&json.collection("samples")).await;
    assert_round_trip(&bson.collection("samples")).await;

    let typed = bson.bson_collection::<Sample>("typed").await.unwrap();
    assert_round_trip(&typed).await;
    assert_eq!(typed.count(doc! {"double": 632.0 / 7.0}).await.unwrap(), 1);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_json_database_keeps_integers_of_any_width() {
    #[derive(Debug, PartialEq, Serialize, Deserialize)]
    struct Wide(u64, i128, u128);
    #[derive(Debug, PartialEq, Serialize, Deserialize)]
    struct Record {
        numbers: Wide,
    }

    let node = node().await;
    let records = client_of(&node).database("json").collection("wide");
    let record = Record { numbers: Wide(u64::MAX, i128::MIN, u128::MAX) };
    let saved = records.insert_one(&record).await.unwrap();
    assert_eq!(records.get(&saved.id).await.unwrap(), Some(record));
}

async fn assert_readable<T>(collection: &Collection<T>, value: T)
where
    T: Clone + Debug + PartialEq + Serialize + DeserializeOwned,
{
    let mut changes = collection.changes(&WatchOptions::new()).await.unwrap();
    let saved = collection.save(&value).await.unwrap();

    let expected = Some(value.clone());
    assert_eq!(collection.get(&saved.id).await.unwrap(), expected);
    assert_eq!(collection.find("{}").all().await.unwrap(), std::slice::from_ref(&value));
    assert_eq!(collection.aggregate::<T>("[]").await.unwrap(), [value]);
    assert_eq!(changes.next().await.unwrap().document, expected);
    assert_eq!(collection.find_one_and_delete("{}", &FindAndModifyOptions::new()).await.unwrap(), expected);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_type_without_room_for_the_id_is_readable() {
    #[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
    #[serde(deny_unknown_fields)]
    struct Strict {
        n: i32,
    }

    let node = node().await;
    let client = client_of(&node);
    let [json, bson] = databases(&client).await;
    for database in [&json, &bson] {
        assert_readable(&database.collection("enums"), Shape::Circle(0.1)).await;
        assert_readable(&database.collection("strict"), Strict { n: 1 }).await;
        assert_readable(&database.collection("maps"), BTreeMap::from([("a".to_owned(), 1)])).await;
    }
    assert_readable(&bson.bson_collection("typed").await.unwrap(), Shape::Line(1, 2)).await;

    // An id of the wrong type is an error, not an absent id.
    #[derive(Debug, Deserialize)]
    #[serde(deny_unknown_fields)]
    struct Numbered {
        _id: Option<u64>,
    }
    json.collection("numbered").save(&json!({"_id": "a"})).await.unwrap();
    let numbered = json.collection::<Numbered>("numbered");
    assert!(numbered.get("a").await.is_err() && numbered.aggregate::<Numbered>("[]").await.is_err());

    // The error names the field that is really unknown.
    client.save("json", "strict", &json!({"n": 1, "extra": 2})).await.unwrap();
    let error = client.query::<Strict>("json", "strict", &QueryOptions::new()).await.unwrap_err();
    assert!(error.to_string().contains("`extra`"), "{error}");
}

#[tokio::test(flavor = "multi_thread")]
async fn lossy_values_are_rejected_only_on_request() {
    #[derive(Debug, Default, Serialize, Deserialize)]
    struct Reading {
        values: Vec<Option<f32>>,
        note: Option<Option<String>>,
    }

    let node = node().await;
    let strict = JettraClient::builder().url(node.url()).reject_lossy_values(true).build().unwrap();
    let readings = strict.database("json").collection::<Reading>("readings");
    let lossy = [
        Reading { values: vec![Some(f32::NAN)], note: None },
        Reading { values: vec![Some(f32::NEG_INFINITY)], note: None },
        Reading { values: vec![], note: Some(None) },
    ];

    for reading in &lossy {
        let list = std::slice::from_ref(reading);
        let results = [
            readings.save(reading).await.err(),
            readings.insert_one(reading).await.err(),
            readings.save_many(list).await.err(),
            readings.insert_many(list).await.err(),
            readings.replace("a", reading, &WriteOptions::new()).await.err(),
            readings.find_one_and_replace("{}", reading, &FindAndModifyOptions::new().upsert()).await.err(),
            readings.bulk_write([BulkOperation::insert_one(reading)]).await.err(),
            strict.write_batch([BatchOperation::save(&readings, reading)]).await.err(),
            strict.save("json", "readings", reading).await.err(),
            strict.save_documents("json", "readings", list).await.err(),
        ];
        assert!(results.iter().all(|error| matches!(error, Some(Error::InvalidInput { .. }))), "{results:#?}");
    }
    assert_eq!(readings.count("{}").await.unwrap(), 0);
    readings.save(&Reading { values: vec![None, Some(0.5)], note: Some(Some("x".into())) }).await.unwrap();

    let lenient = readings.with_client(&client_of(&node));
    let saved = lenient.save(&lossy[0]).await.unwrap();
    assert_eq!(lenient.get(&saved.id).await.unwrap().unwrap().values, [None]);

    // BSON has these floats.
    let typed = strict.database("bson").bson_collection::<Reading>("readings").await.unwrap();
    typed.save(&lossy[1]).await.unwrap();
    assert_eq!(typed.find_one(doc! {}).await.unwrap().unwrap().values, [Some(f32::NEG_INFINITY)]);
}

#[tokio::test(flavor = "multi_thread")]
async fn dates_sort_by_time_and_a_numeric_id_names_its_document() {
    #[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
    struct Visit {
        #[serde(rename = "_id", with = "values::string_id")]
        id: u64,
        #[serde(with = "values::date")]
        at: DateTime<Utc>,
    }

    let mut rng = Rng::with_seed(1);
    let midnight = DateTime::from_timestamp(1_714_521_600, 0).unwrap();
    let mut times = vec![midnight, midnight + chrono::Duration::milliseconds(250)];
    for _ in 0..200 {
        let nanos = [0, rng.u32(..1000) * 1_000_000, rng.u32(..1_000_000_000)][rng.usize(..3)];
        times.push(DateTime::from_timestamp(rng.i64(-62_167_219_200..253_000_000_000), nanos).unwrap());
    }
    let mut visits: Vec<Visit> = (0..).zip(times).map(|(id, at)| Visit { id, at }).collect();

    let node = node().await;
    let collection = client_of(&node).database("json").collection("visits");
    collection.save_many(&visits).await.unwrap();
    collection.save(&visits[7]).await.unwrap();

    visits.sort_by_key(|visit| visit.at);
    assert_eq!(collection.find("{}").sort("at").all().await.unwrap(), visits);
    let since_midnight = collection.count(json!({"at": {"$gte": Date(midnight.into())}})).await.unwrap();
    assert_eq!(since_midnight as usize, visits.iter().filter(|visit| visit.at >= midnight).count());

    let ids: Vec<String> = (0..1000).map(|_| values::new_id()).collect();
    assert!(ids.is_sorted_by(|a, b| a < b));
}
