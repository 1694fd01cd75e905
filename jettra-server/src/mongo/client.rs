//! The client of a connection, and its login.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use parking_lot::Mutex;

use super::server::Server;
use super::topology::ReplicaSet;
use crate::auth::{Basis, Origin, Principal, ScramExchange, ScramLogin};
use crate::error::{Error, Result};
use crate::net::connection::Connection;
use crate::service::budgets::write_queue::Submitter;
use crate::service::{Context, Service};

/// The other end of a connection.
pub struct Client {
    pub id: i64,
    pub origin: Origin,
    pub channel: Channel,
    pub login: Mutex<Login>,
    /// Whether its queries are audited as exports.
    pub is_export_tool: AtomicBool,
    /// Whether its handshake had `loadBalanced`. Its next connection may reach any node.
    pub is_load_balanced: AtomicBool,
    /// Behind a load balancer, its last cursor and the context that may close it. A driver reserves the connection for
    /// that cursor until it ends.
    pub pinned_cursor: Mutex<Option<(i64, Box<Context>)>>,
    /// When the current message arrived, less the time for which it has waited for memory.
    pub received: Mutex<tokio::time::Instant>,
    pub submitter: Arc<Submitter>,
}

/// The way in which the commands of a client arrive.
pub enum Channel {
    Connection(Arc<Connection>),
    /// One command in mongosh text, with the context of its authenticated request.
    Statement(Box<Context>),
}

/// How far a client has authenticated.
#[derive(Default)]
pub enum Login {
    #[default]
    None,
    Challenged(Box<ScramExchange>),
    Done(ScramLogin),
    /// The password has changed. The connection is closed after the current command, so that the driver logs in again.
    Revoked,
}

impl Client {
    pub fn new(id: i64, origin: Origin, channel: Channel) -> Client {
        Client {
            id,
            origin,
            channel,
            login: Mutex::default(),
            is_export_tool: AtomicBool::new(false),
            is_load_balanced: AtomicBool::new(false),
            pinned_cursor: Mutex::default(),
            received: Mutex::new(tokio::time::Instant::now()),
            submitter: Arc::default(),
        }
    }

    /// The replica set that the node presents to this client, or `None` if it presents a router.
    pub fn replica_set<'a>(&self, server: &'a Server) -> Option<&'a ReplicaSet> {
        server.replica_set.as_ref().filter(|_| !self.is_load_balanced.load(Ordering::Relaxed))
    }

    /// The user that the client acts for.
    ///
    /// # Errors
    /// `unauthorized` without a login, unless protected mode admits the client.
    pub async fn principal(&self, service: &Service) -> Result<Principal> {
        let connection = match &self.channel {
            Channel::Connection(connection) => connection,
            Channel::Statement(context) => return Ok(context.principal.clone()),
        };

        let required = || {
            Error::unauthorized(
                "this command requires authentication: add a user name and a password to the connection string",
            )
        };
        let logged_in = match &*self.login.lock() {
            Login::Done(login) => Some(service.auth.scram_principal(login)),
            _ => None,
        };
        let principal = match logged_in.clone() {
            Some(Some(principal)) => principal,
            Some(None) => {
                *self.login.lock() = Login::Revoked;
                return Err(Error::unauthorized("the user was deleted or its password has changed: log in again"));
            }
            None if service.auth.is_protected_mode() => {
                let admitted = service.auth.principal(None, &self.origin, Basis::Cluster).await;
                admitted.map_err(|error| {
                    if error.code() == jettra_client::wire::ErrorCode::Unauthorized { required() } else { error }
                })?
            }
            None => return Err(required()),
        };
        connection.admit(&principal, &service.quotas.connections, logged_in.is_some())?;
        Ok(principal)
    }
}
