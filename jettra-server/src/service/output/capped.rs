//! Converts a collection to a capped one: copies the last documents that fit, in their order, and swaps the copy in.

use std::sync::Arc;

use bytes::Bytes;

use super::replace::{Template, swap_in};
use super::writer::Writer;
use crate::document::options::{Cap, CollectionOptions};
use crate::document::value::compose::ObjectWriter;
use crate::document::{Filter, Sort, Value, ValueModel};
use crate::error::{CollectionFault, Result};
use crate::feature;
use crate::query::logical::Scan;
use crate::query::source::{Items, Source};
use crate::query::{Budget, Cursor, Pinned, find};
use crate::service::activity::subject::Subject;
use crate::service::catalog::Applied;
use crate::service::context::{Context, Namespace};
use crate::service::frame::Writing;
use crate::service::query::view::{self, Scope};
use crate::service::shared::Service;
use crate::state::{CollectionAction, Op};

/// `cap` is the compact object `{capped: true, size, max?}`.
///
/// # Errors
/// `conflict` if the collection changes in the meantime. It then stays as it is.
pub async fn convert(
    service: &Service,
    context: &Context,
    writing: Writing,
    namespace: Namespace,
    model: ValueModel,
    cap: Vec<u8>,
) -> Result<Applied> {
    if context.transaction.is_some() {
        return Err(CollectionFault::NotInTransaction.error("a collection cannot be converted in a transaction"));
    }
    let invalid = || CollectionFault::InvalidOptions.error("a conversion takes only capped: true, size and max");
    if model.value(&cap).members().any(|(name, _)| !is_limit(&name)) {
        return Err(invalid());
    }
    let limits = CollectionOptions::parse(model.value(&cap), feature::LEVEL)?.cap.ok_or_else(invalid)?;

    let mut writer = Writer::new(service, context, writing, namespace.clone(), model)?;
    // Documents may be older than the validator.
    writer.call.bypasses_validation = true;
    let scope = Scope { is_full_scan: true, is_inspection: true, ..Scope::parsed_in(model, namespace) };
    let converted = view::compute(service, context, scope, Subject::Other("command"), move |_, executor| {
        let (state, _) = writer.snapshot()?;
        writer.check_target(&state)?;
        copy(&mut writer, &cap, limits, &executor.budget).map(|()| writer.applied())
    });
    let applied = converted.await?.value;
    service.cluster.wait_for_write(applied.index, context.renewed(service).call.left()).await;
    Ok(applied)
}

fn copy(writer: &mut Writer, cap: &[u8], limits: Cap, budget: &Budget) -> Result<()> {
    let ((state, pin), (db, name), model) = (writer.snapshot()?, writer.namespace.clone(), writer.model);
    let (original, cap) = (state.collection_at(&db, name.as_str(), &pin), model.value(cap));
    if original.options().is_some_and(|options| options.cap.is_some()) {
        // It keeps its insertion order, and only gets the new limits.
        let [size, max] = ["size", "max"].map(|name| cap.member(name).and_then(|limit| limit.integer()).unwrap_or(0));
        let changes = format!(r#"{{"cappedSize":{size},"cappedMax":{max}}}"#);
        let op = Op::Collection { db, name, action: CollectionAction::Alter { changes, index: None } };
        return writer.propose(op, writer.key.clone()).map(drop);
    }
    let old_options = original.options().map_or("{}", |options| options.json()).to_owned();
    let template = Template { like: &original, options: options_with(cap, &old_options), has_indexes: true };
    let rows = last_documents(state.source(&db, name.as_str(), &pin, model), name.as_str(), Some(limits), budget)?;
    let action =
        |from, created_at| CollectionAction::Convert { from, created_at, digest: original.mark(), old_options };
    swap_in(writer, template, rows, budget, action)
}

/// The options `old`, with the limits of `cap` in place of their own.
pub(super) fn options_with(cap: Value<'_>, old: &str) -> String {
    let others = cap.model().value(old.as_bytes()).members().filter(|(name, _)| !is_limit(name));
    let mut options = Vec::new();
    let mut object = ObjectWriter::new(&mut options);
    for (name, value) in cap.members().chain(others) {
        object.key(&name).extend_from_slice(&value);
    }
    object.end();
    String::from_utf8_lossy(&options).into_owned()
}

fn is_limit(option: &str) -> bool {
    matches!(option, "capped" | "size" | "max")
}

/// The documents that fit into `cap`, in their natural order.
pub(super) fn last_documents(
    collection: Pinned,
    name: &str,
    cap: Option<Cap>,
    budget: &Budget,
) -> Result<Items<Bytes>> {
    let source: Arc<dyn Source> = Arc::new(collection);
    let mut scan = Scan::new(name, Filter::all(source.model()));
    if let Some(cap) = cap {
        scan.after = last_evicted(&source, &scan, cap, budget)?;
    }
    Ok(Box::new(find(&source, &scan, budget)?.map(|found| found.map(|found| found.body))))
}

/// The last document that does not fit. Eviction is not left to `apply`, which postpones it in a costly step.
fn last_evicted(source: &Arc<dyn Source>, all: &Scan, cap: Cap, budget: &Budget) -> Result<Option<Cursor>> {
    let model = source.model();
    let backwards = Scan { sort: Sort::parse("$natural:desc", model)?, ..all.clone() };

    let mut bytes = 0;
    for (count, found) in (1..).zip(find(source, &backwards, budget)?) {
        let found = found?;
        bytes += Cap::size_of(model.value(&found.body));
        if cap.is_exceeded(count, bytes) {
            return Cursor::in_source(&**source, &found, &all.sort).map(Some);
        }
    }
    Ok(None)
}
