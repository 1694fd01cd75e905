//! HTTP: one file an area, each a table of routes and thin functions.
//!
//! - `listener`: the port, on every address that `Host` means
//! - [`server`]: connections: accept, bound, shut down
//! - `places`: who has one, and who has to give it up
//! - `connection`: one of them: its bytes, what its client has shown, what it has to take
//! - `channel`: what it speaks: TLS, where the node has a certificate
//! - `first_line`: queries that are not encoded
//! - `room`: what answers under way take of the memory
//! - `shares`: what one user may have of what is there for all
//! - `request`, `body`, `answer`: what comes in, parsed once; what goes out
//! - `lanes`: the threads that queries run on
//! - `stream`: answers that are written while they are sent
//! - `span`: what a request is called in the log
//! - `meter`: what is counted of it
//! - `gate`: the one layer that every request passes: Host and Origin, principal, role, headers
//! - `cluster`, `federated`, `health`, `databases`, `documents`, `queries`, `indexes`, `rules`, `commands`, `transactions`, `transfer`, `backups`, `users`, `sessions`, `system`, `watch`: the areas
//! - `loader`: many documents into a collection, in batches
//! - `restore`: a database out of a backup
//! - `relay`: requests that another node has to answer
//! - `kept`: views that queries go on with
//! - `live`: what the management page watches
//! - `ui`: the management page's files
//! - `rpc`: calls from other nodes
//! - `router`: which of all these answers a path
//! - `openapi`: the tables above as the OpenAPI document

mod amend;
mod answer;
mod backups;
mod body;
mod channel;
mod cluster;
mod commands;
mod connection;
mod databases;
mod documents;
mod expiry;
mod federated;
mod first_line;
mod gate;
mod guest;
mod health;
mod indexes;
mod kept;
mod lanes;
mod listener;
mod live;
mod loader;
mod meter;
mod openapi;
mod places;
mod queries;
mod relay;
mod request;
mod restore;
mod room;
mod router;
mod rpc;
mod rules;
pub mod server;
mod sessions;
mod shares;
mod span;
mod stream;
mod system;
mod transactions;
mod transfer;
mod ui;
mod users;
mod watch;

use std::future::Future;
use std::pin::Pin;
use std::sync::Arc;

use axum::http::header::CONTENT_ENCODING;
use axum::http::{HeaderMap, Method};
use jettra_client::nearest;
use metrics_exporter_prometheus::PrometheusHandle;
use tokio::sync::Semaphore;

use self::answer::Answer;
pub use self::kept::Kept;
pub use self::lanes::Lanes;
pub use self::listener::Listener;
pub use self::live::Live;
pub use self::relay::ANSWER as RELAYED;
use self::request::{Query, Request};
pub use self::restore::clear as clear_restores;
pub use self::room::Room;
pub use self::shares::Shares;
pub use self::transactions::tidy as tidy_transactions;
pub use self::watch::Watches;
use crate::auth::{Auth, Role};
use crate::cluster::Cluster;
use crate::config::Config;
use crate::document::names::shown;
use crate::error::{Error, Result};
use crate::transaction::Transactions;

/// What every request may use.
pub struct App {
    /// The node's place in its cluster.
    pub cluster: Arc<Cluster>,
    /// Who asks.
    pub auth: Arc<Auth>,
    /// The effective configuration.
    pub config: Config,
    /// Renders `/metrics`.
    pub prometheus: PrometheusHandle,
    /// KiB of request bodies that may be held at once.
    pub bodies: Arc<Semaphore>,
    /// The same for requests to routes that are open to everybody.
    pub strangers_bodies: Arc<Semaphore>,
    /// The same for what is only asked: it holds up no write.
    pub questions: Arc<Semaphore>,
    /// Room for answers under way.
    pub room: Room,
    /// The same for those that another node has asked for, for its clients.
    pub relays: Room,
    /// Queries that may read a collection at once.
    pub scans: Arc<Semaphore>,
    /// Where they run.
    pub lanes: Lanes,
    /// What each user may have of what is there for all.
    pub shares: Shares,
    /// Views that queries go on with.
    pub kept: Kept,
    /// Files that may be imported at once.
    pub imports: Arc<Semaphore>,
    /// Those that this node holds.
    pub transactions: Transactions,
    /// Those who watch the cluster.
    pub live: Arc<Live>,
    /// Those who watch changes.
    pub watches: Watches,
    /// Hosts that this node answers to, beside loopback and its own addresses.
    pub hosts: Vec<String>,
}

/// Who may use a route.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Access {
    /// Everybody.
    Public,
    /// The user that the node runs as, on this machine, without credentials, others as administrators, unless configured.
    Machine,
    /// Users with this role or a higher one.
    Role(Role),
}

/// What a route does, and with it the query parameters that it takes beside its own.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Kind {
    /// Files and probes: whatever parameters a browser or a load balancer adds are left alone.
    Page,
    /// Answers from this node alone.
    Plain,
    /// Reads the replicated state, as new as is asked for.
    Read,
    /// Changes the replicated state.
    Write,
    /// The same, from a body that is read piece by piece, however long it is.
    Upload,
    /// Changes one document; takes a condition in `If-Match` or `If-None-Match`.
    WriteOne,
    /// Changes who belongs to the cluster; may be asked what it would do.
    Membership,
}

impl Kind {
    /// The parameters that every route of this kind takes.
    fn parameters(self) -> &'static [&'static str] {
        match self {
            Kind::Page => &[],
            Kind::Plain | Kind::Write | Kind::Upload | Kind::WriteOne => &["timeout?", "forward?"],
            Kind::Read => &["consistency?", "min_index?", "max_lag?", "timeout?", "forward?"],
            Kind::Membership => &["dry_run?", "timeout?", "forward?"],
        }
    }
}

type Handler = fn(Arc<App>, Request) -> Pin<Box<dyn Future<Output = Result<Answer>> + Send>>;

/// One row of an area's table.
struct Route {
    method: Method,
    path: &'static str,
    access: Access,
    kind: Kind,
    /// For the OpenAPI document: what it does.
    summary: &'static str,
    /// The query parameters beside those of its kind; a trailing `?` marks an optional one. Others are refused.
    own_parameters: &'static [&'static str],
    /// The member of its body that names the database that it touches; empty where none does.
    body_database: &'static str,
    handler: Handler,
}

/// Where a request says which database it touches.
enum Database {
    None,
    Path,
    Query(&'static str),
    Body(&'static str),
}

impl Route {
    /// All query parameters that it takes; a trailing `?` marks an optional one.
    fn parameters(&self) -> impl Iterator<Item = &'static str> {
        self.own_parameters.iter().chain(self.kind.parameters()).copied()
    }

    /// Where it is said which database a request touches: for that one its user needs the right.
    fn database(&self) -> Database {
        let in_query = self.own_parameters.iter().map(|name| name.trim_end_matches('?'));
        match in_query.clone().find(|name| matches!(*name, "db" | "database")) {
            _ if self.path.contains("{db}") => Database::Path,
            _ if !self.body_database.is_empty() => Database::Body(self.body_database),
            Some(name) => Database::Query(name),
            None => Database::None,
        }
    }

    /// Refuses what the route does not know, so that nothing is ignored that a client asks for.
    fn check(&self, query: &Query, headers: &HeaderMap) -> Result<()> {
        if self.kind == Kind::Page {
            return Ok(());
        }
        self.check_parameters(query)?;
        let unheard = self.unsupported_conditions();
        if let Some(name) = unheard.iter().find(|name| headers.contains_key(**name)) {
            return Err(Error::bad_request(format!(
                "{} {} takes no condition in {name}: leave it out; writes of one document take the revision in If-Match",
                self.method, self.path
            )));
        }
        // An upload decodes its body itself, and no route reads the body of a GET.
        if self.kind == Kind::Upload || self.method == Method::GET {
            return Ok(());
        }
        let encoding = headers.get_all(CONTENT_ENCODING).iter().find(|value| !is_unencoded(value.as_bytes()));
        if let Some(encoding) = encoding {
            return Err(Error::bad_request(format!(
                "Content-Encoding: {} is not read: send the body as it is",
                shown(&String::from_utf8_lossy(encoding.as_bytes()))
            )));
        }
        Ok(())
    }

    /// The conditional headers that the route rejects, because ignoring them could lose data.
    fn unsupported_conditions(&self) -> &'static [&'static str] {
        match self.kind {
            Kind::WriteOne => &["if-unmodified-since"],
            // A resumed download would join the ranges of two different files.
            _ if self.path == "/api/backup/download" => &["if-match", "if-unmodified-since"],
            // A read returns the current state with its ETag, whatever the condition.
            _ if self.method == Method::GET => &[],
            _ => &["if-match", "if-none-match", "if-unmodified-since"],
        }
    }

    /// Whether the route accepts a parameter that has no effect on it. Clients send these with every request, and the
    /// first release accepted them everywhere.
    fn tolerates(&self, name: &str) -> bool {
        match name {
            // A cache buster, and the options of reads, which cannot weaken a write or a cluster call.
            "_" | "consistency" | "min_index" | "max_lag" => true,
            // A count is the total of all pages of the same query.
            "limit" | "offset" | "after" | "fields" if self.path == "/api/count" => true,
            // Monitoring systems add parameters of their own.
            _ => self.access == Access::Machine || self.path == "/api/openapi.json",
        }
    }

    fn check_parameters(&self, query: &Query) -> Result<()> {
        let known = || self.parameters().map(|name| name.trim_end_matches('?'));
        let is_unknown = |name: &&str| known().all(|known| known != *name) && !self.tolerates(name);
        let unknown = query.names().filter(is_unknown).min();
        let Some(unknown) = unknown else { return Ok(()) };
        let takes: Vec<&str> = known().collect();
        Err(Error::bad_request(format!(
            "{} {} takes no parameter {}{}; it takes {}",
            self.method,
            self.path,
            shown(unknown),
            nearest(unknown, known()).map_or_else(String::new, |name| format!(" (did you mean {name}?)")),
            takes.join(", ")
        )))
    }
}

/// Whether a `Content-Encoding` leaves the body as it is. Some HTTP libraries send the charset in this header.
fn is_unencoded(encoding: &[u8]) -> bool {
    ["", "identity", "none", "utf-8", "utf8", "ascii", "us-ascii", "iso-8859-1"]
        .iter()
        .any(|name| encoding.eq_ignore_ascii_case(name.as_bytes()))
}

/// A row: `route!(GET "/api/count", Role(Reader), Read, ["db", "col"], "counts", count)`. Where the body names the database:
/// `route!(POST "/api/cols" of "database", …)`.
macro_rules! route {
    ($method:ident $path:literal $(of $field:literal)?, $access:expr, $kind:ident, [$($parameter:literal),*], $summary:literal, $handler:path) => {
        crate::http::Route {
            method: axum::http::Method::$method,
            path: $path,
            access: $access,
            kind: crate::http::Kind::$kind,
            summary: $summary,
            own_parameters: &[$($parameter),*],
            body_database: [$($field,)? ""][0],
            handler: |app, request| Box::pin(async move { $handler(&app, request).await }),
        }
    };
}
pub(crate) use route;

/// Every route but those between nodes.
fn routes() -> impl Iterator<Item = &'static Route> {
    [
        system::ROUTES,
        transactions::ROUTES,
        transfer::ROUTES,
        backups::ROUTES,
        sessions::ROUTES,
        cluster::ROUTES,
        federated::ROUTES,
        health::ROUTES,
        databases::ROUTES,
        documents::ROUTES,
        queries::ROUTES,
        rules::ROUTES,
        indexes::ROUTES,
        commands::ROUTES,
        live::ROUTES,
        ui::ROUTES,
        users::ROUTES,
        watch::ROUTES,
    ]
    .into_iter()
    .flatten()
}
