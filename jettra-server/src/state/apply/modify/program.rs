//! The parsed parts of a `modify`, and their effect on one document. Nothing here reads the state.
//!
//! A failure of a filter, a pipeline or a `RETURNING` column declines the command. The proposer then evaluates the
//! statement itself and reports the error, so those messages are not replicated.

use std::borrow::Cow;
use std::cell::{Cell, OnceCell};

use bytes::Bytes;
use serde_json::Value as Json;

use super::{declined, step_limit};
use crate::document::budget::combining_marks::charge_combining_marks;
use crate::document::budget::narrow::narrowed;
use crate::document::budget::steps::{Shape, StepBudget};
use crate::document::environment::PARSE_STEPS;
use crate::document::expression::Expression;
use crate::document::filter::MeteredFilter;
use crate::document::parsing::semantics::Semantics;
use crate::document::path::field_set::FieldSet;
use crate::document::update::{Update, UpdatePipeline, UpdateTime};
use crate::document::value::type_loss::without_id_hint;
use crate::document::value::{private_keys, zero_names};
use crate::document::{Document, DocumentId, Environment, Filter, IdentifiedDocument, ValueModel};
use crate::error::Result;
use crate::feature;
use crate::replay;
use crate::state::command::{Action, Edit, Extension, Modify};

impl Edit {
    /// Parses the change as `apply` does at a feature level.
    ///
    /// # Errors
    /// If the change is invalid, `apply` cannot evaluate it, or the budget is exceeded.
    pub fn parse(
        &self,
        environment: &Environment,
        level: u64,
        model: ValueModel,
        budget: &StepBudget,
    ) -> Result<Update> {
        if environment.collation.is_some() {
            let (Edit::Update(json, _) | Edit::Computed(json) | Edit::Pipeline(json)) = self;
            charge_combining_marks(json, budget)?;
            if let Edit::Update(_, filters) = self {
                charge_combining_marks(filters, budget)?;
            }
        }

        let charge = || budget.charge(PARSE_STEPS * self.bytes() as u64);
        let mut update = match self {
            Edit::Update(update, filters) => {
                charge()?;
                Update::parse_within(update, filters, level, model, budget)?
            }
            Edit::Computed(assignments) => {
                charge()?;
                Update::decode_computed(assignments, model).map_err(|_| declined())?
            }
            Edit::Pipeline(stages) => {
                let parsed =
                    environment.parse(stages.len(), level, model, budget, |at| UpdatePipeline::parse(stages, at));
                return Ok(Update::pipeline(parsed.map_err(|_| declined())?, model).at_level(level));
            }
        };
        if !update.is_replicable() {
            return Err(declined());
        }

        if update.compares_values() {
            environment.collate(&mut update, self.bytes(), budget)?;
        }
        Ok(update.at_level(level))
    }
}

/// A [`Modify`] that is ready for evaluation.
pub struct Program<'a> {
    pub command: &'a Modify,
    pub budget: &'a StepBudget,
    level: u64,
    filter: MeteredFilter,
    /// `None` deletes the document.
    update: Option<Update>,
    /// See [`Extension::condition`].
    condition: Option<Expression>,
    /// See [`Extension::columns`].
    columns: Vec<Expression>,
    /// The last match that the filter has measured, which is usually the document to update.
    measured: Cell<Option<(Bytes, Shape)>>,
}

impl<'a> Program<'a> {
    pub fn parse(command: &'a Modify, level: u64, budget: &'a StepBudget) -> Result<Program<'a>> {
        if let Some(extension) = &command.extension {
            return Program::parse_extended(command, extension, level, budget).map_err(|_| declined());
        }

        budget.charge(PARSE_STEPS * command.filter.len() as u64)?;
        let filter = Filter::parse_replicated(&command.filter, level, command.model).map_err(|_| declined())?;
        let parse = |edit: &Edit| edit.parse(&Environment::default(), level, command.model, budget);
        let update = command.update.as_ref().map(parse).transpose()?;
        if filter.has_local_condition() {
            return Err(declined());
        }

        let filter = MeteredFilter::basic(filter);
        Ok(Program {
            command,
            budget,
            level,
            filter,
            update,
            condition: None,
            columns: Vec::new(),
            measured: Cell::new(None),
        })
    }

    fn parse_extended(
        command: &'a Modify,
        extension: &Extension,
        level: u64,
        budget: &'a StepBudget,
    ) -> Result<Program<'a>> {
        let environment = &extension.environment;
        let model = command.model;
        let expression = |text: &String| {
            environment.parse(text.len(), level, model, budget, |_| {
                let form = serde_json::from_str::<Json>(text).ok();
                form.and_then(|form| Expression::decode(&form, model)).ok_or_else(declined)
            })
        };

        Ok(Program {
            command,
            budget,
            level,
            filter: MeteredFilter::parse(&command.filter, environment, level, model, budget)?,
            update: command.update.as_ref().map(|edit| edit.parse(environment, level, model, budget)).transpose()?,
            condition: extension.condition.as_ref().map(expression).transpose()?,
            columns: extension.columns.iter().map(expression).collect::<Result<_>>()?,
            measured: Cell::new(None),
        })
    }

    /// Whether a collation may change the result of a command without an extension.
    pub fn compares_strings(&self) -> bool {
        self.filter.filter().test.compares_strings() || self.update.as_ref().is_some_and(Update::compares_values)
    }

    pub fn matches(&self, document: &Bytes) -> Result<bool> {
        if replay::UPDATE_WORK.is_on(self.level) {
            self.budget.raise_limit(step_limit(document.len()));
        }
        let inputs = self.narrowed(document, || {
            let mut tested = FieldSet::EMPTY;
            self.filter.filter().test.add_inputs(&mut tested);
            self.condition.iter().map(Expression::inputs).chain([tested]).collect()
        })?;

        let shape = OnceCell::new();
        if !self.filter.matches_measuring(&inputs, &shape, self.budget).map_err(|_| declined())? {
            return Ok(false);
        }
        let shape = shape.get().filter(|_| matches!(inputs, Cow::Borrowed(_)));
        self.measured.set(shape.map(|shape| (document.clone(), *shape)));

        let Some(condition) = &self.condition else { return Ok(true) };

        let value = condition.evaluate_decoded(&inputs, self.budget).map_err(|_| declined())?;
        Ok(value.is_some_and(|value| &*value == b"true"))
    }

    fn narrowed<'d>(&self, document: &'d [u8], inputs: impl FnOnce() -> Vec<FieldSet>) -> Result<Cow<'d, [u8]>> {
        narrowed(document, inputs, Semantics::Level(self.level), self.budget).map_err(|_| declined())
    }

    /// The write for a matching document; `None` if it stays the same.
    pub fn change(&self, id: &DocumentId, old: &Bytes, time: UpdateTime) -> Result<Option<Action>> {
        let Some(update) = &self.update else { return Ok(Some(Action::Delete { id: id.clone() })) };
        let model = self.command.model;

        let measured = self.measured.take().filter(|(body, _)| body.as_ptr_range() == old.as_ptr_range());
        let shape = measured.map(|(_, shape)| shape);
        let json = self.checked(update.apply_measured(old, shape, self.filter.filter(), time, self.budget), old)?;
        if json == old {
            return Ok(None);
        }

        let document = if update.is_pipeline() {
            Document::parse_at_level(&json, model, self.level)
                .and_then(|new| new.with_id(id.clone()))
                .map_err(|_| declined())?
        } else {
            IdentifiedDocument { id: id.clone(), json }
        };
        Ok(Some(Action::updating(document, update.is_replacement(), model)))
    }

    /// The document to insert if nothing matches; `None` unless the command is an upsert.
    pub fn upserted(&self, time: UpdateTime) -> Result<Option<IdentifiedDocument>> {
        let (Some(update), Some(fresh)) = (&self.update, &self.command.upsert_id) else { return Ok(None) };

        let json = self.checked(update.upserted_within(self.filter.filter(), time, self.budget), b"")?;
        let document = Document::parse_at_level(&json, self.command.model, self.level)?;
        document.check_id_at(self.level)?;

        let document = document.with_own_id(|_| Ok(fresh.clone()));
        // Only the proposer may add the hint.
        document
            .map(Some)
            .map_err(|error| if self.command.extension.is_some() { declined() } else { without_id_hint(error) })
    }

    /// Declines a new version that the proposer may reject.
    fn checked(&self, new: Result<Vec<u8>>, old: &[u8]) -> Result<Bytes> {
        // The proposer has checked the keys of any other update. An upsert also takes names from the paths of its filter.
        let is_upsert = old.is_empty();
        if self.level >= feature::PRIVATE_KEYS
            && (is_upsert || self.update.as_ref().is_some_and(Update::computes_values))
            && new.as_ref().is_ok_and(|new| private_keys::check_added(new, old).is_err())
        {
            return Err(declined());
        }

        let Some(extension) = &self.command.extension else { return new.map(Bytes::from) };

        match new {
            Ok(new) if new.len() <= extension.max_bytes && zero_names::check_added(&new, old).is_ok() => Ok(new.into()),
            Err(error) if !self.update.as_ref().is_some_and(Update::is_pipeline) => Err(error),
            _ => Err(declined()),
        }
    }

    /// Declines unless the proposer will be able to compute the row of `RETURNING` from this document.
    pub fn check_columns(&self, document: &[u8]) -> Result<()> {
        for column in &self.columns {
            let inputs = self.narrowed(document, || vec![column.inputs()])?;
            column.evaluate_decoded(&inputs, self.budget).map_err(|_| declined())?;
        }
        Ok(())
    }
}
