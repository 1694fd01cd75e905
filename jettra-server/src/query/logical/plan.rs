//! The plan tree. Operands are shared, so plans are cheap to clone and a running operator can own its part.

use std::borrow::Cow;
use std::sync::Arc;

use bytes::Bytes;

use super::bind::CommandTime;
use super::columns::Output;
use super::demand::Demand;
use super::densify::Densify;
use super::granularity::Division;
use super::graph::GraphLookup;
use super::group::Group;
use super::join::Join;
use super::lookup::LookupOperands;
use super::nested::{Computed, Extension, SetOperation};
use super::order::{OrderKey, SortKey};
use super::projection::FindProjection;
use super::report::Report;
use super::row_key::RowKey;
use super::target::Target;
use super::unwind::Unwind;
use super::window::Window;
use crate::document::expression::Expression;
use crate::document::index::pattern::KeyPattern;
use crate::document::path::Path;
use crate::document::path::field_set::FieldSet;
use crate::document::path::set::PathSet;
use crate::document::projection::metadata::{self, MetaSet};
use crate::document::projection::reshape::{Shape, replace_root};
use crate::document::vector::Scoring;
use crate::document::{Collate, Collation, Filter, Sort, ValueModel};
use crate::error::{Error, Result};
use crate::query::cursor::Cursor;
use crate::query::memory::Consumer;

/// A query: a source of rows, and the stages that they pass through.
#[derive(Debug, Clone)]
pub struct Plan {
    pub input: Input,
    pub pipeline: Pipeline,
}

/// The source of a plan's rows.
#[derive(Debug, Clone)]
#[allow(clippy::large_enum_variant, reason = "nearly every plan has a scan")]
pub enum Input {
    Scan(Scan),
    /// Documents that are not stored, such as change events.
    Documents(Arc<[Bytes]>),
    /// The rows of an SQL table that is not stored, with the collation of the statement.
    Computed(Computed<Plan>, Collation),
}

/// The part of a query that an index can serve.
#[derive(Debug, Clone)]
pub struct Scan {
    pub collection: Arc<str>,
    pub filter: Arc<Filter>,
    /// Ties are ordered by `_id`.
    pub sort: Sort,
    pub offset: usize,
    pub limit: Option<usize>,
    /// The last document of the previous page.
    pub after: Option<Cursor>,
    /// The index that must be used.
    pub hint: Option<IndexChoice>,
    /// Whether a hint that cannot serve the scan is ignored.
    pub is_hint_optional: bool,
    /// The number of rows after which the reader is likely to stop. Unlike `limit`, it only guides the planner.
    pub goal: Option<usize>,
    pub demand: Demand,
    /// The parts of each document that the reader uses. A transaction validates these, the filter and the sort.
    pub reads: PathSet,
    /// Whether the documents of a search carry their [`metadata`].
    pub has_metadata: bool,
    /// The collation of the whole query; `None` for the collection's default.
    pub collation: Option<Collation>,
    /// Whether the metadata includes the key through which an index found the document.
    pub has_index_keys: bool,
    /// Restricts the scan to a part of the hinted index, whose order applies unless there is a sort.
    pub bounds: Option<Arc<KeyBounds>>,
    /// The time for the views that the query reads; by default that of its first scan.
    pub time: Option<CommandTime>,
    /// The formulas for the scores of a vector search.
    pub scoring: Scoring,
    /// Whether an error of the filter names the document that has caused it.
    pub blames_documents: bool,
}

/// `min` and `max` of a find: JSON objects with a value for each path of an index.
#[derive(Debug)]
pub struct KeyBounds {
    /// Inclusive.
    pub min: Option<Vec<u8>>,
    /// Exclusive.
    pub max: Option<Vec<u8>>,
}

/// An index, as a statement refers to it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum IndexChoice {
    Name(String),
    Keys(KeyPattern),
}

/// A sequence of stages.
#[derive(Debug, Clone)]
pub struct Pipeline {
    pub stages: Vec<Stage>,
    /// Where the service writes the result, if the last stage is `$out` or `$merge`.
    pub target: Option<Arc<Target>>,
    pub model: ValueModel,
    /// An estimate of the memory of the operands, including compiled patterns.
    pub(super) memory: usize,
    /// Whether an expression in it may take long on a small document.
    pub(super) has_slow_operator: bool,
    pub(in crate::query) metadata: MetaSet,
}

#[derive(Debug, Clone)]
pub struct Stage {
    pub label: Consumer,
    pub operator: Operator,
}

/// One step of a plan. A row is a document, except between SQL's join or grouping and its output.
#[derive(Debug, Clone)]
pub enum Operator {
    Match(Arc<Filter>),
    /// Keeps the rows for which an SQL condition is true.
    Where(Arc<Expression>),
    /// `$project`, `$addFields` and `$unset`.
    Shape(Arc<Shape>),
    /// `$replaceRoot`.
    Replace(Arc<Expression>),
    /// The projection of a find, with the filter that selects the element for `$`.
    Project(Arc<FindProjection>, Arc<Filter>),
    /// SQL's select list. If there are sort keys, they are appended to each row for [`SortKey::Appended`].
    Output(Arc<Output>, Arc<[OrderKey]>),
    /// One row for each value at a path, with the elements of arrays one by one.
    Values(Path),
    Group(Arc<Group>),
    /// Groups by at most this many ranges of the key.
    AutoBuckets(Arc<Group>, Division),
    Window(Arc<Window>),
    /// The elements of an array, in place of the input.
    Documents(Arc<Expression>),
    /// Statistics on the collection, in place of its documents.
    Report(Arc<Report>),
    /// Keeps the first of equal rows.
    Distinct(RowKey),
    /// A stable sort, of which only the first `limit` rows are needed.
    Sort {
        key: SortKey,
        limit: Option<usize>,
    },
    /// Turns the order of an index, where a missing field precedes null, into SQL's, where they are equal.
    SortNullRuns {
        keys: Arc<[OrderKey]>,
        limit: Option<usize>,
    },
    Skip(usize),
    Limit(usize),
    Unwind(Arc<Unwind>),
    /// Adds the documents that a series lacks.
    Densify(Arc<Densify>),
    /// One row for each matching pair.
    Join(Arc<Join<Plan>>),
    /// Appends a column to each SQL row.
    Extend(Arc<Extension<Plan>>),
    /// Drops the fields that no later stage reads.
    Narrow(FieldSet),
    SetOperation(Arc<SetOperation<Plan>>),
    /// One row with an array of all matches.
    Lookup(Arc<Lookup>),
    GraphLookup(Arc<GraphLookup>),
    /// Removes the objects of each document for which an expression yields `$$PRUNE`.
    Redact(Arc<Expression>),
    /// The number of rows, in a field of this name.
    Count(Arc<str>),
    Facet(Facets),
    /// Appends the rows of another plan.
    Union(Arc<Plan>),
}

/// Named pipelines that read the same input.
pub type Facets = Arc<[(Box<str>, Pipeline)]>;

/// A `$lookup` stage.
#[derive(Debug, Clone)]
pub struct Lookup {
    pub(in crate::query) operands: LookupOperands,
    /// The stages for the foreign documents, with null in place of the variables.
    pub(in crate::query) pipeline: Pipeline,
}

impl Scan {
    /// All documents that match `filter`, by `_id`.
    pub fn new(collection: &str, filter: Filter) -> Scan {
        let (collection, sort) = (collection.into(), Sort::by_id(filter.model()));
        Scan {
            collection,
            filter: Arc::new(filter),
            sort,
            offset: 0,
            limit: None,
            after: None,
            hint: None,
            is_hint_optional: false,
            goal: None,
            demand: Demand::Documents,
            reads: PathSet::All,
            has_metadata: false,
            collation: None,
            has_index_keys: false,
            bounds: None,
            time: None,
            scoring: Scoring::Native,
            blames_documents: false,
        }
    }

    /// The scan with its collation, or else `default`, applied to the filter and the sort.
    pub fn collated(&self, default: &Collation) -> Cow<'_, Scan> {
        let (collation, mut scan) = (self.collation.as_ref().unwrap_or(default), Cow::Borrowed(self));
        if !collation.is_simple() {
            scan.to_mut().filter.collate(collation);
            scan.to_mut().sort.collate(collation);
        }
        scan
    }

    /// The number of matching documents after which the scan ends.
    pub fn end(&self) -> Option<usize> {
        self.limit.map(|limit| limit.saturating_add(self.offset))
    }

    /// The number of matching documents that are likely to be read; `None` for all.
    pub fn row_goal(&self) -> Option<usize> {
        self.limit.into_iter().chain(self.goal).min().map(|rows| rows.saturating_add(self.offset))
    }

    /// Whether it omits some of the matching documents.
    pub fn is_paged(&self) -> bool {
        self.offset > 0 || self.limit.is_some() || self.after.is_some()
    }
}

impl Plan {
    pub fn scan(scan: Scan) -> Plan {
        Plan { pipeline: Pipeline::empty(scan.filter.model()), input: Input::Scan(scan) }
    }

    pub fn find(scan: Scan, projection: FindProjection) -> Plan {
        let filter = scan.filter.clone();
        let mut plan = Plan::scan(scan);
        if !projection.is_whole() {
            plan.pipeline.memory = projection.memory();
            plan.pipeline.metadata = projection.metadata();
            plan.push("the projection", Operator::Project(Arc::new(projection), filter));
        }
        plan
    }

    pub fn aggregate(collection: &str, pipeline: Pipeline) -> Plan {
        Plan { input: Input::Scan(Scan::new(collection, Filter::all(pipeline.model))), pipeline }
    }

    /// The distinct values at a path, in ascending order.
    pub fn distinct(scan: Scan, path: Path) -> Plan {
        let mut plan = Plan::scan(scan);
        for operator in [
            Operator::Values(path),
            Operator::Distinct(RowKey::default()),
            Operator::Sort { key: SortKey::Value, limit: None },
        ] {
            plan.push("collecting the distinct values", operator);
        }
        plan
    }

    /// Appends a stage. `label` names it in errors.
    pub fn push(&mut self, label: &'static str, operator: Operator) {
        self.pipeline.stages.push(Stage { label: Consumer::Named(label), operator });
    }

    /// An estimate of the memory that the plan takes while it runs, without its rows.
    pub fn memory(&self) -> usize {
        self.pipeline.memory
            + match &self.input {
                // The scan has a copy of the filter, and key ranges that are derived from it.
                Input::Scan(scan) => 3 * scan.filter.memory(),
                Input::Documents(documents) | Input::Computed(Computed::Constant(documents), _) => {
                    documents.iter().map(Bytes::len).sum()
                }
                Input::Computed(..) => 0,
            }
    }
}

impl Pipeline {
    pub fn empty(model: ValueModel) -> Pipeline {
        Pipeline {
            stages: Vec::new(),
            target: None,
            model,
            memory: 0,
            has_slow_operator: false,
            metadata: MetaSet::default(),
        }
    }

    /// Whether it begins with `$documents`, and therefore does not read its input.
    pub fn has_own_documents(&self) -> bool {
        self.stages.first().is_some_and(|stage| matches!(stage.operator, Operator::Documents(_)))
    }

    /// Whether it begins with `$collStats` or `$indexStats`.
    pub fn is_report(&self) -> bool {
        self.stages.first().is_some_and(|stage| matches!(stage.operator, Operator::Report(_)))
    }

    /// Whether each result has an `_id` of its own, which names the group or the input row that it comes from.
    /// `input_has_ids` says the same of the input.
    pub fn identifies_rows(&self, input_has_ids: bool) -> bool {
        self.stages.iter().fold(input_has_ids, |has_ids, stage| match &stage.operator {
            Operator::Group(_) => true,
            Operator::Unwind(_) => false,
            Operator::Window(window) => has_ids && window.into.as_ref().is_some_and(|into| into.preserves("_id")),
            Operator::Skip(_) | Operator::Limit(_) => has_ids,
            operator => has_ids && operator.preserves(std::iter::once("_id")),
        })
    }

    /// Whether its result may depend on this top-level field of its input.
    pub fn reads_field(&self, name: &str) -> bool {
        let fields = self.stages.iter().rev().fold(FieldSet::ALL, |fields, stage| stage.operator.inputs(fields));
        fields.names().is_none_or(|names| names.iter().any(|read| &**read == name))
    }

    /// Applies a projection to one document.
    ///
    /// # Errors
    /// `bad_request` if an expression cannot be evaluated, `too_large` if the result is too large.
    pub fn transform(&self, document: Bytes) -> Result<Bytes> {
        self.stages.iter().try_fold(document, |document, stage| stage.transform(document))
    }
}

impl Operator {
    /// Whether it returns exactly one row for each row of its input, in the same order.
    pub(in crate::query) fn is_one_to_one(&self) -> bool {
        matches!(
            self,
            Operator::Shape(_)
                | Operator::Replace(_)
                | Operator::Project(..)
                | Operator::Output(..)
                | Operator::Extend(_)
                | Operator::Lookup(_)
                | Operator::GraphLookup(_)
        )
    }

    /// The fields that it needs in its input, given those that are needed in its output.
    pub(in crate::query) fn inputs(&self, mut fields: FieldSet) -> FieldSet {
        match self {
            Operator::Group(group) | Operator::AutoBuckets(group, _) => return group.inputs(),
            Operator::Count(_) => return FieldSet::EMPTY,
            Operator::Shape(shape) => return shape.inputs(fields),
            Operator::Replace(root) => {
                fields = FieldSet::EMPTY;
                root.add_inputs(&mut fields);
            }
            Operator::Window(window) => {
                if let Some(into) = &window.into {
                    fields = into.inputs(fields);
                }
                window.add_inputs(&mut fields);
            }
            Operator::Match(filter) => filter.test.add_inputs(&mut fields),
            Operator::Sort { key: SortKey::Paths(sort), .. } => {
                sort.parts.iter().for_each(|part| fields.add_path(&part.path));
                fields.add("_id");
            }
            Operator::Unwind(unwind) => fields.add_path(&unwind.path),
            Operator::Lookup(lookup) => {
                lookup.operands.on.iter().for_each(|on| fields.add_path(&on.local));
                lookup.operands.variables.iter().for_each(|(_, value)| value.add_inputs(&mut fields));
            }
            Operator::Skip(_) | Operator::Limit(_) | Operator::Union(_) => {}
            _ => return FieldSet::ALL,
        }
        fields
    }

    /// Whether it treats each document by itself, and leaves these top-level fields as they are.
    pub(in crate::query) fn preserves<'a>(&self, mut fields: impl Iterator<Item = &'a str>) -> bool {
        match self {
            Operator::Match(_) | Operator::Sort { key: SortKey::Paths(_), limit: None } => true,
            Operator::Shape(shape) => fields.all(|name| shape.preserves(name)),
            Operator::Lookup(lookup) => fields.all(|name| lookup.operands.into.preserves(name)),
            Operator::GraphLookup(graph) => fields.all(|name| graph.into.preserves(name)),
            Operator::Unwind(unwind) => {
                fields.all(|name| unwind.place.iter().chain([&unwind.without]).all(|shape| shape.preserves(name)))
            }
            _ => false,
        }
    }
}

impl Stage {
    /// Applies a stage that maps one document to another.
    pub(in crate::query) fn transform(&self, document: Bytes) -> Result<Bytes> {
        match metadata::of(&document) {
            Some(values) => Ok(metadata::attach(self.transform_fields(document.clone())?, values)),
            None => self.transform_fields(document),
        }
    }

    fn transform_fields(&self, document: Bytes) -> Result<Bytes> {
        let at = self.label.name();
        match &self.operator {
            Operator::Shape(shape) => shape.apply(&document, None, at),
            Operator::Project(projection, filter) => projection.apply(document, filter),
            Operator::Replace(root) => replace_root(root, &document, at, None),
            _ => Err(Error::internal(format!("{at} cannot update a document"))),
        }
    }
}
