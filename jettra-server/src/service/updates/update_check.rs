//! Checks the names and types of an update or a delete against all of its matches, without writing.
//!
//! An atomic statement does this while it computes its writes. In steps, a later step would find a mistake too late.

use std::sync::Arc;

use super::update_spec::UpdateSpec;
use crate::document::CollectionName;
use crate::error::Result;
use crate::query::exec::Executor;
use crate::query::logical::Scan;
use crate::query::source::{Found, blame_document};
use crate::service::activity::subject::Subject;
use crate::service::context::{Context, Namespace};
use crate::service::query::view::{self, Scope};
use crate::service::shared::Service;

/// # Errors
/// Those of the statement's checks, and those of a scan.
pub(in crate::service) async fn run(
    service: &Service,
    context: &Context,
    namespace: Namespace,
    spec: UpdateSpec,
) -> Result<()> {
    let spec = Arc::new(spec);
    let col = namespace.1.clone();

    let subject = Subject::Modify(col.clone(), spec.clone());
    let scope = Scope { is_full_scan: true, ..Scope::parsed_in(spec.model, namespace) };
    let checked = view::compute(service, context, scope, subject, move |view, executor| {
        let source = view.database.source(col.as_str());
        source.options().map_or(Ok(()), |options| options.check_stored(col.as_str()))?;
        spec.collated(source.collation()).check_matches(executor, &col)
    });
    checked.await.map(drop)
}

impl UpdateSpec {
    /// Reads matches only while one could still change the verdict. Blocks.
    fn check_matches(&self, executor: &Executor, col: &CollectionName) -> Result<()> {
        self.editor()?;
        let mut inquiry = self.modification.condition.checks.begin(executor)?;
        if !inquiry.is_open() {
            return Ok(());
        }

        let condition = &*self.modification.prepared_condition(col, executor)?;
        let scan = Scan { blames_documents: true, ..self.modification.scan(col, condition) };
        for found in executor.scan(&scan)? {
            let Found { id, body } = found?;
            if condition.holds(&body).map_err(|error| blame_document(error, &id, Some(&body), self.model))? {
                inquiry.observe(&body);
            }
            if !inquiry.is_open() {
                break;
            }
        }
        inquiry.finish()
    }
}
