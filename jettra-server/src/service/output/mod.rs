//! Pipelines that write their result. The pipeline reads one revision, so it never sees its own output.
//!
//! - `writer`: the commands on the target; `replace`: `$out`; `merge`, `merge_batch`: `$merge`
//! - `capped`: the conversion to a capped collection; `copy`: a capped clone, or a move to another database

pub(super) mod capped;
pub mod copy;
mod merge;
mod merge_batch;
mod replace;
mod writer;

use std::sync::Arc;

use jettra_client::wire::Effect;

use self::writer::Writer;
use super::access;
use super::activity::subject::Subject;
use super::context::Context;
use super::frame::Need;
use super::query::view::{self, Scope};
use super::shared::Service;
use crate::document::{Collate, CollectionName, DatabaseName, ValueModel};
use crate::error::{CollectionFault, Result};
use crate::query::exec;
use crate::query::logical::{Input, Pipeline, Plan, Scan, Target};

/// Runs a pipeline and writes its result to `target`. Returns the log index that reflects the writes, and their effect,
/// which is not stored for the retry of a `$merge`.
pub(super) async fn run(
    service: &Service,
    context: &Context,
    (db, model): (DatabaseName, ValueModel),
    (scan, pipeline): (Scan, Pipeline),
    target: Arc<Target>,
) -> Result<(u64, Option<Effect>)> {
    if context.transaction.is_some() {
        return Err(CollectionFault::NotInTransaction.error("$out and $merge cannot run in a transaction"));
    }
    let namespace = (target.db.clone().unwrap_or_else(|| db.clone()), target.collection.clone());
    let writing = service.write(context, Need::Change(access::WRITE, &namespace.0, &namespace.1))?;
    let target_name = format!("{}.{}", namespace.0, namespace.1);
    let mut writer = Writer::new(service, context, writing, namespace, model)?;
    writer.call.bypasses_validation &= context.principal.can(access::CHANGE_SCHEMA, writer.namespace.0.as_str());
    let subject = Subject::Aggregate(scan.clone(), pipeline.clone());
    let source = CollectionName::parse(&scan.collection)?;
    let scope = Scope { is_full_scan: true, ..Scope::parsed_in(model, (db.clone(), source.clone())) };

    // The options have no effect, but invalid ones are still an error.
    context.read_options.clone()?;
    let reader = context.for_copying();
    let written = view::compute(service, &reader, scope, subject, move |_, executor| {
        let result = |writer: &Writer| match target.merge {
            Some(_) => (writer.index, writer.merged.clone()),
            None => (writer.index, Some(writer.applied().effect)),
        };
        let (state, _) = writer.snapshot()?;
        if writer.is_complete(&state)? {
            return Ok(result(&writer));
        }
        writer.check_target(&state)?;

        // The rows of a view may share an id.
        let has_ids = pipeline.identifies_rows(state.check_stored(&db, &source).is_ok());
        let collation = scan.collation.clone().unwrap_or_else(|| executor.default_collation(&scan.collection));
        let rows = exec::run(Plan { input: Input::Scan(scan), pipeline }, executor)?;
        match target.merge.clone() {
            Some(mut merge) => {
                merge.collate(&collation);
                merge::Attempt { writer: &mut writer, merge: &merge, budget: &executor.budget, has_ids }.run(rows)
            }
            None => replace::run(&mut writer, rows, &executor.budget),
        }?;
        Ok(result(&writer))
    });
    let (index, effect) = match written.await {
        Err(error) if error.is_duplicate_key() => return Err(error.with("target", target_name)),
        written => written?.value,
    };

    // The time in a reply is that of this node.
    service.cluster.wait_for_write(index, context.renewed(service).call.left()).await;
    Ok((index, effect))
}
