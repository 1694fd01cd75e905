//! Import and export of files, including invalid rows and failures during an import.

mod columns;
mod detection;
mod export;
mod limits;
mod wrapped;

use std::io::{Read as _, Write as _};

use crate::common::{Answer, Cluster, LIMIT, Node, SECOND, eventually};
use serde_json::{Value, json};

async fn import(node: &Node, parameters: &str, body: impl Into<Vec<u8>>) -> Answer {
    let request = node.request("POST", &format!("/api/import?db=t&{parameters}"));
    node.send(request.body(body.into()).timeout(60 * SECOND)).await
}

/// The documents of a collection in the database `t`, one per line.
async fn stored(node: &Node, col: &str) -> String {
    let export = node.get(&format!("/api/export?db=t&col={col}&format=ndjson")).await;
    // An import that stores nothing creates no collection.
    if export.status == 404 { String::new() } else { export.body.trim_end().to_owned() }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_file_comes_in_and_goes_out_in_each_format() {
    let node = Node::standalone(json!({ "distributed": false })).await;
    let lines = "{\"_id\":\"a\",\"n\":9007199254740993,\"at\":{\"city\":\"Oslo, N\"}}\n{\"_id\":\"b\",\"n\":1.50,\"tags\":[1]}\n";
    let array = format!("[{}]", lines.trim_end().replace('\n', ",\n"));
    for (format, text) in [("ndjson", lines), ("json", &array), ("json", lines)] {
        let report = import(&node, &format!("col=c&format={format}"), text).await.ok();
        assert_eq!((&report["status"], &report["count"]), (&json!("imported"), &json!(2)));
        assert_eq!(node.get("/api/export?db=t&col=c&format=ndjson").await.body, lines);
    }
    let whole = node.get("/api/export?db=t&col=c").await;
    assert_eq!(whole.body, format!("[\n{}\n]\n", lines.trim_end().replace('\n', ",\n")));
    assert_eq!(whole.header("content-disposition").unwrap(), "attachment; filename=\"c.json\"");
    let table = node.get("/api/export?db=t&col=c&format=csv").await;
    assert_eq!(table.body, "_id,n,at.city,tags\na,9007199254740993,\"Oslo, N\",\nb,1.50,,[1]\n");
    assert!(table.header("content-type").unwrap().starts_with("text/csv"));
    let some =
        node.get("/api/export?db=t&col=c&format=csv&fields=n,_id&sort=n&filter=%7B%22n%22:%7B%22$gt%22:0%7D%7D").await;
    assert_eq!(some.body, "n,_id\n1.50,b\n9007199254740993,a\n");
    for missing in ["db=t&col=none", "db=none&col=c", "db=t&col=none&format=csv"] {
        let error = node.get(&format!("/api/export?{missing}")).await.error("not_found");
        assert!(error["message"].as_str().unwrap().contains("none"), "{error}");
    }
    node.post("/api/cols", json!({ "database": "t", "collection": "none" })).await.ok();
    node.post("/api/cols/options?db=t&col=view", json!({ "viewOn": "none", "pipeline": [] })).await.ok();
    for empty in ["none", "view"] {
        assert_eq!(node.get(&format!("/api/export?db=t&col={empty}")).await.body, "[]\n");
    }

    // A CSV import honours explicit column types and infers the others.
    let table = "_id,zip,address.city,age,x\n1,01234,Oslo,41,\n2,99999,,30,\"a \"\"q\"\"\nb\"\n";
    assert_eq!(import(&node, "col=p&format=csv&types=zip:string,_id:string", table).await.ok()["count"], 2);
    assert_eq!(
        node.get("/api/query?db=t&col=p").await.body,
        r#"[{"_id":"1","zip":"01234","address":{"city":"Oslo"},"age":41},{"_id":"2","zip":"99999","age":30,"x":"a \"q\"\nb"}]"#
    );

    // The Extended JSON of `mongoexport` is accepted.
    let mongo = r#"{"_id":{"$oid":"5f1e0a2b3c4d5e6f70819203"},"at":{"$date":"2024-02-29T12:00:00Z"},"n":{"$numberLong":"9007199254740993"}}"#;
    import(&node, "col=m&format=json", mongo).await.ok();
    assert_eq!(
        node.get("/api/query?db=t&col=m").await.body,
        r#"[{"_id":"5f1e0a2b3c4d5e6f70819203","at":"2024-02-29T12:00:00.000Z","n":9007199254740993}]"#
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn files_may_be_packed() {
    let node = Node::standalone(json!({ "distributed": false })).await;
    let text: String = (0..5_000).map(|n| format!("{{\"_id\":\"{n:05}\",\"n\":{n}}}\n")).collect();
    let mut gzip = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::fast());
    gzip.write_all(text.as_bytes()).unwrap();
    for (encoding, packed) in
        [("gzip", gzip.finish().unwrap()), ("zstd", zstd::encode_all(text.as_bytes(), 1).unwrap())]
    {
        let request = node.request("POST", &format!("/api/import?db=t&col={encoding}&format=ndjson"));
        let sent = node.send(request.header("content-encoding", encoding).body(packed.clone())).await;
        assert_eq!(sent.ok()["count"], 5_000);
        let cut = node.request("POST", "/api/import?db=t&col=cut&format=ndjson").header("content-encoding", encoding);
        node.send(cut.body(packed[..packed.len() / 2].to_vec())).await.error("bad_request");
        let request = node.request("GET", &format!("/api/export?db=t&col={encoding}&format=ndjson"));
        let got = request.header("accept-encoding", encoding).send().await.unwrap();
        assert_eq!(got.headers()["content-encoding"], encoding);
        let bytes = got.bytes().await.unwrap();
        let mut back = String::new();
        match encoding {
            "gzip" => flate2::read::GzDecoder::new(&bytes[..]).read_to_string(&mut back).unwrap(),
            _ => zstd::Decoder::new(&bytes[..]).unwrap().read_to_string(&mut back).unwrap(),
        };
        assert!(back == text, "{} bytes of {}", back.len(), text.len());
    }
    let request = node.request("POST", "/api/import?db=t&col=c").header("content-encoding", "br").body("x");
    node.send(request).await.error("bad_request");
}

#[tokio::test(flavor = "multi_thread")]
async fn what_is_wrong_is_told_by_its_line() {
    let node = Node::standalone(json!({ "distributed": false })).await;
    let text = "{\"_id\":\"a\"}\n{\"_id\":\"b\",}\n{\"_id\":\"a\",\"n\":2}\n\n[1]\n{\"_id\":\"c\"}\n";
    let stopped = import(&node, "col=stop&format=ndjson", text).await.error("validation_failed");
    assert_eq!((&stopped["line"], &stopped["count"]), (&json!(2), &json!(1)), "{stopped}");
    assert_eq!(node.get("/api/count?db=t&col=stop").await.ok()["count"], 1);

    let skipped = import(&node, "col=skip&format=ndjson&mode=insert&on_error=skip", text).await.ok();
    let lines: Vec<&Value> = skipped["errors"].as_array().unwrap().iter().map(|error| &error["line"]).collect();
    assert_eq!(
        (&skipped["count"], &skipped["failed"], lines),
        (&json!(2), &json!(3), vec![&json!(2), &json!(3), &json!(5)]),
        "{skipped}"
    );
    assert_eq!(node.get("/api/query?db=t&col=skip").await.body, r#"[{"_id":"a"},{"_id":"c"}]"#);

    import(&node, "col=skip&format=ndjson&mode=merge", "{\"_id\":\"a\",\"m\":1}\n{\"_id\":\"d\"}\n").await.ok();
    assert_eq!(node.get("/api/query?db=t&col=skip").await.body, r#"[{"_id":"a","m":1},{"_id":"c"},{"_id":"d"}]"#);

    // If an `_id` occurs twice, both rows are merged.
    import(&node, "col=twice&format=ndjson&mode=merge", "{\"_id\":\"a\",\"x\":1}\n{\"_id\":\"a\",\"y\":2}\n")
        .await
        .ok();
    assert_eq!(node.get("/api/query?db=t&col=twice").await.body, r#"[{"_id":"a","x":1,"y":2}]"#);
    let table = node.get(r#"/api/export?db=t&col=twice&format=csv&fields={"x":0}"#).await;
    assert_eq!(table.body, "_id,y\na,2\n");

    // CSV round-trips ids that look like numbers or null, and a row in which a nested object is null.
    let rows = r#"[{"_id":"1001","to":null},{"_id":"null","to":{"city":"Oslo","zip":"0150"}},{"_id":"x","to":{"city":"12 "}}]"#;
    import(&node, "col=out", rows).await.ok();
    let table = node.get("/api/export?db=t&col=out&format=csv").await.body;
    import(&node, "col=in&format=csv&types=to.zip:string", table).await.ok();
    assert_eq!(node.get("/api/query?db=t&col=in").await.body, rows);

    // Existing documents are skipped, with no limit on their number.
    let known: String = (0..5_000).map(|n| format!("{{\"_id\":\"{n}\"}}\n")).collect();
    for (count, failed) in [(5_000, Value::Null), (0, json!(5_000))] {
        let told = import(&node, "col=known&format=ndjson&mode=insert&on_error=skip", known.clone()).await.ok();
        assert_eq!((&told["count"], &told["failed"]), (&json!(count), &failed), "{told}");
    }

    // Among rows with the same unique key, the first is imported and the others are reported by line.
    node.post("/api/index", r#"{"database":"t","collection":"unique","field":"e","unique":true}"#).await.ok();
    let same = "{\"_id\":\"1\",\"e\":1}\n{\"_id\":\"2\",\"e\":1}\n{\"_id\":\"3\",\"e\":2}\n{\"_id\":\"4\",\"e\":1}\n";
    let told = import(&node, "col=unique&format=ndjson&on_error=skip", same).await.ok();
    let lines: Vec<&Value> = told["errors"].as_array().unwrap().iter().map(|error| &error["line"]).collect();
    assert_eq!((&told["count"], lines), (&json!(2), vec![&json!(2), &json!(4)]), "{told}");
    assert_eq!(node.get("/api/query?db=t&col=unique").await.body, r#"[{"_id":"1","e":1},{"_id":"3","e":2}]"#);

    // An existing document that keeps its unique key is updated, although an earlier row conflicts with that key.
    let again = "{\"_id\":\"5\",\"e\":1}\n{\"_id\":\"1\",\"e\":1,\"n\":2}\n";
    let told = import(&node, "col=unique&format=ndjson&on_error=skip", again).await.ok();
    assert_eq!((&told["count"], &told["errors"][0]["line"]), (&json!(1), &json!(1)), "{told}");
    assert_eq!(node.get("/api/query?db=t&col=unique").await.body, r#"[{"_id":"1","e":1,"n":2},{"_id":"3","e":2}]"#);

    // A multipart form is rejected, with a hint to send the file as the body.
    let form = node.request("POST", "/api/import?db=t&col=form&format=csv").body("--x\r\n\r\na\r\n1\r\n--x--\r\n");
    let form = node.send(form.header("content-type", "multipart/form-data; boundary=x")).await.error("bad_request");
    assert!(form["message"].as_str().unwrap().contains("--data-binary"), "{form}");
    assert_eq!(node.get("/api/count?db=t&col=form").await.ok()["count"], 0);

    // One row in a hundred violates a rule.
    let many: String = (0..3_000).map(|n| format!("{{\"_id\":\"{n}\",\"n\":{}}}\n", n % 100)).collect();
    node.post("/api/doc?db=t&col=_rules", r#"{"many":[{"n":{"type":"min_value","value":1}}]}"#).await.ok();
    let told = import(&node, "col=many&format=ndjson&on_error=skip", many).await.ok();
    assert_eq!((&told["count"], &told["failed"]), (&json!(2_970), &json!(30)), "{told}");

    for (parameters, body) in [
        ("col=c&format=xml", "{}"),
        ("col=c&mode=replace", "{}"),
        ("col=c&on_error=ask", "{}"),
        ("col=c&types=a:number", "{}"),
        ("col=c&format=csv&types=b:number", "a\n1\n"),
    ] {
        import(&node, parameters, body).await.error("bad_request");
    }
    let indented = import(&node, "col=c", "[\n {\n  \"a\": NaN\n }\n]").await.error("validation_failed");
    assert_eq!(indented["line"], 3, "{indented}");
    assert_eq!(import(&node, "col=c", "[{},\n{").await.error("validation_failed")["line"], 2);
    import(&node, "col=c&format=json", format!("[\"{}\"]", "x".repeat(17 << 20))).await.error("too_large");
}

#[tokio::test(flavor = "multi_thread")]
async fn each_document_is_written_once_though_the_leader_dies() {
    const DOCUMENTS: usize = 60_000;
    let mut cluster = Cluster::start(3).await;
    let leader = cluster.leader().await;
    let asked = (leader + 1) % 3;
    let request = cluster.nodes[asked].request("POST", "/api/import?db=t&col=c&format=ndjson&mode=insert");
    let text: String = (0..DOCUMENTS).map(|n| format!("{{\"_id\":\"{n:06}\",\"n\":{n}}}\n")).collect();
    let importing =
        tokio::spawn(async move { request.body(text).timeout(2 * LIMIT).send().await.unwrap().bytes().await });
    eventually(LIMIT, "some are there", async || {
        let count = cluster.nodes[asked].try_get("/api/count?db=t&col=c&consistency=local").await?.success()?;
        (count["count"].as_u64() > Some(3_000)).then_some(()).ok_or(count.to_string())
    })
    .await;
    cluster.nodes[leader].kill();
    let told: Value = serde_json::from_slice(&importing.await.unwrap().unwrap()).unwrap();
    // In `insert` mode, a batch that was applied twice would be reported as duplicates.
    assert_eq!(
        (&told["count"], &told["inserted"], &told["skipped"]),
        (&json!(DOCUMENTS), &json!(DOCUMENTS), &json!(0)),
        "{told}"
    );
    cluster.nodes[leader].start().await;
    for node in &cluster.nodes {
        // The restarted node must first replay a long log.
        let count =
            eventually(LIMIT, "it has caught up", async || node.try_get("/api/count?db=t&col=c").await?.success());
        assert_eq!(count.await["count"], DOCUMENTS);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn rows_that_each_refer_to_the_next_are_refused_in_few_steps() {
    let node = Node::standalone(json!({ "distributed": false })).await;
    let rule = r#"{"chain":[{"next":{"type":"referenced","collectionreferenced":"chain"}}]}"#;
    let before = node.post("/api/doc?db=t&col=_rules", rule).await.ok()["rev"].as_u64().unwrap();
    let rows = |count: u32| -> String { (1..=count).map(|n| format!("{n},{}\n", n + 1)).collect() };
    let table = |rows: String| format!("_id,next\n{rows}");
    let stopped = import(&node, "col=chain&format=csv&types=next:string", table(rows(1_500))).await;
    assert_eq!(stopped.error("validation_failed")["line"], 2);
    let steps = node.post("/api/doc?db=t&col=c", "{}").await.ok()["rev"].as_u64().unwrap() - before;
    assert!(steps < 100, "{steps}");

    // Rows in one batch may reference each other, even if later rows fail in a cascade.
    let wrong: String = (0..12).map(|n| format!("x{n},x{}\n", n + 1)).collect();
    let whole = table(rows(300) + "301,\n" + &wrong);
    let told = import(&node, "col=chain&format=csv&types=next:string&on_error=skip", whole).await.ok();
    assert_eq!((&told["count"], &told["failed"]), (&json!(301), &json!(12)), "{told}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_table_has_the_columns_of_large_documents_too() {
    let node = Node::standalone(json!({ "distributed": false })).await;
    for n in 0..5 {
        node.post("/api/doc?db=t&col=c", json!({ "_id": n.to_string(), "text": "x".repeat(4 << 20) })).await.ok();
    }
    node.post("/api/doc?db=t&col=c", r#"{"_id":"last","hosts":{"example.com":1}}"#).await.ok();
    let table = node.send(node.request("GET", "/api/export?db=t&col=c&format=csv").timeout(60 * SECOND)).await.body;
    assert!(table.starts_with("_id,text,hosts.example.com\n") && table.ends_with("\nlast,,1\n"));
}
