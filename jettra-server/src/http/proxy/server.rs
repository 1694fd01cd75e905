//! The receiving side of the proxy.

use std::sync::Arc;

use axum::http::{HeaderMap, HeaderName, HeaderValue, Method};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD as BASE64;
use bytes::Bytes;
use futures_util::StreamExt as _;

use super::messages::{RESPONSE_HEADERS, Relayed, Reply, select};
use crate::auth::Origin;
use crate::error::{Error, Result};
use crate::http::app::App;
use crate::http::body_fields::move_parameters;
use crate::http::request::{Query, Request, RequestHead};
use crate::http::routes;
use crate::service::relay::{self, Collector};

/// Serves a request that another node received. `collector` holds the memory of the reply.
pub async fn serve(app: &Arc<App>, relayed: Relayed, collector: &mut Collector) -> Result<Reply> {
    let method = Method::from_bytes(relayed.method.as_bytes()).map_err(|e| Error::bad_request(e.to_string()))?;
    let route = routes::all().find(|route| route.method == method && route.path == relayed.path);
    let route = route.ok_or_else(|| Error::bad_request("this version does not support the relayed route"))?;
    let mut headers = HeaderMap::new();
    for (name, value) in relayed.headers {
        if let (Ok(name), Ok(value)) = (HeaderName::try_from(name), HeaderValue::try_from(value)) {
            headers.insert(name, value);
        }
    }
    let mut body = Bytes::from(BASE64.decode(relayed.body).map_err(|e| Error::bad_request(e.to_string()))?);
    let mut query = Query::of(relayed.query);
    // A node of 0.7.0 leaves a parameter in the body if it is null or repeats the URL.
    move_parameters(route, &mut body, &mut query)?;

    let (principal, call) = relay::server::admit(&app.service, relayed.caller).await?;
    let head = RequestHead { method, path: relayed.path, query, headers };
    let request = Request::new(head, body, Origin::internal(), principal, call).with_key();
    let (parts, body) = (route.handler)(app, &request).await?.into_response().into_parts();
    let mut chunks = body.into_data_stream();
    while let Some(chunk) = chunks.next().await {
        collector.push(&app.service, &chunk.map_err(|_| Error::internal("the response was aborted"))?).await?;
    }
    let headers = select(&parts.headers, &RESPONSE_HEADERS);
    Ok(Reply { status: parts.status.as_u16(), headers, body: BASE64.encode(collector.take()) })
}
