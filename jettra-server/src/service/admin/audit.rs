//! Queries on the audit log.

use jettra_client::period;
use jettra_client::wire::AuditPage;

use crate::document::ValueModel;
use crate::document::date::Moment;
use crate::document::names::quote_truncated;
use crate::error::{Error, Result};
use crate::service::access::ADMINISTER;
use crate::service::frame::Need;
use crate::service::{Context, Service};
use crate::state::{Audit, AuditScan};

/// The entries in a page unless the caller sets a limit.
pub const DEFAULT_LIMIT: usize = 100;
const MAX_LIMIT: usize = 1_000;
/// The hexadecimal digits in the id of an entry.
const ID_DIGITS: usize = 24;

/// The conditions that an entry must meet.
pub struct AuditFilter {
    pub user: Option<String>,
    pub action: Option<String>,
    /// A part of the target.
    pub target: Option<String>,
    /// An outcome, or `failed` for any error.
    pub outcome: Option<String>,
    /// The earliest time, in milliseconds since 1970.
    pub since: Option<u64>,
    /// The latest time.
    pub until: Option<u64>,
}

impl AuditFilter {
    fn matches(&self, entry: &[u8]) -> bool {
        let entry = ValueModel::Json.value(entry);
        let text = |name: &str| entry.member(name).map(|value| value.text()).unwrap_or_default();
        let time = |name: &str| Some(entry.member(name)?.integer()?.unsigned_abs());
        let has_outcome = |wanted: &str| match wanted {
            "failed" => !matches!(&*text("outcome"), Audit::OK | Audit::STARTED),
            wanted => text("outcome") == wanted,
        };

        self.user.as_deref().is_none_or(|user| text("user") == user)
            && self.action.as_deref().is_none_or(|action| text("action") == action)
            && self.target.as_deref().is_none_or(|part| text("target").contains(part))
            && self.outcome.as_deref().is_none_or(has_outcome)
            && (self.since.is_none() || time("lastTime").max(time("time")) >= self.since)
            && (self.until.is_none() || time("time") <= self.until)
    }
}

/// A page of the audit log, and the log index that it reflects.
pub async fn page(
    service: &Service,
    context: &Context,
    scan: AuditScan,
    filter: AuditFilter,
) -> Result<(AuditPage, u64)> {
    context.principal.require(ADMINISTER)?;

    let limit = scan.limit;
    if !(1..=MAX_LIMIT).contains(&limit) {
        return Err(Error::bad_request(format!("limit: {limit} is not from 1 to {MAX_LIMIT}: page with after")));
    }
    let is_id = |id: &str| id.len() == ID_DIGITS && id.bytes().all(|digit| matches!(digit, b'0'..=b'9' | b'a'..=b'f'));
    if let Some(after) = scan.after.as_deref().filter(|after| !is_id(after)) {
        let message =
            format!("after: {} is not the id of an entry: use next of the previous page", quote_truncated(after));
        return Err(Error::bad_request(message));
    }

    let index = service.read_catalog(context, Need::Cluster(ADMINISTER)).await?.index;
    let permit = service.scan_permit(context.call.left()).await?;
    let read = service.read_state(move |state| {
        let _permit = permit;
        state.audit_entries(&AuditScan { limit: limit + 1, ..scan }, |entry| filter.matches(entry))
    });

    let mut page = AuditPage::default();
    page.entries = read.await?;
    if page.entries.len() > limit {
        page.entries.truncate(limit);
        page.next = page.entries.last().map(|entry| entry.id.clone());
    }
    Ok((page, index))
}

/// Parses the option `name`, which is a date, an age, or milliseconds since 1970.
pub fn parse_time(name: &str, text: &str, now_ms: u64) -> Result<u64> {
    if let Ok(ms) = text.parse() {
        return Ok(ms);
    }
    if let Some(moment) = Moment::parse(text) {
        return Ok(u64::try_from(moment.ms()).unwrap_or(0));
    }

    let age_ms = period::parse_ms(text).ok_or_else(|| {
        Error::bad_request(format!(
            "{name}: {} is not a time such as 2026-12-17T21:44:00Z, an age such as 10m, or milliseconds since 1970",
            quote_truncated(text)
        ))
    })?;
    Ok(now_ms.saturating_sub(age_ms))
}
