//! The erasure of documents by id.

use std::sync::Arc;

use jettra_client::wire::Effect;

use crate::document::{CollectionName, DatabaseName};
use crate::error::Result;
use crate::http::app::App;
use crate::http::body_fields::BodyKind;
use crate::http::request::Request;
use crate::http::request_bodies::EraseRequest;
use crate::http::response::Response;
use crate::http::route::{Access, Route, route};
use crate::service::access::ADMINISTER;
use crate::service::admin::erasure;

pub(super) const ROUTES: &[Route] = &[
    route!(POST "/api/history/erase", Access::Role(ADMINISTER), Write, ["db", "col"], erase, BodyKind::strict::<EraseRequest>()),
];

async fn erase(app: &Arc<App>, request: &Request) -> Result<Response> {
    let db = DatabaseName::parse(request.query.required("db")?)?;
    let col = CollectionName::parse(request.query.required("col")?)?;
    let EraseRequest { ids } = request.json()?;
    let (erased, index) = erasure::erase(&app.service, &request.context, (db, col), ids).await?;
    let effect = Effect::new(erased.documents, erased.documents, Some(erased.rev));
    Ok(Response::json(&erased)?.index(index).effect(&effect))
}
