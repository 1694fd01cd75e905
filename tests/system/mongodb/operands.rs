//! Unusual operands have MongoDB's results.

use bson::oid::ObjectId;
use bson::{Bson, DateTime, Decimal128, Document, Timestamp, bson, doc};

use super::wire::{Connection, code};
use super::{connect, contents, insert, update};
use crate::common::{Cluster, Node};

fn decimal(text: &str) -> Decimal128 {
    text.parse().unwrap()
}

fn day(text: &str) -> Bson {
    DateTime::parse_rfc3339_str(format!("{text}T00:00:00Z")).unwrap().into()
}

async fn evaluate(connection: &mut Connection, expression: impl Into<Bson>) -> Bson {
    let command = doc! { "aggregate": 1, "pipeline": [{ "$documents": [{ "value": expression.into() }] }] };
    connection.run("shop", command).await.batch().1[0].get("value").unwrap().clone()
}

#[tokio::test(flavor = "multi_thread")]
async fn expressions_accept_unusual_operands() {
    let node = Node::with_mongo_port().await;
    let mut connection = connect(&node).await;
    let date = day("2021-03-04");
    let parse = |text: &str, format: &str| doc! { "$dateFromString": { "dateString": text, "format": format } };

    for (expression, expected) in [
        (doc! { "$year": DateTime::MIN }, bson!(-292_275_055)),
        (doc! { "$dayOfMonth": DateTime::MAX }, bson!(17)),
        (doc! { "$year": { "$add": [day("9999-12-31"), 86_400_000] } }, bson!(10_000)),
        (doc! { "$year": ObjectId::from_bytes([255; 12]) }, bson!(2106)),
        (doc! { "$hour": { "date": &date, "timezone": "+30:90" } }, bson!(7)),
        (doc! { "$dateTrunc": { "date": &date, "unit": "week", "startOfWeek": null } }, Bson::Null),
        (doc! { "$dateTrunc": { "date": &date, "unit": "month", "startOfWeek": null } }, day("2021-03-01")),
        (doc! { "$dateToParts": { "date": &date, "iso8601": null } }, Bson::Null),
        (parse("2020-53-7", "%G-%V-%u"), day("2021-01-03")),
        (parse("2021 31 02 +120", "%Y %j %H %Z"), day("2021-02-01")),
        (doc! { "$trim": { "input": "\u{a0}x\u{3000} " } }, bson!("x\u{3000}")),
        (doc! { "$toDouble": "-0x2.4p2" }, bson!(-9.0)),
        (doc! { "$toDate": "2021-03-04\0" }, date.clone()),
        (doc! { "$or": [{ "$divide": [1, { "$floor": 0.5 }] }, 1] }, bson!(true)),
        (doc! { "$setDifference": [null, 1] }, Bson::Null),
        (doc! { "$split": [1, null] }, Bson::Null),
        (doc! { "$substr": ["abc", 1, decimal("NaN")] }, bson!("bc")),
        (doc! { "$indexOfCP": ["ab", "", 2] }, bson!(-1)),
        (doc! { "$substrBytes": ["abcdef", 1.9, decimal("2.6")] }, bson!("bcd")),
        (doc! { "$toUpper": Timestamp { time: 100, increment: 2 } }, bson!("JAN  1 00:01:40:2")),
        (doc! { "$sum": [i32::MAX, 7, -8] }, bson!(i32::MAX - 1)),
        (doc! { "$sum": [i64::MAX, 7, -8] }, bson!(i64::MAX - 1)),
        (doc! { "$pow": [decimal("3"), 2] }, bson!(decimal("9.000000000000000000000000000000000"))),
        (doc! { "$let": { "vars": { "größe": { "$const": "$a" } }, "in": "$$größe" } }, bson!("$a")),
        (doc! { "$sum": [1, decimal("-NaN"), decimal("NaN")] }, bson!(decimal("-NaN"))),
        (doc! { "$avg": [decimal("NaN"), decimal("-NaN")] }, bson!(decimal("NaN"))),
        (doc! { "$toDecimal": "-nan" }, bson!(decimal("-NaN"))),
        (doc! { "$toString": decimal("-NaN") }, bson!("NaN")),
        (doc! { "$type": "$$NOW.year" }, bson!("missing")),
        (doc! { "$toHashedIndexKey": { "a": true } }, bson!(6_229_840_060_107_605_014_i64)),
        (doc! { "$toHashedIndexKey": 2.7 }, bson!(848_411_777_775_835_583_i64)),
    ] {
        assert_eq!(evaluate(&mut connection, expression.clone()).await, expected, "{expression}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn counts_and_flags_take_any_number_unless_that_could_delete_documents() {
    let node = Node::with_mongo_port().await;
    let mut connection = connect(&node).await;
    connection.run("shop", doc! { "create": "items", "capped": true, "size": 4096.5, "max": 5.9 }).await.ok();
    connection.run("shop", doc! { "insert": "items", "documents": vec![Document::new(); 6] }).await.ok();

    for (options, rows) in [
        (doc! { "skip": 1.9 }, 4),
        (doc! { "skip": decimal("1.5") }, 3),
        (doc! { "skip": f64::NAN, "maxTimeMS": decimal("9E4") }, 5),
        (doc! { "batchSize": decimal("2.5"), "singleBatch": 0.5 }, 2),
        (doc! { "batchSize": f64::INFINITY }, 5),
    ] {
        let mut find = doc! { "find": "items" };
        find.extend(options.clone());
        assert_eq!(connection.run("shop", find).await.batch().1.len(), rows, "{options}");
    }

    let expiring = doc! { "key": { "at": 1 }, "name": "at", "expireAfterSeconds": f64::NAN };
    assert!(!connection.run("shop", doc! { "createIndexes": "log", "indexes": [expiring] }).await.is_ok());
    connection.run("shop", doc! { "delete": "items", "deletes": [{ "q": {}, "limit": 0.5 }] }).await.error(14);
}

#[tokio::test(flavor = "multi_thread")]
async fn the_cluster_time_follows_the_writes_of_other_nodes() {
    let cluster = Cluster::with_mongo_ports(3).await;
    let mut writer = connect(&cluster.nodes[0]).await;
    let mut reader = connect(&cluster.nodes[1]).await;
    let mut last_read = Timestamp { time: 0, increment: 0 };

    for id in 0..5 {
        let reply = writer.run("shop", insert(doc! { "_id": id })).await.ok();
        let written = reply.get_timestamp("operationTime").unwrap();
        assert!(written > last_read);

        last_read = evaluate(&mut reader, "$$CLUSTER_TIME").await.as_timestamp().unwrap();
        assert!(last_read >= written);
    }

    writer.run("shop", update(0, vec![doc! { "$set": { "at": "$$CLUSTER_TIME" } }])).await.ok();
    assert!(contents(&mut reader, "shop", "items").await[0].get_timestamp("at").unwrap() >= last_read);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_position_may_come_from_a_parallel_array() {
    let node = Node::with_mongo_port().await;
    let mut connection = connect(&node).await;
    connection.run("link", insert(doc! { "_id": 1, "k": ["a", "b"], "n": [0, 0] })).await.ok();
    let change =
        doc! { "update": "items", "updates": [{ "q": { "_id": 1, "k": "b" }, "u": { "$inc": { "n.$": 1 } } }] };
    connection.run("link", change).await.ok();
    assert_eq!(contents(&mut connection, "link", "items").await[0].get("n"), Some(&bson!([0, 1])));
}

#[tokio::test(flavor = "multi_thread")]
async fn replicas_agree_on_writes_that_sample_or_read_the_time() {
    let cluster = Cluster::with_mongo_ports(3).await;
    let mut connection = connect(&cluster.nodes[0]).await;
    connection.run("shop", doc! { "insert": "items", "documents": vec![Document::new(); 100] }).await.ok();
    let half = doc! { "$sampleRate": 0.5 };

    for limit in [0, 1] {
        let statement = doc! { "q": &half, "u": [{ "$set": { "at": "$$CLUSTER_TIME" } }], "multi": limit == 0 };
        connection.run("shop", doc! { "update": "items", "updates": [statement] }).await.ok();
        connection.run("shop", doc! { "delete": "items", "deletes": [{ "q": &half, "limit": limit }] }).await.ok();
    }
    for validator in [half, doc! { "$expr": { "$lt": ["$at", "$$CLUSTER_TIME"] } }] {
        connection.run("shop", doc! { "collMod": "items", "validator": validator }).await.error(code::BAD_VALUE);
    }

    let remaining = contents(&mut connection, "shop", "items").await;
    assert!((15..85).contains(&remaining.len()), "{}", remaining.len());
    for node in &cluster.nodes[1..] {
        assert_eq!(contents(&mut connect(node).await, "shop", "items").await, remaining);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_decimal_nan_keeps_its_bits() {
    let node = Node::with_mongo_port().await;
    let mut connection = connect(&node).await;
    let nans = ["NaN", "-NaN", "sNaN", "-sNaN"].map(decimal).to_vec();
    connection.run("link", insert(doc! { "_id": 1, "inserted": &nans })).await.ok();
    connection.run("link", update(1, doc! { "$set": { "updated": &nans } })).await.ok();
    connection
        .run("link", update(1, vec![doc! { "$set": { "distinct": { "$size": { "$setUnion": "$updated" } } } }]))
        .await
        .ok();

    let expected = doc! { "_id": 1, "inserted": &nans,  "updated": &nans, "distinct": 1 };
    assert_eq!(contents(&mut connection, "link", "items").await, [expected]);
}

/// The expected values were computed with mpmath.
#[tokio::test(flavor = "multi_thread")]
async fn trigonometric_functions_of_decimals_have_34_digits() {
    let node = Node::with_mongo_port().await;
    let mut connection = connect(&node).await;

    for (expression, expected) in [
        (doc! { "$sin": decimal("1") }, "0.8414709848078965066525023216302990"),
        (doc! { "$sin": decimal("1E+22") }, "-0.8522008497671888017727058937530294"),
        (doc! { "$cos": decimal("-40.5") }, "-0.9425194910508830314677924424863534"),
        (doc! { "$tan": decimal("1.570796326794896619231321691639751") }, "2261938930836633226244288822199802."),
        (doc! { "$asin": decimal("-1") }, "-1.570796326794896619231321691639751"),
        (doc! { "$acos": decimal("-0.3") }, "1.875488980810294127203324652867281"),
        (doc! { "$atan": decimal("7E+30") }, "1.570796326794896619231321691639609"),
        (doc! { "$sinh": decimal("-1E-9") }, "-0.000000001000000000000000000166666666666667"),
        (doc! { "$cosh": decimal("900") }, "3.664407111153710852594332365896905e+390"),
        (doc! { "$tanh": decimal("0.5") }, "0.4621171572600097585023184836436725"),
        (doc! { "$asinh": decimal("-2") }, "-1.443635475178810342493276740273105"),
        (doc! { "$acosh": decimal("1.0000001") }, "0.0004472135917731780606347319003615823"),
        (doc! { "$atanh": decimal("0.99") }, "2.646652412362246197705060645934269"),
        (doc! { "$atan2": [-1, decimal("-2")] }, "-2.677945044588987122248387151818288"),
    ] {
        assert_eq!(evaluate(&mut connection, expression.clone()).await, bson!(decimal(expected)), "{expression}");
    }
}
