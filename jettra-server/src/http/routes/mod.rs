//! The routes, one file per area. A handler parses the request, calls the service, and renders the result.

mod activity;
mod audit;
mod backups;
mod batch;
mod cluster;
mod cluster_stream;
mod collections;
mod commands;
mod cursors;
mod databases;
mod documents;
mod federated;
pub(super) mod health;
mod history;
mod import_export;
mod indexes;
mod queries;
mod sessions;
pub(super) mod system;
mod transactions;
mod ui;
mod users;
mod watch;

use super::route::Route;

/// Every route except the calls between nodes.
pub(super) fn all() -> impl Iterator<Item = &'static Route> {
    [
        system::ROUTES,
        batch::ROUTES,
        transactions::ROUTES,
        import_export::ROUTES,
        backups::ROUTES,
        sessions::ROUTES,
        cluster::ROUTES,
        federated::ROUTES,
        health::ROUTES,
        databases::ROUTES,
        collections::ROUTES,
        documents::ROUTES,
        queries::ROUTES,
        indexes::ROUTES,
        activity::ROUTES,
        history::ROUTES,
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
