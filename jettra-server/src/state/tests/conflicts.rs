//! The conflict checks of transactions and multi-document updates.

use jettra_client::wire::ErrorCode;

use super::*;

#[test]
fn a_transaction_conflicts_if_its_collection_was_replaced() {
    let mut replica = Replica::new();
    replica.run(Op::RaiseFeatureLevel { level: crate::feature::LEVEL }).unwrap();
    let both = ["orders", "next"].map(|col| write("db", col, save("o1", "{}")));
    replica.run(Op::Batch(both.to_vec())).unwrap();
    let rev = replica.index;
    let documents = vec![("o1".to_owned(), rev)];
    let seen = ReadSet { documents, ..ReadSet::default() };
    let reads = vec![Reads { db: database("db"), col: collection("orders"), seen }];
    let commit = Op::Commit { since: rev, reads, writes: vec![write("db", "bills", save("b1", "{}"))] };
    replica.run(commit.clone()).unwrap();
    replica.run(Op::DeleteCollection { db: database("db"), name: collection("orders") }).unwrap();
    let rename = Op::RenameCollection { db: database("db"), from: collection("next"), to: collection("orders") };
    replica.run(rename).unwrap();
    assert!(replica.run(commit).unwrap_err().message().contains("replaced or renamed"));
}

#[test]
fn a_multi_document_update_conflicts_with_new_matches() {
    let mut replica = Replica::new();
    let rev = replica.save("shop", "orders", "a", r#"{"open":true}"#);
    let close = |filter: &str, since: u64| Op::Amend {
        returned: None,
        matched: 1,
        writes: vec![write_if(Condition::Rev(rev), write("shop", "orders", save("a", r#"{"open":true}"#)))],
        search: Some(Search::new(since, &Filter::parse(filter.as_bytes(), ValueModel::Json).unwrap().replicable())),
    };
    let lost = |replica: &mut Replica, filter: &str, since: u64| {
        let error = replica.run(close(filter, since)).unwrap_err();
        assert_eq!(error.code(), ErrorCode::Conflict);
        error.detail("rev").and_then(serde_json::Value::as_u64).unwrap()
    };
    // One document has started to match since the search, and one has stopped.
    let other = replica.save("shop", "orders", "b", r#"{"open":true}"#);
    assert_eq!(lost(&mut replica, r#"{"open":true}"#, rev), other);
    assert_eq!(lost(&mut replica, r#"{"open":true,"_id":{"$regex":"^c"}}"#, rev), other, "no regular expressions here");
    replica.save("shop", "orders", "b", r#"{"open":false}"#);
    replica.save("shop", "others", "c", r#"{"open":true}"#);
    replica.save("else", "orders", "c", r#"{"open":true}"#);
    // Another collection has taken the name.
    replica
        .run(Op::RenameCollection { db: database("shop"), from: collection("orders"), to: collection("kept") })
        .unwrap();
    let from = collection("kept");
    replica.run(Op::RenameCollection { db: database("shop"), from, to: collection("orders") }).unwrap();
    let now = replica.state.applied().rev;
    assert_eq!(lost(&mut replica, r#"{"open":true}"#, rev), now);
    assert!(replica.run(close(r#"{"open":true}"#, now)).is_ok());
}

#[test]
fn the_wording_of_a_conflict_follows_the_feature_level() {
    for (level, ending) in [
        (
            replay::CONFLICT_MESSAGES.before(),
            "by others since the transaction read it: nothing was written; begin it anew",
        ),
        (
            replay::CONFLICT_MESSAGES.level,
            "after the transaction read it: nothing was written; retry in a new transaction",
        ),
    ] {
        let mut replica = Replica::at_level(level);
        let since = replica.save("db", "c", "a", "{}");
        replica.save("db", "c", "a", "{}");
        let seen = ReadSet { documents: vec![("a".to_owned(), since)], ..ReadSet::default() };
        let reads = vec![Reads { db: database("db"), col: collection("c"), seen }];
        let error = replica.run(Op::Commit { since, reads, writes: vec![write("db", "c", delete("a"))] }).unwrap_err();
        assert!(error.message().ends_with(&format!("in db/c was written {ending}")), "{error}");
    }
}
