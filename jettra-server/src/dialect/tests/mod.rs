//! Runs statements against in-memory collections.

mod conditions;
mod literals;
mod mongo;
mod parse;
mod random;
mod reference;
mod rows;
mod windows;

use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::Bytes;
use parking_lot::Mutex;
use serde_json::value::RawValue;

use super::*;
use crate::document::ValueModel;
use crate::document::filter::Filter;
use crate::document::sort::Sort;
use crate::query::exec::{self, Access, Collections, Executor};
use crate::query::logical::Scan;
use crate::query::memory::{Budget, Pool};
use crate::query::source::{Found, Items};

/// In-memory collections that record their scans.
#[derive(Default, Clone)]
pub(super) struct Memory {
    collections: BTreeMap<String, BTreeMap<String, Bytes>>,
    /// Whether the collections claim to have an index for every query.
    is_indexed: Arc<Mutex<bool>>,
    /// The collection, filter and sort of each scan.
    asked: Arc<Mutex<Vec<String>>>,
}

impl Memory {
    pub fn of(collections: &[(&str, &[&str])]) -> Memory {
        let mut memory = Memory::default();
        for (name, documents) in collections {
            let documents = documents.iter().map(|document| {
                let json = json::compact(document.as_bytes(), ValueModel::Json)
                    .unwrap_or_else(|error| panic!("{document}: {error}"))
                    .into_owned();
                let id = ValueModel::Json.value(&json).member("_id").unwrap().text().into_owned();
                (id, Bytes::from(json))
            });
            memory.collections.insert((*name).to_owned(), documents.collect());
        }
        memory
    }

    pub fn asked(&self) -> Vec<String> {
        std::mem::take(&mut self.asked.lock())
    }
}

impl Collections for Memory {
    fn scan(&self, Scan { collection, filter, sort, offset, limit, .. }: &Scan, _: &Budget) -> Result<Items<Found>> {
        let text = |json: Vec<u8>| String::from_utf8(json).unwrap();
        self.asked.lock().push(format!("{collection} {} {}", text(filter.to_json()), text(sort.to_json())));
        let mut found = Vec::new();
        for (id, document) in self.collections.get(&**collection).into_iter().flatten() {
            if filter.matches(document)? {
                found.push((sort.key(id, document), document.clone()));
            }
        }
        found.sort();
        Ok(Box::new(
            found
                .into_iter()
                .skip(*offset)
                .take(limit.unwrap_or(usize::MAX))
                .map(|(_, body)| Ok(Found { id: String::new(), body })),
        ))
    }

    fn access(&self, _collection: &str, _filter: &Filter, _sort: &Sort) -> Result<Access> {
        let is_indexed = *self.is_indexed.lock();
        Ok(Access { is_narrowed: is_indexed, is_ordered: is_indexed })
    }
}

pub(super) fn parsed(text: &str, parameters: &[&str]) -> Result<Statement> {
    let parameters: Vec<Box<RawValue>> =
        parameters.iter().map(|json| RawValue::from_string((*json).to_owned()).unwrap()).collect();
    parse(text, &parameters, 0, ValueModel::Json)
}

/// Runs a `SELECT` or a `FIND`, and returns its rows separated by spaces.
pub(super) fn run(memory: &Memory, text: &str, parameters: &[&str]) -> Result<String> {
    run_within(&Pool::new(1 << 30, None), memory, text, parameters)
}

/// Like [`run`], with a given memory pool.
pub(super) fn run_within(pool: &Arc<Pool>, memory: &Memory, text: &str, parameters: &[&str]) -> Result<String> {
    let Statement::Select(select) = parsed(text, parameters)? else { panic!("{text} has no rows") };
    let executor = Executor::new(Arc::new(memory.clone()), Budget::new(pool, || Ok(())));
    let rows = exec::run(select.plan(&executor)?, &executor)?.collect::<Result<Vec<Bytes>>>()?;
    let rows: Vec<String> = rows.iter().map(|row| String::from_utf8(row.to_vec()).unwrap()).collect();
    for row in &rows {
        assert_eq!(json::compact(row.as_bytes(), ValueModel::Json).unwrap(), row.as_bytes(), "{text}");
    }
    Ok(rows.join(" "))
}

/// Asserts that parsing fails with a message that contains `told`, and with a line and a column.
pub(super) fn refuses(text: &str, told: &str) {
    let error = parsed(text, &[]).map(|statement| format!("{statement:?}")).unwrap_err();
    assert!(error.message().contains(told), "{text}: {error}");
    assert!(error.detail("line").is_some() && error.detail("column").is_some(), "{text}: {error} without a place");
}

/// Parses test cases of the form `input → expected`, one per line. The arrow may also start the next line.
pub(super) fn table(text: &str) -> Vec<(&str, &str)> {
    let mut rows: Vec<(&str, &str)> = Vec::new();
    for line in text.lines().map(str::trim).filter(|line| !line.is_empty()) {
        match (line.strip_prefix('→'), rows.last_mut()) {
            (Some(wanted), Some(last)) => last.1 = wanted.trim(),
            _ => rows.push(line.split_once('→').map_or((line, ""), |(asked, wanted)| (asked.trim(), wanted.trim()))),
        }
    }
    rows
}

/// Sample data: users, cities and orders.
pub(super) fn shop() -> Memory {
    Memory::of(&[
        (
            "users",
            &[
                r#"{"_id":"u1","name":"Alice","age":30,"address":{"city":"New York"},"tags":["a","b"],"active":true}"#,
                r#"{"_id":"u2","name":"Bob","age":25.5,"address":{"city":"Paris"},"tags":["b",null],"active":false}"#,
                r#"{"_id":"u3","name":"Carl","age":"30","address":{"city":"new york"},"nick":null}"#,
                r#"{"_id":"u4","name":"Dora_1","address":[{"city":"Oslo"}],"nick":"D%"}"#,
            ],
        ),
        ("cities", &[r#"{"_id":"1","city":"Oslo"}"#, r#"{"_id":"2","city":"oslo"}"#, r#"{"_id":"3","city":"Oslo"}"#]),
        (
            "orders",
            &[
                r#"{"_id":"o1","user_id":"u1","total":12.50,"lines":[{"sku":"a"},{"sku":"b"}]}"#,
                r#"{"_id":"o2","user_id":"u1","total":18}"#,
                r#"{"_id":"o3","user_id":"u2","total":9007199254740993}"#,
                r#"{"_id":"o4","total":null}"#,
                r#"{"_id":"o5","user_id":"gone","total":1}"#,
            ],
        ),
    ])
}
