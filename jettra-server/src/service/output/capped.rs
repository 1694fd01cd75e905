//! Converts a collection to a capped one: copies the last documents that fit, in their order, and swaps the copy in.

use std::sync::Arc;

use super::replace::swap_in;
use super::writer::Writer;
use crate::document::compose::ObjectWriter;
use crate::document::options::{Cap, CollectionOptions};
use crate::document::{Filter, Sort, ValueModel};
use crate::error::{CollectionFault, Result};
use crate::feature;
use crate::query::logical::Scan;
use crate::query::source::Source;
use crate::query::{Budget, Cursor, Pinned, find};
use crate::service::activity::subject::Subject;
use crate::service::context::{Context, Namespace};
use crate::service::query::view::{self, Scope};
use crate::service::shared::Service;
use crate::state::{CollectionAction, Op};

/// `cap` is the compact object `{capped: true, size, max?}`. Returns the log index.
///
/// # Errors
/// `conflict` if the collection changes in the meantime. It then stays as it is.
pub async fn convert(
    service: &Service,
    context: &Context,
    namespace: Namespace,
    model: ValueModel,
    cap: Vec<u8>,
) -> Result<u64> {
    if context.transaction.is_some() {
        return Err(CollectionFault::NotInTransaction.error("a collection cannot be converted in a transaction"));
    }
    let invalid = || CollectionFault::InvalidOptions.error("a conversion takes only capped: true, size and max");
    if model.value(&cap).members().any(|(name, _)| !matches!(&*name, "capped" | "size" | "max")) {
        return Err(invalid());
    }
    let limits = CollectionOptions::parse(model.value(&cap), feature::LEVEL)?.cap.ok_or_else(invalid)?;

    let mut writer = Writer::new(service, context, namespace.clone(), model)?;
    // Documents may be older than the validator.
    writer.call.bypasses_validation = true;
    let scope = Scope { is_full_scan: true, is_inspection: true, ..Scope::parsed_in(model, namespace) };
    let converted = view::compute(service, context, scope, Subject::Other("command"), move |_, executor| {
        let (state, _) = writer.snapshot()?;
        writer.check_target(&state)?;
        copy(&mut writer, &cap, limits, &executor.budget).map(|()| writer.index)
    });
    let index = converted.await?.value;
    service.cluster.consensus()?.wait_applied(index, context.renewed(service).call.left()).await;
    Ok(index)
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
    let mut options = Vec::new();
    let mut object = ObjectWriter::new(&mut options);
    for (name, value) in cap.members().chain(model.value(old_options.as_bytes()).members()) {
        object.key(&name).extend_from_slice(&value);
    }
    object.end();

    let source: Arc<dyn Source> = Arc::new(Pinned::new(state.collection_at(&db, name.as_str(), &pin), model));
    let mut scan = Scan::new(name.as_str(), Filter::all(model));
    scan.after = last_evicted(&source, &scan, limits, budget)?;
    let rows = find(&source, &scan, budget)?.map(|found| found.map(|found| found.body));
    let action =
        |from, created_at| CollectionAction::Convert { from, created_at, digest: original.mark(), old_options };
    swap_in(writer, (&original, String::from_utf8_lossy(&options).into_owned()), Box::new(rows), budget, action)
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
