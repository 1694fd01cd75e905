//! Uncorrelated subqueries. Each runs once, before its statement, and is replaced by its result.

use super::Select;
use crate::dialect::scalar::{Constants, Scalar, Test};
use crate::dialect::text::Place;
use crate::document::filter::{self, Condition, Filter};
use crate::document::names::CollectionName;
use crate::document::path::Path;
use crate::document::{ValueModel, numeric_id};
use crate::error::{Error, Result};
use crate::query::Budget;
use crate::query::exec::{self, Executor};

/// Memory for one value in addition to its text.
const VALUE_BYTES: usize = 32;
/// Each value is in the condition, in the filter derived from it, and in the plan.
const COPIES: usize = 3;

/// The subqueries of a statement, by the number in [`Test::Subquery`].
#[derive(Debug, Clone, Default)]
pub(in crate::dialect) struct Subqueries(pub Vec<Subquery>);

#[derive(Debug, Clone)]
pub(in crate::dialect) struct Subquery {
    pub select: Select,
    /// Whether only the existence of a row matters.
    pub is_exists: bool,
    /// Whether its column is `_id`, which a number may stand for.
    pub returns_ids: bool,
    /// Fields that it names without a collection.
    pub unqualified: Vec<(Path, Place)>,
    /// The collections of the enclosing statements.
    pub outer: Vec<CollectionName>,
}

impl Subqueries {
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Runs the subqueries and puts their results into `scalars`.
    pub fn resolve<'s>(
        &self,
        scalars: impl IntoIterator<Item = &'s mut Scalar>,
        executor: &Executor,
        model: ValueModel,
    ) -> Result<()> {
        let results = self.0.iter().map(|subquery| subquery.run(executor)).collect::<Result<Vec<_>>>()?;
        scalars.into_iter().try_for_each(|scalar| substitute(scalar, &results, &executor.budget, model))
    }
}

impl Subquery {
    /// The values of its column. For `EXISTS`, a NULL if there is a row.
    fn run(&self, executor: &Executor) -> Result<Constants> {
        self.check_uncorrelated(executor)?;
        let (budget, plan) = (&executor.budget, self.select.plan(executor)?);
        let mut rows = exec::run(plan, executor)?;
        if self.is_exists {
            return Ok(Constants { values: Vec::new(), has_null: rows.next().transpose()?.is_some() });
        }
        let mut values = Vec::new();
        for row in rows {
            let row = row?;
            let found = self
                .select
                .model
                .value(&row)
                .members()
                .next()
                .map(|(_, value)| value)
                .filter(|value| *value != b"null");
            let number = found.filter(|_| self.returns_ids).and_then(numeric_id::number);
            for value in std::iter::once(found).chain(number.map(Some)) {
                charge(budget, value.map_or(0, |value| value.len()) + VALUE_BYTES)?;
                values.push(value.map(Box::from));
            }
        }
        Ok(Constants::new(values, self.select.model))
    }

    /// In SQL, a column that the inner table lacks belongs to the outer one. Without a schema, only the documents show that.
    fn check_uncorrelated(&self, executor: &Executor) -> Result<()> {
        let Some(inner) = self.select.sources.first().map(|source| &source.collection) else { return Ok(()) };
        let exists = |collection: &CollectionName, filter: &Filter| executor.exists(collection.as_str(), filter, None);
        for (path, place) in &self.unqualified {
            let has_field = Filter::new(filter::Test::At(path.clone(), Condition::Exists(true)), self.select.model);
            if exists(inner, &has_field)? || !exists(inner, &Filter::all(self.select.model))? {
                continue;
            }
            for outer in &self.outer {
                if exists(outer, &has_field)? {
                    return Err(place.error(format!(
                        "{path} is a field of {outer} but of no document in {inner}, and correlated subqueries are not \
                         supported: use JOIN, or qualify the field with its collection"
                    )));
                }
            }
        }
        Ok(())
    }
}

fn charge(budget: &Budget, bytes: usize) -> Result<()> {
    budget.take(bytes, "the result of a subquery")
}

/// Recursion is limited by the depth of expressions, which the binder checks.
fn substitute(scalar: &mut Scalar, results: &[Constants], budget: &Budget, model: ValueModel) -> Result<()> {
    scalar.operands_mut().iter_mut().try_for_each(|operand| substitute(operand, results, budget, model))?;
    let Scalar::Test(Test::Subquery(number), operands) = scalar else { return Ok(()) };
    let result = results.get(*number).ok_or_else(|| Error::internal("a subquery has no result"))?;
    let has_rows = result.has_null || !result.values.is_empty();
    *scalar = match operands.pop() {
        Some(operand) if has_rows => {
            charge(budget, COPIES * result.values.iter().map(|value| value.len() + VALUE_BYTES).sum::<usize>())?;
            let mut constants = result.clone();
            if operand.is_id() {
                let ids = Constants::new(
                    result.values.iter().map(|value| Some(numeric_id::of(model.value(value)).into())).collect(),
                    model,
                );
                constants.values = ids.values;
            }
            Scalar::Test(Test::In(constants), vec![operand])
        }
        // Nothing is in an empty result, not even NULL.
        _ => Scalar::literal(has_rows.to_string().into_bytes()),
    };
    Ok(())
}
