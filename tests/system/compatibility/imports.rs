//! Imports generated CSV files into this version and into the last release, and compares the documents.

use proptest::collection::vec;
use proptest::prelude::*;
use proptest::sample::{select, subsequence};
use proptest::strategy::ValueTree as _;
use proptest::test_runner::TestRunner;
use serde_json::{Value, json};

use super::released::V0_7;
use crate::common::Node;

/// Column names, and the cells of each kind of column.
struct Vocabulary {
    names: &'static [&'static str],
    columns: &'static [&'static [&'static str]],
}

/// Cells with one reading.
const PLAIN: Vocabulary = Vocabulary {
    names: &["name", "to.city", "to.zip", "first name", "größe", "a,b", "2023", "at:time", "q.1", "note[1]"],
    columns: &[
        &["0", "-7", "12", "9007199254740993", "", "null"],
        &["1.5", "-0.25", "1e3", "2", "-"],
        &["true", "false", ""],
        &["Pen", "Müller, Söhne", "say \"hi\"", "two\nlines", "x;y", "p|q", "=1+1", "'tis", "-", ""],
        &["01067", "007"],
        &["2024-05-01", "31.01.2024", "10.0.0.1", "[1]"],
        &["2024/03/04", "65a000000000000000000001", "ObjectId(5)", "$MinKey", "{}"],
        &["12345678901234567890", "5"],
    ],
};

/// Names and cells that resemble a typed header, a number or another delimiter.
const MISLEADING: Vocabulary = Vocabulary {
    names: &["x;y;z", "n:number", "t:string"],
    columns: &[&["1,2", "3,10"], &["100,200", "1,234", "101,102,103"], &["a;b;c"]],
};

/// Names and cells whose reading depends on the rest of the file.
const DETECTED: Vocabulary = Vocabulary {
    names: &["v1.2", "No.", " padded", "'=f", "id"],
    columns: &[&["5", "five", "01"], &["TRUE", "False"], &["'=x", "'-", " x"], &["1", " 2", "n/a"], &["1,234.50", "3"]],
};

/// Files of up to five rows.
fn files(vocabularies: &[Vocabulary], delimiters: &'static [&'static str]) -> BoxedStrategy<String> {
    let names: Vec<&str> = vocabularies.iter().flat_map(|words| words.names).copied().collect();
    let kinds: Vec<&[&str]> = vocabularies.iter().flat_map(|words| words.columns).copied().collect();
    let columns = vec(select(kinds).prop_flat_map(|cells| vec(select(cells), 5)), 4);
    let style = (select(delimiters), select(vec!["\n", "\r\n"]), select(vec!["", "\u{feff}"]), any::<bool>());
    (subsequence(names, 1..=4), columns, 1..=5_usize, style)
        .prop_map(|(names, columns, rows, (delimiter, line_end, mark, quotes_all))| {
            let mut file = mark.to_owned();
            let mut push_row = |id: &str, cells: Vec<&str>| {
                file += id;
                for cell in cells {
                    let is_quoted = quotes_all || cell.contains(['"', '\n']) || cell.contains(delimiter);
                    file += delimiter;
                    file += &if is_quoted { format!("\"{}\"", cell.replace('"', "\"\"")) } else { cell.to_owned() };
                }
                file += line_end;
            };
            push_row("_id", names.clone());
            (0..rows).for_each(|row| {
                push_row(&row.to_string(), columns[..names.len()].iter().map(|cells| cells[row]).collect());
            });
            file
        })
        .boxed()
}

/// The documents that an import of `file` stores.
async fn import(node: &Node, file: &str) -> Result<String, String> {
    let report: Value = node.post("/api/import?db=t&col=c&format=csv", file).await.success()?;
    let export = node.get("/api/export?db=t&col=c&format=ndjson").await;
    // A file without rows creates no collection.
    let stored = if export.status == 404 { String::new() } else { export.body };
    node.delete("/api/cols?database=t&collection=c").await.ok();
    assert_eq!(report["count"], stored.lines().count(), "{file:?}");
    Ok(stored)
}

/// A file that the release accepts, and whose ids it finds, must give the same documents now.
#[tokio::test(flavor = "multi_thread")]
#[ignore = "builds the release from git history, unless JETTRA_SERVER_8E58ECF0 names its binary"]
async fn soak_released_8e58ecf0_imports_the_same_documents() {
    const FILES: usize = 500;
    let root = tempfile::tempdir().unwrap();
    let mut old = Node::new(root.path(), "old", json!({}));
    old.run_program(Some(V0_7.server().await));
    old.start().await;
    let new = Node::standalone(json!({})).await;

    let mut accepted = 0;
    for file in sample(FILES) {
        match import(&old, &file).await {
            Ok(documents) if documents.starts_with(r#"{"_id":"0""#) => {
                assert_eq!(import(&new, &file).await, Ok(documents), "{file:?}");
                accepted += 1;
            }
            _ => drop(old.delete("/api/cols?database=t&collection=c").await),
        }
    }
    assert!(accepted * 10 > FILES * 9, "only {accepted} of {FILES} files were compared");
}

fn sample(count: usize) -> Vec<String> {
    let files = files(&[PLAIN, MISLEADING, DETECTED], &[",", ";", "\t"]);
    let mut runner = TestRunner::default();
    (0..count).map(|_| files.new_tree(&mut runner).unwrap().current()).collect()
}
