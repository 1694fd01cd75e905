//! `$collStats` and `$indexStats`. The node computes their rows; a plan only requests them.

use std::sync::Arc;

use super::plan::Operator;
use crate::document::Value;
use crate::document::place::{Place, quoted};
use crate::error::Result;

#[derive(Debug, Clone, Copy)]
pub enum ReportKind {
    Collection,
    Indexes,
}

/// A request for statistics on one collection.
#[derive(Debug)]
pub struct Report {
    pub kind: ReportKind,
    /// The operand of the stage, a JSON object.
    pub options: Box<[u8]>,
}

pub(super) fn parse(kind: ReportKind, json: Value<'_>, at: &Place) -> Result<Vec<Operator>> {
    if !json.is_object() {
        return Err(at.error(format!("the stage takes an object of options, not {}", quoted(json))));
    }
    Ok(vec![Operator::Report(Arc::new(Report { kind, options: json.into() }))])
}
