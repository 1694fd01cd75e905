use proptest::prelude::*;
use proptest::strategy::ValueTree;
use proptest::test_runner::TestRunner;
use serde_json::{Value, json};

use super::{MODELS, node_with_both_models};

/// Texts that some layer could take for more than a value.
const TRICKY: &[&str] = &[
    "",
    "$v",
    "$$NOW",
    "$$ROOT",
    "--yes",
    "-pX",
    "5",
    "null",
    "\"5\"",
    "{\"$ne\":1}",
    "{a: 1}",
    "ObjectId('1')",
    "'; drop col c; '",
    "\\",
    "\\u0041",
    "`${a}`",
    "/a/",
    "/* ",
    "-- ",
    "?",
    "$1",
    "a=b",
    "\r\n",
    " x ",
    "\u{feff}",
    "\u{2028}",
    "__proto__",
    "passwordPrompt()",
    "65a000000000000000000001",
    "2024-01-31T00:00:00Z",
    "=1+1",
    "~",
    "..",
];

/// Each statement returns one row, whose field `v` is the parameter `$p`.
const READS: &[&str] = &[
    "SELECT $p AS v",
    "INSERT INTO c (_id, v) VALUES ('sql', $p); SELECT v FROM c WHERE _id = 'sql' AND v = $p; delete c sql",
    "INSERT INTO c DOC {_id: 'jql', v: $p}; FIND IN c WHERE _id = 'jql' AND v = $p; delete c jql",
    "db.c.insertOne({_id: 'm', v: $p}); db.c.find({_id: 'm', v: $p}); delete c m",
    "db.one.updateOne({}, {$set: {v: $p}}); db.one.find({$expr: {$eq: ['$v', $p]}})",
    "db.one.updateOne({}, [{$set: {v: 0}}, {$set: {v: $p}}]); find one {v: {$in: [$p]}}",
    "db.one.aggregate([{$project: {v: $p}}])",
    "db.one.find({}, {v: {$concat: [$p]}})",
    "aggregate one [{$group: {_id: 1, v: {$first: $p}}}]",
    "insert c {_id: 'shell', v: $p, n: Long('1')}; get c shell; delete c shell",
    "patch one 1 {v: 0}; patch one 1 {v: $p}; get one 1",
];

fn text() -> impl Strategy<Value = String> {
    let piece = prop_oneof![proptest::sample::select(TRICKY).prop_map(str::to_owned), "[^\\x00]{0,6}", "[ -~]{0,6}"];
    proptest::collection::vec(piece, 1..4).prop_map(|pieces| pieces.concat())
}

#[tokio::test(flavor = "multi_thread")]
async fn any_text_comes_back_unchanged_through_every_kind_of_parameter_in_json() {
    check_texts("json", 0).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn any_text_comes_back_unchanged_through_every_kind_of_parameter_in_bson() {
    check_texts("bson", 1).await;
}

/// The texts alternate between `--arg` and `--argjson`. The models start with different ones, so a text has both forms.
async fn check_texts(model: &str, first_form: usize) {
    let (_node, user) = node_with_both_models().await;
    let mut runner = TestRunner::default();
    let cases = if std::env::var_os("PROPTEST_THOROUGH").is_some() { 1000 } else { 15 };
    let random = (0..cases).map(|_| text().new_tree(&mut runner).unwrap().current());
    let texts: Vec<String> = TRICKY.iter().map(|text| (*text).to_owned()).chain(random).collect();

    user.value(model, "update one 1 {}").await;
    for (number, text) in texts.iter().enumerate() {
        // An id of a `json` database cannot be empty or have control characters.
        let is_id = !text.is_empty() && !text.contains(char::is_control);
        let as_id = is_id.then_some("update ids $p {}; SELECT _id AS v FROM ids; get ids $p; delete ids $p");
        let script = READS.iter().copied().chain(as_id).collect::<Vec<_>>().join(";\n");

        let json = json!(text).to_string();
        let forms = [["--arg", "p", text], ["--argjson", "p", &json]];
        let form = forms[(first_form + number) % forms.len()];
        let options = ["--db", model, "-c", &script];
        let ended = user.run(&[&form[..], &options].concat()).await;
        assert_eq!(ended.code, 0, "{form:?} in {model}: {}", ended.err);

        let rows = ended.out.lines().map(|line| serde_json::from_str::<Value>(line).unwrap());
        let values: Vec<Value> = rows.map(|row| row.get("v").unwrap_or(&row["_id"]).clone()).collect();
        assert_eq!(values, vec![json!(text); READS.len() + 2 * usize::from(is_id)], "{form:?} in {model}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn json_parameters_keep_their_types_and_digits() {
    let (_node, user) = node_with_both_models().await;
    let run = async |model: &str, parameters: &[&str], commands: &str| {
        user.run(&[parameters, &["--format", "value", "--db", model, "-c", commands]].concat()).await
    };

    let digits = ["--argjson", "n", "12345678901234567890.10"];
    let both = "SELECT $n; insert c {_id: 'a', n: $n}; SELECT n FROM c";
    assert_eq!(run("json", &digits, both).await.ok(), "12345678901234567890.10\n".repeat(2));

    let ids = ["--arg", "text", "5", "--argjson", "number", "5", "--arg", "hex", "65a000000000000000000001"];
    let script = "update c $text {v: 't'}; update c $number {v: 'n'}; db.c.insertOne({_id: ObjectId($hex), v: 'o'}); \
                  SELECT v FROM c WHERE _id = $number; delete c $number; delete c ObjectId($hex); SELECT v FROM c";
    assert_eq!(run("bson", &ids, script).await.ok(), "n\nt\n");

    let whole = ["--argjson", "docs", r#"[{"n":1},{"n":2},{"n":3}]"#, "--argjson", "f", r#"{"n":{"$gt":1}}"#];
    let more = ["--argjson", "list", "[1,3]", "--argjson", "one", "1"];
    let script = "insert d $docs; count d $f; repeat --count 2 --every 0.01 SELECT n FROM d WHERE n = ANY($list) ORDER BY n LIMIT $one";
    for model in MODELS {
        assert_eq!(run(model, &[&whole[..], &more].concat(), script).await.ok(), "2\n1\n1\n");
    }

    run("json", &["--argjson", "n", "{"], "count c").await.fails(2, "is not JSON");
    run("json", &["--arg", "a", "1", "--arg", "a", "2"], "count c").await.fails(2, "defined twice");
    run("json", &[], "update c $id {}").await.fails(1, "$id is not defined");
    assert_eq!(run("json", &[], "update c '$id' {}; get c '$id'").await.ok(), "$id\n");

    run("json", &["--arg", "name", "*"], "create index d n; db.d.dropIndexes($name)").await.fails(1, "wildcard");
    run("json", &["--arg", "db", ""], "backup $db").await.fails(1, "$db is empty");
    run("json", &["--must-find"], "drop index d n").await.ok();
}
