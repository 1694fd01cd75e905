//! The cost of queries in insertion order, and the paths that only large collections and special indexes take.

use super::*;
use crate::query::exec::scan;

fn ordered(documents: &[String], indexes: &[&str]) -> Arc<Memory> {
    Arc::new(Memory { order: Some(NaturalOrder::ByInsertion), ..Memory::new(documents, indexes) })
}

fn large() -> Arc<Memory> {
    let documents: Vec<_> = (0..3_000).map(|n| format!(r#"{{"a":{},"b":{},"n":{n}}}"#, n % 2, n % 50)).collect();
    ordered(&documents, &[r#"{"field":"a"}"#, r#"{"field":"n"}"#])
}

fn query(filter: &str, sort: &str) -> Scan {
    let filter = Filter::parse(filter.as_bytes(), ValueModel::Json).unwrap();
    scan_of(&filter, &Sort::parse(sort, ValueModel::Json).unwrap(), None)
}

#[test]
fn the_first_document_in_insertion_order_needs_few_keys_and_documents() {
    let memory = large();
    for (filter, sort) in [
        ("{}", ""),
        ("{}", "$natural:desc"),
        ("{}", "_id"),
        ("{}", "a:desc"),
        (r#"{"a":1}"#, ""),
        (r#"{"a":1}"#, "$natural:desc"),
        (r#"{"a":{"$in":[0,1]}}"#, ""),
        (r#"{"n":{"$gt":5}}"#, ""),
        (r#"{"n":{"$lt":5}}"#, ""),
        (r#"{"_id":{"$gt":"005"}}"#, ""),
    ] {
        let first = Scan { limit: Some(1), ..query(filter, sort) };
        let (found, choice) = scan::start(&memory.source(), &first, &Budget::standalone(|| Ok(()))).unwrap();
        assert_eq!(memory.ids(found), by_looking_at_all(&memory, &first.filter, &first.sort)[..1], "{filter} {sort}");

        let (keys, documents) = choice.work.examined();
        assert!(keys <= 20 && documents <= 2, "{filter} {sort}: {keys} keys, {documents} documents");
    }
}

#[test]
fn a_scan_keeps_insertion_order_when_it_changes_its_method() {
    let memory = large();
    // The first filter gives up lookups for a sort, and the second gives up its index.
    for filter in [r#"{"b":7}"#, r#"{"n":{"$gt":5}}"#] {
        for sort in ["", "$natural:desc"] {
            let all = query(filter, sort);
            let expected = by_looking_at_all(&memory, &all.filter, &all.sort);
            let run = |scan: &Scan| memory.ids(find(&memory.source(), scan, &Budget::standalone(|| Ok(()))).unwrap());
            assert_eq!(run(&all), expected);

            let last = Found { id: expected[9].clone(), body: memory.documents[&expected[9]].clone() };
            let token = Cursor::in_source(&*memory, &last, &all.sort).unwrap().token(&all.filter, &all.sort);
            let after = Some(Cursor::parse(&token, &all.filter, &all.sort).unwrap());
            assert_eq!(run(&Scan { after, offset: 2, limit: Some(30), ..all }), expected[12..42]);
        }
    }
}
