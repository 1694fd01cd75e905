//! The routes, one file per area. A handler parses the request, calls the service, and renders the result.

mod activity;
mod audit;
mod backups;
mod batch;
pub(super) mod cluster;
mod cluster_stream;
mod collections;
mod commands;
mod cursors;
mod databases;
mod documents;
mod erasure;
mod federated;
pub(super) mod health;
mod history;
mod import_export;
mod indexes;
mod queries;
mod report;
mod sessions;
pub(super) mod system;
mod transactions;
mod ui;
mod users;
mod watch;

use std::sync::{Arc, LazyLock};

use bytes::Bytes;

use super::app::App;
use super::openapi;
use super::request::Request;
use super::response::Response;
use super::route::{Access, Route, route};
use crate::error::Result;

pub(super) const BULK_SAVE: &str = "/api/docs";
pub(super) const BATCH: &str = "/api/batch";
pub(super) const COMMAND: &str = "/api/command";
pub(super) const COMMIT: &str = "/api/tx/commit";

/// The route that describes the whole table.
const DESCRIPTION: &[Route] = &[route!(GET "/api/openapi.json", Access::Public, Plain, [], describe)];

/// Every route except the calls between nodes.
pub(super) fn all() -> impl Iterator<Item = &'static Route> {
    [
        system::ROUTES,
        DESCRIPTION,
        batch::ROUTES,
        transactions::ROUTES,
        import_export::ROUTES,
        backups::ROUTES,
        sessions::ROUTES,
        cluster::ROUTES,
        federated::ROUTES,
        health::ROUTES,
        report::ROUTES,
        databases::ROUTES,
        collections::ROUTES,
        documents::ROUTES,
        queries::ROUTES,
        indexes::ROUTES,
        activity::ROUTES,
        history::ROUTES,
        erasure::ROUTES,
        commands::ROUTES,
        cursors::ROUTES,
        cluster_stream::ROUTES,
        ui::ROUTES,
        users::ROUTES,
        audit::ROUTES,
        watch::ROUTES,
    ]
    .into_iter()
    .flatten()
}

async fn describe(_: &Arc<App>, _: &Request) -> Result<Response> {
    // Shared, so that a slow client holds no copy.
    static DOCUMENT: LazyLock<Bytes> = LazyLock::new(|| openapi::document(all()).to_string().into());
    Ok(Response::raw_json(DOCUMENT.clone()))
}
