//! Replays concurrent transactions one at a time, in commit order. Nothing intervenes in the replay, so its results
//! depend neither on the validation of reads nor on the merge of updates.

use jettra_client::wire::ErrorCode;
use proptest::prelude::*;
use proptest::sample::select;

use super::*;

const SETUP: [&str; 7] = [
    r#"db.createCollection("c", {validator: {m: {$lt: 3}}})"#,
    r#"db.createCollection("d", {collation: {locale: "en", strength: 2}})"#,
    r#"db.createView("view", "c", [{$project: {g: 1, n: 1}}])"#,
    "db.c.createIndex({g: 1})",
    "db.c.createIndex({u: 1}, {unique: true, sparse: true})",
    r#"db.c.insertMany([
        {_id: "a", g: 0, n: 1, m: 0, o: {x: 0, y: 0}, s: "x", t: [0], u: 0},
        {_id: "b", g: 1, n: 0, m: 0, o: {x: 1, y: 0}, s: "Y", t: [1, 2], u: 2},
        {_id: "c", g: 1, n: 2, m: 0, o: {x: 1, y: 1}, s: "z", t: []}])"#,
    r#"db.d.insertMany([{_id: "a", k: 0, v: 0, w: []}, {_id: "b", k: 1, v: 5, w: ["x"]}])"#,
];
const CLIENTS: usize = 3;

/// The groups of statement templates.
fn workloads() -> Vec<Vec<&'static str>> {
    let statements = |group: &'static str| group.lines().filter(|line| !line.starts_with("//")).collect();
    include_str!("workloads.txt").split("\n\n").skip(1).map(statements).collect()
}

fn fill(template: &str, choices: [usize; 4]) -> String {
    let mut choices = choices.into_iter().cycle();
    let mut pick = |options: &[u8]| char::from(options[choices.next().unwrap() % options.len()]);
    let filled = template.chars().map(|character| match character {
        '@' => pick(b"aabbcd"),
        '#' => pick(b"012"),
        '~' => pick(b"xXyYzZ"),
        other => other,
    });
    filled.collect()
}

/// Transactions, each with its client. Most statements are from one workload.
fn schedule() -> impl Strategy<Value = Vec<(usize, String)>> {
    select(workloads()).prop_flat_map(|workload| {
        let template = prop_oneof![15 => select(workload), 1 => select(workloads().concat())];
        let statement = (template, prop::array::uniform4(0..6_usize)).prop_map(|(text, choices)| fill(text, choices));
        let several = prop::collection::vec(statement.clone(), 2..4).prop_map(|statements| statements.join(" ; "));
        prop::collection::vec((0..CLIENTS, prop_oneof![3 => statement, 1 => several]), 2..60)
    })
}

/// A transaction that has run all of its statements.
struct Pending<'a> {
    transaction: Arc<Transaction>,
    statements: &'a str,
    replies: Vec<String>,
    /// The log index of its snapshot.
    index: u64,
}

fn start<'a>(replica: &Replica, statements: &'a str) -> Pending<'a> {
    let transaction = replica.begin();
    let reply = |text| match replica.run(&transaction, text) {
        Ok(reply) => reply,
        // The message about a duplicate id has a revision, which differs between the replicas.
        Err(error) if error.code() == ErrorCode::Conflict => "duplicate".to_owned(),
        Err(error) => error.to_string(),
    };
    let replies = statements.split(" ; ").map(reply).collect();

    // Without a write, the transaction would take effect at its snapshot and skip validation.
    replica.run(&transaction, "db.log.insertOne({})").unwrap();
    Pending { transaction, statements, replies, index: replica.index }
}

fn commit_and_replay(
    pending: &Pending<'_>,
    concurrent: &mut Replica,
    serial: &mut Replica,
) -> Result<(), TestCaseError> {
    let is_alone = pending.index == concurrent.index;
    let result = concurrent.commit(&pending.transaction);
    if result.as_ref().is_err_and(is_conflict) {
        prop_assert!(!is_alone, "{} conflicts with nothing", pending.statements);
        return Ok(());
    }

    let replayed = start(serial, pending.statements);
    prop_assert_eq!(&pending.replies, &replayed.replies, "{}", pending.statements);
    prop_assert_eq!(result.is_ok(), serial.commit(&replayed.transaction).is_ok(), "{}", pending.statements);
    Ok(())
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(crate::testing::cases(32, 200)))]

    #[test]
    fn concurrent_transactions_equal_their_serial_replay(
        model in select(&MODELS[..]),
        is_ordered in prop::bool::weighted(0.3),
        schedule in schedule(),
    ) {
        let mut concurrent = Replica::new( model);
        let mut serial = Replica::new( model);
        if is_ordered {
            concurrent.keep_insertion_order();
            serial.keep_insertion_order();
        }
        for statement in SETUP {
            concurrent.execute(statement);
            serial.execute(statement);
        }

        let mut clients: [Option<Pending<'_>>; CLIENTS] = Default::default();
        for (client, statements) in &schedule {
            if let Some(previous) = &clients[*client] {
                commit_and_replay(previous, &mut concurrent, &mut serial)?;
            }
            clients[*client] = Some(start(&concurrent, statements));
        }
        for last in clients.iter().flatten() {
            commit_and_replay(last, &mut concurrent, &mut serial)?;
        }

        for query in ["db.c.find({})", "db.d.find({})", "db.c.find({g: 1})"] {
            prop_assert_eq!(concurrent.execute(query), serial.execute(query));
        }
    }
}
