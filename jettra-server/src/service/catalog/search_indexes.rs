//! The status of vector indexes, and changes of their definitions. They are created and dropped like other indexes.

use std::sync::Arc;
use std::time::Duration;

use serde::Serialize;
use tokio::time::Instant;

use super::Applied;
use crate::document::vector::VectorField;
use crate::document::{Filter, IndexDefinition, Sort};
use crate::error::{Error, Result};
use crate::query::logical::Scan;
use crate::query::source::{Index, Source};
use crate::query::{self, Budget};
use crate::service::activity::subject::Subject;
use crate::service::context::{Context, Namespace};
use crate::service::frame::Need;
use crate::service::query::view::{self, Scope};
use crate::service::shared::Service;
use crate::service::{access, catalog};
use crate::state::{CollectionAction, IndexChange, Op};

/// Libraries list the indexes whenever they start, so counting must not delay them for long.
const MAX_COUNT_TIME: Duration = Duration::from_secs(2);

/// Selects indexes by name, by id or by both; by default all.
#[derive(Clone)]
pub struct Selector {
    pub name: Option<String>,
    pub id: Option<String>,
}

impl Selector {
    pub fn matches(&self, id: u64, definition: &IndexDefinition) -> bool {
        definition.vector().is_some()
            && self.name.as_ref().is_none_or(|name| *name == definition.name)
            && self.id.as_ref().is_none_or(|text| *text == id_text(id))
    }
}

/// The id of an index as clients see it. It has the form of an ObjectId, as in Atlas.
pub fn id_text(id: u64) -> String {
    format!("{id:024x}")
}

/// The documents of a collection by their value at one path of an index.
#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
pub struct VectorCounts {
    path: String,
    indexed_documents: u64,
    skipped_documents: u64,
    /// Those that were not reached within [`MAX_COUNT_TIME`].
    uncounted_documents: u64,
}

pub struct Status {
    pub index: Index,
    pub vectors: Vec<VectorCounts>,
}

/// The selected vector indexes. Unless `is_counted`, no document is read and [`Status::vectors`] is empty.
pub async fn list(
    service: &Service,
    context: &Context,
    namespace: Namespace,
    selector: Selector,
    is_counted: bool,
) -> Result<Vec<Status>> {
    let collection = namespace.1.clone();
    let subject = Subject::Collection("listSearchIndexes", collection.clone());
    let scope = Scope { is_inspection: true, is_one_collection: is_counted, ..Scope::new(namespace) };
    let time_limit = MAX_COUNT_TIME.min(context.call.left() / 2);

    let result = view::compute(service, context, scope, subject, move |view, executor| {
        let source = view.database.source(collection.as_str());
        let deadline = Instant::now() + time_limit;

        let mut listed = Vec::new();
        for index in source.indexes().iter().filter(|index| selector.matches(index.id, &index.definition)) {
            let fields = index.definition.vector().filter(|_| is_counted).into_iter().flat_map(|layout| &layout.fields);
            let vectors = fields.map(|field| count(&source, field, deadline, &executor.budget));
            listed.push(Status { index: index.clone(), vectors: vectors.collect::<Result<_>>()? });
        }
        Ok(listed)
    });
    Ok(result.await?.value)
}

fn count(source: &Arc<dyn Source>, field: &VectorField, deadline: Instant, budget: &Budget) -> Result<VectorCounts> {
    let path = field.path.to_string();
    if let Some(indexed_documents) = query::count_vectors(source, field, budget)? {
        let skipped_documents = source.count().saturating_sub(indexed_documents);
        return Ok(VectorCounts { path, indexed_documents, skipped_documents, uncounted_documents: 0 });
    }

    let model = source.model();
    let scan = Scan { sort: Sort::by_id(model).ignoring_insertion(), ..Scan::new("", Filter::all(model)) };

    let mut indexed_documents = 0;
    let mut skipped_documents = 0;
    let mut buffer = Vec::new();
    for found in query::find(source, &scan, budget)?.take_while(|_| Instant::now() < deadline) {
        match field.read(model.value(&found?.body), &mut buffer) {
            Ok(()) => indexed_documents += 1,
            Err(_) => skipped_documents += 1,
        }
    }

    let uncounted_documents = source.count().saturating_sub(indexed_documents + skipped_documents);
    Ok(VectorCounts { path, indexed_documents, skipped_documents, uncounted_documents })
}

/// Replaces the vector index of the same name in one step.
pub async fn update(
    service: &Service,
    context: &Context,
    (db, name): Namespace,
    definition: &IndexDefinition,
) -> Result<Applied> {
    let writing = service.write(context, Need::Change(access::CHANGE_SCHEMA, &db, &name))?;
    let layout = definition.vector().ok_or_else(|| Error::internal("the new definition is not a vector index"))?;

    let vector_fields = Some(String::from_utf8_lossy(&layout.json).into_owned());
    let change = IndexChange { name: definition.name.clone(), vector_fields, ..IndexChange::default() };
    let action = CollectionAction::Alter { changes: "{}".to_owned(), index: Some(change) };
    catalog::change(service, context, writing, Op::Collection { db, name, action }).await
}
