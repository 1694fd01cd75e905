//! Replays the commands that the last release received on its MongoDB port. `tests/fixtures/README.md` describes the recording.

use std::collections::BTreeMap;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD as BASE64;
use bson::{Binary, Bson, DateTime};
use serde::Deserialize;
use serde_json::{Value, json};

use crate::common::Cluster;
use crate::mongodb::wire::{Connection, Message};
use crate::recorded::{self, RELEASE, Variables};

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Exchange {
    command: Value,
    /// Variables to set from the reply, each with a JSON pointer.
    #[serde(default)]
    save: BTreeMap<String, String>,
    reply: Value,
}

fn to_bson(json: &Value) -> Bson {
    let text = |pointer: &str| json.pointer(pointer).and_then(Value::as_str).unwrap();
    match json {
        Value::Null => Bson::Null,
        Value::Bool(flag) => Bson::Boolean(*flag),
        Value::Number(number) if number.is_f64() => Bson::Double(number.as_f64().unwrap()),
        Value::Number(number) => Bson::Int32(number.as_i64().unwrap().try_into().unwrap()),
        Value::String(string) => Bson::String(string.clone()),
        Value::Array(items) => Bson::Array(items.iter().map(to_bson).collect()),
        Value::Object(fields) => match fields.keys().next().map_or("", String::as_str) {
            "$numberLong" => Bson::Int64(text("/$numberLong").parse().unwrap()),
            "$numberDecimal" => Bson::Decimal128(text("/$numberDecimal").parse().unwrap()),
            "$oid" => Bson::ObjectId(text("/$oid").parse().unwrap()),
            "$date" => Bson::DateTime(DateTime::from_millis(text("/$date/$numberLong").parse().unwrap())),
            "$binary" => Bson::Binary(Binary {
                subtype: u8::from_str_radix(text("/$type"), 16).unwrap().into(),
                bytes: BASE64.decode(text("/$binary")).unwrap(),
            }),
            _ => Bson::Document(fields.iter().map(|(name, value)| (name.clone(), to_bson(value))).collect()),
        },
    }
}

fn to_json(bson: &Bson) -> Value {
    match bson {
        Bson::Null => Value::Null,
        Bson::Boolean(flag) => json!(flag),
        Bson::Double(number) => json!(number),
        Bson::Int32(number) => json!(number),
        Bson::String(string) => json!(string),
        Bson::Array(items) => items.iter().map(to_json).collect(),
        Bson::Document(fields) => fields.iter().map(|(name, value)| (name.clone(), to_json(value))).collect(),
        Bson::Int64(number) => json!({ "$numberLong": number.to_string() }),
        Bson::Decimal128(number) => json!({ "$numberDecimal": number.to_string() }),
        Bson::ObjectId(id) => json!({ "$oid": id.to_hex() }),
        Bson::DateTime(time) => json!({ "$date": { "$numberLong": time.timestamp_millis().to_string() } }),
        Bson::Binary(Binary { subtype, bytes }) => {
            json!({ "$binary": BASE64.encode(bytes), "$type": format!("{:02x}", u8::from(*subtype)) })
        }
        Bson::Timestamp(time) => json!({ "$timestamp": { "t": time.time, "i": time.increment } }),
        other => panic!("no recording has the type of {other}"),
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_mongodb_commands_of_0_7_0_get_compatible_replies() {
    let cluster = Cluster::with_mongo_ports(1).await;
    let node = &cluster.nodes[0];
    node.catch_up().await;
    let mut connection = Connection::open(&node.mongo_address().unwrap()).await.unwrap();
    let (mut variables, mut differences) = (Variables::new(&node.url()), Vec::new());
    for line in recorded::lines("mongodb.ndjson") {
        let exchange: Exchange = serde_json::from_str(&variables.expand(&line)).unwrap();
        let message = Message::with_body(&to_bson(&exchange.command).as_document().unwrap().to_vec().unwrap());
        let reply = to_json(&Bson::Document(connection.exchange(&message).await.unwrap().body));
        variables.save(&exchange.save, &reply);

        // A reply may gain fields, but not these.
        let is_new = |name: &&str| reply.get(name).is_some() && exchange.reply.get(name).is_none();
        let failure =
            ["writeErrors", "writeConcernError"].into_iter().find(is_new).map(|name| format!("{name} is new"));
        let difference = recorded::compare(&exchange.reply, &reply).err().or(failure);
        differences.extend(difference.map(|why| format!("{}: {why}; now {reply}", exchange.command)));
    }
    assert!(differences.is_empty(), "programs written against {RELEASE} break:\n{}", differences.join("\n"));
}
