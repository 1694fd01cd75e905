//! `$jsonSchema`: MongoDB's dialect of JSON Schema draft 4, which has `bsonType` and compares values as filters do.
//!
//! Validators evaluate it inside `apply`, so its grammar, step counts and reports are replicated logic.

mod check;
mod node;
mod parse;
pub(in crate::document) mod report;
#[cfg(test)]
mod tests;

use std::sync::atomic::Ordering;

use self::check::Checker;
use self::node::Node;
#[cfg(test)]
pub(crate) use self::parse::keywords;
use self::report::Report;
use crate::document::budget::steps::{MAX_STEPS, StepBudget};
use crate::document::parsing::context::ParseContext;
use crate::document::value::Value;
use crate::error::{Error, Result};
use crate::limits::PARSED_BYTES_PER_BYTE;

/// A parsed schema.
#[derive(Debug)]
pub(crate) struct JsonSchema {
    /// The schema as it was written.
    pub json: Box<[u8]>,
    /// The approximate size in bytes, including compiled patterns.
    pub memory: usize,
    root: Node,
}

impl JsonSchema {
    pub fn parse(json: Value<'_>, at: &ParseContext) -> Result<JsonSchema> {
        let root = parse::node(json, at)?;
        let memory = PARSED_BYTES_PER_BYTE * json.len() + at.together.regexes.load(Ordering::Relaxed);
        Ok(JsonSchema { json: json.into(), memory, root })
    }

    /// Whether a document of a query satisfies the schema.
    pub fn matches(&self, document: Value<'_>) -> Result<bool> {
        self.matches_within(document, &StepBudget::new(MAX_STEPS))
            .map_err(|_| Error::too_large("$jsonSchema exceeds the work limit for one document: simplify the schema"))
    }

    pub fn matches_within(&self, document: Value<'_>, budget: &StepBudget) -> Result<bool> {
        Checker { budget }.accepts(&self.root, document)
    }

    /// The keywords that a document does not satisfy.
    pub fn failures(&self, document: Value<'_>, budget: &StepBudget) -> Result<Vec<Report>> {
        Checker { budget }.failures(&self.root, document)
    }
}
