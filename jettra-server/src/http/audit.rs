//! Records the denials, Basic logins, exports and backups of the HTTP port in the audit log.

use std::hash::{DefaultHasher, Hash as _, Hasher as _};
use std::net::{IpAddr, SocketAddr};
use std::sync::atomic::Ordering;

use axum::http::Uri;
use axum::http::header::AUTHORIZATION;
use axum::http::request::Parts;
use jettra_client::wire::ErrorCode;
use smol_str::SmolStr;

use super::conn::info::ConnectionInfo;
use super::request::Query;
use super::route::{Access, Route};
use crate::auth::Principal;
use crate::cluster::{Actor, Cluster, Protocol};
use crate::error::Error;
use crate::state::Audit;

/// The parameters that name the target of a request. Others may contain data or secrets.
const TARGET_PARAMETERS: [&str; 6] = ["db", "database", "col", "collection", "name", "file"];

/// The audit state of one request. An export is recorded on drop, so that a disconnect cannot hide it.
pub(super) struct RequestAudit<'a> {
    cluster: &'a Cluster,
    route: &'static Route,
    uri: Uri,
    has_password: bool,
    /// Whether the request only asks if it needs credentials, as the web UI does before it shows its sign-in page.
    is_probe: bool,
    /// The client's address.
    pub address: Option<IpAddr>,
    /// Empty until the request is authenticated.
    user: SmolStr,
    /// `None` unless the request has been admitted.
    outcome: Option<&'static str>,
}

impl<'a> RequestAudit<'a> {
    pub fn new(cluster: &'a Cluster, route: &'static Route, parts: &Parts, peer: SocketAddr) -> Self {
        let scheme = parts.headers.get(AUTHORIZATION).and_then(|header| header.as_bytes().first_chunk::<6>());
        RequestAudit {
            cluster,
            route,
            uri: parts.uri.clone(),
            has_password: scheme.is_some_and(|scheme| scheme.eq_ignore_ascii_case(b"basic ")),
            is_probe: route.path == "/api/whoami" && !parts.headers.contains_key(AUTHORIZATION),
            address: Some(peer.ip().to_canonical()),
            user: SmolStr::default(),
            outcome: None,
        }
    }

    /// Sets the user. Basic credentials count as a login when a connection first presents them.
    pub fn authenticated(&mut self, principal: &Principal, connection: &ConnectionInfo) {
        self.user = principal.name.as_str().into();
        self.outcome = Some(Audit::STARTED);
        if !self.has_password || principal.is_nobody() {
            return;
        }

        // A proxy may use one connection for several clients.
        let mut hasher = DefaultHasher::new();
        (&self.user, self.address).hash(&mut hasher);
        let login = hasher.finish();
        if connection.last_login.swap(login, Ordering::Relaxed) != login {
            self.cluster.record_access(self.actor().login());
        }
    }

    /// Ends the request, with its error if it has failed.
    pub fn finish(mut self, error: Option<&Error>) {
        let denial = error.filter(|error| matches!(error.code(), ErrorCode::Unauthorized | ErrorCode::Forbidden));
        let Some(denial) = denial else {
            self.outcome = self.outcome.and(Some(error.map_or(Audit::OK, |error| error.code().as_str())));
            return;
        };
        self.outcome = None;
        if self.is_probe && denial.code() == ErrorCode::Unauthorized {
            return;
        }

        // A wrong password has been recorded as a failed login.
        let is_login = self.user.is_empty() && (self.has_password || self.route.access == Access::Public);
        if !is_login || denial.code() == ErrorCode::Forbidden {
            let request = format!("{} {} {}", self.route.method, self.uri.path(), self.target());
            self.cluster.record_access(self.actor().denial(request.trim_end(), denial));
        }
    }

    fn actor(&self) -> Actor<'_> {
        Actor { user: &self.user, address: self.address, protocol: Protocol::Http }
    }

    fn target(&self) -> String {
        let Ok(query) = Query::parse(self.uri.query().unwrap_or_default()) else { return String::new() };
        let names: &[&str] = if self.route.path == "/api/users" { &["id"] } else { &TARGET_PARAMETERS };
        names.iter().filter_map(|name| query.get(name)).collect::<Vec<_>>().join("/")
    }
}

impl Drop for RequestAudit<'_> {
    fn drop(&mut self) {
        let Some(outcome) = self.outcome else { return };
        let action = match (self.route.path, self.route.method.as_str()) {
            ("/api/export", _) => "export",
            ("/api/backup", "POST") => "create_backup",
            ("/api/backup", "DELETE") => "delete_backup",
            ("/api/backup/download", _) => "download_backup",
            _ => return,
        };

        let target = self.target();
        let target = if target.is_empty() && action == "create_backup" { "all databases" } else { &target };
        self.cluster.record_access(self.actor().export(action, target, outcome));
    }
}
