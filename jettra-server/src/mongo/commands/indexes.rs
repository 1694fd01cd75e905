//! Indexes.

use std::time::Duration;

use bson::{RawBsonRef, RawDocument};
use jettra_client::wire::{Effect, ErrorCode};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use tokio::time::Instant;

use crate::dialect::command::{INDEX_OPTIONS, collation, named_index, parse_index};
use crate::document::Collation;
use crate::document::DocumentId;
use crate::document::index::EXTENDED_OPTIONS;
use crate::document::index::duplicate_key::{duplicate_entry, duplicate_key};
use crate::document::index::pattern::{KeyPattern, KeyType};
use crate::document::index::special::{TYPED_OPTIONS, vector};
use crate::document::json::push_string;
use crate::document::value::compose::ObjectWriter;
use crate::document::{IndexDefinition, ValueModel};
use crate::error::{Error, Result};
use crate::limits;
use crate::mongo::decode::Target;
use crate::mongo::failure::{Cause, fail, recast};
use crate::mongo::fields::{Fields, missing};
use crate::mongo::request::{Reply, Request, find_collection};
use crate::service::catalog::indexes::{self, CreationStatus};
use crate::service::{Context, Namespace, Service, access, catalog, documents, stored_results};
use crate::state::IndexBy;

const PRIMARY: &str = "_id_";
/// Every build runs in the background, `v` and `ns` come from dumps, and the last two cannot change a result.
const OPTIONS: &[&str] = &["key", "background", "v", "ns", "dropDups", "storageEngine"];

/// The description of the index that every collection has.
pub fn primary(collation: &Collation) -> Value {
    let mut index = json!({ "v": 2, "key": { "_id": 1 }, "name": PRIMARY });
    if !collation.is_simple() {
        index["collation"] = serde_json::from_str(collation.json()).unwrap_or_default();
    }
    index
}

fn keys(fields: &Fields<'_>, name: &str) -> Result<KeyPattern> {
    let json = fields.object(name, Target::Bson)?;
    KeyPattern::of_json(ValueModel::Bson.value(&json)).map_err(cannot_create)
}

/// MongoDB ignores the options of other index types, except for `weights`.
fn is_ignored(option: &str, keys: &KeyPattern) -> bool {
    option != "weights" && TYPED_OPTIONS.iter().any(|(typed, kind)| *typed == option && !keys.has(*kind))
}

/// Rejects a specification that does not describe the index on `_id`.
///
/// MongoDB also rejects `unique`, `sparse` and `partialFilterExpression`. They are accepted here, because the index
/// enforces and serves everything that they ask for.
pub fn check_primary(fields: &Fields<'_>) -> Result<()> {
    let keys = keys(fields, "key")?;
    if !keys.0.is_empty() && !keys.is_primary() {
        return Err(Error::bad_request("the key of the _id index must be {_id: 1}"));
    }
    let expiry = fields.get("expireAfterSeconds").map(|_| "expireAfterSeconds");
    match expiry.or(fields.is_set("hidden")?.then_some("hidden")) {
        Some(name) => {
            // Programs match on MongoDB's words.
            let message = format!("The field '{name}' is not valid for an _id index specification");
            Err(fail(Cause::INVALID_INDEX_OPTION, message))
        }
        None => Ok(()),
    }
}

/// `ignores_unknown` does not extend to the options that MongoDB would enforce.
fn check_options(fields: &Fields<'_>, ignores_unknown: bool) -> Result<()> {
    if keys(fields, "key").is_ok_and(|keys| keys.has(KeyType::Vector)) {
        return Err(fail(Cause::CANNOT_CREATE_INDEX, "use createSearchIndexes to create a vector index"));
    }

    let is_known = |name: &str| {
        !vector::OPTIONS.contains(&name)
            && [OPTIONS, INDEX_OPTIONS, EXTENDED_OPTIONS].iter().any(|names| names.contains(&name))
    };
    fields.check_known("an index", |name| name != "clustered")?;
    fields
        .check_known("an index", |name| ignores_unknown || is_known(name))
        .map_err(|error| recast(&error, Cause::INVALID_INDEX_OPTION))
}

fn cannot_create(error: Error) -> Error {
    recast(&error, Cause::CANNOT_CREATE_INDEX)
}

/// `None` stands for the index on `_id`.
fn definition(fields: &Fields<'_>, model: ValueModel, default: &Collation) -> Result<Option<IndexDefinition>> {
    let keys = keys(fields, "key")?;
    if matches!(&keys.0[..], [key] if key.path == "_id" && key.is_ordinary())
        || (!keys.0.is_empty() && fields.text("name")? == Some(PRIMARY))
    {
        if collation(fields)?.is_some_and(|own| own != *default) {
            return Err(Error::bad_request("the _id index must have the collation of its collection"));
        }
        return check_primary(fields).map(|()| None);
    }

    fields.text("name")?.ok_or_else(|| missing("name"))?;
    let mut index = parse_index(fields, keys, model)?;
    index.options.retain(|(name, _)| !is_ignored(name, &index.keys));
    if index.expire_after_seconds.is_some() && index.keys.0.len() > 1 {
        return Err(fail(Cause::CANNOT_CREATE_INDEX, "an index with expireAfterSeconds must have exactly one key"));
    }
    match index.definition(model) {
        // The name is reserved. Clients would retry a write conflict.
        Err(error) if error.code() == ErrorCode::Conflict => Err(cannot_create(error)),
        parsed => parsed?.map(|definition| definition.settled()).transpose(),
    }
}

/// The secondary indexes among the specifications of `createIndexes`.
fn definitions(
    request: &Request<'_>,
    specifications: &[&RawDocument],
    model: ValueModel,
    default: &Collation,
) -> Result<Vec<IndexDefinition>> {
    let ignores_unknown = request.fields.is_set("ignoreUnknownIndexOptions")?;
    let mut parsed = Vec::new();
    for specification in specifications {
        let specification = super::dumps::upgrade_index(specification, ignores_unknown)?;
        let fields = Fields::of(&specification)?;
        check_options(&fields, ignores_unknown)?;
        parsed.extend(definition(&fields, model, default)?);
    }
    Ok(parsed)
}

/// The indexes that exist or are being built. As in Atlas, only the search index commands see vector indexes.
pub(super) async fn existing(
    service: &Service,
    context: &Context,
    namespace: &Namespace,
) -> Result<Vec<IndexDefinition>> {
    let list = indexes::list(service, context, namespace).await?;
    Ok(list
        .indexes
        .iter()
        .filter(|(index, _)| index.is_maintained() && index.definition.vector().is_none())
        .map(|(index, _)| IndexDefinition::clone(&index.definition))
        .collect())
}

pub async fn create(request: &Request<'_>) -> Result<Reply> {
    let namespace = request.namespace()?;
    access::check_schema_change(&request.context.principal, &namespace.0, &namespace.1)?;
    let specifications = request.documents("indexes")?;
    if request.fields.is_set("validateOnly")? {
        let model = request.model(&namespace.0).await;
        let default = request.service.cluster.state()?.collation(&namespace.0, namespace.1.as_str());
        return definitions(request, &specifications, model, &default).map(|_| Reply::empty());
    }

    let model = request.ensure_database(&namespace.0).await?;
    let before = existing(request.service, &request.context, &namespace).await?;
    let default = request.service.cluster.state()?.collation(&namespace.0, namespace.1.as_str());
    let wanted = definitions(request, &specifications, model, &default)?;
    let is_new = !request.service.cluster.state()?.has_collection(&namespace.0, &namespace.1);
    let mut context = request.context.clone();
    let deadline = context.deadline.of_work(&context.call);
    let wanted = wanted.into_iter().map(|index| reconcile(index.with_default_collation(default.clone())?, &before));
    let mut wanted = wanted.collect::<Result<Vec<_>>>()?;
    // An index stays once it is built, because another client may have been told that it exists. Conflicts with
    // existing indexes are therefore found first.
    wanted.sort_by_key(|index| before.iter().all(|other| other.name != index.name));
    let mut rev = None;
    // Documents often violate a unique or special index, so the indexes after one wait for its result.
    for group in wanted.split_inclusive(|index| index.unique || index.special.is_some()) {
        rev = rev.max(build_together(request, &mut context, deadline, &namespace, group).await?);
    }
    let after = existing(request.service, &context, &namespace).await?;
    if is_new && after.is_empty() {
        catalog::create_collection(request.service, &context, namespace.0, namespace.1).await?;
    }
    let mut reply = Reply::of(&json!({
        "numIndexesBefore": before.len() + 1, "numIndexesAfter": after.len() + 1, "createdCollectionAutomatically": is_new,
    }))?;
    if before.len() == after.len() {
        reply.body.string("note", "all indexes already exist");
    }

    let found = wanted.iter().filter(|index| before.iter().any(|other| other.name == index.name)).count();
    Ok(reply.with_effect(request, &Effect::new(found as u64, (wanted.len() - found) as u64, rev)))
}

/// The definition to propose, given the indexes that exist. Fails if one of them is equivalent but not the same.
fn reconcile(mut definition: IndexDefinition, before: &[IndexDefinition]) -> Result<IndexDefinition> {
    before.iter().for_each(|other| definition.adopt_collation(other));

    let renamed = |other: &&IndexDefinition| {
        other.name != definition.name
            && IndexDefinition { name: definition.name.clone(), ..(*other).clone() } == definition
    };
    if let Some(other) = before.iter().find(renamed) {
        // Text statements and drivers have different default names for the same index.
        if other.name != IndexDefinition::name_of(&other.keys) || definition.name != definition.pattern().driver_name()
        {
            let message = format!("the index already exists with a different name: {}", other.name);
            return Err(fail(Cause::INDEX_OPTIONS_CONFLICT, message));
        }
        definition = other.clone();
    }
    // In MongoDB, the expiry is not part of an index's identity.
    let differs_in_expiry = |other: &IndexDefinition| {
        other.expire_after != definition.expire_after
            && IndexDefinition { expire_after: definition.expire_after, ..other.clone() } == definition
    };
    if before.iter().any(differs_in_expiry) {
        let message = format!(
            "An equivalent index already exists with the same name but different options: {} has another expireAfterSeconds",
            definition.name
        );
        return Err(fail(Cause::INDEX_OPTIONS_CONFLICT, message));
    }
    // The default has been applied, and must not replace the simple collation.
    definition.declared_collation.get_or_insert_default();
    Ok(definition)
}

/// Starts the builds at once, so that they share a pass over the collection. Drivers expect each index to be ready when the
/// command returns, or else to be absent. Returns the revision of the last creation.
async fn build_together(
    request: &Request<'_>,
    context: &mut Context,
    deadline: Instant,
    namespace: &Namespace,
    group: &[IndexDefinition],
) -> Result<Option<u64>> {
    let mut rev = None;
    let (mut building, mut result) = (Vec::new(), Ok(()));
    let mut request_build = |definition, wait: Duration| {
        context.call.deadline = deadline.min(Instant::now() + limits::TIMEOUT);
        build(request, context.clone(), namespace, definition, wait.min(context.call.left()))
    };
    for (n, definition) in group.iter().enumerate() {
        let wait = if n + 1 == group.len() { limits::INDEX_BUILD } else { Duration::ZERO };
        match request_build(definition, wait).await {
            Ok(creation) => {
                rev = rev.max(creation.effect.rev);
                if creation.status == CreationStatus::Building {
                    building.push(definition);
                }
            }
            Err(error) => {
                result = Err(error);
                break;
            }
        }
    }
    // The last index is watched first: it is the likeliest to fail, and asking for a failed index builds it again.
    while let Some(definition) = building.pop() {
        if Instant::now() >= deadline {
            return result.and(Err(Error::timeout(format!("the index {} is still being built", definition.name))));
        }
        match request_build(definition, limits::INDEX_BUILD).await {
            Ok(creation) if creation.status == CreationStatus::Building => building.push(definition),
            Ok(_) => {}
            Err(error) => result = Err(error),
        }
    }
    result.map(|()| rev)
}

/// Starts a build, unless it is running, and waits at most `wait` for it. Drops an index that the documents violate.
async fn build(
    request: &Request<'_>,
    context: Context,
    namespace: &Namespace,
    definition: &IndexDefinition,
    wait: Duration,
) -> Result<indexes::IndexCreation> {
    match indexes::create_within(request.service, &context, namespace.clone(), Some(definition.clone()), false, wait)
        .await
    {
        Err(error) if error.is_duplicate_key() => {
            indexes::drop(request.service, &context, namespace.clone(), definition.name.clone(), IndexBy::Name).await?;
            Err(explain_failure(request, &context, namespace, definition, error).await)
        }
        result => result,
    }
}

/// A failed build names the documents that share a key, or one that cannot be indexed.
async fn explain_failure(
    request: &Request<'_>,
    context: &Context,
    namespace: &Namespace,
    definition: &IndexDefinition,
    error: Error,
) -> Error {
    if error.fault_id().is_some() {
        return error;
    }
    let (model, ids) = (definition.model, error.detail("ids").and_then(Value::as_array).cloned().unwrap_or_default());
    let definition = IndexDefinition { key_version: definition.newest_key_version(), ..definition.clone() };
    let read = |n: usize| {
        let id = ids.get(n).and_then(Value::as_str).and_then(|id| DocumentId::of_text(id, model).ok());
        async move { documents::get(request.service, context, namespace.clone(), id?).await.ok()?.document }
    };

    let document = read(0).await.filter(|_| model.is_bson());
    if ids.len() < 2 {
        let fault = document.and_then(|document| definition.keys_of(&document.body).err());
        let is_parallel = fault.is_some_and(|fault| Cause::of(&fault) == Cause::PARALLEL_ARRAYS);
        return fail(if is_parallel { Cause::PARALLEL_ARRAYS } else { Cause::CANNOT_CREATE_INDEX }, error.message());
    }
    let error = error.with("index", definition.name.as_str());
    let Some(document) = document else { return error };

    let other_keys = read(1).await.and_then(|other| definition.keys_of(&other.body).ok()).unwrap_or_default();
    let keys = definition.keys_of(&document.body).unwrap_or_default();
    match keys.iter().find(|key| other_keys.binary_search(key).is_ok()) {
        Some(key) => duplicate_entry(error, &definition, model.value(&document.body), key),
        None => duplicate_key(error, &definition.keys, model.value(&document.body)),
    }
}

/// The indexes that `dropIndexes` has selected.
#[derive(Serialize, Deserialize)]
struct Selection {
    names: Vec<String>,
    /// The number of all indexes of the collection.
    total: usize,
}

async fn select(request: &Request<'_>, namespace: &Namespace) -> Result<Selection> {
    let fields = request.fields;
    find_collection(request, namespace).await?;
    let all = existing(request.service, &request.context, namespace).await?;
    let mut names: Vec<&str> = match fields.get("index").ok_or_else(|| missing("index"))? {
        RawBsonRef::String(name) => vec![name],
        RawBsonRef::Array(_) => {
            fields.array("index", 64)?.into_iter().flatten().map(|name| name.as_str().unwrap_or_default()).collect()
        }
        _ => {
            let keys = keys(fields, "index")?;
            if all.iter().filter(|index| index.has_pattern(&keys)).count() > 1 {
                return Err(fail(Cause::AMBIGUOUS_INDEX, "several indexes have these keys: give the name of one"));
            }
            vec![
                all.iter()
                    .find(|index| index.has_pattern(&keys))
                    .map_or(if keys.is_primary() { PRIMARY } else { "" }, |index| &index.name),
            ]
        }
    };
    if names == ["*"] {
        names = all.iter().map(|index| index.name.as_str()).collect();
    }

    let names: Vec<&str> =
        names.into_iter().map(|name| named_index(all.iter(), name).map_or(name, |index| index.name.as_str())).collect();
    match names.iter().find(|name| !all.iter().any(|index| index.name == **name)) {
        Some(&PRIMARY) => return Err(fail(Cause::INVALID_OPTIONS, "cannot drop _id index")),
        Some(name) => return Err(fail(Cause::INDEX_NOT_FOUND, format!("index not found with name [{name}]"))),
        None => {}
    }
    Ok(Selection { names: names.into_iter().map(str::to_owned).collect(), total: all.len() + 1 })
}

pub async fn drop(request: &Request<'_>) -> Result<Reply> {
    let namespace = request.namespace()?;
    access::check_schema_change(&request.context.principal, &namespace.0, &namespace.1)?;
    let selection = select(request, &namespace).await;
    let Selection { names, total } = stored_results::first_plan(request.service, &request.context, selection).await?;

    let mut reply = Reply::of(&json!({ "nIndexesWas": total }))?;
    let note = format!("{}.{} has no index to drop, so nothing was deleted", namespace.0, namespace.1);
    let mut effect = Effect::unchanged(0, note);
    for (n, name) in names.into_iter().enumerate() {
        let context = request.context.step(request.service, &format!("index {n}"));
        let applied = indexes::drop(request.service, &context, namespace.clone(), name, IndexBy::Name).await?;
        reply.index = applied.index;
        if applied.effect.changed > 0 {
            effect.include(&applied.effect);
        }
    }
    Ok(reply.with_effect(request, &effect))
}

pub async fn list(request: &Request<'_>) -> Result<Reply> {
    let namespace = request.namespace()?;
    find_collection(request, &namespace).await?;
    let secondary = existing(request.service, &request.context, &namespace).await?;
    let default = request.service.cluster.state()?.collation(&namespace.0, namespace.1.as_str());
    let mut rows: Vec<_> =
        std::iter::once(primary(&default).to_string().into_bytes()).chain(secondary.iter().map(describe)).collect();

    let wraps_all = request.fields.is_set("includeIndexBuildInfo")?;
    if request.fields.is_set("includeBuildUUIDs")? || wraps_all {
        add_builds(request, &namespace, &mut rows, wraps_all)?;
    }

    let model = request.model(&namespace.0).await;
    super::listing::open(request, format!("{}.{}", namespace.0, namespace.1), &rows, model)
}

/// Moves the description of each unfinished index, or of all, into the field `spec`, beside the id of its build.
fn add_builds(request: &Request<'_>, (db, col): &Namespace, rows: &mut [Vec<u8>], wraps_all: bool) -> Result<()> {
    let consensus = request.service.cluster.consensus()?;
    let indexes = consensus.state().indexes(db, col);

    for row in rows {
        let name = ValueModel::Json.value(row).member("name").map(|name| name.text()).unwrap_or_default();
        let building = indexes.iter().find(|(index, _)| index.definition.name == name && !index.is_ready());
        let id = building.map(|(index, _)| super::collection_uuid::catalog_uuid(consensus.cluster(), index.id.0));
        let build = match id {
            Some(id) if wraps_all => format!(r#","indexBuildInfo":{{"buildUUID":{{"$uuid":"{id}"}}}}"#),
            Some(id) => format!(r#","buildUUID":{{"$uuid":"{id}"}}"#),
            None if wraps_all => String::new(),
            None => continue,
        };
        *row = [br#"{"spec":"#, &row[..], build.as_bytes(), b"}"].concat();
    }
    Ok(())
}

pub(super) fn describe(index: &IndexDefinition) -> Vec<u8> {
    let mut out = Vec::new();
    let mut object = ObjectWriter::new(&mut out);
    object.key("v").push(b'2');
    object.key("key").extend(index.pattern().to_json());
    push_string(object.key("name"), &index.name);
    index.write_options(&mut object);
    object.end();
    out
}
