//! The query of an operation. It is described only if the operation is listed, is slow, or leaves a cursor.

use std::hash::Hasher as _;
use std::sync::Arc;

use jettra_client::wire::QueryShape;

use crate::dialect::{Modification, Operation, Select};
use crate::document::CollectionName;
use crate::document::path::Path;
use crate::query::advice::Advice;
use crate::query::logical::{Input, Pipeline, Plan, Scan, ShapeHash};

/// A longer shape is truncated.
const MAX_SHAPE_BYTES: usize = 1024;
/// Indexes that are advised for one query.
const MAX_ADVICE: usize = 4;

/// A parsed query.
pub enum Subject {
    /// An operation of the named kind that consists of one scan.
    Scan(&'static str, Scan),
    Distinct(Path, Scan),
    Aggregate(Scan, Pipeline),
    Select(Box<Select>),
    Modify(CollectionName, Arc<dyn AsRef<Modification> + Send + Sync>),
    /// A further batch of the described query.
    GetMore(Arc<Description>),
    /// An operation of the named kind on a whole collection.
    Collection(&'static str, CollectionName),
    /// An operation of the named kind that has no query.
    Other(&'static str),
}

/// A query without its values, of limited size.
#[derive(Debug, Clone)]
pub struct Description {
    pub kind: &'static str,
    pub collection: String,
    pub shape: String,
    /// The indexes that would serve it, whether or not they exist.
    pub advice: Vec<Advice>,
}

impl Subject {
    /// The query of an operation that only reads.
    pub fn of_read(operation: &Operation<'_>) -> Subject {
        match operation {
            Operation::Find(find) => Subject::Scan("find", find.scan.clone()),
            Operation::Count(scan) => Subject::Scan("count", scan.clone()),
            Operation::Distinct { scan, path } => Subject::Distinct(path.clone(), scan.clone()),
            Operation::Aggregate { scan, pipeline } => Subject::Aggregate(scan.clone(), pipeline.clone()),
            Operation::Select(select) => Subject::Select(select.clone()),
            Operation::Explain(explained) => Subject::of_read(explained),
            // An explained write only searches.
            Operation::InsertSelect(insert) => Subject::Select(insert.select.clone()),
            Operation::Returning(write, _) => Subject::of_read(write),
            Operation::Modify { collection, modification }
            | Operation::FindAndModify { collection, modification, .. } => {
                Subject::Scan("find", modification.scan(collection, &modification.condition))
            }
            _ => Subject::Other("command"),
        }
    }

    /// The key of the query in the history of inline runs; `None` if it always runs on a thread.
    pub fn shape_hash(&self, database: &str) -> Option<u64> {
        let mut hash = ShapeHash::default();
        hash.add_name(database);
        match self {
            Subject::Scan(kind, scan) => {
                hash.add_name(kind);
                hash.add_scan(scan);
            }
            Subject::Distinct(path, scan) => {
                hash.add_name(path.text());
                hash.add_scan(scan);
            }
            Subject::Aggregate(scan, pipeline) => {
                hash.add_scan(scan);
                hash.add_pipeline(pipeline);
            }
            Subject::Modify(collection, modification) => {
                hash.add_name(collection.as_str());
                hash.add_filter((**modification).as_ref().condition.filter());
            }
            _ => return None,
        }
        Some(hash.finish())
    }

    pub fn describe(&self) -> Description {
        let of_scan =
            |kind, scan: &Scan, shape| Description::new(kind, &scan.collection, shape, Advice::for_scan(scan));
        match self {
            Subject::Scan(kind, scan) => of_scan(kind, scan, scan.redacted()),
            Subject::Distinct(path, scan) => of_scan("distinct", scan, format!("{} {}", path.text(), scan.redacted())),
            Subject::Aggregate(scan, pipeline) => {
                let advice = Advice::for_plan(Plan { input: Input::Scan(scan.clone()), pipeline: pipeline.clone() });
                Description::new("aggregate", &scan.collection, pipeline.redacted(), advice)
            }
            Subject::Select(select) => {
                Description::new("select", select.collection(), select.redacted(), select.advice())
            }
            Subject::Modify(collection, modification) => {
                let Modification { condition, change, sort, .. } = (**modification).as_ref();
                let scan = Scan {
                    sort: sort.clone(),
                    collation: condition.collation.clone(),
                    ..Scan::new(collection.as_str(), condition.filter().clone())
                };
                let shape = condition.redacted_sql().unwrap_or_else(|| scan.redacted());
                of_scan(if change.is_some() { "update" } else { "delete" }, &scan, shape)
            }
            Subject::GetMore(query) => Description { kind: "getMore", ..Description::clone(query) },
            Subject::Collection(kind, name) => Description::new(kind, name.as_str(), String::new(), None),
            Subject::Other(kind) => Description::new(kind, "", String::new(), None),
        }
    }
}

impl Description {
    pub fn in_database(&self, database: &str) -> QueryShape {
        let mut query = QueryShape::default();
        query.database = database.to_owned();
        query.collection = self.collection.clone();
        query.kind = self.kind.to_owned();
        query.shape = self.shape.clone();
        query
    }

    pub fn new(
        kind: &'static str,
        collection: &str,
        mut shape: String,
        advice: impl IntoIterator<Item = Advice>,
    ) -> Self {
        if shape.len() > MAX_SHAPE_BYTES {
            let kept = shape.char_indices().take_while(|(at, _)| *at < MAX_SHAPE_BYTES);
            shape = kept.map(|(_, character)| character).chain(['…']).collect();
        }
        let mut kept = Vec::new();
        for advice in advice {
            let bytes: usize = advice.index.keys.iter().map(|(path, _)| path.len()).sum();
            if kept.len() < MAX_ADVICE && bytes <= MAX_SHAPE_BYTES / MAX_ADVICE && !kept.contains(&advice) {
                kept.push(advice);
            }
        }
        Description { kind, collection: collection.to_owned(), shape, advice: kept }
    }
}
