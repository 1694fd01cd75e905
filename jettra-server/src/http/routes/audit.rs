//! `GET /api/audit`: the audit log.

use std::sync::Arc;

use crate::error::Result;
use crate::http::app::App;
use crate::http::request::{Request, not_one_of};
use crate::http::response::Response;
use crate::http::route::{Access, Route, route};
use crate::service::access::ADMINISTER;
use crate::service::admin::audit::{self, AuditFilter};
use crate::state::{AuditKind, AuditScan};
use crate::storage::Order;

pub(super) const ROUTES: &[Route] = &[route!(
    GET "/api/audit",
    Access::Role(ADMINISTER),
    Read,
    ["kind?", "user?", "action?", "target?", "outcome?", "since?", "until?", "after?", "order?", "limit?"],
    list
)];

async fn list(app: &Arc<App>, request: &Request) -> Result<Response> {
    let query = &request.query;
    let scan = AuditScan {
        kind: query.non_empty("kind").as_deref().map(parse_kind).transpose()?,
        after: query.non_empty("after"),
        order: match query.get("order").unwrap_or_default() {
            "" | "desc" => Order::Descending,
            "asc" => Order::Ascending,
            other => return Err(not_one_of("order", other, "asc, desc")),
        },
        limit: query.parsed("limit", "a positive integer")?.unwrap_or(audit::DEFAULT_LIMIT),
    };

    let now_ms = app.service.cluster.time_ms();
    let time = |name: &str| query.non_empty(name).map(|text| audit::parse_time(name, &text, now_ms)).transpose();
    let filter = AuditFilter {
        user: query.non_empty("user"),
        action: query.non_empty("action"),
        target: query.non_empty("target"),
        outcome: query.non_empty("outcome"),
        since: time("since")?,
        until: time("until")?,
    };

    let (page, index) = audit::page(&app.service, &request.context, scan, filter).await?;
    Ok(Response::json(&page)?.index(index))
}

fn parse_kind(text: &str) -> Result<AuditKind> {
    let kind = AuditKind::ALL.into_iter().find(|kind| kind.as_str() == text);
    kind.ok_or_else(|| not_one_of("kind", text, "change, denial, login, export"))
}
