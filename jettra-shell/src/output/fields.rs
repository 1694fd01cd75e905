//! The fields of rows, and the columns that they form.

use std::borrow::Cow;
use std::collections::HashMap;

use serde::Deserialize;

/// A JSON string, borrowed unless it has escapes.
#[derive(Deserialize)]
struct Text<'a>(#[serde(borrow)] Cow<'a, str>);

/// The value of a JSON text that is a string.
pub fn string(json: &str) -> Option<Cow<'_, str>> {
    if !json.starts_with('"') {
        return None;
    }
    serde_json::from_str(json).ok().map(|Text(text)| text)
}

/// The names and values of a JSON text that is an object. Values stay text, because numbers may be of any size.
pub fn members(json: &str) -> Option<Vec<(Cow<'_, str>, &str)>> {
    jettra_client::json::members(json).ok()
}

/// The field names of a result, in the order of their first occurrence.
#[derive(Default)]
pub struct Columns {
    names: Vec<String>,
    positions: HashMap<String, usize>,
}

impl Columns {
    /// The names so far.
    pub fn names(&self) -> &[String] {
        &self.names
    }

    /// Adds a row's new fields, and returns its JSON value for each column. `None` if the row is not an object.
    pub fn cells<'a>(&mut self, row: &'a str) -> Option<Vec<Option<&'a str>>> {
        let mut cells = vec![None; self.names.len()];
        let mut next = 0;
        for (name, value) in members(row)? {
            // Most rows have the same fields in the same order.
            let is_in_order = self.names.get(next).is_some_and(|expected| *expected == name);
            let position = if is_in_order { next } else { self.position(&name) };

            cells.resize(self.names.len(), None);
            cells[position] = Some(value);
            next = position + 1;
        }
        Some(cells)
    }

    fn position(&mut self, name: &str) -> usize {
        if let Some(position) = self.positions.get(name) {
            return *position;
        }
        self.positions.insert(name.to_owned(), self.names.len());
        self.names.push(name.to_owned());
        self.names.len() - 1
    }
}
