//! A write with one misspelt name, qualifier or quote has its intended effect or changes nothing.
//!
//! The mistakes that the data cannot reveal are left out. `docs/reference/sql.md` lists them.

use serde_json::Value;

use super::DATABASES;
use super::shop::{contents, load};
use crate::common::Node;
use crate::requests::{begin, run};

/// Valid writes. Braces mark the names and texts to misspell, and `=` marks a target, which may be a new path.
const WRITES: [&str; 14] = [
    "DELETE FROM {customers} WHERE {city} IS NULL",
    "DELETE FROM orders WHERE {status} <> {'paid'} AND {total} > 20",
    "DELETE FROM orders WHERE {_id} = {'a'} AND NOT {status} IS DISTINCT FROM {'paid'}",
    "DELETE FROM customers c WHERE COALESCE({c.address.zip}, '') NOT LIKE '001%'",
    "DELETE FROM customers c WHERE NOT EXISTS (SELECT 1 FROM {orders} o WHERE {o.customerId} = {c._id})",
    "DELETE FROM customers c WHERE NOT EXISTS (SELECT 1 FROM orders o WHERE {c._id} = {customerId})",
    "DELETE FROM orders o WHERE NOT EXISTS (SELECT 1 FROM {customers} c WHERE {c._id} = {o.customerId})",
    "DELETE FROM customers WHERE {_id} IN (SELECT {_id} FROM customers EXCEPT SELECT {customerId} FROM {orders})",
    "DELETE FROM orders WHERE _id IN (SELECT {o._id} FROM orders o LEFT JOIN {customers} c ON {c._id} = {o.customerId} WHERE {c.name} IS NULL)",
    "UPDATE {customers} SET {=city} = {'Bern'}, credit = {credit} + 1 WHERE {name} = {'Bob'}",
    "UPDATE customers c SET {=city} = UPPER({c.name}) WHERE {c.credit} > (SELECT COALESCE(SUM({total}), 0) FROM orders WHERE {customerId} = {c._id})",
    "REPLACE INTO {customers} (_id, name) SELECT {_id}, UPPER({name}) FROM {customers}",
    "INSERT INTO {archive} (_id, {=name}, {=total}) SELECT {c._id}, MAX({c.name}), SUM({o.total}) FROM customers c JOIN orders o ON {o.customerId} = {c._id} GROUP BY {c._id}",
    "INSERT INTO archive (_id, {=total}) WITH t AS (SELECT customerId AS k, total AS v FROM orders) SELECT {t.k}, SUM({v}) FROM {t} GROUP BY 1",
];

/// Other quotes for a text. For a name, also another case, a missing or an extra letter, and another qualifier.
fn misspellings(word: &str) -> Vec<String> {
    if let Some(text) = word.strip_prefix('\'').and_then(|text| text.strip_suffix('\'')) {
        return vec![text.to_owned(), format!("\"{text}\"")];
    }

    let is_target = word.starts_with('=');
    let word = word.trim_start_matches('=');
    let (prefix, name) = word.split_at(word.rfind('.').map_or(0, |dot| dot + 1));

    // Names of fewer than five letters that are one edit apart count as different words.
    let letters = name.chars().filter(|c| c.is_alphabetic()).count();
    let mut names = vec![name.to_uppercase(), name.to_lowercase()];
    names.extend((letters >= 5).then(|| name[..name.len() - 1].to_owned()));
    names.extend((letters >= 4).then(|| format!("{name}s")));

    let mut words: Vec<String> = names.iter().map(|name| format!("{prefix}{name}")).collect();
    words.extend([format!("{prefix}\"{name}\""), format!("{prefix}'{name}'"), format!("\"{word}\"")]);
    words.extend((!is_target).then(|| format!("x.{}", word.split_once('.').map_or(word, |(_, path)| path))));
    words.retain(|other| other != word);
    words
}

/// The statements with one misspelling.
fn variants(write: &str) -> Vec<String> {
    let parts: Vec<&str> = write.split(['{', '}']).collect();
    let plain: Vec<&str> = parts.iter().map(|part| part.trim_start_matches('=')).collect();
    let with = |position: usize, word: &str| [&plain[..position], &[word], &plain[position + 1..]].concat().concat();
    let marked = (1..parts.len()).step_by(2);
    marked.flat_map(|at| misspellings(parts[at]).into_iter().map(move |word| with(at, &word))).collect()
}

/// Whether the statement succeeds, and the documents after it. It is rolled back.
async fn effect(node: &Node, db: &str, statement: &str) -> (bool, Vec<Value>) {
    let tx = begin(node).await;
    let within = format!("{db}&tx={tx}");
    let response = run(node, &within, statement).await;
    assert!(response.status < 500, "{statement}: {}", response.body);

    let contents = contents(node, &within).await;
    node.post(&format!("/api/tx/rollback?txID={tx}"), "").await.ok();
    (response.status == 200, contents)
}

#[tokio::test(flavor = "multi_thread")]
async fn a_misspelt_write_has_its_intended_effect_or_none() {
    let node = Node::standalone(serde_json::json!({})).await;
    load(&node).await;

    let mut wrong = Vec::new();
    for db in DATABASES {
        let before = contents(&node, db).await;
        for write in WRITES {
            let (is_accepted, intended) = effect(&node, db, &write.replace("{=", "").replace(['{', '}'], "")).await;
            assert!(is_accepted && intended != before, "{db}: {write}");

            for statement in variants(write) {
                let (is_accepted, after) = effect(&node, db, &statement).await;
                if after != before && !(is_accepted && after == intended) {
                    wrong.push(format!("{db}: {statement}"));
                }
            }
        }
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
}
