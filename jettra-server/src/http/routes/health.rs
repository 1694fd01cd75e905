//! The doctor and the cluster event log.

use std::sync::Arc;

use crate::cluster::EventQuery;
use crate::error::Result;
use crate::http::app::App;
use crate::http::request::Request;
use crate::http::request::not_one_of;
use crate::http::response::Response;
use crate::http::route::{Access, Route, route};
use crate::limits;
use crate::service::access::READ;
use crate::service::admin::health;
use crate::storage::Order;

/// The event log, which a node reads from its own state by default.
pub const DOCTOR: &str = "/api/cluster/doctor";
pub const EVENTS: &str = "/api/cluster/events";

pub(super) const ROUTES: &[Route] = &[
    route!(GET "/api/cluster/doctor", Access::Role(READ), Plain, [], doctor),
    route!(GET "/api/cluster/events", Access::Role(READ), Read, ["limit?", "offset?", "order?", "after?"], events),
];

/// The default number of events per response.
const DEFAULT_LIMIT: i64 = 100;

async fn doctor(app: &Arc<App>, request: &Request) -> Result<Response> {
    Response::json(&health::doctor(&app.service, &request.context).await)
}

async fn events(app: &Arc<App>, request: &Request) -> Result<Response> {
    let query = &request.query;
    let limit = query.parsed::<i64>("limit", "a number")?.unwrap_or(DEFAULT_LIMIT);
    let limit = usize::try_from(limit).ok().filter(|n| *n > 0).unwrap_or(limits::EVENTS).min(limits::EVENTS);
    let offset = query.parsed("offset", "a non-negative number")?.unwrap_or(0);
    let after = query.parsed("after", "a revision")?.unwrap_or(0);
    let order = match query.get("order") {
        None | Some("" | "asc") => Order::Ascending,
        Some("desc") => Order::Descending,
        Some(other) => return Err(not_one_of("order", other, "asc, desc")),
    };
    let waits = query.get("consistency").is_some() || query.get("min_index").is_some();
    let (events, index) =
        health::events(&app.service, &request.context, EventQuery { after, order, offset, limit }, waits).await?;
    let body = [&b"["[..], &events.join(&b','), b"]"].concat();
    Ok(Response::raw_json(body.into()).index(index))
}
