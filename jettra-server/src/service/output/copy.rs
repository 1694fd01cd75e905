//! Copies a collection as it is at one revision. The copy appears with one command.

use super::capped::{last_documents, options_with};
use super::replace::{Template, swap_in};
use super::writer::Writer;
use crate::document::options::CollectionOptions;
use crate::error::{CollectionFault, Error, Result};
use crate::feature;
use crate::query::Budget;
use crate::service::access;
use crate::service::activity::subject::Subject;
use crate::service::catalog::Applied;
use crate::service::context::{Context, Namespace};
use crate::service::frame::{Barrier, Extent, Need};
use crate::service::query::view::{self, Scope};
use crate::service::shared::Service;
use crate::state::{CollectionAction, Op};

pub enum Purpose {
    /// A capped collection without indexes. The limits are the compact object `{capped: true, size}`.
    Capped(Vec<u8>),
    /// A rename into another database.
    Move { drops_target: bool },
}

/// Copies `source` to `target`.
///
/// # Errors
/// `conflict` if the source of a move changes in the meantime. Both the source and its copy then exist.
pub async fn run(
    service: &Service,
    context: &Context,
    source: Namespace,
    target: Namespace,
    purpose: Purpose,
) -> Result<Applied> {
    let (db, name) = &source;
    access::check_schema_change(&context.principal, db, name)?;
    let writing = service.write(context, Need::Change(access::CHANGE_SCHEMA, &target.0, &target.1))?;
    if *db != target.0 {
        access::check_read(&context.principal, db)?;
        access::check_write(&context.principal, &target.0, &target.1)?;
    }
    if name.is_reserved() {
        return Err(Error::invalid_name(format!("{name} is reserved and cannot be copied")));
    }

    writing.documents(service, context, Extent::Collection(db, name.as_str()), Barrier::Requested).await?;

    let model = service.local_model(context, db).ok_or_else(|| missing(&source))?;
    let mut writer = Writer::new(service, context, writing, target, model)?;
    // Documents may be older than the validator.
    writer.call.bypasses_validation = true;

    let scope = Scope { is_full_scan: true, is_inspection: true, ..Scope::parsed_in(model, source.clone()) };
    let copied = view::compute(service, context, scope, Subject::Other("command"), move |_, executor| {
        copy(&mut writer, &source, &purpose, &executor.budget).map(|()| writer.applied())
    });
    let applied = copied.await?.value;
    service.cluster.wait_for_write(applied.index, context.renewed(service).call.left()).await;
    Ok(applied)
}

fn missing((db, name): &Namespace) -> Error {
    Error::not_found(format!("database {db} has no collection {name}"))
}

fn copy(writer: &mut Writer, source: &Namespace, purpose: &Purpose, budget: &Budget) -> Result<()> {
    let (db, name) = source;
    let model = writer.model;
    let (state, pin) = writer.snapshot()?;
    if writer.is_complete(&state)? {
        return Ok(());
    }

    if !state.has_collection(db, name) {
        return Err(missing(source));
    }
    state.check_stored(db, name)?;
    writer.check_target(&state)?;
    let drops_target = matches!(purpose, Purpose::Move { drops_target: true });
    let (target_db, target) = &writer.namespace;
    if !drops_target && state.has_collection(target_db, target) {
        return Err(CollectionFault::Exists.error(format!("collection {target_db}.{target} already exists")));
    }

    let original = state.collection_at(db, name.as_str(), &pin);
    let options = original.options().map_or("{}", |options| options.json()).to_owned();
    let rows = |cap| last_documents(state.source(db, name.as_str(), &pin, model), name.as_str(), cap, budget);
    let install = |from, created_at| CollectionAction::Install { from, created_at, drops_target };
    if let Purpose::Capped(cap) = purpose {
        let limits = CollectionOptions::parse(model.value(cap), feature::LEVEL)?.cap;
        let options = options_with(model.value(cap), &options);
        return swap_in(
            writer,
            Template { like: &original, options, has_indexes: false },
            rows(limits)?,
            budget,
            install,
        );
    }

    // The request is complete only with the drop.
    let key = writer.key.take();
    swap_in(writer, Template { like: &original, options, has_indexes: true }, rows(None)?, budget, install)?;
    let action = CollectionAction::DropCopied { digest: original.mark() };
    writer.propose(Op::Collection { db: db.clone(), name: name.clone(), action }, key).map(drop)
}
