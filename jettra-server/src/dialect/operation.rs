//! The operations that every entry point parses its requests into.

use std::borrow::Cow;
use std::sync::Arc;

use bytes::Bytes;

use super::change::Change;
use super::checks::Checks;
use super::data_type::{DataType, ResultColumn, result_columns};
use super::insert::InsertSelect;
use super::scalar::Scalar;
use super::scalar::superset::superset;
use super::select::{Select, Subqueries};
use crate::document::expression::Expression;
use crate::document::filter::Filter;
use crate::document::index::IndexDefinition;
use crate::document::index::pattern::KeyPattern;
use crate::document::json::push_string;
use crate::document::names::CollectionName;
use crate::document::path::Path;
use crate::document::path::set::PathSet;
use crate::document::sort::Sort;
use crate::document::value::compose::ObjectWriter;
use crate::document::{Collate, Collation, ValueModel};
use crate::error::{Error, Result};
use crate::query::Budget;
use crate::query::exec::Executor;
pub use crate::query::logical::IndexChoice;
use crate::query::logical::{Column, FindProjection, Input, Output, Pipeline, Plan, Scan};
use crate::state::Image;

/// A query or a write, checked as far as it can be without the documents. JSON in it is compact and checked.
#[derive(Debug, Clone)]
pub enum Operation<'a> {
    /// A query that returns rows: SQL's `SELECT` or JQL's `FIND`.
    Select(Box<Select>),
    /// The plan and the work of a query, or of the search of a write. Nothing is written.
    Explain(Box<Statement>),
    /// A query that returns documents: `db.c.find()` or `findOne()`.
    Find(Box<Find>),
    /// Counts the matching documents.
    Count(Scan),
    /// The distinct values at a path. An array contributes each of its elements.
    Distinct {
        scan: Scan,
        path: Path,
    },
    /// The results of a pipeline.
    Aggregate {
        scan: Scan,
        pipeline: Pipeline,
    },
    /// Inserts one or more documents, which may lack an `_id`.
    Insert {
        collection: CollectionName,
        documents: Vec<Vec<u8>>,
    },
    /// Documents that replace those with the same `_id`, or else are inserted.
    Replace {
        collection: CollectionName,
        documents: Vec<Vec<u8>>,
    },
    /// Inserts or replaces a document for each row of a query.
    InsertSelect(Box<InsertSelect>),
    /// An insert, replace, update or delete whose result is a row for each affected document.
    Returning(Box<Operation<'a>>, Returning),
    /// Changes or deletes the first matching document, or all of them.
    Modify {
        collection: CollectionName,
        modification: Box<Modification>,
    },
    /// Changes or deletes one document, and returns one version of it.
    FindAndModify {
        collection: CollectionName,
        modification: Box<Modification>,
        image: Image,
        fields: FindProjection,
    },
    /// Writes that are applied one after the other, each atomically.
    Bulk {
        collection: CollectionName,
        operations: BulkOperations<'a>,
        /// Whether the first error ends the statement.
        is_ordered: bool,
        /// Whether a write to more documents than fit into one command takes several instead of failing.
        may_split: bool,
    },
    CreateIndex {
        collection: CollectionName,
        index: Index,
    },
    /// Several indexes, created one after the other.
    CreateIndexes {
        collection: CollectionName,
        indexes: Vec<Index>,
    },
    ListIndexes {
        collection: CollectionName,
    },
    DropIndex {
        collection: CollectionName,
        index: IndexChoice,
    },
    DropCollection {
        collection: CollectionName,
    },
    ChangeCollection {
        collection: CollectionName,
        change: CollectionChange,
    },
    /// The name, type and options of the collections that match.
    ListCollections(Filter),
    ListCollectionNames,
}

/// What happens to a collection. Options are JSON.
#[derive(Debug, Clone)]
pub enum CollectionChange {
    Create(Vec<u8>),
    Alter(Vec<u8>),
    Rename { to: CollectionName, drops_target: bool },
}

/// An operation in SQL, JQL or mongosh text, which is parsed as a whole.
pub type Statement = Operation<'static>;

impl Operation<'_> {
    /// An update, or without a change a delete, that takes the documents in the order of their ids.
    pub(super) fn modify(
        collection: CollectionName,
        condition: Condition,
        change: Option<Change>,
        is_many: bool,
    ) -> Self {
        let sort = Sort::by_id(condition.filter.model());
        let modification = Box::new(Modification { condition, change, is_many, is_upsert: false, sort });
        Operation::Modify { collection, modification }
    }

    /// A pipeline on a whole collection.
    pub fn aggregate(collection: &CollectionName, pipeline: Pipeline) -> Self {
        Operation::Aggregate { scan: Scan::new(collection.as_str(), Filter::all(pipeline.model)), pipeline }
    }

    /// The columns of a `SELECT` or `RETURNING`, unless they depend on the documents.
    pub fn columns(&self) -> Option<Vec<ResultColumn>> {
        match self {
            Operation::Select(select) => select.columns(),
            Operation::Returning(_, returning) => Some(result_columns(returning.output.names()?, &returning.types)),
            _ => None,
        }
    }

    /// Sets the collation of a query, or of a write with one filter.
    #[must_use]
    pub fn with_collation(mut self, collation: Option<Collation>) -> Self {
        match &mut self {
            Operation::Find(find) => find.scan.collation = collation,
            Operation::Count(scan) | Operation::Distinct { scan, .. } | Operation::Aggregate { scan, .. } => {
                scan.collation = collation
            }
            Operation::Modify { modification, .. } | Operation::FindAndModify { modification, .. } => {
                modification.condition.collation = collation
            }
            _ => debug_assert!(false, "the operation has no collation"),
        }
        self
    }

    /// The plan of a find, a distinct or a pipeline, which does not depend on the data.
    ///
    /// # Errors
    /// `internal` for another operation.
    pub fn into_plan(self) -> Result<Plan> {
        match self {
            Operation::Find(find) => Ok(Plan::find(find.scan, find.fields)),
            Operation::Distinct { scan, path } => Ok(Plan::distinct(scan, path)),
            Operation::Aggregate { scan, pipeline } => Ok(Plan { input: Input::Scan(scan), pipeline }),
            _ => Err(Error::internal("the operation has no plan")),
        }
    }

    /// Whether it searches a collection, and so may be the operand of [`Operation::Explain`].
    pub(super) fn is_explainable(&self) -> bool {
        match self {
            Operation::Select(_)
            | Operation::Find(_)
            | Operation::Count(_)
            | Operation::Distinct { .. }
            | Operation::Aggregate { .. }
            | Operation::Modify { .. }
            | Operation::FindAndModify { .. } => true,
            Operation::Returning(operation, _) => operation.is_explainable(),
            _ => false,
        }
    }

    /// Whether the operation requires write permission.
    pub fn writes(&self) -> bool {
        match self {
            Operation::Select(_)
            | Operation::Explain(_)
            | Operation::Find(_)
            | Operation::Count(_)
            | Operation::Distinct { .. }
            | Operation::ListIndexes { .. }
            | Operation::ListCollectionNames
            | Operation::ListCollections(_) => false,
            Operation::Aggregate { pipeline, .. } => pipeline.target.is_some(),
            Operation::Insert { .. }
            | Operation::InsertSelect(_)
            | Operation::Replace { .. }
            | Operation::Returning(..)
            | Operation::FindAndModify { .. }
            | Operation::Bulk { .. }
            | Operation::CreateIndexes { .. }
            | Operation::Modify { .. }
            | Operation::CreateIndex { .. }
            | Operation::DropIndex { .. }
            | Operation::ChangeCollection { .. }
            | Operation::DropCollection { .. } => true,
        }
    }
}

/// `db.c.find(filter, fields).sort().skip().limit()`
#[derive(Debug, Clone)]
pub struct Find {
    pub scan: Scan,
    pub fields: FindProjection,
    /// Whether this is `findOne()`, which returns a single document or null.
    pub is_one: bool,
}

/// An update, replacement, upsert or delete.
#[derive(Debug, Clone)]
pub struct Modification {
    pub condition: Condition,
    /// `None` deletes the documents.
    pub change: Option<Change>,
    pub is_many: bool,
    pub is_upsert: bool,
    /// Decides which document is the first.
    pub sort: Sort,
}

impl Modification {
    /// The condition as it is evaluated, with its collation and the results of its subqueries.
    ///
    /// # Errors
    /// Those of the subqueries.
    pub fn prepared_condition(&self, collection: &CollectionName, executor: &Executor) -> Result<Cow<'_, Condition>> {
        let mut condition = match self.condition.has_subqueries() {
            true => Cow::Owned(self.condition.resolved(collection, executor)?),
            false => Cow::Borrowed(&self.condition),
        };
        let collation = self.collation(|| executor.default_collation(collection.as_str()));
        if !collation.is_simple() {
            condition.to_mut().collate(&collation);
        }
        Ok(condition)
    }

    /// Its own collation, or else the collection's.
    pub fn collation(&self, default: impl FnOnce() -> Collation) -> Collation {
        self.condition.collation.clone().unwrap_or_else(default)
    }

    /// The scan that finds the documents. `condition` is this one's, with its subqueries resolved.
    pub fn scan(&self, collection: &CollectionName, condition: &Condition) -> Scan {
        let sort = self.sort.clone();
        Scan {
            // A split update continues after a cursor, which has no distance and no position in a capped collection.
            sort: if self.is_many { sort.like_ties() } else { sort },
            // A limit keeps a sort from holding all matches. It is correct only if the filter alone decides.
            limit: (!self.sort.parts.is_empty() && !self.is_many && condition.is_plain()).then_some(1),
            goal: (!self.is_many).then_some(1),
            hint: self.condition.hint.clone().map(IndexChoice::Name),
            is_hint_optional: true,
            collation: self.condition.collation.clone(),
            ..Scan::new(collection.as_str(), condition.filter.clone())
        }
    }
}

/// The measures of a request that determine the cost of parsing it.
#[derive(Debug, Clone, Copy, Default)]
pub struct ParseCost {
    pub bytes: usize,
    pub patterns: usize,
}

/// The operations of a bulk write. Each is parsed in its turn, so only one filter is in memory at a time.
#[derive(Clone)]
pub struct BulkOperations<'a> {
    /// One for each operation.
    pub costs: Vec<ParseCost>,
    /// Set if the protocol reports only this code of each error after the first [`Self::MAX_DESCRIBED_ERRORS`].
    pub brief_code: Option<fn(&Error) -> i32>,
    /// Parses the operation at a position.
    pub parse: Arc<dyn Fn(usize) -> Result<BulkOperation> + Send + Sync + 'a>,
}

impl BulkOperations<'_> {
    pub const MAX_DESCRIBED_ERRORS: usize = 1_000;
}

impl From<Vec<BulkOperation>> for BulkOperations<'_> {
    fn from(parsed: Vec<BulkOperation>) -> Self {
        BulkOperations {
            costs: vec![ParseCost::default(); parsed.len()],
            brief_code: None,
            parse: Arc::new(move |n| Ok(parsed[n].clone())),
        }
    }
}

impl std::fmt::Debug for BulkOperations<'_> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{} operations", self.costs.len())
    }
}

/// One operation of a bulk write.
#[derive(Debug, Clone)]
pub enum BulkOperation {
    Insert {
        json: Bytes,
        /// The bytes by which generated values have lengthened the document. A retry generates others.
        generated_bytes: usize,
    },
    Modify(Box<Modification>),
}

/// Selects the documents that a statement applies to.
#[derive(Debug, Clone)]
pub struct Condition {
    filter: Filter,
    /// The SQL condition, of which `filter` matches a superset. `None` if the filter itself is exact.
    exact: Option<Scalar>,
    /// `exact`, ready for evaluation.
    lowered: Option<Box<Expression>>,
    pub(super) subqueries: Subqueries,
    /// The checks of the whole statement, if it is SQL.
    pub checks: Checks,
    /// The name of the index to search, if it can serve the filter.
    pub hint: Option<String>,
    /// The collation of the whole statement; `None` for the collection's default.
    pub collation: Option<Collation>,
}

impl Collate for Condition {
    fn collate(&mut self, collation: &Collation) {
        self.filter.collate(collation);
        self.lowered.iter_mut().for_each(|condition| condition.collate(collation));
    }
}

impl Condition {
    pub(super) fn exact(filter: Filter, exact: Scalar) -> Condition {
        let lowered = Some(Box::new(exact.lower(filter.model())));
        Condition { exact: Some(exact), lowered, ..Condition::from(filter) }
    }

    /// Whether the condition reads collections itself, and therefore needs [`Condition::resolved`].
    pub fn has_subqueries(&self) -> bool {
        !self.subqueries.is_empty()
    }

    /// The condition with the results of its subqueries in their place.
    pub fn resolved(&self, collection: &CollectionName, executor: &Executor) -> Result<Condition> {
        let Some(mut exact) = self.exact.clone() else { return Ok(self.clone()) };
        self.subqueries.resolve(&mut exact, collection, executor, self.filter.model())?;
        Ok(Condition::exact(superset(&exact, 0, self.filter.model()), exact))
    }

    /// The `WHERE` clause before it is lowered, if the condition is SQL.
    pub(super) fn sql(&self) -> Option<&Scalar> {
        self.exact.as_ref()
    }

    /// The `WHERE` clause, if the condition is SQL.
    pub fn sql_expression(&self) -> Option<&Expression> {
        self.lowered.as_deref()
    }

    /// A filter that matches every selected document, and possibly others. It drives index selection and, in an upsert,
    /// provides the initial fields of the new document.
    pub fn filter(&self) -> &Filter {
        &self.filter
    }

    /// The `WHERE` clause with `?` in place of each value, if the condition is SQL.
    pub fn redacted_sql(&self) -> Option<String> {
        self.exact.as_ref().map(|exact| format!("WHERE {}", exact.redacted(&[])))
    }

    /// Whether the filter alone determines the selected documents.
    pub fn is_plain(&self) -> bool {
        self.exact.is_none()
    }

    /// The filter, if it selects exactly the documents that are meant. Unlike
    /// [`Condition::is_plain`], this includes SQL's `_id = constant`, `_id IN (constants)` and `TRUE`.
    pub fn exact_filter(&self) -> Option<&Filter> {
        let is_exact = self.exact.as_ref().is_none_or(|exact| exact.equals_its_superset(self.filter.model()));
        is_exact.then_some(&self.filter)
    }

    /// The paths that [`Condition::holds`] reads in addition to those of the filter.
    pub fn reads(&self) -> PathSet {
        let mut paths = PathSet::Nothing;
        self.lowered.iter().for_each(|condition| paths.add_expression(condition));
        paths
    }

    /// Whether the condition selects a document that matches its filter.
    ///
    /// # Errors
    /// `bad_request` if evaluation fails, for example on a division by zero.
    pub fn holds(&self, document: &Bytes) -> Result<bool> {
        match &self.lowered {
            Some(condition) => condition.holds_for_row(std::slice::from_ref(document)),
            // A search needs its index, and `$rand` must not be drawn a second time.
            None if self.filter.has_search() || self.filter.has_expression() => Ok(true),
            None => self.filter.matches(document),
        }
    }
}

impl From<Filter> for Condition {
    fn from(filter: Filter) -> Self {
        Condition {
            filter,
            exact: None,
            lowered: None,
            subqueries: Subqueries::default(),
            checks: Checks::default(),
            collation: None,
            hint: None,
        }
    }
}

/// The list after `RETURNING`.
#[derive(Debug, Clone)]
pub struct Returning {
    pub(super) output: Output,
    /// The types of its named columns.
    pub(super) types: Vec<DataType>,
}

impl Collate for Returning {
    fn collate(&mut self, collation: &Collation) {
        self.output.collate(collation);
    }
}

impl Returning {
    /// The expressions of its named columns.
    pub fn expressions(&self) -> impl Iterator<Item = &Expression> {
        let columns = if let Output::Columns(columns) = &self.output { &columns[..] } else { &[] };
        columns.iter().filter_map(|column| if let Column::Named(_, value) = column { Some(value) } else { None })
    }

    /// Whether it computes nothing, and so takes time in proportion to the document.
    pub fn has_only_fields(&self) -> bool {
        self.expressions().all(Expression::is_field)
    }

    /// The paths on which a row depends.
    pub fn reads(&self) -> PathSet {
        self.output.reads()
    }

    /// The row for a document, as a JSON object.
    ///
    /// # Errors
    /// `bad_request` if a column cannot be evaluated; `too_large` if the rows exceed the budget, which keeps them.
    pub fn row(&self, document: &Bytes, budget: &Budget) -> Result<Bytes> {
        let row = self.output.write(std::slice::from_ref(document))?;
        budget.take(row.len(), "the result of RETURNING")?;
        Ok(row)
    }
}

/// The index that a statement asks to create.
#[derive(Debug, Clone)]
pub struct Index {
    pub keys: KeyPattern,
    /// If `None`, the name is derived from the keys.
    pub name: Option<String>,
    pub is_unique: bool,
    /// Whether the index skips documents that have none of the indexed fields.
    pub is_sparse: bool,
    /// The filter of a partial index, which has entries only for matching documents.
    pub filter: Option<Filter>,
    /// For a TTL index: a document is deleted this many seconds after the date in its indexed field.
    pub expire_after_seconds: Option<u64>,
    /// The [extended options](crate::document::index::EXTENDED_OPTIONS), with their values as JSON.
    pub options: Vec<(&'static str, Vec<u8>)>,
}

impl Index {
    pub(super) fn of(keys: KeyPattern) -> Index {
        Index {
            keys,
            name: None,
            is_unique: false,
            is_sparse: false,
            filter: None,
            expire_after_seconds: None,
            options: Vec::new(),
        }
    }
}

impl Index {
    /// Converts the request to an index definition. Returns `None` for the `_id` index, which every collection has.
    ///
    /// # Errors
    /// Fails if the keys, the name or the options are invalid.
    pub fn definition(&self, model: ValueModel) -> Result<Option<IndexDefinition>> {
        let mut json = Vec::new();
        let mut object = ObjectWriter::new(&mut json);
        self.keys.push_pairs(object.key("keys"));
        self.name.iter().for_each(|name| push_string(object.key("name"), name));
        object.key("unique").extend(self.is_unique.to_string().bytes());
        object.key("sparse").extend(self.is_sparse.to_string().bytes());
        self.filter.iter().for_each(|filter| object.key("filter").extend(filter.to_json()));
        if let Some(seconds) = self.expire_after_seconds {
            object.key("expireAfterSeconds").extend(seconds.to_string().bytes());
        }
        self.options.iter().for_each(|(name, value)| object.key(name).extend(value));
        object.end();
        // Going through JSON keeps the validation of indexes in one place.
        IndexDefinition::asked(model.value(&json))
    }
}
