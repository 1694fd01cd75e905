//! The report on what a new TTL index does to the documents that already exist.

use std::fmt;
use std::ops::Bound;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use tokio::time::Instant;

use crate::document::{CollectionName, DatabaseName, IndexDefinition, ValueModel};
use crate::error::{Error, Result};
use crate::feature;
use crate::query::Pinned;
use crate::query::source::Source;
use crate::service::shared::Service;
use crate::storage::Order;
use crate::sys::plural::count_of;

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
    /// Documents that are overdue only because the current feature level reads every number as milliseconds.
    #[serde(skip)]
    misread: u64,
    /// Decides which values are dates.
    #[serde(skip, default = "ValueModel::when_omitted")]
    model: ValueModel,
}

impl ExpiryReport {
    fn new(model: ValueModel) -> ExpiryReport {
        ExpiryReport { examined: 0, expire_now: 0, without_date: 0, complete: false, misread: 0, model }
    }

    /// Scans a collection for at most half of `time_left`.
    pub(in crate::service) async fn scan(
        service: &Service,
        (db, col): (DatabaseName, CollectionName),
        definition: IndexDefinition,
        time_left: Duration,
    ) -> Result<ExpiryReport> {
        let until = Instant::now() + MAX_SCAN.min(time_left / 2);
        let permit = service.scan_permit(crate::limits::SCAN_TURN).await?;
        let (state, now_ms) = (service.cluster.state()?, service.cluster.time_ms());
        let scan = service.blocking(move || -> Result<ExpiryReport> {
            let _permit = permit;
            let (pin, level) = (state.pin(), state.feature_level());
            let source = Pinned::new(state.collection_at(&db, col.as_str(), &pin), definition.model);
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
            Some(due) if due <= now_ms => {
                self.expire_now += 1;
                let is_misread = level < feature::DATES
                    && definition.due_ms(document, feature::DATES).is_none_or(|due| due > now_ms);
                self.misread += u64::from(is_misread);
            }
            Some(_) => {}
        }
        Ok(())
    }

    /// Rejects an index that would delete documents because of numbers that are not milliseconds.
    pub fn check(&self) -> Result<()> {
        if self.misread == 0 {
            return Ok(());
        }
        Err(Error::conflict(format!(
            "this index would immediately delete {} whose number is too small to be milliseconds since 1970: \
             store milliseconds or RFC 3339 strings, or raise the cluster to feature level {} with POST \
             /api/cluster/upgrade, where such numbers never expire",
            count_of(self.misread, "document"),
            feature::DATES
        )))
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
