//! Checks the names and types of an update or a delete against all of its matches, without writing.
//!
//! An atomic statement does this while it computes its writes. In steps, a later step would find a mistake too late.

use std::sync::Arc;

use super::update_spec::UpdateSpec;
use crate::document::CollectionName;
use crate::document::update::UpdateTime;
use crate::error::Result;
use crate::query::Database;
use crate::query::exec::Executor;
use crate::query::logical::Scan;
use crate::query::source::{Found, blame_document};
use crate::service::activity::subject::Subject;
use crate::service::context::{Context, Namespace};
use crate::service::query::view::{self, Scope};
use crate::service::shared::Service;

/// # Errors
/// Those with which the guard of the atomic statement would reject it, and those of a scan.
pub(in crate::service) async fn run(
    service: &Service,
    context: &Context,
    namespace: Namespace,
    spec: UpdateSpec,
) -> Result<()> {
    let spec = Arc::new(spec);
    let col = namespace.1.clone();
    let time = UpdateTime::of_ms(service.cluster.time_ms());

    let subject = Subject::Modify(col.clone(), spec.clone());
    let scope = Scope { is_full_scan: true, ..Scope::parsed_in(spec.model, namespace) };
    let checked = view::compute(service, context, scope, subject, move |view, executor| {
        let source = view.database.source(col.as_str());
        source.options().map_or(Ok(()), |options| options.check_stored(col.as_str()))?;
        spec.collated(source.collation()).check_matches(&view.database, executor, &col, time)
    });
    checked.await.map(drop)
}

impl UpdateSpec {
    /// Reads matches only while one could still change the verdict. Blocks.
    fn check_matches(
        &self,
        database: &Arc<Database>,
        executor: &Executor,
        col: &CollectionName,
        time: UpdateTime,
    ) -> Result<()> {
        let editor = self.editor()?;
        let condition = &*self.modification.prepared_condition(col, executor)?;
        let mut guard = self.modification.condition.guard.clone();
        let mut survey = self.modification.condition.guard.types.survey();
        if guard.is_satisfied() && !survey.needs_match(0) {
            return Ok(());
        }

        let mut matched = 0;
        let mut has_writes = false;
        let scan = Scan { blames_documents: true, ..self.modification.scan(col, condition) };
        for found in executor.scan(&scan)? {
            let Found { id, body } = found?;
            let blame = |error| blame_document(error, &id, Some(&body), self.model);
            if !condition.holds(&body).map_err(blame)? {
                continue;
            }
            survey.observe_match(&body);
            matched += 1;

            let is_changed = match &editor {
                Some(editor) => editor.apply_matched(&body, condition.filter(), time).map_err(blame)? != body[..],
                None => true,
            };
            if is_changed {
                has_writes = true;
                guard.check_document(self.model.value(&body), database, &executor.budget)?;
            }
            if guard.is_satisfied() && !survey.needs_match(matched) {
                break;
            }
        }
        survey.finish(database, &executor.budget, has_writes)
    }
}
