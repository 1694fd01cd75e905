//! Collections with options: insertion order, capped collections, validators, views and pre-images.

use std::sync::Arc;

use futures_util::FutureExt as _;
use jettra_client::wire::Effect;

use super::Applied;
use super::index_change;
use crate::document::json::{self, push_string};
use crate::document::options::{CollectionOptions, INSERTION_ORDER};
use crate::document::parsing::context::quoted;
use crate::document::value::compose::ObjectWriter;
use crate::document::value::private_keys;
use crate::document::{CollectionName, DatabaseName, IndexDefinition, ValueModel};
use crate::error::{CollectionFault, Error, Result};
use crate::query::views::check_view;
use crate::service::activity::reports;
use crate::service::budgets::parsing::off_runtime;
use crate::service::context::{Context, Namespace};
use crate::service::frame::{Catalog, Need};
use crate::service::shared::Service;
use crate::service::{access, catalog, output};
use crate::state::{CollectionAction, IndexChange, Op, State};

/// A collection or a view with its options.
pub struct Described {
    pub name: CollectionName,
    pub options: Option<Arc<CollectionOptions>>,
}

impl Described {
    pub fn is_view(&self) -> bool {
        self.options.as_ref().is_some_and(|options| options.view.is_some())
    }

    /// `{"name":…,"type":…,"options":…}`
    pub fn to_json(&self) -> Vec<u8> {
        let mut out = Vec::new();
        let mut object = ObjectWriter::new(&mut out);
        push_string(object.key("name"), self.name.as_str());
        push_string(object.key("type"), if self.is_view() { "view" } else { "collection" });
        object.key("options").extend(self.options.as_ref().map_or("{}", |options| options.json()).bytes());
        object.end();
        out
    }
}

/// Lists the collections and views of a database, without the reserved ones, and the log index that the list reflects.
pub async fn list(service: &Service, context: &Context, db: &DatabaseName) -> Result<(Vec<Described>, u64)> {
    let (names, index) = catalog::collections(service, context, db).await?;
    let state = service.cluster.state()?;
    let describe = |name: CollectionName| Described { options: state.collection_options(db, name.as_str()), name };
    Ok((names.into_iter().filter(|name| !name.is_reserved()).map(describe).collect(), index))
}

/// Creates a collection with options, given as JSON, unless it exists with the same ones.
///
/// # Errors
/// `conflict` if it exists with other options.
pub async fn create(service: &Service, context: &Context, (db, name): Namespace, text: &[u8]) -> Result<Applied> {
    let writing = service.write(context, Need::Change(access::CHANGE_SCHEMA, &db, &name))?;
    let (state, model, json) = prepare(service, context, (&db, &name), text).await?;
    let options =
        checked(&state, (&db, &name), || CollectionOptions::parse(model.value(&json), state.feature_level()))?;

    let json = options.json_to_create();
    if json == "{}" && state.collection_options(&db, name.as_str()).is_none() {
        return catalog::create_collection(service, context, db, name).await;
    }
    let action = CollectionAction::Create { options: json, validator_level: options.stored_level() };
    let existing = catalog::existing_collection(&db, &name);
    Ok(catalog::change(service, context, writing, Op::Collection { db, name, action }).await?.creating(&existing))
}

/// Checks the names and the options as [`create`] does in an empty database of `model`. Changes nothing.
pub fn validate(
    service: &Service,
    context: &Context,
    (db, name): Namespace,
    model: ValueModel,
    text: &[u8],
) -> Result<()> {
    access::check_schema_change(&context.principal, &db, &name)?;
    db.check_creatable_in(model)?;
    name.check_creatable_in(model)?;

    let level = service.cluster.state()?.feature_level();
    let json = compact_object(text, model)?;
    off_runtime(|| {
        let options = CollectionOptions::parse(model.value(&json), level)?;
        check_view(name.as_str(), &options, &|_| None)
    })
}

/// The result of [`alter`].
pub struct Altered {
    pub applied: Applied,
    /// The previous definition of the index that was named, and its change.
    pub index_change: Option<(Arc<IndexDefinition>, IndexChange)>,
}

/// Changes the options of a collection, and with the member `index` one of its indexes, like MongoDB's `collMod`.
/// With the member `capped`, it converts the collection to a capped one.
pub async fn alter(service: &Service, context: &Context, (db, name): Namespace, text: &[u8]) -> Result<Altered> {
    let writing = service.write(context, Need::Change(access::CHANGE_SCHEMA, &db, &name))?;
    let (state, model, json) = prepare(service, context, (&db, &name), text).await?;
    if !state.has_collection(&db, &name) {
        return Err(Error::not_found(format!("database {db} has no collection {name}")));
    }
    if model.value(&json).member(INSERTION_ORDER).is_some() {
        let message = "insertionOrder is fixed at creation: create another collection, and fill it with $out";
        return Err(CollectionFault::InvalidOptions.error(message));
    }
    if model.value(&json).member("capped").is_some() {
        let applied = output::capped::convert(service, context, writing, (db, name), model, json).boxed().await?;
        return Ok(Altered { applied, index_change: None });
    }
    let mut changes = Vec::new();
    let mut object = ObjectWriter::new(&mut changes);
    for (option, value) in model.value(&json).members().filter(|(option, _)| option != "index" && option != "dryRun") {
        object.key(&option).extend_from_slice(&value);
    }
    object.end();
    let current = state.collection_options(&db, name.as_str());
    checked(&state, (&db, &name), || {
        CollectionOptions::changed(current.as_deref(), model.value(&changes), state.feature_level())
    })?;
    let index = model.value(&json).member("index").filter(|index| !index.is_null());
    let index_change = index.map(|index| index_change::parse(&state, (&db, &name), index)).transpose()?;

    let is_dry_run = model.value(&json).member("dryRun").map_or(Some(false), index_change::flag);
    let is_conversion = changes == b"{}" && index.is_some_and(|index| index.member("unique").is_some());
    let Some(is_dry_run) = is_dry_run.filter(|is_dry_run| is_conversion || !is_dry_run) else {
        return Err(CollectionFault::InvalidOptions.error("dryRun is a boolean, and applies only to unique: true"));
    };

    let mut context = context.clone();
    if let Some((old, IndexChange { replacement: Some(new), .. })) = &index_change {
        // A dry run does not use the key.
        if !is_dry_run {
            writing.reject_reused_key(service, &context).boxed().await?;
        }

        let namespace = (db.clone(), name.clone());
        index_change::build_replacement(service, &context, writing, namespace, old.as_unique(new), is_dry_run)
            .boxed()
            .await?;
        context = context.renewed(service);
    }
    if is_dry_run {
        let applied = Applied { index: service.cluster.consensus()?.applied_index(), effect: Effect::new(1, 0, None) };
        return Ok(Altered { applied, index_change: None });
    }

    let action = CollectionAction::Alter {
        changes: String::from_utf8_lossy(&changes).into_owned(),
        index: index_change.as_ref().map(|(_, change)| change.clone()),
    };
    let toggled = index_change.as_ref().filter(|(old, change)| change.hidden == Some(!old.hidden));
    let toggled = toggled.and_then(|(old, _)| {
        state.indexes(&db, &name).into_iter().find(|(index, _)| index.definition.name == old.name)
    });

    let applied = catalog::change(service, &context, writing, Op::Collection { db, name, action }).await?;
    if let Some((toggled, _)) = toggled {
        reports::reset_index_usage(service, &context, toggled.id.0).boxed().await?;
    }
    Ok(Altered { applied, index_change })
}

/// Renames a collection. With `drops_target`, it replaces one that has the new name in the same step.
pub async fn rename(
    service: &Service,
    context: &Context,
    db: DatabaseName,
    (from, to): (CollectionName, CollectionName),
    drops_target: bool,
) -> Result<Applied> {
    if !drops_target || from == to {
        return catalog::rename_collection(service, context, db, (from, to)).await;
    }
    let writing = service.write(context, Need::Change(access::CHANGE_SCHEMA, &db, &to))?;
    let action = CollectionAction::Replace { from: from.to_string(), created_at: None };
    catalog::change(service, context, writing, Op::Collection { db, name: to, action }).await
}

/// Checks the caller, and returns the current state, the value model, and `text` as a compact object.
async fn prepare(
    service: &Service,
    context: &Context,
    (db, name): (&DatabaseName, &CollectionName),
    text: &[u8],
) -> Result<(Catalog, ValueModel, Vec<u8>)> {
    let state = service.read_catalog(context, Need::Change(access::CHANGE_SCHEMA, db, name)).await?;
    let model = service.local_model(context, db).unwrap_or_else(|| context.call.models.default_model());
    let json = compact_object(text, model)?;
    Ok((state, model, json))
}

fn compact_object(text: &[u8], model: ValueModel) -> Result<Vec<u8>> {
    private_keys::check(text)?;
    let json =
        json::compact(text, model).map_err(|error| Error::bad_request(format!("the options are not JSON: {error}")))?;
    if !model.value(&json).is_object() {
        return Err(Error::bad_request(format!("the options are an object, not {}", quoted(json))));
    }
    Ok(json.into_owned())
}

/// Parses options, and checks the definition of a view, which `apply` only stores.
fn checked(
    state: &State,
    (db, name): (&DatabaseName, &CollectionName),
    parse: impl FnOnce() -> Result<CollectionOptions>,
) -> Result<CollectionOptions> {
    let (state, db) = (state.clone(), db.clone());
    off_runtime(|| {
        let options = parse()?;
        check_view(name.as_str(), &options, &move |other| state.collection_options(&db, other))?;
        Ok(options)
    })
}
