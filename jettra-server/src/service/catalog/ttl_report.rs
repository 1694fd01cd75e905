//! The report on what a new TTL index does to the documents that already exist.

use std::fmt;
use std::ops::Bound;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use tokio::time::Instant;

use crate::document::{CollectionName, DatabaseName, IndexDefinition, ValueModel};
use crate::error::Result;
use crate::query::source::Source;
use crate::service::frame::Documents;
use crate::service::shared::Service;
use crate::storage::Order;

/// The longest scan for a report. A larger collection is reported in part.
const MAX_SCAN: Duration = Duration::from_secs(10);

/// The `ttl` member of the response to an index creation.
#[derive(Debug, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct ExpiryReport {
    /// Documents that were examined and pass the filter of the index.
    examined: u64,
    /// Documents that are already overdue.
    expire_now: u64,
    /// Documents that never expire because they have no usable date.
    without_date: u64,
    /// Whether the whole collection was examined.
    complete: bool,
    /// Decides which values are dates.
    #[serde(skip, default = "ValueModel::when_omitted")]
    model: ValueModel,
}

impl ExpiryReport {
    fn new(model: ValueModel) -> ExpiryReport {
        ExpiryReport { examined: 0, expire_now: 0, without_date: 0, complete: false, model }
    }

    /// Scans a collection for at most half of `time_left`.
    pub(in crate::service) async fn scan(
        service: &Service,
        documents: Documents,
        (db, col): (DatabaseName, CollectionName),
        definition: IndexDefinition,
        time_left: Duration,
    ) -> Result<ExpiryReport> {
        let until = Instant::now() + MAX_SCAN.min(time_left / 2);
        let permit = service.scan_permit(crate::limits::SCAN_TURN).await?;
        let now_ms = service.cluster.time_ms();
        let scan = service.blocking(move || -> Result<ExpiryReport> {
            let _permit = permit;
            let level = documents.feature_level();
            let source = documents.source(&db, col.as_str(), &documents.pin(), definition.model);
            let mut report = ExpiryReport::new(definition.model);
            for found in source.documents(Bound::Unbounded, Bound::Unbounded, Order::Ascending) {
                if Instant::now() > until {
                    return Ok(report);
                }
                report.add(&definition, &found?.body, level, now_ms)?;
            }
            Ok(ExpiryReport { complete: true, ..report })
        });
        scan.await
    }

    fn add(&mut self, definition: &IndexDefinition, document: &[u8], level: u64, now_ms: u64) -> Result<()> {
        if let Some(filter) = &definition.filter
            && !filter.matches(document)?
        {
            return Ok(());
        }
        self.examined += 1;
        match definition.due_ms(document, level) {
            None => self.without_date += 1,
            Some(due) if due <= now_ms => self.expire_now += 1,
            Some(_) => {}
        }
        Ok(())
    }
}

impl fmt::Display for ExpiryReport {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let ExpiryReport { examined, expire_now, without_date, .. } = self;
        let first = if self.complete { "" } else { "the first " };
        write!(
            f,
            "of {first}{examined} documents, {expire_now} expire immediately and {without_date} have no usable date"
        )?;
        if *without_date > 0 {
            let usable = match self.model {
                ValueModel::Json => "an RFC 3339 time with a zone, or milliseconds since 1970",
                ValueModel::Bson => "a value of the type date",
            };
            write!(f, " ({usable}) and never expire")?;
        }
        Ok(())
    }
}
