//! MongoDB-style updates: operators that change a document at given paths, or a replacement document.
//!
//! Updates work on raw JSON. Untouched fields keep their bytes and their position, and new fields are appended. The same
//! update, document and time always produce the same bytes, so each replica can apply an update independently.
//!
//! - `parse`: converts JSON to a tree of changes
//! - `apply`: computes the new document
//! - `computed`: assignments whose values are expressions; `collate`: collations
//! - `pipeline`: stages that compute the new document; `metered`: evaluation against a step budget; `cost`: its prices
//! - `footprint`: the fields on which an update in a transaction depends
//! - `arrays`: the operators on arrays; `time`: the value of `$currentDate`
//! - `positional`: `$`, `$[]` and `$[name]` in paths; `changes`: the tree of paths
//! - `patch`: JSON merge patches; [`difference`]: the fields that an update changed

mod apply;
mod arrays;
mod changes;
mod collate;
mod computed;
mod cost;
pub mod difference;
mod footprint;
mod metered;
mod parse;
pub(super) mod patch;
mod pipeline;
mod positional;
#[cfg(test)]
mod tests;
mod time;

use std::borrow::Cow;
use std::cell::Cell;
use std::collections::BTreeMap;

use smol_str::SmolStr;

#[cfg(test)]
pub(crate) use parse::reference;

use apply::Context;
use arrays::{Addition, Push, Removal};
use cost::Meter;
pub(super) use parse::reject_operator;
pub use pipeline::UpdatePipeline;
use positional::ArrayFilters;
pub use time::UpdateTime;

use super::body::with_id_first;
use super::budget::steps::Shape;
use super::date::literal;
use super::expression::Expression;
use super::filter::position::Positions;
use super::filter::{Condition, DateCondition, Filter, Operand, Test, quoted};
use super::model::caused_by;
use super::number::numeric::Numeric;
use super::parsing::semantics::Semantics;
use super::path::{Path, is_dollar_field};
use super::value::compose;
use crate::document::{Collation, Value, ValueModel};
use crate::error::{Error, Result, ValueFault};

/// Paths of one operator, and values of one `$each`. Parsed, each takes far more memory than its text.
const MAX_OPERANDS: usize = 100_000;

/// An update, parsed.
#[derive(Debug, Clone)]
pub struct Update {
    form: Form,
    /// The expressions of [`Action::Computed`], with their paths.
    assignments: Vec<(Path, Expression)>,
    array_filters: ArrayFilters,
    collation: Collation,
    /// The length of the update and its array filters, as a measure of the work for one array element.
    bytes: usize,
    /// The part of `bytes` in operands that are only copied.
    copied_bytes: usize,
    /// An upper bound of the nesting in its operands, if it stores only literals and numbers.
    operand_depth: Option<u64>,
    /// Whether all of its operators are among those that `apply` evaluates.
    has_replicated_operators: bool,
    model: ValueModel,
    semantics: Semantics,
}

#[derive(Debug, Clone)]
enum Form {
    /// A replacement document, which may lack `_id`.
    Replacement(Box<[u8]>),
    Changes(Changes),
    Pipeline(UpdatePipeline),
}

/// The changes to the members of one object, or to the elements of one array.
#[derive(Debug, Clone, Default)]
struct Changes {
    /// The changes by name, in the order of the request.
    list: Vec<(SmolStr, Change)>,
    /// The positions in `list` after the first few, which are searched directly.
    places: BTreeMap<SmolStr, usize>,
    /// The path of the array, if one of the names is positional.
    array: Option<Box<str>>,
}

#[derive(Debug, Clone)]
enum Change {
    Inside(Changes),
    /// An action on the value itself. `at` is the position of the operator, for errors.
    Here {
        at: SmolStr,
        action: Action,
    },
}

#[derive(Debug, Clone)]
enum Action {
    Set(Box<[u8]>),
    /// Sets the value of the assignment at this position.
    Computed(usize),
    SetOnInsert(Box<[u8]>),
    Unset,
    /// `$bit`: each operation in turn.
    Bits(Vec<(BitOperation, Numeric)>),
    Increase {
        by: Numeric,
        written: Box<[u8]>,
    },
    Multiply {
        by: Numeric,
    },
    /// `$min`: stores the operand if the field is missing or greater.
    Least(Limit),
    /// `$max`: stores the operand if the field is missing or less.
    Greatest(Limit),
    /// The source of a `$rename`.
    MovedAway,
    /// The target of a `$rename` from this path.
    MovedFrom(Path),
    /// `$currentDate`: stores the time of the update, as a date or, with `in_ms`, as a timestamp.
    Now {
        in_ms: bool,
    },
    Push(Push),
    AddToSet(Addition),
    Pull(Removal),
    Pop {
        first: bool,
    },
}

type BitOperation = fn(i64, i64) -> i64;

/// A buffer for the next version of a container, with room to grow without being moved.
fn buffer_for(old: &[u8]) -> Vec<u8> {
    Vec::with_capacity(old.len() + old.len() / 64 + 64)
}

/// The effect of a change on one value.
enum Outcome<'a> {
    Kept,
    Removed,
    Set(Cow<'a, [u8]>),
}

/// The operand of `$min` or `$max`.
#[derive(Debug, Clone)]
struct Limit {
    /// The value to store.
    value: Box<[u8]>,
    /// Whether it was written with a date literal, and therefore compares as an instant.
    has_date: bool,
}

impl Limit {
    /// The order of the operand relative to the stored value.
    fn compare(&self, stored: Value<'_>, collation: &Collation) -> std::cmp::Ordering {
        let model = stored.model();
        let own = model.value(&self.value);
        if self.has_date {
            model.value(&literal::canonical(own)).compare(model.value(&literal::canonical(stored)))
        } else {
            collation.compare(own, stored)
        }
    }
}

impl Update {
    /// Applies the update to a document, which is checked, compact JSON. `now_ms` is in milliseconds since 1970.
    ///
    /// # Errors
    /// `bad_request` if an operator cannot be applied to the document, or if the update changes `_id`.
    pub fn apply(&self, document: &[u8], now_ms: u64) -> Result<Vec<u8>> {
        self.apply_matched(document, &Filter::all(self.model), UpdateTime::of_ms(now_ms))
    }

    /// Like [`Update::apply`] for a document that `filter` selected. The filter determines the element for the operator `$`.
    pub fn apply_matched(&self, document: &[u8], filter: &Filter, time: UpdateTime) -> Result<Vec<u8>> {
        self.applied(document, filter, time, false)
    }

    /// The update as `apply` evaluates it at a feature level.
    #[must_use]
    pub fn at_level(self, level: u64) -> Update {
        Update { semantics: Semantics::Level(level), ..self }
    }

    /// Whether it is a whole new document.
    pub fn is_replacement(&self) -> bool {
        matches!(self.form, Form::Replacement(_))
    }

    /// Whether `apply` may evaluate its operators and array filters. A pipeline qualifies if it parses at the level.
    pub fn is_replicable(&self) -> bool {
        self.has_replicated_operators && self.array_filters.is_replicable()
    }

    /// An upper estimate of the steps that applying it to a document of this shape takes. From
    /// [`crate::replay::UPDATE_WORK`] on, operators are charged as they run instead.
    pub fn steps(&self, document: Shape) -> u64 {
        let per_pass = document.scan() * (1 + document.depth) + 64 * document.values;
        let changes = per_pass.saturating_mul(1 + self.bytes as u64 / 64).saturating_add(16 * self.bytes as u64);
        changes.saturating_add(self.assignment_steps(document))
    }

    /// An upper estimate of the steps to compute the assigned values from a document of this shape.
    fn assignment_steps(&self, document: Shape) -> u64 {
        // A value is copied once for each name of its path.
        let assignment =
            |(path, value): &(Path, Expression)| value.steps(document).saturating_mul(path.names().len() as u64);
        self.assignments.iter().map(assignment).fold(0, u64::saturating_add)
    }

    /// The length of its paths and of the operands that it does more with than copying.
    fn evaluated_bytes(&self) -> usize {
        self.bytes.saturating_sub(self.copied_bytes)
    }

    /// The update that replaces a document by this checked, compact object and keeps its `_id`.
    pub fn replacement(json: Value<'_>) -> Update {
        Update::of(Form::Replacement(json.into()), json.model())
    }

    /// The update that replaces a document by the result of a pipeline.
    pub fn pipeline(pipeline: UpdatePipeline, model: ValueModel) -> Update {
        Update::of(Form::Pipeline(pipeline), model)
    }

    /// Whether it is a pipeline.
    pub fn is_pipeline(&self) -> bool {
        matches!(self.form, Form::Pipeline(_))
    }

    /// Whether it stores the values of expressions, whose field names its text does not show.
    pub fn computes_values(&self) -> bool {
        self.is_pipeline() || !self.assignments.is_empty()
    }

    /// The value of `$$NOW` in its pipeline, if that uses it.
    pub fn now_ms(&self) -> Option<u64> {
        match &self.form {
            Form::Pipeline(pipeline) => pipeline.now_ms,
            Form::Replacement(_) | Form::Changes(_) => None,
        }
    }

    fn of(form: Form, model: ValueModel) -> Update {
        Update {
            form,
            assignments: Vec::new(),
            array_filters: ArrayFilters::default(),
            collation: Collation::default(),
            bytes: 0,
            copied_bytes: 0,
            operand_depth: None,
            has_replicated_operators: true,
            semantics: Semantics::Latest,
            model,
        }
    }

    /// Builds the document that an upsert inserts if nothing matches `filter`, by applying the update to the filter's
    /// equalities. The result has an `_id` only if the filter or the update specifies one.
    ///
    /// # Errors
    /// As [`Update::apply`], and if the paths of two equalities conflict.
    pub fn upserted(&self, filter: &Filter, time: UpdateTime) -> Result<Vec<u8>> {
        self.applied(&self.seed(filter, time)?, &Filter::all(self.model), time, true)
    }

    /// The document from which an upsert starts: the equalities of its filter.
    fn seed(&self, filter: &Filter, time: UpdateTime) -> Result<Vec<u8>> {
        let mut fixed = Vec::new();
        equalities(&filter.test, &mut fixed);
        // The id comes first.
        fixed.sort_by_key(|(path, _)| !path.is_id());
        if let Form::Replacement(_) = &self.form {
            fixed.retain(|(path, _)| path.is_id());
        }
        let mut changes = Changes::default();
        for (path, value) in fixed {
            changes.insert(path.text(), "filter", Action::Set(value.bytes().into()), self.model)?;
        }
        let seed = Update { semantics: self.semantics, ..Update::of(Form::Changes(changes), self.model) };
        seed.applied(b"{}", &Filter::all(self.model), time, true)
    }

    /// Stores the result of a pipeline under the rules of a replacement.
    fn replaced(&self, old: &[u8], new: &[u8]) -> Result<Vec<u8>> {
        Update { semantics: self.semantics, ..Update::replacement(self.model.value(new)) }.apply(old, 0)
    }

    fn applied(&self, document: &[u8], filter: &Filter, time: UpdateTime, is_insert: bool) -> Result<Vec<u8>> {
        let after = self.changed(document, filter, time, is_insert, Meter::OFF)?;
        compose::check_depth(&after)?;

        if self.model.is_bson()
            && self.is_replacement()
            && let Some(id) = self.model.value(document).member("_id")
        {
            return Ok(with_id_first(&id, &after));
        }
        Ok(after)
    }

    /// The new document, whose depth has not been checked.
    fn changed(
        &self,
        document: &[u8],
        filter: &Filter,
        time: UpdateTime,
        is_insert: bool,
        meter: Meter<'_>,
    ) -> Result<Vec<u8>> {
        let document = self.model.value(document);
        let id = document.member("_id");
        let after = match &self.form {
            Form::Replacement(json) => match id {
                Some(id) if self.model.value(json).member("_id").is_none() => with_id_first(&id, json),
                _ => json.to_vec(),
            },
            Form::Pipeline(pipeline) => return self.replaced(&document, &pipeline.run(&document, None)?),
            Form::Changes(changes) => {
                let (padding, work, growth) = (&Cell::new(0), &Cell::new(0), &Cell::new(0));
                let inputs = self.assignment_inputs(document.bytes(), meter)?;
                let computed = &self.computed_values(&inputs)?;
                let positions = &Positions::new(filter, document, self.semantics);
                let context = Context {
                    update: self,
                    document,
                    computed,
                    positions,
                    time,
                    is_insert,
                    is_in_array: false,
                    padding,
                    work,
                    growth,
                    meter,
                };
                let after = changes.of_object(document, context)?.unwrap_or_else(|| document.to_vec());
                if !is_insert && changes.list.iter().any(|(name, _)| is_insert_only(name)) {
                    check_insert_only(document, self.model.value(&after))?;
                }
                after
            }
        };
        let new_id = self.model.value(&after).member("_id");
        if id.is_some_and(|id| !new_id.is_some_and(|new_id| id.equals(new_id))) {
            let new = new_id.map_or_else(|| "nothing".to_owned(), quoted);
            let message = format!(
                "the update changes _id from {} to {new}: save the document under the other id instead",
                quoted(id.as_deref().unwrap_or_default())
            );
            return Err(caused_by(
                Error::bad_request(message).with_location("_id"),
                ValueFault::ImmutableField,
                self.model,
            ));
        }
        Ok(after)
    }
}

/// As in MongoDB, only an upsert that inserts may set a top-level name that begins with `$`.
fn is_insert_only(name: &str) -> bool {
    is_dollar_field(name) && !super::extended::is_dbref_field(name)
}

/// Fails if an update has added or changed such a field.
fn check_insert_only(before: Value<'_>, after: Value<'_>) -> Result<()> {
    let old: BTreeMap<_, _> = before.members().map(|(name, value)| (name, value.bytes())).collect();
    let changed = after.members().find(|(name, value)| is_insert_only(name) && old.get(name) != Some(&value.bytes()));
    let Some((name, _)) = changed else { return Ok(()) };
    let message = format!("an update cannot set the top-level field {}: use a pipeline with $setField", quoted(&*name));
    Err(caused_by(Error::bad_request(message), ValueFault::DollarField, after.model()))
}

/// Collects the paths for which a test allows only one value, with that value.
fn equalities<'a>(test: &'a Test, found: &mut Vec<(&'a Path, Operand)>) {
    match test {
        Test::All(tests) => tests.iter().for_each(|test| equalities(test, found)),
        Test::Any(tests) if tests.len() == 1 => tests.iter().for_each(|test| equalities(test, found)),
        Test::At(path, condition) => {
            let Some(only) = only_value(condition) else { return };
            if !found.iter().any(|(known, value)| *known == path && value.value().equals(only.value())) {
                found.push((path, only));
            }
        }
        Test::Any(_) | Test::Not(_) | Test::Expression(_) | Test::Schema(_) | Test::Search(_) => {}
    }
}

fn only_value(condition: &Condition) -> Option<Operand> {
    match condition {
        Condition::Equal(operand) => Some(operand.clone()),
        Condition::In(operands) if operands.len() == 1 => operands.first().cloned(),
        Condition::Date(DateCondition::In(set)) if set.plain.is_empty() && set.dated.len() == 1 => {
            let written = set.written.first()?.value();
            literal::stored(written).ok().map(|stored| Operand::new(written.model().value(&stored)))
        }
        Condition::All(conditions) => {
            let mut values = conditions.iter().filter_map(only_value);
            values.next().filter(|first| values.all(|other| first.value().equals(other.value())))
        }
        _ => None,
    }
}
