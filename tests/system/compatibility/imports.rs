//! Imports generated CSV files into this version and into the released ones, and compares the documents.

use proptest::collection::vec;
use proptest::prelude::*;
use proptest::sample::{select, subsequence};
use proptest::strategy::ValueTree as _;
use proptest::test_runner::TestRunner;
use serde_json::{Value, json};

use super::released::{Release, V0_1, V0_2, V0_3, V0_4, V0_5, V0_6, V0_7};
use crate::common::Node;

/// Column names, and the cells of each kind of column.
struct Vocabulary {
    names: &'static [&'static str],
    columns: &'static [&'static [&'static str]],
}

/// Every release reads these alike.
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

/// Only 0.2.0 misreads these.
const MISREAD_BY_0_2: Vocabulary = Vocabulary {
    names: &["x;y;z", "n:number", "t:string"],
    columns: &[&["1,2", "3,10"], &["100,200", "1,234", "101,102,103"], &["a;b;c"]],
};

/// The compatibility page lists how detection changes these.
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

/// A node, and the parameters of its imports.
struct Reader<'a>(&'a Node, &'a str);

impl Reader<'_> {
    /// The stored documents.
    async fn read(&self, file: &str) -> Result<String, String> {
        let Reader(node, parameters) = self;
        let report: Value =
            node.post(&format!("/api/import?db=t&col=c&format=csv{parameters}"), file).await.success()?;
        let stored = node.get("/api/export?db=t&col=c&format=ndjson").await.body;
        node.delete("/api/cols?database=t&collection=c").await.ok();
        assert_eq!(report["count"], stored.lines().count(), "{file:?}");
        Ok(stored)
    }
}

/// A file that `before` accepts, and whose ids it finds, must give the same documents `now`.
async fn compare(before: Reader<'_>, now: Reader<'_>, files: Vec<String>) {
    let mut accepted = 0;
    for file in &files {
        match before.read(file).await {
            Ok(documents) if documents.starts_with(r#"{"_id":"0""#) => {
                assert_eq!(now.read(file).await, Ok(documents), "{file:?}");
                accepted += 1;
            }
            _ => drop(before.0.delete("/api/cols?database=t&collection=c").await),
        }
    }
    assert!(accepted * 10 > files.len() * 9, "only {accepted} of {} files were compared", files.len());
}

fn sample(files: &BoxedStrategy<String>, mut runner: TestRunner, count: usize) -> Vec<String> {
    (0..count).map(|_| files.new_tree(&mut runner).unwrap().current()).collect()
}

/// Compares fresh files, each set with the parameters that this version needs for it.
async fn compare_with(release: &'static Release, cases: &[(BoxedStrategy<String>, &str)]) {
    let root = tempfile::tempdir().unwrap();
    let mut old = Node::new(root.path(), "old", json!({}));
    old.run_program(Some(release.server().await));
    old.start().await;
    let new = Node::standalone(json!({})).await;
    for (files, parameters) in cases {
        compare(Reader(&old, ""), Reader(&new, parameters), sample(files, TestRunner::default(), 500)).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn detection_does_not_change_an_ordinary_file() {
    let node = Node::standalone(json!({})).await;
    let files = sample(&files(&[PLAIN, MISREAD_BY_0_2], &[","]), TestRunner::deterministic(), 40);
    compare(Reader(&node, "&detect=false"), Reader(&node, ""), files).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "builds the release from git history, unless JETTRA_SERVER_A7C10C3 names its binary"]
async fn soak_released_a7c10c3_imports_the_same_documents() {
    let (ordinary, all) = (files(&[PLAIN, MISREAD_BY_0_2], &[","]), files(&[PLAIN, MISREAD_BY_0_2, DETECTED], &[","]));
    compare_with(&V0_1, &[(ordinary, ""), (all, "&detect=false")]).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "builds the release from git history, unless JETTRA_SERVER_D274D63 names its binary"]
async fn soak_released_d274d63_imports_the_same_documents() {
    let decimal_commas = Vocabulary { names: &[], columns: &[&["1,5", "-0,75", "1.234,50", "3"]] };
    let (commas, others) = (files(&[PLAIN, DETECTED], &[","]), files(&[PLAIN, DETECTED, decimal_commas], &[";", "\t"]));
    compare_with(&V0_2, &[(commas, ""), (others, "")]).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "builds the release from git history, unless JETTRA_SERVER_2094C82A names its binary"]
async fn soak_released_2094c82a_imports_the_same_documents() {
    compare_with(&V0_3, &[(files(&[PLAIN, MISREAD_BY_0_2, DETECTED], &[",", ";", "\t"]), "")]).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "builds the release from git history, unless JETTRA_SERVER_AE1C8A1E names its binary"]
async fn soak_released_ae1c8a1e_imports_the_same_documents() {
    compare_with(&V0_4, &[(files(&[PLAIN, MISREAD_BY_0_2, DETECTED], &[",", ";", "\t"]), "")]).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "builds the release from git history, unless JETTRA_SERVER_B257D43F names its binary"]
async fn soak_released_b257d43f_imports_the_same_documents() {
    compare_with(&V0_5, &[(files(&[PLAIN, MISREAD_BY_0_2, DETECTED], &[",", ";", "\t"]), "")]).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "builds the release from git history, unless JETTRA_SERVER_C5D2BBCE names its binary"]
async fn soak_released_c5d2bbce_imports_the_same_documents() {
    compare_with(&V0_6, &[(files(&[PLAIN, MISREAD_BY_0_2, DETECTED], &[",", ";", "\t"]), "")]).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "builds the release from git history, unless JETTRA_SERVER_8E58ECF0 names its binary"]
async fn soak_released_8e58ecf0_imports_the_same_documents() {
    compare_with(&V0_7, &[(files(&[PLAIN, MISREAD_BY_0_2, DETECTED], &[",", ";", "\t"]), "")]).await;
}
