//! Describes a collection or a view: its fields, indexes, validator and size.

mod fields;
mod sample;

use jettra_client::json::raw_or_quoted;
use jettra_client::wire::{self, CollectionDescription, StoredSize};
use serde::de::DeserializeOwned;

use self::fields::FieldTree;
use super::activity::subject::Subject;
use super::catalog::indexes;
use super::context::{Context, Namespace};
use super::query::rows::QueryResult;
use super::query::view::{self, Scope};
use super::shared::{Service, internal};
use crate::document::ValueModel;
use crate::document::options::CollectionOptions;
use crate::document::value::compose::ObjectWriter;
use crate::error::{Error, Result};
use crate::state::State;

const DEFAULT_SAMPLE: u64 = 1_000;
const MAX_SAMPLE: u64 = 10_000;

/// Describes a collection from a sample of up to `size` documents.
///
/// # Errors
/// `not_found` if the collection does not exist, and the errors of a query.
pub async fn describe(
    service: &Service,
    context: &Context,
    namespace: Namespace,
    size: Option<u64>,
) -> Result<QueryResult<CollectionDescription>> {
    let size = size.unwrap_or(DEFAULT_SAMPLE);
    if !(1..=MAX_SAMPLE).contains(&size) {
        return Err(Error::bad_request(format!("sample: {size} is not between 1 and {MAX_SAMPLE}")));
    }

    let (db, col) = namespace.clone();
    let subject = Subject::Collection("describe", col.clone());
    let scope = Scope { is_one_collection: true, ..Scope::new(namespace.clone()) };
    let sampling = view::compute(service, context, scope, subject, move |view, executor| {
        let source = view.database.source(col.as_str());
        if !source.exists() {
            return Err(Error::not_found(format!("database {db} has no collection {col}")));
        }

        let model = source.model();
        let is_view = view.database.is_view(col.as_str());
        let sample = if is_view {
            sample::of_view(executor, col.as_str(), model, size)?
        } else {
            sample::of_collection(&source, size, &executor.budget)?
        };

        let mut tree = FieldTree::default();
        for document in sample.documents {
            executor.budget.check()?;
            tree.add(model.value(&document?));
        }
        view.operation.add_returned(tree.documents());

        let mut description = CollectionDescription::default();
        description.name = col.to_string();
        description.kind = String::from(if is_view { "view" } else { "collection" });
        description.model = if model.is_bson() { wire::ValueModel::Bson } else { wire::ValueModel::Json };
        description.sampled = tree.documents();
        description.complete = sample.population == Some(tree.documents());
        description.fields_truncated = tree.is_truncated();
        description.fields = tree.into_fields();
        if let Some(options) = source.options() {
            add_options(&mut description, options)?;
        }
        Ok(description)
    });

    let mut result = sampling.await?;
    add_storage(&mut result.value, &service.cluster.state()?, &namespace)?;
    Ok(result)
}

fn parsed<T: DeserializeOwned>(json: &[u8]) -> Result<T> {
    serde_json::from_slice(json).map_err(internal)
}

fn add_options(description: &mut CollectionDescription, options: &CollectionOptions) -> Result<()> {
    let mut others = Vec::new();
    let mut object = ObjectWriter::new(&mut others);
    for (name, value) in ValueModel::Json.value(options.json().as_bytes()).members() {
        if name == "validator" {
            description.validator = Some(raw_or_quoted(&String::from_utf8_lossy(&value)));
        } else {
            object.key(&name).extend_from_slice(&value);
        }
    }
    object.end();

    if others != b"{}" {
        description.options = Some(raw_or_quoted(&String::from_utf8_lossy(&others)));
    }
    Ok(())
}

/// Adds the size and the indexes, which a view does not have.
fn add_storage(description: &mut CollectionDescription, state: &State, (db, col): &Namespace) -> Result<()> {
    if state.check_stored(db, col).is_err() {
        return Ok(());
    }

    let stats = state.stats(db, col);
    let mut size = StoredSize::default();
    size.documents = stats.count;
    size.data_bytes = stats.bytes;
    size.history_bytes = state.collection_usage(db.as_str(), col.as_str()).map_or(0, |usage| usage.history_bytes);

    for (index, entries) in state.indexes(db, col) {
        if !index.definition.is_built_in() {
            size.index_bytes += state.index_bytes(&index);
            description.indexes.push(parsed(indexes::describe(&index, entries, stats.count).to_string().as_bytes())?);
        }
    }
    description.size = Some(size);
    Ok(())
}
