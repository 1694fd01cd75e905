//! Queries and indexes that are invalid or exceed a limit.

use super::*;

#[tokio::test(flavor = "multi_thread")]
async fn whatever_is_not_understood_is_refused_with_its_place() {
    let node = node_with(&[("values", VALUES)]).await;
    let deep = format!("{}{{\"a\":1}}{}", r#"{"$and":["#.repeat(40), "]}".repeat(40));
    for (filter, at, told) in [
        (r#"{"$or":[{"v":1},{"age":{"$foo":1}}]}"#, "$or.1.age.$foo", "unknown operator $foo"),
        (r#"{"$xor":[]}"#, "$xor", "unknown operator $xor"),
        (r#"{"$where":"1"}"#, "$where", "unknown operator $where"),
        (r#"{"$text":{}}"#, "$text", "$text takes an object"),
        (r#"{"a":{"$near":1}}"#, "a", "is not a GeoJSON point"),
        (r#"{"a":{"$elemMatch":{"b":{"$bad":1}}}}"#, "a.$elemMatch.b.$bad", "unknown operator $bad"),
        (r#"{"a":{"$not":{"$bad":1}}}"#, "a.$not.$bad", "unknown operator $bad"),
        (r#"{"$expr":{"$bad":1}}"#, "$expr.$bad", "unknown operator $bad"),
        (r#"{"a":{"$gt":1,"b":2}}"#, "a.b", "either names or operators"),
        (r#"{"a":{"b":1,"$gt":2}}"#, "a", "$gt"),
        (r#"{"a":{"$in":[{"$gt":1}]}}"#, "a.$in", "$gt"),
        (r#"{"a":{"$all":[1,{"$elemMatch":{}}]}}"#, "a.$all", "$elemMatch"),
        (r#"{"$and":[]}"#, "$and", "at least|one"),
        (r#"{"a":{"$mod":[0,1]}}"#, "a.$mod", "non-zero"),
        (r#"{"a":{"$regex":"(?=x)"}}"#, "a.$regex", "look-around"),
        (r#"{"a":{"$regex":"(x)\\1"}}"#, "a.$regex", "backreferences"),
        (r#"{"a":{"$regex":"((((a{99}){99}){99}){99}){99}"}}"#, "a.$regex", "size"),
    ] {
        for path in ["/api/query?db=t&col=values", "/api/count?db=t&col=values", "/api/explain?db=t&col=values"] {
            let error = node.get(&with(path, &[("filter", filter)])).await.error("bad_request");
            let message = error["message"].as_str().unwrap();
            assert!(told.split('|').any(|told| message.contains(told)), "{filter:.100}: {error}");
            assert!(error["at"].as_str().unwrap_or_default().starts_with(at), "{filter:.100}: {error}");
        }
    }
    let body = |filter: &str| format!(r#"{{"db":"t","col":"values","filter":{filter}}}"#);
    let error = node.post("/api/query", body(&deep)).await.error("bad_request");
    assert!(error["message"].as_str().unwrap().contains("32"), "{error}");
    for (parameter, value, told) in [
        ("filter", "[]", "filter"),
        ("filter", "{", "filter"),
        ("sort", "v:up", "neither asc nor desc"),
        ("sort", r#"{"v":2}"#, "ascending"),
        ("sort", "v,v", "twice"),
        ("sort", "{", "sort"),
        ("sort", "-v", "age:desc"),
        ("sort", "w, v DESC", "age:desc"),
        ("sort", r#"[["v",-1]]"#, "age:desc"),
        ("fields", r#"["v"]"#, "fields"),
        ("fields", r#"{"a":1,"b":0}"#, "_id"),
        ("fields", r#"{"a":{"$nix":1}}"#, "$nix"),
        ("fields", r#"{"a..b":1}"#, "a..b"),
        ("explain", "maybe", "explain"),
        ("offset", "-1", "offset"),
        ("limit", "1.5", "limit"),
    ] {
        let error = query(&node, "values", &[(parameter, value)]).await.error("bad_request");
        assert!(error["message"].as_str().unwrap().contains(told), "{parameter}={value}: {error}");
    }
    for (body, told) in [
        (r#"{"db":"t","col":"values","filtr":{}}"#, "filtr"),
        (r#"{"db":"t","col":"values","limit":"5"}"#, "line 1 column"),
        (r#"{"col":"values"}"#, "db"),
        (r#"{"db":"t","col":"values","sort":{"v":"up"}}"#, "sort"),
        (r#"{"db":"t","db":"u","col":"values"}"#, "db"),
        (r#"{"db":"t","col":"values","sort":[["v",-1]]}"#, "sort must be an object"),
        (r#"{"db":"t","col":"values","fields":["v"]}"#, "fields must be an object"),
        (r#"["t","values",null,null,null,null,null,null,null,null]"#, "an array"),
    ] {
        let error = node.post("/api/query", body).await.error("bad_request");
        assert!(error["message"].as_str().unwrap().contains(told), "{body}: {error}");
    }
    let whole = r#"{"db":"t","col":"values","filter":{"w":1},"sort":{"v":-1},"fields":{"v":1,"_id":0},"limit":2,"offset":1,"hint":"_id"}"#;
    assert_eq!(node.post("/api/query", whole).await.body, r#"[{"v":{"x":1,"y":2}},{"v":[3,"z"]}]"#);
}

#[tokio::test(flavor = "multi_thread")]
async fn what_an_index_cannot_be_is_refused() {
    let node = node_with(&[("c", r#"{"_id":"a","l":[1,2],"m":[3,4]}"#)]).await;
    let paths = |count: usize| (0..count).map(|n| format!("p{n}")).collect::<Vec<_>>().join(",");
    for (index, code, told) in [
        (json!({ "field": "a", "name": 5 }), "bad_request", "name"),
        (json!({ "field": "a", "unique": "yes" }), "bad_request", "unique"),
        (json!({ "field": paths(17) }), "bad_request", "field: 17 paths"),
        (json!({ "field": "a,a" }), "bad_request", "twice"),
        (json!({}), "bad_request", "specify the fields to index"),
        (json!({ "field": "a,b", "expireAfterSeconds": 1 }), "bad_request", "one path"),
        (json!({ "field": "a", "filter": { "a": { "$foo": 1 } } }), "bad_request", "unknown operator $foo"),
        (json!({ "keys": [["_id", -1]] }), "conflict", "_id already"),
        (json!({ "field": "_id", "sparse": true }), "conflict", "_id already"),
        (json!({ "field": "l,m" }), "conflict", "l and m are both arrays"),
    ] {
        let mut body = json!({ "database": "t", "collection": "c" });
        body.as_object_mut().unwrap().extend(index.as_object().unwrap().clone());
        let error = node.post("/api/index", &body).await.error(code);
        assert!(error["message"].as_str().unwrap().contains(told), "{body}: {error}");
    }
    // Creating the implicit `_id` index succeeds.
    let own = json!({ "database": "t", "collection": "c", "field": "_id", "unique": true });
    assert_eq!(node.post("/api/index", own).await.body, r#"{"status":"created"}"#);
    // The rejected index definitions place no constraints on later writes.
    node.post("/api/doc?db=t&col=c", r#"{"l":[1,2],"m":[3,4]}"#).await.ok();
    let most = json!({ "database": "t", "collection": "c", "field": paths(16), "sequential": true });
    assert_eq!(node.post("/api/index", &most).await.body, r#"{"status":"created"}"#);
    assert_eq!(node.post("/api/index", &most).await.body, r#"{"status":"created"}"#, "the same again");
    let other = json!({ "database": "t", "collection": "c", "field": "z", "name": paths(16) });
    node.post("/api/index", other).await.error("conflict");
    for _ in 0..2 {
        let path = format!("/api/index?db=t&col=c&field={}", paths(16));
        assert_eq!(node.delete(&path).await.body, r#"{"status":"deleted"}"#);
    }

    // Indexes distinguish, find and sort long values. A document that cannot be indexed is rejected.
    for index in [json!({ "field": "s", "unique": true }), json!({ "field": "a,b" })] {
        let mut body = json!({ "database": "t", "collection": "long" });
        body.as_object_mut().unwrap().extend(index.as_object().unwrap().clone());
        node.post("/api/index", body).await.ok();
    }
    let long = |end: &str| format!("{}{end}", "z".repeat(1_500));
    let save =
        async |id: &str, end: &str| node.post("/api/doc?db=t&col=long", json!({ "_id": id, "s": long(end) })).await;
    save("one", "1").await.ok();
    save("two", "2").await.ok();
    assert_eq!(save("three", "1").await.error("conflict")["id"], "one");
    let filter = json!({ "s": long("2") }).to_string();
    assert_eq!(ids(&query(&node, "long", &[("filter", &filter), ("hint", "s")]).await), "two");
    assert_eq!(ids(&query(&node, "long", &[("sort", "s:desc")]).await), "two one");
    node.post("/api/doc?db=t&col=long", r#"{"a":[1,2],"b":[3,4]}"#).await.error("bad_request");
}

#[tokio::test(flavor = "multi_thread")]
async fn hostile_queries_end_with_a_clear_error_and_the_node_serves_on() {
    let node = node_with(&[("values", VALUES)]).await;
    let ask = async |filter: &str| {
        node.post("/api/query?db=t&col=values&timeout=20", format!(r#"{{"filter":{filter}}}"#)).await
    };
    let long = |bytes: usize| format!(r#"{{"v":"{}"}}"#, "x".repeat(bytes - 8));
    assert_eq!(ask(&long(1 << 20)).await.body, "[]");
    let error = ask(&format!(r#"{{"$or":[{}{{}}]}}"#, r#"{"v":1},"#.repeat(50_001))).await.error("bad_request");
    assert!(error["message"].as_str().unwrap().contains("50000 conditions"), "{error}");
    // This much fits into a URL.
    assert_eq!(query(&node, "values", &[("filter", &long(60_000))]).await.body, "[]");
    for nested in ["[", r#"{"a":"#, r#"{"$and":["#, r#"{"$not":"#, r#"{"a":{"$elemMatch":"#] {
        let answer = ask(&nested.repeat(9_000)).await;
        answer.error("bad_request");
    }

    // These regular expressions are valid individually, but together exceed the memory limit.
    let memory = async || node.metric::<f64>("process_resident_memory_bytes").await.unwrap();
    let before = memory().await;
    let each = |form: &dyn Fn(usize) -> String| (0..100).map(form).collect::<Vec<_>>().join(",");
    let large = each(&|n| format!(r#"{{"v":{{"$regex":"\\w{{15}}{n}"}}}}"#));
    let error = ask(&format!(r#"{{"$or":[{large}]}}"#)).await.error("bad_request");
    assert!(error["message"].as_str().unwrap().contains("MiB together"), "{error}");
    let large = each(&|n| format!(r#"{{"$regexMatch":{{"input":"$v","regex":"\\w{{15}}{n}"}}}}"#));
    let pipeline = format!(r#"[{{"$match":{{}}}},{{"$set":{{"a":[{large}]}}}}]"#);
    let error = node.post("/api/aggregate?db=t&col=values", pipeline).await.error("bad_request");
    assert!(error["message"].as_str().unwrap().contains("MiB together"), "{error}");
    let more = (memory().await - before) / 1048576.0;
    assert!(more < 200.0, "they took {more:.0} MiB");
    // The same number of small expressions is accepted.
    let small = each(&|n| format!(r#"{{"v":{{"$regex":"^name-{n}$"}}}}"#));
    assert_eq!(ask(&format!(r#"{{"$or":[{small}]}}"#)).await.body, "[]");

    // An unindexed sort with very large keys: each of the 16 sort paths contains the same 64 KiB string.
    let nested = |n: usize| {
        let (open, close) = (r#"{"a":"#.repeat(15), "}".repeat(15));
        format!(r#"{{"_id":"n{n:02}","a":{open}"{n:02}{}"{close}}}"#, "x".repeat(64 << 10))
    };
    let documents: Vec<String> = (0..68).map(nested).collect();
    node.post("/api/docs?db=t&col=long", documents.join("\n")).await.ok();
    let paths: Vec<String> = (1..=16).map(|depth| vec!["a"; depth].join(".")).collect();
    let sort = paths.join(",");
    let all = [("sort", &*sort), ("limit", "0"), ("fields", "_id"), ("filter", r#"{"_id":{"$lt":"n17"}}"#)];
    assert_eq!(
        ids(&query(&node, "long", &all).await),
        (0..17).map(|n| format!("n{n:02}")).collect::<Vec<_>>().join(" ")
    );
    let few = [("sort", &*sort), ("limit", "2"), ("fields", "_id"), ("filter", r#"{"_id":{"$lt":"n05"}}"#)];
    assert_eq!(ids(&query(&node, "long", &few).await), "n00 n01");
    let pushed = r#"[{"$project":{"a":1,"n":{"$split":["xxxxxxxxxxxxxxx","x"]}}},{"$unwind":"$n"},{"$group":{"_id":null,"all":{"$push":"$a"}}}]"#;
    let error = node.post("/api/aggregate?db=t&col=long", pushed).await.error("too_large");
    assert_eq!(error["at"], "2.$group", "{error}");

    // Nested loops of 360,000 iterations for each document, which take an optimized server minutes in total.
    // The test's client gives up long before that, so a response shows that the loops were interrupted.
    let many: Vec<Value> = (0..8_000).map(|n| json!({ "n": n })).collect();
    node.post("/api/docs?db=t&col=many", Value::from(many)).await.ok();
    let all = format!(r#"{{"$split":["{}","x"]}}"#, "x".repeat(600));
    let inner = format!(r#"{{"$size":{{"$filter":{{"input":{all},"cond":{{"$eq":["$$this","$$value"]}}}}}}}}"#);
    let loops = format!(r#"{{"$expr":{{"$reduce":{{"input":{all},"initialValue":0,"in":{inner}}}}}}}"#);
    let answer = node.post("/api/query?db=t&col=many&timeout=1", format!(r#"{{"filter":{loops}}}"#)).await;
    assert!(answer.error("timeout")["message"].as_str().unwrap().contains("nothing was written"));

    node.post("/api/doc?db=t&col=values", r#"{"_id":"after"}"#).await.ok();
}

#[tokio::test(flavor = "multi_thread")]
async fn two_hundred_queries_at_once_are_all_answered() {
    let documents: Vec<Value> = (0..800).map(|n| json!({ "n": n, "text": format!("{n} of many") })).collect();
    let node = &node_with(&[("c", &Value::from(documents).to_string())]).await;
    let path = with("/api/query?db=t&col=c&sort=text", &[("filter", r#"{"text":{"$regex":"9.*9 of"}}"#)]);
    let answers = futures_util::future::join_all((0..200).map(|_| node.get(&path))).await;
    assert!(
        answers.iter().all(|answer| answer.status == 200 && answer.body == answers[0].body && answer.body.len() > 100)
    );
    eventually(10 * SECOND, "the next one is answered", async || node.try_get(&path).await?.success()).await;
}
