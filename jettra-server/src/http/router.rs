//! Finds the handler of a request: a row of the route table, or a call between nodes.

use std::collections::HashMap;
use std::sync::Arc;

use axum::Extension;
use axum::extract::State;
use axum::routing::MethodRouter;
use futures_util::FutureExt as _;
use futures_util::future::BoxFuture;
use jettra_client::wire::ErrorCode;
use tower::ServiceExt as _;

use crate::error::{Cause, Error};
use crate::http::app::App;
use crate::http::conn::info::ConnectionInfo;
use crate::http::header_names::REQUEST_ID;
use crate::http::meter::Meter;
use crate::http::middleware::{finish, is_known, serve};
use crate::http::queued::{self, Detachable};
use crate::http::response::{self, HttpResponse};
use crate::http::{routes, rpc};
use crate::service::budgets::write_queue::Submitter;

/// The routes of each path.
type Table = HashMap<&'static str, Vec<Arc<Meter>>>;

/// Dispatches each request to its route.
pub struct Router {
    app: Arc<App>,
    table: Table,
    /// Serves paths with parameters, `HEAD`, unknown routes and calls between nodes. Its layers cost nine allocations, so
    /// a request that matches the table exactly bypasses it.
    general: axum::Router,
}

impl Router {
    pub fn new(app: Arc<App>) -> Self {
        let mut table = Table::new();
        for route in routes::all() {
            table.entry(route.path).or_default().push(Arc::new(Meter::new(route)));
        }
        Router { general: general_router(app.clone(), &table), app, table }
    }

    /// Serves a request that has arrived on the connection `info`.
    pub fn call(
        &self,
        info: Arc<ConnectionInfo>,
        mut request: axum::extract::Request,
    ) -> BoxFuture<'static, HttpResponse> {
        let mut meters = self.table.get(request.uri().path()).into_iter().flatten();
        if let Some(meter) = meters.find(|meter| meter.route.method == *request.method()) {
            let (parts, body) = request.into_parts();
            if !queued::may_outlive_client(meter.route) {
                return serve(self.app.clone(), meter.clone(), info, None, parts, body).boxed();
            }

            let connection = info.connection.has_streams().then_some(info.ends.peer);
            let submitter = Arc::new(Submitter::new(connection));
            let response = serve(self.app.clone(), meter.clone(), info, Some(submitter.clone()), parts, body).boxed();
            return Detachable { response: Some(response), submitter }.boxed();
        }

        request.extensions_mut().insert(info);
        self.general.clone().oneshot(request).map(|Ok(response)| response).boxed()
    }
}

fn general_router(app: Arc<App>, table: &Table) -> axum::Router {
    let mut paths: Vec<&'static str> = table.keys().copied().collect();
    paths.sort_unstable();

    let mut router = axum::Router::new();
    for path in paths {
        let mut methods = MethodRouter::new();
        let mut allowed = Vec::new();
        for meter in table[path].clone() {
            let route = meter.route;
            let enter = move |State(app): State<Arc<App>>,
                              Extension(info): Extension<Arc<ConnectionInfo>>,
                              request: axum::extract::Request| {
                let (parts, body) = request.into_parts();
                serve(app, meter, info, None, parts, body).boxed()
            };
            let filter = axum::routing::MethodFilter::try_from(route.method.clone());
            let Ok(filter) = filter else { continue };
            methods = methods.on(filter, enter);
            allowed.push(route.method.as_str());
        }
        let allowed = allowed.join(", ");
        let other = move |State(app): State<Arc<App>>, request: axum::extract::Request| {
            let allowed = allowed.clone();
            async move {
                let message = format!("{path} does not support {}: use {allowed}", request.method());
                let error = Error::new(ErrorCode::Unsupported, message).because(Cause::MethodNotAllowed, allowed);
                reject(&app, request, error).await
            }
        };
        router = router.route(path, methods.fallback(other));
    }
    let unknown = |State(app): State<Arc<App>>, request: axum::extract::Request| async move {
        let message = format!("there is no route {}: see GET /api/openapi.json", request.uri().path());
        reject(&app, request, Error::new(ErrorCode::Unsupported, message)).await
    };
    router.merge(rpc::router()).fallback(unknown).with_state(app)
}

/// Responds to a request that has no handler.
async fn reject(app: &Arc<App>, request: axum::extract::Request, error: Error) -> HttpResponse {
    let (parts, _) = request.into_parts();
    let mut response = response::rejection(error);
    response::insert_copy(response.headers_mut(), REQUEST_ID, &app.request_ids.assign(&parts.headers));
    finish(app, response, is_known(app, &parts).await)
}
