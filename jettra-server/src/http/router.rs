//! Which function answers which path: the areas' tables behind the gate, and the calls between nodes.

use std::sync::Arc;

use axum::Router;
use axum::extract::State;
use axum::routing::MethodRouter;
use jettra_client::wire::ErrorCode;

use crate::error::{Cause, Error};
use crate::http::app::App;
use crate::http::meter::Meter;
use crate::http::middleware::{finish, is_known, serve};
use crate::http::response;
use crate::http::{routes, rpc};

/// The router of all routes.
pub fn router(app: Arc<App>) -> Router {
    let mut paths: Vec<&'static str> = routes::all().map(|r| r.path).collect();
    paths.sort_unstable();
    paths.dedup();
    let mut router = Router::new();
    for path in paths {
        let mut methods = MethodRouter::new();
        let mut allowed = Vec::new();
        for route in routes::all().filter(|r| r.path == path) {
            let meter = Arc::new(Meter::new(route));
            let enter = move |State(app): State<Arc<App>>, request: axum::extract::Request| {
                // In a box: the layers of the router would each copy all of its state.
                Box::pin(serve(app, meter, request))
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
                let known = is_known(&app, &request.into_parts().0).await;
                finish(&app, response::rejection(error), known)
            }
        };
        router = router.route(path, methods.fallback(other));
    }
    let unknown = |State(app): State<Arc<App>>, request: axum::extract::Request| async move {
        let message = format!("there is no route {}: see GET /api/openapi.json", request.uri().path());
        let known = is_known(&app, &request.into_parts().0).await;
        finish(&app, response::rejection(Error::new(ErrorCode::Unsupported, message)), known)
    };
    router.merge(rpc::router()).fallback(unknown).with_state(app)
}
