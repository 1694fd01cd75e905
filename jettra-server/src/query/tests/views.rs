//! A view from level 9 keeps the semantics of that level.

use super::*;
use crate::document::options::CollectionOptions;
use crate::document::vector::Scoring;
use crate::query::exec::{Executor, Sources};
use crate::query::logical::{Pipeline, Plan};
use crate::query::views::WithViews;

const MODEL: ValueModel = ValueModel::Bson;
const DOCUMENT: &str = r#"{"_id":"d","a":[[1,2],3],"l":[{"t":[4]}],"s":"03/04/2024"}"#;

/// The rows of a view with `stages`, whose options come from a state at `level`. Every collection contains [`DOCUMENT`].
fn rows(stages: &str, level: u64) -> String {
    let json = format!(r#"{{"viewOn":"c","pipeline":[{stages}]}}"#);
    let options = CollectionOptions::parse_stored(MODEL.value(json.as_bytes()), None).unwrap();
    let options = Arc::new(options.carried_over(level).unwrap().unwrap_or(options));

    let source: Arc<dyn Source> = Arc::new(MemoryCollection::new([("d".to_owned(), Bytes::from(DOCUMENT))], MODEL));
    let stored = Arc::new(Sources(move |_: &str| Ok(source.clone())));
    let options_of = Arc::new(move |name: &str| (name == "v").then(|| options.clone()));
    let views = WithViews::new(stored, options_of, None, Scoring::default());

    let executor = Executor::new(Arc::new(views), Budget::standalone(|| Ok(())));
    let rows = exec::run(Plan::aggregate("v", Pipeline::empty(MODEL)), &executor).unwrap();
    rows.map(|row| String::from_utf8(row.unwrap().into()).unwrap()).collect()
}

#[test]
fn a_number_in_a_path_stays_a_position_wherever_it_occurs() {
    let lookup = |stages: &str| {
        let lookup = format!(r#"{{"$lookup":{{"from":"c","let":{{"v":"$a"}},"pipeline":[{stages}],"as":"x"}}}}"#);
        format!(r#"{lookup},{{"$project":{{"_id":0,"x":1}}}}"#)
    };
    let variable = lookup(r#"{"$replaceWith":{"y":"$$v.1"}}"#);
    let equality = lookup(r#"{"$match":{"$expr":{"$eq":["$a.1","$$v.1"]}}},{"$replaceWith":{"y":"$a.1"}}"#);
    let facet = r#"{"$facet":{"x":[{"$group":{"_id":"$a.1"}}]}}"#;

    for (stages, old, new) in [
        (r#"{"$replaceWith":{"x":"$a.1"}}"#, r#"{"x":3}"#, r#"{"x":[]}"#),
        (r#"{"$replaceWith":{"x":"$l.t.0"}}"#, r#"{"x":[4]}"#, r#"{"x":[[]]}"#),
        (r#"{"$match":{"$expr":{"$eq":["$a.1",3]}}},{"$project":{"_id":1}}"#, r#"{"_id":"d"}"#, ""),
        (r#"{"$unwind":"$a.0"},{"$replaceWith":{"x":"$a"}}"#, r#"{"x":[1,3]}{"x":[2,3]}"#, ""),
        (facet, r#"{"x":[{"_id":3}]}"#, r#"{"x":[{"_id":[]}]}"#),
        (&variable, r#"{"x":[{"y":3}]}"#, r#"{"x":[{"y":[]}]}"#),
        (&equality, r#"{"x":[{"y":3}]}"#, r#"{"x":[{"y":[]}]}"#),
    ] {
        assert_eq!([9, 10, LEVEL].map(|level| rows(stages, level)), [old, new, new], "{stages}");
    }
}

#[test]
fn a_string_that_did_not_convert_still_takes_the_value_of_on_error() {
    let stages = r#"{"$replaceWith":{"x":{"$type":{"$convert":{"input":"$s","to":"date","onError":"no"}}}}}"#;
    assert_eq!([9, LEVEL].map(|level| rows(stages, level)), [r#"{"x":"string"}"#, r#"{"x":"date"}"#]);
}
