//! A row of the route table, and the checks that follow from it.

use std::future::Future;
use std::pin::Pin;
use std::sync::Arc;

use axum::http::header::CONTENT_ENCODING;
use axum::http::{HeaderMap, Method};
use jettra_client::nearest;

use super::app::App;
use super::body_fields::BodyKind;
use super::request::{Query, Request};
use super::response::Response;
use crate::auth::Permission;
use crate::document::names::quote_truncated;
use crate::error::{Error, Result};

/// The parameters whose absence widens a request, each with the effect of omitting it. An empty value, such as that of an
/// unset variable, must not have that effect.
const NEVER_EMPTY: [(&str, &str); 2] = [("tx", "run outside a transaction"), ("filter", "select all documents")];

/// The authorization that a route requires.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Access {
    /// Everybody.
    Public,
    /// The user that the node runs as, on this machine, without credentials, others with `MONITOR`, unless configured.
    Machine,
    /// Users with a role that has this permission; with `READ`, all users. Others are rejected before their body
    /// is read. The service checks the database.
    Role(Permission),
}

/// The kind of a route, which determines the standard query parameters that it accepts.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Kind {
    /// Static files and probes. Any parameters that a browser or a load balancer adds are ignored.
    Page,
    /// Responds from this node, without a consistency level.
    Plain,
    /// Reads the replicated state at the requested consistency level.
    Read,
    /// Changes the replicated state.
    Write,
    /// Changes the replicated state from a streamed body of any length.
    Upload,
    /// Changes one document, with an optional precondition in `If-Match` or `If-None-Match`.
    WriteOne,
    /// Changes the cluster's membership, and supports `dry_run`.
    Membership,
}

impl Kind {
    /// The query parameters that every route of this kind accepts.
    pub fn parameters(self) -> &'static [&'static str] {
        match self {
            Kind::Page => &[],
            Kind::Plain | Kind::Write | Kind::Upload | Kind::WriteOne => &["timeout?", "forward?"],
            Kind::Read => &["consistency?", "min_index?", "max_lag?", "timeout?", "forward?"],
            Kind::Membership => &["dry_run?", "timeout?", "forward?"],
        }
    }
}

pub type Handler = for<'a> fn(&'a Arc<App>, &'a Request) -> Pin<Box<dyn Future<Output = Result<Response>> + Send + 'a>>;

/// An entry of the route table.
pub struct Route {
    pub method: Method,
    pub path: &'static str,
    pub access: Access,
    pub kind: Kind,
    /// The query parameters in addition to those of `kind`. A trailing `?` marks an optional one. Others are rejected.
    pub own_parameters: &'static [&'static str],
    /// The body field that names the target database, or an empty string if there is none.
    pub body_database: &'static str,
    pub body: BodyKind,
    pub handler: Handler,
}

/// The part of a request that names its target database.
pub enum Database {
    None,
    Path,
    Query(&'static str),
    Body(&'static str),
}

impl Route {
    /// All query parameters that the route accepts. A trailing `?` marks an optional one.
    pub fn parameters(&self) -> impl Iterator<Item = &'static str> {
        self.own_parameters.iter().chain(self.kind.parameters()).copied()
    }

    /// The names of [`Route::parameters`].
    pub fn parameter_names(&self) -> impl Iterator<Item = &'static str> {
        self.parameters().map(|name| name.trim_end_matches('?'))
    }

    /// Returns the part of a request that names the database on which the user needs permission.
    pub fn database(&self) -> Database {
        let in_query = self.own_parameters.iter().map(|name| name.trim_end_matches('?'));
        match in_query.clone().find(|name| matches!(*name, "db" | "database")) {
            _ if self.path.contains("{db}") => Database::Path,
            _ if !self.body_database.is_empty() => Database::Body(self.body_database),
            Some(name) => Database::Query(name),
            None => Database::None,
        }
    }

    /// Rejects unsupported parameters, preconditions and encodings, so that no part of a request is silently ignored.
    pub fn check(&self, query: &Query, headers: &HeaderMap) -> Result<()> {
        if self.kind == Kind::Page {
            return Ok(());
        }
        self.check_parameters(query)?;
        let unheard = self.unsupported_conditions();
        if let Some(name) = unheard.iter().find(|name| headers.contains_key(**name)) {
            return Err(Error::bad_request(format!(
                "{} {} does not support {name}: leave it out; only single-document writes accept a revision, in If-Match",
                self.method, self.path
            )));
        }
        // An upload decodes its body itself, and a GET has none.
        if self.kind == Kind::Upload || self.method == Method::GET {
            return Ok(());
        }
        let encoding = headers.get_all(CONTENT_ENCODING).iter().find(|value| !is_unencoded(value.as_bytes()));
        if let Some(encoding) = encoding {
            return Err(Error::bad_request(format!(
                "Content-Encoding: {} is not supported on this route: send the body uncompressed",
                quote_truncated(&String::from_utf8_lossy(encoding.as_bytes()))
            )));
        }
        Ok(())
    }

    /// Rejects an empty value of a parameter in [`NEVER_EMPTY`].
    pub fn check_not_empty(&self, query: &Query) -> Result<()> {
        for (name, effect) in NEVER_EMPTY {
            if query.get(name).is_some_and(|value| value.trim().is_empty())
                && self.parameter_names().any(|known| known == name)
            {
                return Err(Error::bad_request(format!("{name} is empty: give it a value, or omit it to {effect}")));
            }
        }
        Ok(())
    }

    /// The conditional headers that the route rejects, because ignoring them could lose data.
    pub fn unsupported_conditions(&self) -> &'static [&'static str] {
        match self.kind {
            Kind::WriteOne => &["if-unmodified-since"],
            // A resumed download would join the ranges of two different files.
            _ if self.path == "/api/backup/download" => &["if-match", "if-unmodified-since"],
            // A read returns the current state with its ETag, whatever the condition.
            _ if self.method == Method::GET => &[],
            _ => &["if-match", "if-none-match", "if-unmodified-since"],
        }
    }

    /// Whether the route accepts a parameter that has no effect on it. Clients send these with every request.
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
        let known = || self.parameter_names();
        let is_unknown = |name: &&str| known().all(|known| known != *name) && !self.tolerates(name);
        let unknown = query.names().filter(is_unknown).min();
        let Some(unknown) = unknown else { return Ok(()) };
        let takes: Vec<&str> = known().collect();
        Err(Error::bad_request(format!(
            "{} {} takes no parameter {}{}; it takes {}",
            self.method,
            self.path,
            quote_truncated(unknown),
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

/// A row: `route!(GET "/api/count", Access::Role(READ), Read, ["db", "col"], count)`. Where the body names the database:
/// `route!(POST "/api/cols" of "database", …)`. If the handler reads a body, its [`BodyKind`] follows the handler.
macro_rules! route {
    ($method:ident $path:literal $(of $field:literal)?, $access:expr, $kind:ident, [$($parameter:literal),*], $handler:path $(, $body:expr)?) => {
        crate::http::route::Route {
            method: axum::http::Method::$method,
            path: $path,
            access: $access,
            kind: crate::http::route::Kind::$kind,
            own_parameters: &[$($parameter),*],
            body_database: [$($field,)? ""][0],
            body: [$($body,)? crate::http::body_fields::BodyKind::None][0],
            handler: |app, request| Box::pin($handler(app, request)),
        }
    };
}
pub(crate) use route;
