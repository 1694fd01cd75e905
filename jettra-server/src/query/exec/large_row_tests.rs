//! Rows and joins that are large compared with the memory pool.

use std::sync::Arc;

use bytes::Bytes;
use jettra_client::wire::ErrorCode;

use super::{Executor, Resumable, Sources};
use crate::document::ValueModel;
use crate::error::{Error, Result};
use crate::query::logical::{Pipeline, Plan};
use crate::query::memory::tests::{assert_unused, small_pool};
use crate::query::memory::{Budget, Pool, SpillFile};
use crate::query::source::{MemoryCollection, Source};

const MODEL: ValueModel = ValueModel::Json;
const LOOKUP: &str = r#"{"$lookup":{"from":"children","localField":"n","foreignField":"even","as":"a.b"}}"#;

fn start(collection: &str, stages: &str, budget: Budget) -> Result<Resumable> {
    let collections = Sources(|name: &str| {
        let (count, padding) = match name {
            "large" => (3, 300_000),
            "children" => (400, 1_000),
            _ => (4, 0),
        };
        let document = |n: usize| {
            let json = format!(r#"{{"_id":"{n:03}","n":{n},"even":{},"p":"{}"}}"#, n % 2 * 2, "x".repeat(padding));
            (format!("{n:03}"), Bytes::from(json))
        };
        Ok(Arc::new(MemoryCollection::new((0..count).map(document), MODEL)) as Arc<dyn Source>)
    });
    let plan = Plan::aggregate(collection, Pipeline::parse(format!("[{stages}]").as_bytes(), MODEL)?);
    Resumable::start(plan, &Executor::new(Arc::new(collections), budget), None)
}

fn run(collection: &str, stages: &str, pool: &Arc<Pool>) -> Result<Vec<Bytes>> {
    start(collection, stages, Budget::new(pool, || Ok(())))?.collect()
}

#[test]
fn an_unwound_lookup_streams_more_matches_than_fit_into_memory() {
    let pool = small_pool();
    assert_eq!(run("small", LOOKUP, &pool).unwrap_err().code(), ErrorCode::TooLarge);

    for (keeps_empty, count) in [(false, 400), (true, 402)] {
        let unwind = format!(
            r#"{{"$unwind":{{"path":"$a.b","includeArrayIndex":"i","preserveNullAndEmptyArrays":{keeps_empty}}}}}"#
        );
        let separate = run("small", &format!(r#"{LOOKUP},{{"$unset":"z"}},{unwind}"#), &Pool::new(1 << 30, None));
        let streamed = run("small", &format!("{LOOKUP},{unwind}"), &pool).unwrap();
        assert_eq!(streamed.len(), count);
        assert!(streamed == separate.unwrap());
    }
    assert_unused(&pool);
}

#[test]
fn a_query_with_large_rows_waits_for_memory_and_a_small_one_does_not() {
    for (collection, stages) in [
        ("large", ""),
        ("large", r#"{"$match":{"_id":"001"}}"#),
        ("small", r#"{"$set":{"r":{"$range":[1000000,1040000]}}}"#),
        ("small", r#"{"$lookup":{"from":"children","pipeline":[],"as":"all"}}"#),
    ] {
        let pool = Pool::new(2 << 20, None);
        let mut holder = start(collection, stages, Budget::new(&pool, || Ok(()))).unwrap();
        let first = holder.next().unwrap().unwrap();

        // These queries take too few steps for a cancellation check, unless they wait.
        let impatient = |name| start(name, "", Budget::new(&pool, || Err(Error::timeout("waited"))))?.next().unwrap();
        assert_eq!(impatient("large").unwrap_err().code(), ErrorCode::Timeout, "{stages}");
        impatient("small").unwrap();

        let holder = parking_lot::Mutex::new(Some(holder));
        let ends_holder = Budget::new(&pool, move || {
            *holder.lock() = None;
            Ok(())
        });
        assert!(start(collection, stages, ends_holder).unwrap().next().unwrap().unwrap() == first);
        assert_unused(&pool);
    }
}

#[test]
fn concurrent_cursors_over_large_rows_all_finish() {
    let stages = r#"{"$set":{"m":{"$subtract":[0,"$n"]}}},{"$sort":{"m":1}},{"$project":{"_id":0,"n":1}}"#;
    let pool = Pool::new(8 << 20, Some(SpillFile::new(std::env::temp_dir(), || 0)));
    std::thread::scope(|scope| {
        for _ in 0..32 {
            scope.spawn(|| {
                let mut cursor = start("large", stages, Budget::new(&pool, || Ok(()))).unwrap();
                for n in (0..3).rev() {
                    assert_eq!(cursor.next().unwrap().unwrap(), format!(r#"{{"n":{n}}}"#));
                    cursor.suspend(&mut Vec::new(), false).unwrap();
                }
            });
        }
    });
    assert_unused(&pool);
}
