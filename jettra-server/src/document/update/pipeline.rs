//! The pipeline of an update, whose stages each turn one document into another.
//!
//! `apply` runs these stages. Their list, results and costs are replicated
//! logic. Their errors are not: `apply` declines a pipeline that fails.

use bytes::Bytes;

use crate::document::budget::narrow::narrowed;
use crate::document::budget::steps::StepBudget;
use crate::document::expression::Expression;
use crate::document::parsing::context::ParseContext;
use crate::document::parsing::limits::OPERATOR_PARTS;
use crate::document::parsing::semantics::Semantics;
use crate::document::path::field_positions::{self, PositionStage};
use crate::document::projection::reshape::{self, Shape};
use crate::document::value::{Kind, Value};
use crate::document::{Collate, Collation, json};
use crate::error::Result;
use crate::replay;

const MAX_STAGES: usize = 1_000;

/// The parsed pipeline of an update.
#[derive(Debug, Clone)]
pub struct UpdatePipeline {
    /// Each stage with its position for errors.
    stages: Vec<(String, Stage)>,
    /// The value of `$$NOW`, if it has one.
    pub(super) now_ms: Option<u64>,
    semantics: Semantics,
}

#[derive(Debug, Clone)]
enum Stage {
    Shape(Shape),
    Replace(Expression),
}

impl UpdatePipeline {
    pub(crate) fn parse(text: &[u8], at: &ParseContext) -> Result<UpdatePipeline> {
        if text.len() > at.limits.expression_bytes {
            return Err(at.error(format!("the pipeline exceeds {} bytes", at.limits.expression_bytes)));
        }
        let json = json::compact_data(text, at.model, at.semantics).map_err(|error| at.error(error.to_string()))?;
        let json = at.model.value(&json);
        if json.kind() != Kind::Array || json.elements().nth(MAX_STAGES).is_some() {
            return Err(at.error(format!("a pipeline is an array of at most {MAX_STAGES} stages")));
        }

        let mut places = Vec::new();
        let mut stages = Vec::new();
        let mut has_text_ids = at.has_text_ids;
        for (n, json) in json.elements().enumerate() {
            at.count_parts(OPERATOR_PARTS)?;
            let mut members = json.members();
            let (Some((name, operand)), None) = (members.next(), members.next()) else {
                return Err(at.error("a stage is an object with one name"));
            };

            let here = ParseContext { has_text_ids, ..at.below(&n.to_string()).below(&name) };
            let (stage, keeps_id) = Stage::parse(&name, operand, &here)?;
            has_text_ids &= keeps_id;
            places.push(here.text);
            stages.push(stage);
        }

        if at.model.is_bson() {
            field_positions::keep_removed(&mut stages);
            if at.semantics.has(replay::MISSING_FIELD_POSITIONS) {
                field_positions::keep_missing(&mut stages);
            }
        }

        let stages = places.into_iter().zip(stages).collect();
        let now_ms = at.together.now_ms.get().copied();
        Ok(UpdatePipeline { stages, now_ms, semantics: at.semantics })
    }

    /// The document after all stages.
    ///
    /// # Errors
    /// `bad_request` or `too_large` if an expression fails.
    pub fn transform(&self, document: Bytes) -> Result<Bytes> {
        self.run(&document, None)
    }

    pub(super) fn run(&self, document: &[u8], budget: Option<&StepBudget>) -> Result<Bytes> {
        let mut output: Option<Bytes> = None;

        for (at, stage) in &self.stages {
            let input = output.as_deref().unwrap_or(document);
            output = Some(match stage {
                Stage::Shape(shape) => match budget {
                    Some(budget) => {
                        let operands = narrowed(input, || shape.expression_inputs(), self.semantics, budget)?;
                        shape.apply_within(input, &operands, at, budget)?
                    }
                    None => shape.apply(input, None, at)?,
                },
                Stage::Replace(root) => reshape::replace_root(root, input, at, budget)?,
            });
        }
        Ok(output.unwrap_or_else(|| Bytes::copy_from_slice(document)))
    }
}

impl Stage {
    /// Also returns whether the stage leaves `_id` as it is stored.
    fn parse(name: &str, operand: Value<'_>, at: &ParseContext) -> Result<(Stage, bool)> {
        Ok(match name {
            "$set" | "$addFields" => (Stage::Shape(Shape::add_fields(operand, at)?), reshape::omits_id(operand)),
            "$project" => (Stage::Shape(Shape::project(operand, at)?), reshape::projects_id(operand)),
            "$unset" => (Stage::Shape(Shape::unset(operand, at)?), true),
            "$replaceWith" => (Stage::Replace(Expression::parse(operand, at)?), false),
            "$replaceRoot" => (Stage::Replace(reshape::parse_new_root(operand, at)?), false),
            _ => return Err(at.error("an update pipeline does not support this stage")),
        })
    }
}

impl PositionStage for Stage {
    fn changes_documents(&self) -> bool {
        match self {
            Stage::Shape(shape) => shape.computes(),
            Stage::Replace(root) => root.as_path().is_none(),
        }
    }

    fn removal(&mut self) -> Option<&mut Shape> {
        match self {
            Stage::Shape(shape) => Some(shape),
            Stage::Replace(_) => None,
        }
    }

    fn reserve_positions(&mut self, is_set_later: &mut dyn FnMut(&str) -> bool) {
        match self {
            Stage::Shape(shape) => shape.reserve_positions(is_set_later),
            Stage::Replace(root) => root.reserve_positions(is_set_later),
        }
    }

    fn sets(&self, name: &str) -> bool {
        matches!(self, Stage::Shape(shape) if shape.fills(&[name]) == Some(true))
    }

    fn fills(&self, path: &[&str]) -> Option<bool> {
        match self {
            Stage::Shape(shape) => shape.fills_unseen(path),
            Stage::Replace(_) => Some(false),
        }
    }
}

impl Collate for UpdatePipeline {
    fn collate(&mut self, collation: &Collation) {
        for (_, stage) in &mut self.stages {
            match stage {
                Stage::Shape(shape) => shape.collate(collation),
                Stage::Replace(root) => root.collate(collation),
            }
        }
    }
}
