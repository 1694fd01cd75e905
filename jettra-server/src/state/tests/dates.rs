//! TTL dates and date literals below, at and across [`crate::replay::DATES`].

use super::*;
use crate::document::{IndexDefinition, ValueModel};

const TTL_MS: u64 = 1_700_000_000_000;

/// A replica at the level before, with documents whose numbers are Unix seconds or zero. None is due yet.
fn with_small_numbers() -> Replica {
    let mut replica = Replica::at_level(replay::DATES.before());
    let json = format!(r#"{{"field":"t","expireAfterSeconds":{}}}"#, TTL_MS / 1_000 + 1);
    let definition = Box::new(IndexDefinition::parse(json.as_bytes()).unwrap());
    replica.run(Op::CreateIndex { db: database("db"), col: collection("c"), definition }).unwrap();
    replica.save("db", "c", "seconds", r#"{"t":1700000000}"#);
    replica.save("db", "c", "mixed", r#"{"t":[0,1000000000000]}"#);
    replica.save("db", "c", "updated", r#"{"t":0}"#);
    replica
}

fn expire_at(replica: &mut Replica, now_ms: u64) -> Vec<&'static str> {
    replica.now_ms = now_ms;
    replica.run(Op::Expire).unwrap();
    assert!(!replica.state.has_overdue(now_ms).unwrap());
    replica.state.verify().unwrap();
    ["seconds", "mixed", "updated"].into_iter().filter(|id| replica.body("db", "c", id).is_some()).collect()
}

#[test]
fn below_the_level_every_number_is_milliseconds() {
    assert!(expire_at(&mut with_small_numbers(), TTL_MS + 2_000_000_000).is_empty());
}

#[test]
fn entries_from_before_the_upgrade_do_not_expire_a_document() {
    let mut replica = with_small_numbers();
    replica.run(Op::RaiseFeatureLevel { level: replay::DATES.level }).unwrap();
    replica.save("db", "c", "updated", r#"{"t":null}"#);
    assert_eq!(expire_at(&mut replica, TTL_MS + 2_000_000_000), ["seconds", "mixed", "updated"]);
    assert_eq!(expire_at(&mut replica, TTL_MS + 1_000_000_001_000), ["seconds", "updated"]);
}

#[test]
fn date_literals_reach_apply_only_at_the_level() {
    let json = br#"{"k":1,"t":{"$lt":{"$date":"2024-05-01T00:00:00.000Z"}}}"#;
    let filter = Filter::parse(json, ValueModel::Json).unwrap();
    assert_eq!(filter.replicable().to_json(), json);
    assert!(Filter::parse_replicated(json, replay::DATES.before(), ValueModel::Json).is_err());
    assert!(
        !Filter::parse_replicated(br#"{"_id":2}"#, replay::DATES.level, ValueModel::Json)
            .unwrap()
            .matches(br#"{"_id":"2"}"#)
            .unwrap()
    );
}
