//! Pipelines: documents that go through stages, as in MongoDB's aggregation.
//!
//! Each stage is an iterator over the one before it. Those that need all documents before the first answer (`$group`,
//! `$sort`, …) read them when the pipeline is started, and take what they hold from the request's budget; all others
//! stream. What a pipeline starts with, `$match` and then `$sort`, is asked of the collection, where indexes serve it.
//!
//! - `parse`: from JSON to stages
//! - `shape`: `$project $addFields $unset`, and whatever else puts a value into a document
//! - `group`, `accumulator`, `ranking`: `$group $bucket $sortByCount`
//! - `sort`: `$sort $sample`
//! - `unwind`, `lookup` with `bind` and `lookup_table`, `facet`, `union`: the stages of these names
//! - `memory`: what a stage holds

mod accumulator;
mod bind;
mod facet;
mod group;
mod lookup;
mod lookup_table;
mod memory;
#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod model;
mod parse;
mod ranking;
mod shape;
mod sort;
#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests;
mod union;
mod unwind;

use std::borrow::Cow;

use bytes::Bytes;

pub use bind::with_variables;
#[cfg(test)]
pub(crate) use {accumulator::reference as accumulators, parse::reference as stages};

use facet::Facet;
use group::Group;
use lookup::Lookup;
use memory::Held;
use shape::Shape;
use union::Union;
use unwind::Unwind;

use super::collections::Documents;
use super::{Budget, Collections};
use crate::document::ValueModel;
use crate::document::compose::ObjectWriter;
use crate::document::expression::Expression;
use crate::document::filter::{Filter, Test, quoted};
use crate::document::sort::Sort;
use crate::error::{Error, Result};

/// A pipeline, parsed.
#[derive(Debug, Clone)]
pub struct Pipeline {
    stages: Box<[Stage]>,
    model: ValueModel,
}

#[derive(Debug, Clone)]
struct Stage {
    /// Where it stands, with its name: `2.$group`.
    at: Box<str>,
    work: Work,
}

#[derive(Debug, Clone)]
enum Work {
    Match(Filter),
    Shape(Shape),
    /// `$replaceRoot`.
    Replace(Expression),
    Group(Group),
    /// `first`: how many of the documents the next stages want.
    Sort {
        sort: Sort,
        first: Option<usize>,
    },
    Sample {
        size: usize,
        seed: u64,
    },
    Limit(usize),
    Skip(usize),
    Unwind(Unwind),
    Lookup(Box<Lookup>),
    /// How many there are, under this name.
    Count(Box<str>),
    Facet(Facet),
    Union(Union),
}

/// What stages read from.
#[derive(Clone, Copy)]
struct Context<'a> {
    collections: &'a dyn Collections,
    budget: &'a Budget<'a>,
    model: ValueModel,
}

/// Starts the stages before one; where that is done again, the same documents come again.
type Input<'i, 'a> = &'i dyn Fn() -> Result<Documents<'a>>;

impl Pipeline {
    /// What the pipeline makes of a collection's documents, up to the first error.
    ///
    /// # Errors
    /// As [`Collections::find`]; `bad_request` where a value cannot be worked out, `too_large` where a stage needs too
    /// much memory, both with the stage as `at`; and what the budget says.
    pub fn run<'a>(
        &'a self,
        collection: &str,
        collections: &'a dyn Collections,
        budget: &'a Budget<'a>,
    ) -> Result<Documents<'a>> {
        let mut documents = Some(self.run_on(
            collection,
            Filter::all(self.model),
            Context { collections, budget, model: self.model },
        )?);
        Ok(Box::new(std::iter::from_fn(move || {
            let next = documents.as_mut()?.next();
            if !matches!(next, Some(Ok(_))) {
                documents = None;
            }
            next
        })))
    }

    /// Runs the pipeline on documents that are not stored, such as events. Other collections appear empty.
    ///
    /// # Errors
    /// Those of its stages.
    pub fn run_on_rows(&self, rows: &[Bytes], budget: &Budget<'_>) -> Result<Vec<Bytes>> {
        let collections = super::Sources(|_: &str| {
            Ok(std::rc::Rc::new(super::Held::new([], self.model)) as std::rc::Rc<dyn super::source::Source>)
        });
        let start = || Ok(Box::new(rows.iter().cloned().map(Ok)) as Documents<'_>);
        after(&self.stages, &start, Context { collections: &collections, budget, model: self.model })?.collect()
    }

    /// Applies a pipeline from [`Pipeline::parse_update`] to one document.
    ///
    /// # Errors
    /// `bad_request` if an expression cannot be evaluated, `too_large` if the result is.
    pub fn transform(&self, document: Bytes) -> Result<Bytes> {
        self.stages.iter().try_fold(document, |document, stage| match &stage.work {
            Work::Shape(shape) => shape.apply(&document, None, &stage.at),
            Work::Replace(expression) => stage.replaced(expression, &document),
            _ => Err(Error::internal(format!("{} cannot update a document", stage.at))),
        })
    }

    /// The same over the documents that pass `filter`.
    fn run_on<'a>(&'a self, collection: &str, mut filter: Filter, context: Context<'a>) -> Result<Documents<'a>> {
        let mut stages = &*self.stages;
        if let [Stage { work: Work::Match(own), .. }, rest @ ..] = stages {
            filter = both(filter, own.clone());
            stages = rest;
        }
        let (mut sort, mut most) = (&Sort::by_id(self.model), None);
        if let [Stage { work: Work::Sort { sort: own, first }, .. }, rest @ ..] = stages {
            (sort, most, stages) = (own, *first, rest);
        }
        let Context { collections, budget, .. } = context;
        let start = || match most {
            Some(first) => collections.find_first(collection, &filter, sort, first, budget),
            None => collections.find(collection, &filter, sort, budget),
        };
        after(stages, &start, context)
    }
}

/// The filter that both pass.
fn both(a: Filter, b: Filter) -> Filter {
    let model = a.model();
    match (a.is_all(), b.is_all()) {
        (true, _) => b,
        (_, true) => a,
        _ => Filter::new(Test::All(vec![a.test, b.test]), model),
    }
}

/// An error with the place where it came up, unless it says one itself.
fn placed(error: Error, at: &str) -> Error {
    if error.detail("at").is_some() {
        return error;
    }
    Error::new(error.code(), format!("{at}: {}", error.message())).with("at", at)
}

/// What comes out of stages; it recurses as deep as there are stages.
fn after<'a>(stages: &'a [Stage], start: Input<'_, 'a>, context: Context<'a>) -> Result<Documents<'a>> {
    match stages.split_last() {
        None => start(),
        Some((last, before)) => last.run(&|| after(before, start, context), context),
    }
}

impl Stage {
    fn run<'a>(&'a self, input: Input<'_, 'a>, context: Context<'a>) -> Result<Documents<'a>> {
        let held = || Held::new(context.budget, &self.at);
        Ok(match &self.work {
            Work::Match(filter) => Box::new(input()?.filter_map(|document| match document {
                Ok(document) => match filter.matches(&document) {
                    Ok(passes) => passes.then_some(Ok(document)),
                    Err(error) => Some(Err(error)),
                },
                error => Some(error),
            })),
            Work::Shape(shape) => Box::new(input()?.map(|document| shape.apply(&document?, None, &self.at))),
            Work::Replace(expression) => Box::new(input()?.map(|document| self.replaced(expression, &document?))),
            Work::Group(group) => group.run(input()?, held())?,
            Work::Sort { sort, first } => sort::by_values(sort, input()?, *first, held())?,
            Work::Sample { size, seed } => sort::at_random(*seed, input()?, *size, held())?,
            Work::Limit(count) => Box::new(input()?.take(*count)),
            Work::Skip(count) => {
                let mut left = *count;
                Box::new(input()?.filter(move |document| {
                    let is_skipped = left > 0 && document.is_ok();
                    left -= usize::from(is_skipped);
                    !is_skipped
                }))
            }
            Work::Unwind(unwind) => unwind.run(input()?, context, &self.at),
            Work::Lookup(lookup) => lookup.run(input()?, context, held()),
            Work::Count(name) => {
                let count = input()?.try_fold(0u64, |count, document| document.map(|_| count + 1))?;
                let mut out = Vec::new();
                let mut object = ObjectWriter::new(&mut out);
                object.key(name).extend_from_slice(count.to_string().as_bytes());
                object.end();
                // As in MongoDB: of no documents there is no count.
                Box::new((count > 0).then(|| Ok(out.into())).into_iter())
            }
            Work::Union(union) => union.run(input()?, context),
            Work::Facet(facet) => facet.run(input, context, held())?,
        })
    }

    fn replaced(&self, expression: &Expression, document: &Bytes) -> Result<Bytes> {
        match expression.evaluate(document)? {
            // Not a part of the document: that would keep all of it.
            Some(Cow::Borrowed(object)) if expression.model().value(object).is_object() => {
                Ok(Bytes::copy_from_slice(object))
            }
            Some(Cow::Owned(object)) if expression.model().value(&object).is_object() => Ok(object.into()),
            other => {
                let found = other.map_or_else(|| "missing".to_owned(), |value| quoted(&value));
                Err(Error::bad_request(format!("the new document would be {found}, which is not an object"))
                    .with("at", &*self.at))
            }
        }
    }
}
