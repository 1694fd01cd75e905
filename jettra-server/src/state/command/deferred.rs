//! An update that a commit applies to the current version of a document.

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use super::Edit;
use crate::document::budget::steps::{Shape, StepBudget};
use crate::document::filter::LoggedFilter;
use crate::document::update::UpdateTime;
use crate::document::value::size::{self, bson_bytes_over};
use crate::document::{Environment, Filter, MergePatch, Value};
use crate::error::{Error, Result};

/// Steps to parse one byte of a patch.
const PATCH_BYTE_STEPS: u64 = 64;

/// The change that one statement of a transaction made to one document.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum DeferredUpdate {
    Patch(MergePatch),
    Operators(Edit, Box<StatementContext>),
}

/// The inputs of update operators other than the document.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct StatementContext {
    /// The value of `$currentDate`, which the transaction may have read.
    pub time: UpdateTime,
    #[serde(default, skip_serializing_if = "Environment::is_default")]
    pub environment: Environment,
    /// The filter that selects the element for `$`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub filter: Option<LoggedFilter>,
    /// The limit of the result, for a client that receives documents as BSON.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub max_bson_bytes: Option<usize>,
}

impl DeferredUpdate {
    /// The next version of a document.
    ///
    /// # Errors
    /// If the update fails or exceeds the budget, or if operators change nothing: their statement reported a change.
    pub fn apply(&self, old: Value<'_>, level: u64, budget: &StepBudget) -> Result<Bytes> {
        let (edit, context) = match self {
            DeferredUpdate::Patch(patch) => return merge(patch, old, budget),
            DeferredUpdate::Operators(edit, context) => (edit, context),
        };

        let model = old.model();
        let update = edit.parse(&context.environment, level, model, budget)?;
        let new = match &context.filter {
            Some(filter) => {
                update.apply_within(&old, filter.parse(level, model, budget)?.filter(), context.time, budget)
            }
            None => update.apply_within(&old, &Filter::all(model), context.time, budget),
        }?;
        if new == old.bytes() {
            return Err(Error::conflict("the update does not change the document"));
        }

        if let Some(limit) = context.max_bson_bytes {
            budget.charge(size::BYTE_STEPS * new.len() as u64)?;
            if let Some(bytes) = bson_bytes_over(&new, model, limit) {
                return Err(crate::document::too_large(bytes, limit));
            }
        }
        Ok(new.into())
    }

    /// The length of its JSON.
    pub fn bytes(&self) -> usize {
        match self {
            DeferredUpdate::Patch(patch) => patch.json().len(),
            DeferredUpdate::Operators(edit, context) => {
                edit.bytes() + context.filter.as_ref().map_or(0, |filter| filter.json.len())
            }
        }
    }
}

fn merge(patch: &MergePatch, old: Value<'_>, budget: &StepBudget) -> Result<Bytes> {
    // Each level of the patch scans its part of the document again.
    let scans = (old.len() + patch.json().len()) as u64 * Shape::of(patch.json()).depth;
    budget.charge(scans + PATCH_BYTE_STEPS * patch.json().len() as u64)?;
    patch.merged_into(old).map(Bytes::from).map_err(|error| Error::internal(error.to_string()))
}
