//! The steps of updates on large documents, before and from [`crate::replay::UPDATE_WORK`].

use serde_json::{Value, json};

use super::*;
use crate::document::budget::steps::StepBudget;
use crate::error::Cause;
use crate::state::stage::Stage;

const BEFORE: u64 = replay::UPDATE_WORK.before();

/// A replica whose document `a` has these `items`, followed by the counter `n`.
fn with_items(level: u64, items: impl Iterator<Item = Value>) -> Replica {
    let body = Bytes::from(format!(r#"{{"items":{},"n":0}}"#, items.collect::<Value>()));
    let document = Document::parse(&body, 16 << 20, ValueModel::Json).unwrap().with_id(doc_id("a")).unwrap();

    let mut replica = Replica::at_level(level);
    replica.run(Op::Write(write("db", "c", Action::Save(document)))).unwrap();
    replica
}

/// An element of 100 bytes.
fn item(k: usize) -> Value {
    json!({ "k": 10_000 + k, "text": "x".repeat(78) })
}

fn operators(update: &Value, array_filters: &Value) -> Edit {
    Edit::Update(update.to_string().into(), array_filters.to_string().into())
}

fn plain(update: &Value) -> Edit {
    operators(update, &json!([]))
}

fn command(filter: &Value, edit: Edit) -> Command {
    let is_pipeline = matches!(edit, Edit::Pipeline(_));
    Command::new(Op::Modify(Box::new(Modify {
        filter: filter.to_string().into(),
        update: Some(edit),
        returns: None,
        extension: is_pipeline.then(|| Box::new(Extension { max_bytes: 16 << 20, ..Extension::default() })),
        ..super::modify::modify("{}", Access::Id("a".into()), "{}")
    })))
}

/// The steps of an update that is applied and then discarded; `None` if it is declined.
fn steps(replica: &Replica, filter: &Value, edit: Edit) -> Option<u64> {
    let entry = command(filter, edit).encode(replica.now_ms);
    let mut stage = Stage::new(replica.state.store(), &replica.state.view(), Vec::new());
    stage.begin(replica.index + 1, b"").unwrap();
    stage.budget = StepBudget::at_level(replica.state.feature_level());

    match crate::state::apply::entry(&mut stage, replica.index + 1, &Payload::Command(&entry)).unwrap().result {
        Ok(CommandResult::Amended { matched: 1, written, .. }) if written.len() == 1 => Some(stage.budget.used()),
        Err(error) if error.has_cause(Cause::Declined) => None,
        other => panic!("unexpected result {other:?}"),
    }
}

#[test]
fn a_copied_operand_is_charged_once_from_its_level_on() {
    let push = |bytes: usize| plain(&json!({ "$push": { "items": "x".repeat(bytes) } }));
    let of_level = |level| {
        let replica = with_items(level, (0..2_000).map(item));
        [10, 1_000, 4_000].map(|bytes| steps(&replica, &json!({}), push(bytes)))
    };

    assert_eq!(of_level(BEFORE), [Some(1_337_306), Some(16_270_970), None]);
    assert_eq!(of_level(replay::UPDATE_WORK.level), [Some(1_008_709), Some(1_073_059), Some(1_268_059)]);
}

/// These figures are replicated logic, like those of `operators.txt`, whose documents are too short to be narrowed.
#[test]
fn filters_and_expressions_pay_only_for_the_fields_that_they_read() {
    let computed = br#"[["n",["ARITHMETIC",["+"],["field","n"],["value","1"]]]]"#;
    let pipeline = json!([{ "$set": { "n": { "$add": ["$n", "$n", 1] }, "count": { "$size": "$items" } } }]);
    let of_level = |level| {
        let replica = with_items(level, (0..500).map(item));
        [Edit::Computed(Bytes::from_static(computed)), Edit::Pipeline(pipeline.to_string().into())]
            .map(|edit| steps(&replica, &json!({ "n": 0 }), edit))
    };

    assert_eq!(of_level(BEFORE), [Some(1_503_922), Some(5_581_589)]);
    assert_eq!(of_level(replay::UPDATE_WORK.level), [Some(315_299), Some(2_446_615)]);
}

#[test]
fn linear_work_on_the_shortest_elements_is_applied() {
    let replica = with_items(replay::UPDATE_WORK.level, (0..1_000_000).map(|n| json!(n % 10)));

    for update in [json!({ "$inc": { "items.$[]": 1 } }), json!({ "$addToSet": { "items": 10 } })] {
        assert!(steps(&replica, &json!({}), plain(&update)).is_some(), "{update}");
    }
}

#[test]
fn quadratic_work_is_declined() {
    let replica = with_items(replay::UPDATE_WORK.level, (0..20_000).map(item));
    let declines = |edit| steps(&replica, &json!({}), edit).is_none();

    // Each array filter, each branch of a condition and each `$rename` passes the whole array.
    let filtered = |count: usize| {
        let paths: Value = (0..count).map(|n| (format!("items.$[e{n}].text"), "")).collect();
        let filters: Value = (0..count).map(|n| json!({ format!("e{n}.k"): 10_000 + n })).collect();
        operators(&json!({ "$set": paths }), &filters)
    };
    let pulled = |count: usize| {
        let branches: Value = (0..count).map(|n| json!({ "k": 10_000 + n })).collect();
        plain(&json!({ "$pull": { "items": { "$or": branches } } }))
    };
    let renamed = |count: usize| {
        let names = (1..count).map(|n| (format!("a{n}"), format!("b{n}"))).chain([("n".to_owned(), "m".to_owned())]);
        plain(&json!({ "$rename": names.collect::<Value>() }))
    };

    assert_eq!([filtered(2), filtered(100)].map(declines), [false, true]);
    assert_eq!([pulled(2), pulled(300)].map(declines), [false, true]);
    assert_eq!([renamed(2), renamed(300)].map(declines), [false, true]);
}

#[test]
fn the_limit_stops_growing_with_the_document() {
    let replica = with_items(replay::UPDATE_WORK.level, std::iter::once(json!("x".repeat(8 << 20))));
    let renames = |count: usize| {
        let names: Value = (0..count).map(|n| (format!("a{n}"), format!("b{n}"))).collect();
        steps(&replica, &json!({}), plain(&json!({ "$rename": names, "$inc": { "n": 1 } })))
    };

    // The limit grows with the size of a document only up to 2 MB. Without that cap, 64 renames would fit in it.
    assert_eq!(renames(64), None);
    assert!(renames(1).is_some());
}

#[test]
fn results_do_not_depend_on_the_level() {
    let mixed = json!([2, "b", 1.0, { "k": 2 }, [1, 2], null, 1, true, "a", { "k": 1 }, -3e5, [], false]);
    let mut replicas = [BEFORE, replay::UPDATE_WORK.level].map(|level| with_items(level, (0..100).map(item)));
    let pipeline = json!([
        { "$set": { "first": { "$first": "$items.k" }, "o.sum": { "$add": ["$n", 2] }, "gone": "$absent" } },
        { "$unset": "n" },
        { "$set": { "n": "$o.sum", "id": "$$ROOT._id" } },
    ]);

    for edit in [
        plain(&json!({ "$push": { "up": { "$each": mixed, "$sort": 1 }, "down": { "$each": mixed, "$sort": -1 } } })),
        Edit::Pipeline(pipeline.to_string().into()),
        Edit::Computed(Bytes::from_static(br#"[["n",["field","items.3.k"]],["old",["field","n"]]]"#)),
    ] {
        let command = command(&json!({ "items.k": 10_050, "absent": null }), edit);
        let before = replicas[0].body("db", "c", "a");
        let [old, new] = replicas.each_mut().map(|replica| {
            replica.apply(&command).result.unwrap();
            replica.body("db", "c", "a")
        });
        assert_eq!(old, new);
        assert_ne!(new, before);
    }
}
