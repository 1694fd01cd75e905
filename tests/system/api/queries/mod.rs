//! Literal query requests and their expected responses, with and without indexes.

mod expressions;
mod large;
mod rejected;

use crate::common::{Answer, Node, SECOND, eventually};
use crate::table::{ids, table, with};
use futures_util::StreamExt as _;
use serde_json::{Value, json};

use crate::api::statements::node_with;

async fn query(node: &Node, collection: &str, parameters: &[(&str, &str)]) -> Answer {
    node.get(&with(&format!("/api/query?db=t&col={collection}"), parameters)).await
}

const ORDERS: &str = r#"
{"_id":"o1","customer":"c1","total":9.99,"lines":[{"sku":"a"}]}
{"_id":"o2","customer":null,"total":11,"lines":[{"sku":"c"}]}
{"_id":"o3","total":12.50,"lines":[{"sku":"b"},{"sku":"a"}]}
{"_id":"o4","customer":"c1","total":"99","lines":[{"sku":"a"}]}
{"_id":"o5","total":10,"lines":[{"sku":"a"}]}
{"_id":"o9","total":9007199254740993,"lines":[{"sku":"a","n":1}]}
"#;

#[tokio::test(flavor = "multi_thread")]
async fn the_examples_of_the_contract() {
    let node = node_with(&[("orders", ORDERS)]).await;
    let page = query(
        &node,
        "orders",
        &[("filter", r#"{"total":{"$gte":10},"lines.sku":"a"}"#), ("sort", r#"{"total":-1}"#), ("limit", "2")],
    )
    .await;
    assert_eq!(
        page.body,
        r#"[{"_id":"o9","total":9007199254740993,"lines":[{"sku":"a","n":1}]},{"_id":"o3","total":12.50,"lines":[{"sku":"b"},{"sku":"a"}]}]"#
    );
    assert!(page.header("x-jettra-next").is_some(), "there is one more");
    let count = node.get(&with("/api/count?db=t&col=orders", &[("filter", r#"{"customer":null}"#)])).await;
    assert_eq!(count.body, r#"{"count":4}"#);
    let wrong = query(&node, "orders", &[("filter", r#"{"total":{"$gtt":1}}"#)]).await;
    assert_eq!(
        (wrong.status, &*wrong.body),
        (
            400,
            r#"{"error":{"code":"bad_request","message":"unknown operator $gtt at total; did you mean $gt?","at":"total.$gtt"}}"#
        )
    );
}

/// Values of every type, including distinct values that are easily confused.
const VALUES: &str = r#"
{"_id":"a","w":0}
{"_id":"b","w":1,"v":null}
{"_id":"c","w":2,"v":-0}
{"_id":"d","w":0,"v":0.1}
{"_id":"e","w":1,"v":1}
{"_id":"f","w":2,"v":1.0}
{"_id":"g","w":0,"v":9007199254740992}
{"_id":"h","w":1,"v":9007199254740993}
{"_id":"i","w":2,"v":"1"}
{"_id":"j","w":0,"v":"é"}
{"_id":"k","w":1,"v":{"x":1,"y":2}}
{"_id":"l","w":2,"v":{"y":2,"x":1}}
{"_id":"m","w":0,"v":[]}
{"_id":"n","w":1,"v":[3,"z"]}
{"_id":"o","w":2,"v":[[1,2],{"x":5}]}
{"_id":"p","w":0,"v":false}
{"_id":"q","w":1,"v":true}
{"_id":"r","w":2,"v":[-5,50]}
"#;

const FILTERS: &str = r#"
{} → a b c d e f g h i j k l m n o p q r
{"v":1} → e f
{"v":{"$eq":1e0}} → e f
{"v":0} → c
{"v":0.10} → d
{"v":9007199254740993} → h
{"v":9007199254740993.0} → h
{"v":"1"} → i
{"v":"\u00e9"} → j
{"v":"e\u0301"} →
{"v":null} → a b
{"v":{"$ne":null}} → c d e f g h i j k l m n o p q r
{"v":{"$ne":1}} → a b c d g h i j k l m n o p q r
{"v":3} → n
{"v":[3,"z"]} → n
{"v":["z",3]} →
{"v":[]} → m
{"v":[1,2]} → o
{"v":{"x":1,"y":2}} → k
{"v":{"$eq":{"x":1.0,"y":2}}} → k
{"v":{"$gt":1}} → g h n r
{"v":{"$gte":1}} → e f g h n r
{"v":{"$lt":1}} → c d r
{"v":{"$lte":"1"}} → i
{"v":{"$gt":0,"$lt":1}} → d r
{"v":{"$gt":null}} →
{"v":{"$lt":null}} →
{"v":{"$gte":null}} → a b
{"v":{"$lte":null}} → a b
{"v":{"$gt":false}} → q
{"v":{"$lt":{"x":2}}} → k
{"v":{"$gte":[1]}} → n o
{"v":{"$in":[1,"1",null]}} → a b e f i
{"v":{"$in":[]}} →
{"v":{"$in":[[],50]}} → m r
{"v":{"$nin":[1,null]}} → c d g h i j k l m n o p q r
{"v":{"$exists":true}} → b c d e f g h i j k l m n o p q r
{"v":{"$exists":false}} → a
{"v":{"$type":"null"}} → b
{"v":{"$type":"int"}} → c e f g h n r
{"v":{"$type":"number"}} → c d e f g h n r
{"v":{"$type":"string"}} → i j n
{"v":{"$type":"object"}} → k l o
{"v":{"$type":"array"}} → m n o r
{"v":{"$type":["bool","array"]}} → m n o p q r
{"v":{"$regex":"^[é1]$"}} → i j
{"v":{"$regex":"^1"}} → i
{"v":{"$regex":"Z","$options":"i"}} → n
{"v":{"$all":[3,"z"]}} → n
{"v":{"$all":[[1,2]]}} → o
{"v":{"$all":[]}} →
{"v":{"$size":0}} → m
{"v":{"$size":2}} → n o r
{"v":{"$elemMatch":{"$gt":2,"$lt":4}}} → n
{"v":{"$elemMatch":{"$gt":0,"$lt":1}}} →
{"v":{"$elemMatch":{"x":5}}} → o
{"v":{"$elemMatch":{"$in":[-5,3]}}} → n r
{"v":{"$mod":[2,1]}} → e f h n
{"v":{"$not":{"$gt":0.5}}} → a b c d i j k l m o p q
{"v":{"$not":{"$exists":true}}} → a
{"v.x":{"$gte":1}} → k l o
{"v.x":null} → a b c d e f g h i j m n p q r
{"v.0":3} → n
{"v.1.x":5} → o
{"v.0.1":2} → o
{"$or":[{"v":1},{"v":true}]} → e f q
{"$or":[{"v":1},{"_id":"b"},{"v":{"$gt":0}}]} → b d e f g h n r
{"$nor":[{"v":{"$exists":true}},{"w":1}]} → a
{"$and":[{"v":{"$gt":0}},{"v":{"$lt":1}}]} → d r
{"$expr":{"$eq":["$v",1]}} → e f
{"$expr":{"$gt":["$w","$v"]}} → a b c f
{"w":1,"v":{"$lt":9e99}} → e h n
{"_id":{"$gt":"o"},"v":{"$exists":true}} → p q r
{"_id":{"$in":["q","b","nobody"]}} → b q
{"_id":{"$gte":"c","$lt":"e"}} → c d
{"_id":"e","v":1} → e
{"_id":{"$ne":"a"},"w":0} → d g j m p
"#;

const SORTS: &str = r#"
v → a b r c d e f n g h i j k o l m p q
{"v":-1} → q p o m l k j n i h g r e f d c b a
{"w":1,"v":-1} → p m j g d a q k n h e b o l i r f c
w:desc → c f i l o r b e h k n q a d g j m p
v.x → a b c d e f g h i j m n p q r k l o
{"_id":-1} → r q p o n m l k j i h g f e d c b a
_id → a b c d e f g h i j k l m n o p q r
"#;

/// One index of each kind on [`VALUES`].
const INDEXES: [&str; 7] = [
    r#"{"field":"v"}"#,
    r#"{"keys":[["v",-1]],"name":"down"}"#,
    r#"{"field":"v","name":"few","sparse":true}"#,
    r#"{"field":"v","name":"above","filter":{"v":{"$gt":0}}}"#,
    r#"{"keys":[["w",1],["v",-1]],"name":"wv"}"#,
    r#"{"field":"v.x","name":"x"}"#,
    r#"{"field":"_id,w","name":"once","unique":true}"#,
];

/// Asserts that `filter` matches the ids in `want`, through each API that accepts a filter.
async fn passes(node: &Node, filter: &str, want: &str) {
    let count = if want.is_empty() { 0 } else { want.split(' ').count() };
    let found = query(node, "values", &[("filter", filter), ("limit", "0"), ("fields", "_id")]).await;
    assert_eq!(ids(&found), want, "{filter}");
    let scanned = query(node, "values", &[("filter", filter), ("hint", "_id")]).await;
    assert_eq!(ids(&scanned), want, "{filter} without an index");
    let counted = node.get(&with("/api/count?db=t&col=values", &[("filter", filter)])).await.ok();
    assert_eq!(counted["count"], count, "{filter}");
    let body = format!(r#"{{"db":"t","col":"values","filter":{filter},"fields":"_id"}}"#);
    assert_eq!(ids(&node.post("/api/query", body).await), want, "{filter} in a body");
    let pipeline = format!(r#"[{{"$match":{filter}}},{{"$project":{{"_id":1}}}}]"#);
    assert_eq!(ids(&node.post("/api/aggregate?db=t&col=values", pipeline).await), want, "{filter} in a pipeline");
    let pipeline = format!(r#"[{{"$skip":0}},{{"$match":{filter}}}]"#);
    assert_eq!(ids(&node.post("/api/aggregate?db=t&col=values", pipeline).await), want, "{filter} as a second stage");
    let command = json!({ "command": format!("db.values.countDocuments({filter})") });
    assert_eq!(node.post("/api/command?db=t", command).await.ok()["count"], count, "{filter} in a command");
}

/// Asserts that every usable index returns the same order as a full scan, with and without pagination.
async fn sorts(node: &Node, filter: &str, sort: &str) {
    let ask = async |more: &[(&str, &str)]| {
        let parameters = [&[("filter", filter), ("sort", sort), ("fields", "_id")], more].concat();
        query(node, "values", &parameters).await
    };
    let want = ids(&ask(&[("hint", "_id")]).await);
    let first = want.split(' ').take(3).collect::<Vec<_>>().join(" ");
    assert_eq!(ids(&ask(&[("limit", "-1")]).await), want, "{filter} by {sort}");
    for index in ["v", "down", "few", "above", "wv", "x", "once"] {
        let hinted = ask(&[("hint", index), ("limit", "3")]).await;
        if hinted.status == 400 {
            let message = hinted.error("bad_request")["message"].to_string();
            assert!(message.contains("cannot serve") || message.contains("there is no index"), "{message}");
        } else {
            assert_eq!(ids(&hinted), first, "{filter} by {sort} through {index}");
        }
    }
    let (mut pages, mut next) = (Vec::new(), String::new());
    loop {
        let page = ask(&[("limit", "4"), ("after", &next)]).await;
        pages.extend(Some(ids(&page)).filter(|ids| !ids.is_empty()));
        match page.header("x-jettra-next") {
            Some(token) => next = token,
            None => break,
        }
        assert!(pages.len() < 6, "{filter} by {sort} does not end: {pages:?}");
    }
    assert_eq!(pages.join(" "), want, "{filter} by {sort} in pages");
}

#[tokio::test(flavor = "multi_thread")]
async fn filters_and_orders_are_the_same_with_and_without_indexes() {
    let node = &node_with(&[("values", VALUES)]).await;
    for is_indexed in [false, true] {
        if is_indexed {
            for index in INDEXES {
                let mut body: Value = serde_json::from_str(index).unwrap();
                (body["database"], body["collection"]) = ("t".into(), "values".into());
                assert_eq!(node.post("/api/index", body).await.ok()["status"], "created");
            }
        }
        let filters = table(FILTERS);
        let checks = filters.iter().map(|(filter, want)| passes(node, filter, want));
        futures_util::stream::iter(checks).buffer_unordered(8).collect::<()>().await;
        for (n, (sort, want)) in table(SORTS).into_iter().enumerate() {
            assert_eq!(ids(&query(node, "values", &[("sort", sort)]).await), want, "{sort}");
            // To save time, each sort is combined with only a third of the filters.
            let checks = filters.iter().skip(n % 3).step_by(3).map(|(filter, _)| sorts(node, filter, sort));
            futures_util::stream::iter(checks).buffer_unordered(8).collect::<()>().await;
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn fields_are_shown_as_they_stand_in_the_document() {
    let document = r#"{"_id":"x","b":{"c":[1,{"d":1}],"e":null},"a":1.50,"l":[{"s":1,"n":2},7]}"#;
    let node = node_with(&[("c", document)]).await;
    let whole = [("", document), ("{}", document)];
    for (fields, want) in whole.into_iter().chain(table(
        r#"
        {"a":1} → {"_id":"x","a":1.50}
        a,b.e → {"_id":"x","b":{"e":null},"a":1.50}
        {"l.s":1,"_id":0} → {"l":[{"s":1}]}
        {"b":0,"l":0} → {"_id":"x","a":1.50}
        {"b.c":0,"l.n":0} → {"_id":"x","b":{"e":null},"a":1.50,"l":[{"s":1},7]}
        {"_id":0,"b":0,"l":0} → {"a":1.50}
        {"l":0,"b":0,"_id":1} → {"_id":"x","a":1.50}
        _id → {"_id":"x"}
        nothing → {"_id":"x"}
        "#,
    )) {
        assert_eq!(query(&node, "c", &[("fields", fields)]).await.body, format!("[{want}]"), "{fields}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn pages_show_what_does_not_change_exactly_once() {
    let documents: Vec<Value> = (0..60).map(|n| json!({ "_id": format!("d{n:02}"), "k": n % 3, "n": n })).collect();
    let node = node_with(&[("c", &Value::from(documents).to_string())]).await;
    for index in [None, Some(r#"{"database":"t","collection":"c","field":"k"}"#)] {
        if let Some(index) = index {
            node.post("/api/index", index).await.ok();
        }
        for sort in ["", "k", "k:desc"] {
            let (mut seen, mut next) = (Vec::new(), String::new());
            for page in 0.. {
                let answer = query(&node, "c", &[("sort", sort), ("limit", "7"), ("after", &next)]).await;
                seen.extend(ids(&answer).split(' ').map(str::to_owned));
                // Between pages, insert and delete documents on both sides of the cursor.
                for id in [format!("d{:02}x", page * 7), format!("a{page}"), format!("z{page}")] {
                    let path = format!("/api/doc?db=t&col=c&id={id}");
                    node.put(&path, json!({ "k": page % 3 })).await.ok();
                    if page % 2 == 1 {
                        node.delete(&path).await.ok();
                    }
                }
                match answer.header("x-jettra-next") {
                    Some(token) => next = token,
                    None => break,
                }
            }
            let stayed: Vec<&String> = seen.iter().filter(|id| id.len() == 3 && id.starts_with('d')).collect();
            let mut each = stayed.clone();
            each.sort();
            each.dedup();
            assert_eq!((stayed.len(), each.len()), (60, 60), "by {sort:?}: {seen:?}");
            for extra in seen.iter().filter(|id| id.len() != 3) {
                node.delete(&format!("/api/doc?db=t&col=c&id={extra}")).await.ok();
            }
            let left = node.get(&with("/api/query?db=t&col=c&limit=0", &[("filter", r#"{"n":null}"#)])).await;
            for id in ids(&left).split(' ').filter(|id| !id.is_empty()) {
                node.delete(&format!("/api/doc?db=t&col=c&id={id}")).await.ok();
            }
        }
    }
    // Legacy clients pass an `_id` as `after`.
    assert_eq!(ids(&query(&node, "c", &[("after", "d57")]).await), "d58 d59");

    // A page token is valid only for the filter and sort that produced it.
    let first = query(&node, "c", &[("sort", "k"), ("limit", "2")]).await.header("x-jettra-next").unwrap();
    let by_id = query(&node, "c", &[("limit", "2")]).await.header("x-jettra-next").unwrap();
    for parameters in [
        [("after", &*first), ("sort", "k:desc"), ("filter", "{}")],
        [("after", &*first), ("sort", "k"), ("filter", r#"{"n":1}"#)],
        [("after", &*first), ("sort", ""), ("filter", "{}")],
        [("after", &*by_id), ("sort", ""), ("filter", r#"{"n":1}"#)],
        [("after", &*by_id), ("sort", "k"), ("filter", "{}")],
        [("after", "d57"), ("sort", "k"), ("filter", "{}")],
        [("after", &first[1..]), ("sort", "k"), ("filter", "{}")],
    ] {
        let error = query(&node, "c", &parameters).await.error("bad_request");
        assert!(error["message"].as_str().unwrap().contains("X-Jettra-Next"), "{parameters:?}: {error}");
    }
    // The token stays valid for an equivalent spelling of the query.
    let again =
        query(&node, "c", &[("after", &first), ("sort", r#"{"k":1}"#), ("limit", "2"), ("filter", "{ }")]).await;
    assert_eq!(ids(&again), "d06 d09");

    // Without a limit, and with any offset.
    for limit in ["0", "-1", "60"] {
        let all = query(&node, "c", &[("limit", limit)]).await;
        assert_eq!((all.ok().as_array().unwrap().len(), all.header("x-jettra-next")), (60, None), "{limit}");
    }
    assert_eq!(ids(&query(&node, "c", &[("offset", "58"), ("sort", "n")]).await), "d58 d59");
    assert_eq!(ids(&query(&node, "c", &[("offset", "100000")]).await), "");
    assert_eq!(ids(&query(&node, "c", &[("offset", "18446744073709551615"), ("sort", "n")]).await), "");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_plan_tells_what_was_done_and_why() {
    let documents: Vec<Value> = (0..130)
        .map(|n| json!({ "total": n, "lines": [{ "sku": if n == 20 || n == 90 { "a" } else { "b" } }], "k": n % 5 }))
        .collect();
    let node = node_with(&[("orders", &Value::from(documents).to_string())]).await;
    let index = json!({ "database": "t", "collection": "orders", "field": "total" });
    node.post("/api/index", index).await.ok();
    let parameters =
        [("filter", r#"{"total":{"$gte":10},"lines.sku":"a"}"#), ("sort", r#"{"total":-1}"#), ("explain", "true")];
    let told = query(&node, "orders", &parameters).await;
    let (ms, revision) = (told.ok()["ms"].clone(), told.ok()["revision"].clone());
    assert_eq!(
        told.body,
        format!(
            r#"{{"plan":{{"stage":"fetch","filter":{{"lines.sku":"a"}},"input":{{"stage":"index","index":"total","direction":"backward","range":["[10","∞)"]}}}},"candidates":[{{"index":"total","taken":true,"why":"range on total, gives the sort"}},{{"index":"_id","taken":false,"why":"no_condition"}}],"keysExamined":120,"documentsExamined":120,"returned":2,"sortInMemory":false,"ms":{ms},"revision":{revision},"advice":"an index on (\"lines.sku\", total) would examine 2 documents instead of 120"}}"#
        )
    );
    let same = node.get(&with("/api/explain?db=t&col=orders", &parameters[..2])).await.ok();
    assert_eq!((&same["plan"], &same["keysExamined"]), (&told.ok()["plan"], &json!(120)));
    let body = json!({ "filter": { "total": 5 }, "explain": true });
    assert_eq!(node.post("/api/query?db=t&col=orders", body).await.ok()["documentsExamined"], 1);

    for index in [
        r#"{"keys":[["k",1],["total",-1]],"name":"k"}"#,
        r#"{"field":"_id,k","name":"one","unique":true}"#,
        r#"{"field":"total","name":"rare","filter":{"k":{"$gt":3}}}"#,
        r#"{"field":"x,total","name":"x","sparse":true}"#,
    ] {
        let mut body: Value = serde_json::from_str(index).unwrap();
        (body["database"], body["collection"]) = ("t".into(), "orders".into());
        node.post("/api/index", body).await.ok();
    }
    // Each row gives the chosen index, the number of documents examined, and why other indexes were rejected.
    for (filter, sort, hint, taken, examined, others) in [
        (r#"{"k":3,"total":53}"#, "", "", "k", 1, &[("total", "fewer_equalities"), ("rare", "filter_not_implied")][..]),
        (r#"{"k":4,"total":{"$gt":120}}"#, "", "", "k", 2, &[("x", "not_first_path")]),
        (r#"{"k":2}"#, "", "", "k", 26, &[("x", "sparse_would_miss")]),
        (r#"{"k":3}"#, r#"{"total":-1}"#, "", "k", 26, &[("total", "fewer_equalities"), ("_id", "no_condition")]),
        (r#"{"k":{"$gt":1},"total":{"$gt":5}}"#, "total", "", "k", 75, &[("total", "higher_cost")]),
        ("{}", r#"{"total":1}"#, "", "total", 100, &[("k", "no_condition"), ("_id", "no_condition")]),
        (r#"{"total":{"$in":[1,2,500]}}"#, "", "", "total", 2, &[("k", "not_first_path")]),
        (r#"{"total":{"$lt":3}}"#, "", "total", "total", 3, &[("_id", "hint_names_other")]),
        (r#"{"total":{"$lt":3}}"#, "", "_id", "_id", 130, &[("total", "hint_names_other")]),
    ] {
        let told = node
            .get(&with("/api/explain?db=t&col=orders", &[("filter", filter), ("sort", sort), ("hint", hint)]))
            .await
            .ok();
        let why = |index: &str| {
            let all = told["candidates"].as_array().unwrap();
            all.iter().find(|candidate| candidate["index"] == index).unwrap_or_else(|| panic!("{index}: {told}"))
        };
        assert_eq!(why(taken)["taken"], true, "{filter}: {told}");
        assert_eq!(told["documentsExamined"], examined, "{filter}: {told}");
        for (index, reason) in others {
            assert_eq!(why(index)["why"], *reason, "{filter}, {index}: {told}");
        }
    }
    for (hint, told) in [("nix", "there is no index \"nix\""), ("x", "not_first_path")] {
        for path in ["/api/query", "/api/count", "/api/explain"] {
            let path = with(path, &[("db", "t"), ("col", "orders"), ("filter", r#"{"total":1}"#), ("hint", hint)]);
            let error = node.get(&path).await.error("bad_request");
            assert!(error["message"].as_str().unwrap().contains(told), "{path}: {error}");
        }
    }
    // A document that matches both `$or` branches is returned once.
    let branches = r#"{"$or":[{"total":{"$lt":4}},{"k":3,"total":{"$lt":9}}]}"#;
    let both = query(&node, "orders", &[("filter", branches), ("sort", "total"), ("fields", "total")]).await.ok();
    let both: Vec<_> = both.as_array().unwrap().iter().map(|order| order["total"].as_u64().unwrap()).collect();
    assert_eq!(both, [0, 1, 2, 3, 8]);
    let told = query(&node, "orders", &[("filter", branches), ("explain", "true")]).await.ok();
    assert_eq!(told["plan"]["input"]["stage"], "union", "{told}");
}

const USERS: &str = r#"
{"_id":"u1","name":"Ann","born":"1990-03-01T10:00:00Z"}
{"_id":"u2","name":"Bob","born":636543000000}
"#;

const SALES: &str = r#"
{"_id":"s1","user":"u1","city":"Rome","total":12.50,"lines":[{"sku":"a","n":1},{"sku":"b","n":2}]}
{"_id":"s2","user":"u2","city":"Oslo","total":18,"lines":[]}
{"_id":"s3","user":"u1","city":"Rome","total":0.1}
{"_id":"s4","user":"u9","total":0.2,"k":1.0}
{"_id":"s5","city":null,"total":"free","k":1}
"#;

#[tokio::test(flavor = "multi_thread")]
async fn pipelines_answer_as_written_here() {
    let node = node_with(&[("users", USERS), ("sales", SALES)]).await;
    for (pipeline, want) in table(
        r#"
        [] → [{"_id":"s1","user":"u1","city":"Rome","total":12.50,"lines":[{"sku":"a","n":1},{"sku":"b","n":2}]},{"_id":"s2","user":"u2","city":"Oslo","total":18,"lines":[]},{"_id":"s3","user":"u1","city":"Rome","total":0.1},{"_id":"s4","user":"u9","total":0.2,"k":1.0},{"_id":"s5","city":null,"total":"free","k":1}]
        [{"$match":{"total":{"$lt":1}}},{"$project":{"total":1}}] → [{"_id":"s3","total":0.1},{"_id":"s4","total":0.2}]
        [{"$group":{"_id":null,"sum":{"$sum":"$total"},"n":{"$sum":1},"c":{"$count":{}}}}] → [{"_id":null,"sum":30.80,"n":5,"c":5}]
        [{"$match":{"total":{"$lt":1}}},{"$group":{"_id":null,"sum":{"$sum":"$total"},"avg":{"$avg":"$total"}}}] → [{"_id":null,"sum":0.3,"avg":0.15}]
        [{"$group":{"_id":"$city","n":{"$sum":1},"min":{"$min":"$total"},"max":{"$max":"$total"}}},{"$sort":{"_id":1}}] → [{"_id":null,"n":2,"min":0.2,"max":"free"},{"_id":"Oslo","n":1,"min":18,"max":18},{"_id":"Rome","n":2,"min":0.1,"max":12.50}]
        [{"$sort":{"total":-1}},{"$group":{"_id":null,"first":{"$first":"$_id"},"last":{"$last":"$_id"},"all":{"$push":"$city"},"set":{"$addToSet":"$k"}}}] → [{"_id":null,"first":"s5","last":"s3","all":[null,"Oslo","Rome","Rome"],"set":[1]}]
        [{"$group":{"_id":"$k","n":{"$count":{}}}}] → [{"_id":null,"n":3},{"_id":1.0,"n":2}]
        [{"$group":{"_id":null,"none":{"$avg":"$city"},"nothing":{"$sum":"$city"}}}] → [{"_id":null,"none":null,"nothing":0}]
        [{"$match":{"_id":{"$lt":"s3"}}},{"$group":{"_id":null,"p":{"$stdDevPop":"$total"},"s":{"$stdDevSamp":"$nope"}}}] → [{"_id":null,"p":2.75,"s":null}]
        [{"$match":{"_id":{"$in":["s1","s2","s3"]}}},{"$group":{"_id":null,"avg":{"$avg":"$total"}}}] → [{"_id":null,"avg":10.2}]
        [{"$limit":3},{"$count":"n"}] → [{"n":3}]
        [{"$skip":4},{"$unset":["k","total"]}] → [{"_id":"s5","city":null}]
        [{"$match":{"_id":"s4"}},{"$set":{"total":{"$add":["$total",0.1]},"a.b":"$user"}}] → [{"_id":"s4","user":"u9","total":0.3,"k":1.0,"a":{"b":"u9"}}]
        [{"$unwind":"$lines"},{"$replaceRoot":{"newRoot":"$lines"}}] → [{"sku":"a","n":1},{"sku":"b","n":2}]
        [{"$unwind":{"path":"$lines","preserveNullAndEmptyArrays":true,"includeArrayIndex":"i"}},{"$match":{"_id":{"$lt":"s3"}}},{"$project":{"i":1}}] → [{"_id":"s1","i":0},{"_id":"s1","i":1},{"_id":"s2","i":null}]
        [{"$lookup":{"from":"users","localField":"user","foreignField":"_id","as":"who"}},{"$limit":2},{"$project":{"who.name":1}}] → [{"_id":"s1","who":[{"name":"Ann"}]},{"_id":"s2","who":[{"name":"Bob"}]}]
        [{"$sortByCount":"$city"}] → [{"_id":null,"count":2},{"_id":"Rome","count":2},{"_id":"Oslo","count":1}]
        [{"$facet":{"n":[{"$count":"n"}],"top":[{"$match":{"total":{"$type":"number"}}},{"$sort":{"total":-1}},{"$limit":1},{"$project":{"total":1}}]}}] → [{"n":[{"n":5}],"top":[{"_id":"s2","total":18}]}]
        [{"$bucket":{"groupBy":"$total","boundaries":[0,10,20],"default":"other"}}] → [{"_id":0,"count":2},{"_id":10,"count":2},{"_id":"other","count":1}]
        [{"$sample":{"size":9,"seed":7}},{"$count":"n"}] → [{"n":5}]
        [{"$match":{"_id":"s1"}},{"$replaceWith":{"big":{"$gt":["$total",12.49]},"up":{"$toUpper":"$city"},"skus":{"$map":{"input":"$lines","as":"l","in":"$$l.sku"}}}}] → [{"big":true,"up":"ROME","skus":["a","b"]}]
        [{"$match":{"_id":"s1"}},{"$replaceWith":{"third":{"$divide":[1,3]},"sum":{"$add":[9007199254740993,1]}}}] → [{"third":0.3333333333333333333333333333333333,"sum":9007199254740994}]
        "#,
    ) {
        assert_eq!(node.post("/api/aggregate?db=t&col=sales", pipeline).await.body, want, "{pipeline}");
    }
    let dates = r#"[{"$replaceWith":{"y":{"$year":"$born"},"m":{"$month":"$born"},"day":{"$dateTrunc":{"date":"$born","unit":"day"}},"text":{"$dateToString":{"date":"$born","format":"%Y-%m-%d"}}}}]"#;
    assert_eq!(
        node.post("/api/aggregate?db=t&col=users", dates).await.body,
        r#"[{"y":1990,"m":3,"day":"1990-03-01T00:00:00.000Z","text":"1990-03-01"},{"y":1990,"m":3,"day":636508800000,"text":"1990-03-04"}]"#
    );
    let sample = r#"[{"$sample":{"size":2,"seed":3}}]"#;
    let (one, other) = (
        node.post("/api/aggregate?db=t&col=sales", sample).await,
        node.post("/api/aggregate?db=t&col=sales", sample).await,
    );
    assert_eq!((one.ok().as_array().unwrap().len(), &one.body), (2, &other.body), "the same seed");
    assert_eq!(node.post("/api/aggregate?db=t&col=nothing", "[]").await.body, "[]");

    for (pipeline, at, told) in [
        (r#"[{"$out":"x"},{"$limit":1}]"#, "0.$out", "must be the last stage"),
        (r#"[{"$match":{}},{"$merge":{}}]"#, "1.$merge.into", "a collection name"),
        (r#"[{"$geoNear":{}}]"#, "0.$geoNear", "requires the option near"),
        (r#"[{"$match":{"a":{"$where":1}}}]"#, "0.$match.a.$where", "unknown operator $where"),
        (r#"[{"$group":{"_id":1,"n":{"$mode":1}}}]"#, "0.$group.n.$mode", "unknown operator"),
        (r#"[{"$set":{"a":{"$nope":1}}}]"#, "0.$set.a.$nope", "unknown operator"),
        (r#"[{"$set":{"a":{"$add":[9999999999999999999999999999999999,0.1]}}}]"#, "0.$set.a.$add", "34 digits"),
        (r#"[{"$bucket":{"groupBy":"$total","boundaries":[0,1]}}]"#, "0.$bucket", "default"),
    ] {
        let error = node.post("/api/aggregate?db=t&col=sales", pipeline).await.error("bad_request");
        assert!(error["message"].as_str().unwrap().contains(told), "{pipeline}: {error}");
        assert_eq!(error["at"], at, "{pipeline}: {error}");
    }
    for body in ["", "{}", "5", "[", "[1]"] {
        node.post("/api/aggregate?db=t&col=sales", body).await.error("bad_request");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn all_pages_can_be_read_at_one_revision() {
    let node = node_with(&[("orders", ORDERS)]).await;
    let rev = node.post("/api/doc?db=t&col=orders", r#"{"_id":"p1","total":0}"#).await.ok()["rev"].to_string();
    node.post("/api/doc?db=t&col=others", "{}").await.ok();
    let mut seen = Vec::new();
    let mut next: Option<String> = None;
    loop {
        let after = next.clone().unwrap_or_default();
        let page = query(&node, "orders", &[("at", &rev), ("limit", "3"), ("after", &after)]).await;
        seen.push(ids(&page));
        // Delete all documents between two pages; the snapshot must still contain them.
        let gone = r#"{"command":"DELETE FROM orders WHERE TRUE"}"#;
        node.post("/api/command?db=t", gone).await.ok();
        next = page.header("x-jettra-next");
        if next.is_none() {
            break;
        }
    }
    assert_eq!(seen, ["o1 o2 o3", "o4 o5 o9", "p1"]);
    let count = async |at: &str| node.get(&format!("/api/count?db=t&col=orders&at={at}")).await;
    assert_eq!((count(&rev).await.ok(), count("").await.status), (json!({ "count": 7 }), 400));
    // An old revision without an open snapshot is compacted, and a future revision is invalid.
    let gone = count("2").await.error("compacted");
    assert_eq!(count(&gone["rev"].to_string()).await.ok()["count"], 0);
    count("999999999").await.error("bad_request");
}
