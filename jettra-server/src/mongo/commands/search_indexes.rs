//! The search index commands of Atlas, for indexes of the type `vectorSearch`.

use bytes::Bytes;
use futures_util::FutureExt as _;
use jettra_client::wire::Effect;
use serde_json::{Value, json};

use super::report_rows::run_later_stages;
use crate::document::index::special::vector::FIELDS;
use crate::document::names::quote_truncated;
use crate::document::{IndexDefinition, ValueModel};
use crate::error::{Error, Result};
use crate::mongo::decode::Target;
use crate::mongo::failure::{Cause, fail};
use crate::mongo::fields::{Fields, missing};
use crate::mongo::request::{Reply, Request, find_collection};
use crate::query::logical::Pipeline;
use crate::service::budgets::parsing::ParseCost;
use crate::service::catalog::indexes;
use crate::service::catalog::search_indexes::{self, Selector, Status, id_text};
use crate::service::{Namespace, access};
use crate::state::IndexBy;

const TYPE: &str = "vectorSearch";
const DEFAULT_NAME: &str = "default";

pub async fn create(request: &Request<'_>) -> Result<Reply> {
    let namespace = request.namespace()?;
    access::check_schema_change(&request.context.principal, &namespace.0, &namespace.1)?;
    let specifications = request.documents("indexes")?;
    let model = request.ensure_database(&namespace.0).await?;
    let existing = indexes::list(request.service, &request.context, &namespace).await?.indexes;

    // Nothing is created unless all definitions are acceptable.
    let mut wanted: Vec<IndexDefinition> = Vec::new();
    for specification in specifications {
        let fields = Fields::of(specification)?;
        fields.check_known("a search index", |name| matches!(name, "name" | "type" | "definition"))?;
        let new = definition(&fields, fields.text("name")?.unwrap_or(DEFAULT_NAME), model)?;

        let mut others = existing.iter().map(|(index, _)| &*index.definition).chain(&wanted);
        if others.any(|other| other.name == new.name && *other != new) {
            let name = quote_truncated(&new.name);
            let message = format!("the index {name} already exists with another definition: update or drop it");
            return Err(fail(Cause::INDEX_EXISTS, message));
        }
        wanted.push(new);
    }

    let mut created = Vec::new();
    let mut effect = Effect::default();
    for definition in wanted {
        let selector = Selector { name: Some(definition.name.clone()), id: None };
        let creation = indexes::create(request.service, &request.context, namespace.clone(), Some(definition), false);
        effect.include(&creation.boxed().await?.effect);
        let (id, name) = find(request, &namespace, &selector).await?;
        created.push(json!({ "id": id_text(id), "name": name }));
    }
    Ok(Reply::of(&json!({ "indexesCreated": created }))?.with_effect(request, &effect))
}

pub async fn update(request: &Request<'_>) -> Result<Reply> {
    let (namespace, name) = target(request).await?;
    let definition = definition(request.fields, &name, request.model(&namespace.0).await)?;

    let applied = search_indexes::update(request.service, &request.context, namespace, &definition).await?;
    Ok(super::catalog::reply_to(request, &applied))
}

pub async fn drop(request: &Request<'_>) -> Result<Reply> {
    let (namespace, name) = target(request).await?;

    let applied = indexes::drop(request.service, &request.context, namespace, name, IndexBy::Name).await?;
    Ok(super::catalog::reply_to(request, &applied))
}

/// A pipeline that begins with `$listSearchIndexes`.
pub async fn list(request: &Request<'_>, options: &Fields<'_>, stages: &[u8]) -> Result<Reply> {
    options.check_known("$listSearchIndexes", |name| matches!(name, "name" | "id"))?;
    let namespace = request.namespace()?;
    let name = format!("{}.{}", namespace.0, namespace.1);

    let later = ParseCost::of_json([stages]).run(|| Pipeline::parse_from(stages, 1, ValueModel::Bson))?;
    let is_counted = later.reads_field("vectors");
    let selector = selector(options)?;

    let listed =
        search_indexes::list(request.service, &request.context, namespace, selector, is_counted).boxed().await?;
    let rows: Vec<Bytes> = listed.iter().map(describe).collect();
    run_later_stages(request, &name, &rows, stages).await
}

fn describe(Status { index, vectors }: &Status) -> Bytes {
    let fields = index.definition.vector().and_then(|layout| serde_json::from_slice::<Value>(&layout.json).ok());
    let row = json!({
        "id": id_text(index.id),
        "name": index.definition.name,
        "type": TYPE,
        "status": "READY",
        "queryable": true,
        "latestDefinition": { "fields": fields },
        "vectors": vectors,
    });
    row.to_string().into()
}

/// Parses the members `definition` and `type`. Older drivers cannot send a type, so the definition implies it.
fn definition(owner: &Fields<'_>, name: &str, model: ValueModel) -> Result<IndexDefinition> {
    let definition = Fields::of(owner.document("definition")?.ok_or_else(|| missing("definition"))?)?;
    let kind = owner.text("type")?.unwrap_or(if definition.get("mappings").is_some() { "search" } else { TYPE });
    if kind != TYPE {
        let message = format!(
            "a search index of the type {} is not supported by JettraDB: use {TYPE}, or a text index and $text in \
             place of $search",
            quote_truncated(kind)
        );
        return Err(fail(Cause::NOT_SUPPORTED, message));
    }

    definition.check_known("a vector index", |name| name == FIELDS)?;
    let fields = definition.json(FIELDS, Target::data(model))?.ok_or_else(|| missing(FIELDS))?;
    IndexDefinition::of_vector_fields(name, model.value(&fields))?.settled()
}

fn selector(fields: &Fields<'_>) -> Result<Selector> {
    Ok(Selector { name: fields.text("name")?.map(String::from), id: fields.text("id")?.map(String::from) })
}

/// The collection and the name of the index that a command changes.
async fn target(request: &Request<'_>) -> Result<(Namespace, String)> {
    let namespace = request.namespace()?;
    access::check_schema_change(&request.context.principal, &namespace.0, &namespace.1)?;
    let selector = selector(request.fields)?;
    if selector.name.is_none() && selector.id.is_none() {
        return Err(Error::bad_request("specify the name or the id of the search index"));
    }

    find_collection(request, &namespace).await?;
    let (_, name) = find(request, &namespace, &selector).await?;
    Ok((namespace, name))
}

/// The id and the name of an index.
async fn find(request: &Request<'_>, namespace: &Namespace, selector: &Selector) -> Result<(u64, String)> {
    let all = indexes::list(request.service, &request.context, namespace).await?.indexes;
    let Some((index, _)) = all.iter().find(|(index, _)| selector.matches(index.id.0, &index.definition)) else {
        let wanted = quote_truncated(selector.name.as_deref().or(selector.id.as_deref()).unwrap_or_default());
        return Err(fail(Cause::INDEX_NOT_FOUND, format!("{} has no search index {wanted}", namespace.1)));
    };
    Ok((index.id.0, index.definition.name.clone()))
}
