//! Tests that concurrent transactions are serializable in the order of their revisions.

use std::sync::Arc;

use bytes::Bytes;
use proptest::prelude::*;
use serde_json::json;

use super::*;
use crate::document::{CollectionName, DatabaseName, Document, DocumentId, Filter, IndexDefinition, ValueModel};
use crate::query::logical::Scan;
use crate::query::{Budget, count, find};
use crate::state::{Action, LogEntry, Op, Outcome, Payload, Write};
use crate::storage::Store;

/// A state that applies each command at the next log index.
struct Log {
    state: State,
    index: u64,
}

fn place() -> (DatabaseName, CollectionName) {
    (DatabaseName::parse("bank").unwrap(), CollectionName::parse("accounts").unwrap())
}

fn save(id: &str, group: u64, n: u64) -> Write {
    let document =
        Document::parse(&json!({ "g": group, "n": n }).to_string().into(), 1 << 20, ValueModel::Json).unwrap();
    let (db, col) = place();
    Write { db, col, action: Action::Save(document.with_id(DocumentId::parse(id).unwrap()).unwrap()), condition: None }
}

fn delete(id: &str) -> Write {
    let (db, col) = place();
    Write { db, col, action: Action::Delete { id: DocumentId::parse(id).unwrap() }, condition: None }
}

impl Log {
    fn new() -> Log {
        let mut log = Log { state: State::open(Arc::new(Store::in_memory())).unwrap(), index: 0 };
        log.apply(&Command::new(Op::RaiseFeatureLevel { level: crate::feature::LEVEL })).result.unwrap();

        let (db, col) = place();
        let definition = Box::new(IndexDefinition::parse(br#"{"field":"g"}"#).unwrap());
        log.apply(&Command::new(Op::CreateIndex { db, col, definition })).result.unwrap();
        for id in ["a", "b", "c"] {
            log.apply(&Command::new(Op::Write(save(id, 0, 1)))).result.unwrap();
        }
        log
    }

    fn apply(&mut self, command: &Command) -> Outcome {
        self.index += 1;
        let bytes = command.encode(1_700_000_000_000);
        let entry = LogEntry { index: self.index, position: b"position", payload: Payload::Command(&bytes) };
        self.state.apply(&[entry]).unwrap().remove(0)
    }
}

/// What a transaction does.
#[derive(Debug, Clone)]
enum Step {
    Get(u8),
    /// Finds the documents of one group through the index.
    Group(u64),
    /// Finds this many documents in id order.
    First(usize),
    Count,
    /// Finds the documents of all greater groups through the index.
    Above(u64),
    /// Finds the documents whose ids are strictly between two ids.
    Between(u8, u8),
    Save(u8, u64, u64),
    Delete(u8),
}

fn id(n: u8) -> String {
    char::from(b'a' + n).to_string()
}

fn step() -> impl Strategy<Value = Step> {
    prop_oneof![
        (0..6u8).prop_map(Step::Get),
        (0..3u64).prop_map(Step::Group),
        (1..4usize).prop_map(Step::First),
        Just(Step::Count),
        (0..3u64).prop_map(Step::Above),
        (0..6u8, 0..6u8).prop_map(|(from, to)| Step::Between(from, to)),
        (0..6u8, 0..3u64, 0..9u64).prop_map(|(id, group, n)| Step::Save(id, group, n)),
        (0..6u8).prop_map(Step::Delete),
    ]
}

/// Runs a step, and returns the result of its read as text.
fn run(session: &Session, step: &Step) -> String {
    let place = place();
    let budget = Budget::standalone(|| Ok(()));
    let found = |filter: &str, limit| {
        let filter = Filter::parse(filter.as_bytes(), ValueModel::Json).unwrap();
        let query = Scan { limit, ..Scan::new(place.1.as_str(), filter) };
        let found =
            find(&session.database(place.0.clone(), ValueModel::Json).source(place.1.as_str()), &query, &budget)
                .unwrap();
        let found: Vec<_> = found.map(|found| String::from_utf8(found.unwrap().body.to_vec()).unwrap()).collect();
        found.join(",")
    };
    match step {
        Step::Get(n) => {
            let found: Option<(u64, Bytes)> = session.document(&place, &id(*n)).unwrap();
            found.map_or_else(String::new, |(_, body)| String::from_utf8(body.to_vec()).unwrap())
        }
        Step::Group(group) => found(&format!(r#"{{"g":{group}}}"#), None),
        Step::Above(group) => found(&format!(r#"{{"g":{{"$gt":{group}}}}}"#), None),
        Step::Between(from, to) => found(&format!(r#"{{"_id":{{"$gt":"{}","$lt":"{}"}}}}"#, id(*from), id(*to)), None),
        Step::First(limit) => found("{}", Some(*limit)),
        Step::Count => count(
            &session.database(place.0.clone(), ValueModel::Json).source(place.1.as_str()),
            &Scan::new(place.1.as_str(), Filter::all(ValueModel::Json)),
            &budget,
        )
        .unwrap()
        .to_string(),
        Step::Save(n, group, value) => {
            session.write(&[save(&id(*n), *group, *value)]).unwrap();
            String::new()
        }
        Step::Delete(n) => {
            session.write(&[delete(&id(*n))]).unwrap();
            String::new()
        }
    }
}

fn runtime() -> tokio::runtime::Runtime {
    tokio::runtime::Builder::new_current_thread().build().unwrap()
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(crate::testing::cases(256, 400)))]

    #[test]
    fn what_is_committed_is_as_if_one_came_after_the_other(
        plans in prop::collection::vec(prop::collection::vec(step(), 1..5), 2..5),
        turns in prop::collection::vec(0..5usize, 0..20),
    ) {
        let runtime = runtime();
        let mut log = Log::new();
        let transactions = Transactions::default();
        let open: Vec<_> =
            plans.iter().map(|_| transactions.begin(log.state.clone(), None, 1, 0).unwrap()).collect();
        let mut done = vec![Vec::new(); plans.len()];
        let step_of = |n: usize, done: &mut Vec<Vec<String>>| {
            let Some(step) = plans[n].get(done[n].len()) else { return };
            let session = runtime.block_on(open[n].enter()).session();
            done[n].push(run(&session, step));
        };
        for turn in turns {
            step_of(turn % plans.len(), &mut done);
        }
        for n in 0..plans.len() {
            while done[n].len() < plans[n].len() {
                step_of(n, &mut done);
            }
            let Commit::Write(command) = runtime.block_on(open[n].commit()).unwrap() else { continue };
            // Run the same steps serially at the commit point. If the commit succeeds, they must have the same results.
            let alone = transactions.begin(log.state.clone(), None, 1, 0).unwrap();
            let now: Vec<String> = plans[n]
                .iter()
                .map(|step| run(&runtime.block_on(alone.enter()).session(), step))
                .collect();
            if log.apply(&command).result.is_ok() {
                prop_assert_eq!(&now, &done[n], "transaction {} of {:?}", n, plans);
            }
        }
    }
}

#[test]
fn who_is_alone_is_never_refused() {
    let (runtime, mut log, transactions) = (runtime(), Log::new(), Transactions::default());
    for round in 0..3 {
        let transaction = transactions.begin(log.state.clone(), None, 1, 0).unwrap();
        for step in
            [Step::Group(0), Step::First(9), Step::Count, Step::Save(4, 1, round), Step::Delete(0), Step::Group(1)]
        {
            run(&runtime.block_on(transaction.enter()).session(), &step);
        }
        let Commit::Write(command) = runtime.block_on(transaction.commit()).unwrap() else { panic!("it has written") };
        let first = log.apply(&command);
        assert!(first.result.is_ok(), "{first:?}");
        let again = log.apply(&command);
        assert!(again.replayed && again.rev == first.rev, "{again:?}");
    }
}

#[test]
fn what_a_refused_batch_has_read_counts() {
    let (runtime, mut log, transactions) = (runtime(), Log::new(), Transactions::default());
    let transaction = transactions.begin(log.state.clone(), None, 1, 0).unwrap();
    let session = runtime.block_on(transaction.enter()).session();
    // The batch fails because `a` exists. It writes nothing, but the client has learned that fact.
    let absent = Write { condition: Some(crate::state::Condition::Absent), ..save("a", 1, 1) };
    assert!(session.write(&[save("e", 1, 1), absent]).is_err());
    session.write(&[save("f", 1, 1)]).unwrap();
    drop(session);
    log.apply(&Command::new(Op::Write(delete("a")))).result.unwrap();
    let Commit::Write(command) = runtime.block_on(transaction.commit()).unwrap() else { panic!("it has written") };
    let lost = log.apply(&command).result.unwrap_err();
    assert_eq!(lost.detail("lost_to").unwrap()["id"], "a", "{lost}");
}

#[test]
fn what_is_read_counts_once_and_by_its_bytes_too() {
    let (runtime, log, transactions) = (runtime(), Log::new(), Transactions::default());
    let transaction = transactions.begin(log.state.clone(), None, 1, 0).unwrap();
    let session = runtime.block_on(transaction.enter()).session();
    session.write(&[save("f", 1, 1)]).unwrap();
    (0..=READS).for_each(|_| drop(session.document(&place(), "a").unwrap()));
    let long = "x".repeat(60_000);
    let refused = (0..1_000).position(|n| session.document(&place(), &format!("{n}{long}")).is_err());
    assert!(refused.is_some_and(|n| n > 500), "{refused:?}");
    drop(session);
    assert!(runtime.block_on(transaction.commit()).is_err());
}

#[test]
fn a_scan_beyond_the_read_limit_depends_on_its_whole_collection() {
    let runtime = runtime();
    let transactions = Transactions::default();
    let mut log = Log::new();

    for is_changed in [false, true] {
        let transaction = transactions.begin(log.state.clone(), None, 1, 0).unwrap();
        let session = runtime.block_on(transaction.enter()).session();
        let source = session.database(place().0, ValueModel::Json).source("accounts");
        for n in 0..READS + 10 {
            source.document(&n.to_string()).unwrap();
        }
        session.write(&[save("f", 1, 1)]).unwrap();
        drop(session);

        if is_changed {
            log.apply(&Command::new(Op::Write(save("7", 1, 1)))).result.unwrap();
        }
        let Commit::Write(command) = runtime.block_on(transaction.commit()).unwrap() else { panic!("it has written") };
        assert_eq!(log.apply(&command).result.is_err(), is_changed);
    }
}

#[test]
fn what_was_ended_elsewhere_is_not_committed_by_what_comes_late() {
    let (runtime, mut log, transactions) = (runtime(), Log::new(), Transactions::default());
    for comes_late in [true, false] {
        let transaction = transactions.begin(log.state.clone(), None, 1, 0).unwrap();
        run(&runtime.block_on(transaction.enter()).session(), &Step::Save(1, 1, 1));
        let Commit::Write(commit) = runtime.block_on(transaction.commit()).unwrap() else { panic!("it has written") };
        let op = Op::Commit { since: 0, reads: Vec::new(), writes: Vec::new() };
        let end = Command { request: Some(end_key(&transaction.id, None)), op };
        let order = if comes_late { [&end, &commit] } else { [&commit, &end] };
        let [first, second] = order.map(|command| log.apply(command).result);
        assert!(first.is_ok() && second.is_err(), "{first:?} {second:?}");
        let known = log.state.outcome_of(&key(&transaction.id, None), 0).unwrap();
        assert_eq!(known.is_some(), !comes_late);
    }
}

#[test]
fn what_is_rolled_back_is_not_committed() {
    let (runtime, log, transactions) = (runtime(), Log::new(), Transactions::default());
    let begin = || {
        let transaction = transactions.begin(log.state.clone(), None, 1, 0).unwrap();
        run(&runtime.block_on(transaction.enter()).session(), &Step::Save(1, 1, 1));
        transaction
    };
    let one = begin();
    assert!(runtime.block_on(one.roll_back()) && runtime.block_on(one.commit()).is_err());
    let other = begin();
    assert!(matches!(runtime.block_on(other.commit()), Ok(Commit::Write(_))));
    assert!(!runtime.block_on(other.roll_back()), "it may be carried out");
}

#[test]
fn writes_elsewhere_do_not_disturb_a_range() {
    let (runtime, mut log, transactions) = (runtime(), Log::new(), Transactions::default());
    let mut commit = |read: Step, other: Write| {
        let transaction = transactions.begin(log.state.clone(), None, 1, 0).unwrap();
        run(&runtime.block_on(transaction.enter()).session(), &read);
        run(&runtime.block_on(transaction.enter()).session(), &Step::Save(5, 7, 7));
        log.apply(&Command::new(Op::Write(other))).result.unwrap();
        let Commit::Write(command) = runtime.block_on(transaction.commit()).unwrap() else { panic!("it has written") };
        log.apply(&command).result
    };
    assert!(commit(Step::Group(1), save("d", 2, 0)).is_ok(), "another group");
    assert!(commit(Step::First(1), save("d", 2, 1)).is_ok(), "behind what was looked at");
    assert!(commit(Step::Above(4), save("d", 3, 1)).is_ok(), "below the range");
    let lost = commit(Step::Group(1), save("d", 1, 0)).unwrap_err();
    assert_eq!(lost.detail("lost_to").unwrap()["query"], true, "{lost}");
    let lost = commit(Step::Get(3), save("d", 1, 1)).unwrap_err();
    assert_eq!(lost.detail("lost_to").unwrap()["id"], "d", "{lost}");
}

#[tokio::test]
async fn index_entries_and_writes_stop_at_the_memory_limit_and_free_their_memory() {
    let log = Log::new();
    let transactions = Transactions::default();
    let session = transactions.begin(log.state.clone(), None, 1, 0).unwrap().enter().await.session();
    let writes: Vec<_> = (0..100).map(|n| save(&n.to_string(), n, 0)).collect();
    session.write(&writes).unwrap();
    let count_entries = || {
        let source = session.database(place().0, ValueModel::Json).source("accounts");
        let mut entries = source.entries(source.indexes()[0].id, &[], None, crate::storage::Order::Ascending);
        entries.try_fold(0, |count, entry| entry.map(|_| count + 1))
    };

    // Other transactions take all but a few KiB while the statement runs.
    let mut others = transactions.held.lock().memory.sibling();
    while others.check_growth(4_096).is_ok() {
        others.set(others.bytes() + 1_024);
    }
    assert!(count_entries().unwrap_err().message().contains("memory limit"));
    assert!(session.write(&writes).unwrap_err().message().contains("memory limit"));
    others.check_growth(2_048).unwrap();

    drop(others);
    assert_eq!(count_entries().unwrap(), 103);
    let document = own_document::OwnDocument { body: Bytes::new(), position: None };
    let too_many =
        entries::Entries::default().add(entries::EntryOrder::Insertion, "a", &document, memory::MAX_BYTES).unwrap_err();
    assert_eq!(too_many.code(), jettra_client::wire::ErrorCode::TooLarge);
}
