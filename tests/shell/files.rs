//! Imports, exports and CSV output of the shell, against a real node.

use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;

use serde_json::json;

use crate::common::{Node, process};
use crate::program::{finish, has_remark};

/// Runs commands in the database `shop`, with `dir` as the working and home directory. Returns the exit code, the
/// standard output and the standard error.
async fn run(node: &Node, dir: &Path, format: &str, commands: &str) -> (i32, String, String) {
    let mut shell = process::async_command(crate::common::shell_program());
    shell.env("HOME", dir).current_dir(dir);
    let script = format!("use shop\n{commands}");
    finish(shell.args([&node.url(), "--format", format, "-c", &script])).await
}

#[tokio::test(flavor = "multi_thread")]
async fn an_import_has_a_preview_and_reports_its_counts() {
    let (node, dir) = (Node::standalone(json!({})).await, tempfile::tempdir().unwrap());
    std::fs::write(dir.path().join("in.csv"), b"_id;name;price\na;M\xfcller;1,50\na;Pen;2\nshort\n").unwrap();
    let layout = "Read as format=csv encoding=windows-1252 delimiter=semicolon decimal=comma header=1 key=_id";

    let (code, out, err) = run(&node, dir.path(), "table", "import ~/in.csv c dry_run=true").await;
    let preview = [
        "Dry run: nothing was written. Would import 2 documents (0 already stored)",
        "1 to insert, 1 to replace, 1 failed",
        layout,
        "Types: _id:string, name:string, price:number",
        r#"{"_id":"a","name":"Müller","price":1.50}"#,
        r#"{"_id":"a","name":"Pen","price":2}"#,
    ];
    assert_eq!((code, out.lines().collect::<Vec<_>>()), (0, preview.to_vec()), "{err}");
    assert!(err.contains("line 4") && err.contains("encoding="), "{err}");
    assert_eq!(node.get("/api/count?db=shop&col=c").await.ok()["count"], 0);

    let (code, out, err) = run(&node, dir.path(), "table", "import in.csv c on_error=skip encoding=latin1").await;
    let summary = format!("Imported 2 documents (1 inserted, 1 replaced); 1 row failed and skipped\n{layout}\n");
    assert_eq!((code, out.as_str()), (0, ""), "{err}");
    let notes = err.strip_suffix(&summary).expect(&err);
    assert!(!notes.contains("encoding="), "{err}");

    std::fs::write(dir.path().join("book.xlsx"), b"PK\x03\x04").unwrap();
    let (code, _, err) = run(&node, dir.path(), "table", "import book.xlsx c").await;
    assert!(code == 1 && err.contains("save it as CSV"), "{err}");
}

#[tokio::test(flavor = "multi_thread")]
async fn an_export_replaces_a_file_only_with_a_good_one() {
    let (node, dir) = (Node::standalone(json!({})).await, tempfile::tempdir().unwrap());
    let document = "{\"_id\":\"a\",\"tags\":[1]}\n";
    node.post("/api/doc?db=shop&col=orders", document).await.ok();
    let file = dir.path().join("good.ndjson");
    std::fs::write(&file, "good").unwrap();
    std::fs::set_permissions(&file, std::fs::Permissions::from_mode(0o640)).unwrap();
    std::os::unix::fs::symlink(&file, dir.path().join("link.ndjson")).unwrap();

    for (command, expected, message) in [
        ("export ordres good.ndjson", 5, "did you mean \"orders\"?"),
        ("use shpo; export orders good.ndjson", 5, "shpo"),
        ("export orders good.ndjson 'filter={a:{$nosuch:1}}'", 1, "$nosuch"),
    ] {
        let (code, _, err) = run(&node, dir.path(), "table", command).await;
        assert!(code == expected && err.contains(message), "{command}: {err}");
        assert_eq!(std::fs::read_to_string(&file).unwrap(), "good");
    }
    assert_eq!(run(&node, dir.path(), "table", "export orders ~/link.ndjson").await.0, 0);
    assert_eq!(std::fs::read_to_string(&file).unwrap(), document);
    assert_eq!(file.metadata().unwrap().permissions().mode() & 0o777, 0o640);

    assert_eq!(run(&node, dir.path(), "ndjson", "export orders -").await, (0, document.to_owned(), String::new()));
    let (_, out, err) = run(&node, dir.path(), "csv", "export orders - format=csv").await;
    assert!(out == "_id,tags\na,[1]\n" && err.contains("typed=true"), "{out}{err}");
    assert_eq!(std::fs::read_dir(dir.path()).unwrap().count(), 2, "no other file is left");

    let (code, _, err) =
        run(&node, dir.path(), "table", "export orders t.csv.gz typed=true; import t.csv.gz copy").await;
    assert!(code == 0 && !has_remark(&err), "{err}");
    assert_eq!(node.get("/api/export?db=shop&col=copy&format=ndjson").await.body, document);
    assert_eq!(run(&node, dir.path(), "table", "create col empty; export empty empty.json").await.0, 0);
    assert_eq!(std::fs::read_to_string(dir.path().join("empty.json")).unwrap(), "[]\n");
}

#[tokio::test(flavor = "multi_thread")]
async fn csv_output_has_no_formulas_or_terminal_escapes() {
    let (node, dir) = (Node::standalone(json!({})).await, tempfile::tempdir().unwrap());
    node.post("/api/doc?db=shop&col=c", r#"{"_id":"a","@f":"=1+1","n":-1,"esc":"\u001b[2J","lines":"x\ny"}"#)
        .await
        .ok();
    let (_, out, _) = run(&node, dir.path(), "csv", "get c a").await;
    assert_eq!(out, "_id,'@f,n,esc,lines\na,'=1+1,-1,\\u{1b}[2J,\"x\ny\"\n");
    let (_, out, _) = run(&node, dir.path(), "csv", "cluster events").await;
    assert!(out.contains(",-") && !out.contains("'-"), "{out}");
    let (_, out, _) = run(&node, dir.path(), "csv-raw", "get c a").await;
    assert_eq!(out, "_id,@f,n,esc,lines\na,=1+1,-1,\u{1b}[2J,\"x\ny\"\n");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_geojson_file_is_imported_by_feature() {
    let node = Node::standalone(json!({})).await;
    let dir = tempfile::tempdir().unwrap();
    std::fs::write(dir.path().join("a.GeoJSON"), r#"{"type":"FeatureCollection","features":[{},{}]}"#).unwrap();

    for options in ["", "format=json records=features"] {
        let (_, _, err) = run(&node, dir.path(), "table", &format!("import a.GeoJSON c {options}")).await;
        assert!(err.ends_with("Imported 2 documents\n"), "{err}");
    }

    let (_, _, err) = run(&node, dir.path(), "table", "import a.GeoJSON c format=json").await;
    assert!(err.ends_with("Imported 1 document\n"), "{err}");
    assert!(err.contains("records=features"), "{err}");
}
