//! Runs probes on a limited number of documents. Every function blocks.

use std::cell::Cell;
use std::ops::Bound::Unbounded;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use tokio::time::Instant;

use crate::dialect::diagnostics::{Evidence, Probe};
use crate::document::{Filter, ValueModel};
use crate::error::{Error, Result};
use crate::query::logical::Scan;
use crate::query::memory::Pool;
use crate::query::source::Source;
use crate::query::{Budget, Database};
use crate::storage::Order;

/// The limits for each end of a collection.
const MAX_DOCUMENTS: usize = 100;
const MAX_BYTES: usize = 256 << 10;

/// A view may read its whole source for its first row. It is abandoned after this many cancellation checks, which is
/// about 500 documents, or after this time, which covers a wait for memory.
const MAX_VIEW_CHECKS: usize = 64;
const MAX_VIEW_TIME: Duration = Duration::from_secs(1);

/// Probes of one collection, with their evidence so far.
pub type Findings = Vec<(Probe, Evidence)>;

/// Examines both ends of a stored collection, since its oldest and its newest documents tend to differ most.
pub fn of_collection(source: &dyn Source, findings: &mut Findings) -> Result<()> {
    let mut remaining = usize::try_from(source.count()).unwrap_or(usize::MAX);
    for order in [Order::Ascending, Order::Descending] {
        let documents = source.documents(Unbounded, Unbounded, order).take(remaining);
        let open: Vec<usize> = (0..findings.len()).filter(|probe| !findings[*probe].1.is_found).collect();
        remaining -= examine(documents.map(|found| Ok(found?.body)), source.model(), findings)?;

        for probe in open.into_iter().filter(|_| order == Order::Descending) {
            let (_, evidence) = &mut findings[probe];
            evidence.is_found_late = evidence.is_found;
        }
    }
    Ok(())
}

/// Examines the documents that a transaction has written.
pub fn of_own_writes(source: &dyn Source, findings: &mut Findings) -> Result<()> {
    let documents = source.uncommitted_ids().take(MAX_DOCUMENTS).filter_map(|id| source.document(id).transpose());
    examine(documents, source.model(), findings).map(drop)
}

/// Examines the first rows of a view, as far as they are cheap to compute.
pub fn of_view(database: &Arc<Database>, name: &str, memory: &Arc<Pool>, findings: &mut Findings) {
    let deadline = Instant::now() + MAX_VIEW_TIME;
    let checks = Cell::new(0);
    let budget = Budget::new(memory, move || {
        checks.set(checks.get() + 1);
        if checks.get() > MAX_VIEW_CHECKS || Instant::now() > deadline {
            return Err(Error::timeout("the view is too expensive to sample"));
        }
        Ok(())
    });

    // The rows before an error are still a sample. The statement itself reports a view that fails.
    let scan = Scan { limit: Some(MAX_DOCUMENTS), ..Scan::new(name, Filter::all(database.model())) };
    if let Ok(rows) = database.executor(budget).scan(&scan) {
        examine(rows.map(|row| Ok(row?.body)), database.model(), findings).ok();
    }
}

/// Reads documents until all probes have ended or a limit is reached, and returns their number.
fn examine(
    mut documents: impl Iterator<Item = Result<Bytes>>,
    model: ValueModel,
    findings: &mut Findings,
) -> Result<usize> {
    let mut count = 0;
    let mut bytes = 0;
    while count < MAX_DOCUMENTS && bytes < MAX_BYTES && findings.iter().any(|(_, evidence)| !evidence.is_found) {
        let Some(document) = documents.next().transpose()? else { break };
        count += 1;
        bytes += document.len();

        for (probe, evidence) in findings.iter_mut() {
            probe.examine(model.value(&document), evidence);
        }
    }
    Ok(count)
}
