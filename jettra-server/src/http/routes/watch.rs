//! `GET /api/watch`: committed changes as Server-Sent Events, and how far back they reach.

use std::sync::Arc;

use jettra_client::wire::Position;

use crate::document::names::quote_truncated;
use crate::document::{CollectionName, DatabaseName};
use crate::error::{Error, Result};
use crate::http::app::App;
use crate::http::request::Request;
use crate::http::response::Response;
use crate::http::route::{Access, Route, route};
use crate::service::access::READ;
use crate::service::watch::{WatchSpec, resume_point};
use crate::state::ALL_DATABASES;

pub(super) const ROUTES: &[Route] = &[
    route!(GET "/api/watch", Access::Role(READ), Read, ["db", "col?", "from?", "filter?"], watch),
    route!(GET "/api/watch/oldest", Access::Role(READ), Read, ["db", "col?"], oldest),
];

async fn watch(app: &Arc<App>, request: &Request) -> Result<Response> {
    let spec = WatchSpec {
        db: database(request)?,
        col: request.query.get("col").map(CollectionName::parse).transpose()?,
        resume_after: resume_after(request)?,
        filter: request.query.get("filter").map(str::to_owned),
    };
    let (events, index) = app.watches.open(&app.service, &request.context, spec).await?;
    Ok(Response::events(events).index(index))
}

async fn oldest(app: &Arc<App>, request: &Request) -> Result<Response> {
    let db = database(request)?;
    let col = request.query.get("col").map(CollectionName::parse).transpose()?;
    let (point, index) = resume_point::find(&app.service, &request.context, db.as_ref(), col.as_ref()).await?;
    Ok(Response::json(&point)?.index(index))
}

/// The database of a stream; `None` for all.
fn database(request: &Request) -> Result<Option<DatabaseName>> {
    if request.query.get("db") == Some(ALL_DATABASES) { Ok(None) } else { Ok(Some(request.query.database()?)) }
}

/// The position to resume after, and the header or parameter that gave it.
fn resume_after(request: &Request) -> Result<Option<(&'static str, Position)>> {
    let header = request.header("last-event-id")?.map(|text| ("Last-Event-ID", text));
    let Some((name, text)) = header.or(request.query.get("from").map(|text| ("from", text))) else { return Ok(None) };
    let invalid = |e| Error::bad_request(format!("{name}: {} is not a position: {e}", quote_truncated(text)));
    Ok(Some((name, text.parse().map_err(invalid)?)))
}
