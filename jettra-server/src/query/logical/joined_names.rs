//! The names of the fields that `*` takes from the documents of a join. A field has the same name in every row.

use std::collections::{BTreeSet, HashMap, HashSet};
use std::sync::Arc;

use parking_lot::Mutex;

use crate::error::{Error, Result};

/// The memory of the names that are remembered. Further ones are numbered in each row by itself.
const MAX_BYTES: usize = 1 << 20;
/// The memory of a field beyond its names.
const FIELD_BYTES: usize = 160;

#[derive(Debug)]
pub struct JoinedNames {
    assignments: Mutex<Assignments>,
    reads: Arc<StarReads>,
}

/// The fields that a statement reads from the `*` of its subqueries. It is complete once the statement is bound.
#[derive(Debug, Default)]
pub struct StarReads(Mutex<Reads>);

#[derive(Debug, Default)]
struct Reads {
    names: BTreeSet<String>,
    is_all: bool,
}

impl StarReads {
    pub fn add(&self, name: &str) {
        self.0.lock().names.insert(name.to_owned());
    }

    pub fn add_all(&self) {
        self.0.lock().is_all = true;
    }

    /// Whether the field is read, with or without a number.
    fn includes(&self, field: &str) -> bool {
        let reads = self.0.lock();
        reads.is_all || reads.names.iter().any(|name| name == field || unnumbered(name) == Some(field))
    }
}

#[derive(Debug, Default)]
struct Assignments {
    /// By the name of a field, its name in the result for each column whose documents have it.
    by_field: HashMap<String, Vec<(usize, String)>>,
    taken: HashSet<String>,
    bytes: usize,
}

impl JoinedNames {
    pub fn new(reads: Arc<StarReads>) -> JoinedNames {
        JoinedNames { assignments: Mutex::default(), reads }
    }

    /// The name in the result for a field of the documents in a column. `is_taken` knows the row's other names.
    ///
    /// # Errors
    /// `bad_request` if a later column already has the name that belongs to this one, and the statement reads it.
    pub fn name(&self, column: usize, field: &str, is_taken: impl Fn(&str) -> bool) -> Result<String> {
        let assignments = &mut *self.assignments.lock();
        let known = assignments.by_field.get(field).map_or(&[][..], Vec::as_slice);
        if let Some((_, name)) = known.iter().find(|(owner, _)| *owner == column) {
            return Ok(name.clone());
        }
        if known.iter().any(|(owner, _)| *owner > column) && self.reads.includes(field) {
            return Err(Error::bad_request(format!(
                "several sources of * have a field {field}, but only in some documents: name the columns"
            )));
        }

        let name = unused_name(field, |name| assignments.taken.contains(name) || is_taken(name));
        if assignments.bytes < MAX_BYTES {
            assignments.bytes += 3 * name.len() + FIELD_BYTES;
            assignments.taken.insert(name.clone());
            assignments.by_field.entry(field.to_owned()).or_default().push((column, name.clone()));
        }
        Ok(name)
    }
}

/// The first of `name`, `name_2`, `name_3` and so on that is not taken. A row is an object, so its names must differ.
pub fn unused_name(name: &str, is_taken: impl Fn(&str) -> bool) -> String {
    let mut candidate = name.to_owned();
    let mut number = 1;
    while is_taken(&candidate) {
        number += 1;
        candidate = format!("{name}_{number}");
    }
    candidate
}

/// The inverse of [`unused_name`], for a name that has a number.
pub fn unnumbered(name: &str) -> Option<&str> {
    let (field, number) = name.rsplit_once('_')?;
    number.parse::<usize>().is_ok_and(|number| number > 1).then_some(field)
}
