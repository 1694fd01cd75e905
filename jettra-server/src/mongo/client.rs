//! The client of a connection, and its login.

use std::sync::Arc;

use parking_lot::Mutex;

use crate::auth::{Basis, Origin, Principal, ScramExchange, ScramLogin};
use crate::error::{Error, Result};
use crate::net::connection::Connection;
use crate::service::Service;

/// The other end of a connection.
pub struct Client {
    pub id: i64,
    pub origin: Origin,
    pub connection: Arc<Connection>,
    pub login: Mutex<Login>,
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
    /// The user that the client acts for.
    ///
    /// # Errors
    /// `unauthorized` without a login, unless protected mode admits the client.
    pub async fn principal(&self, service: &Service) -> Result<Principal> {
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
        self.connection.admit(&principal, &service.quotas.connections, logged_in.is_some())?;
        Ok(principal)
    }
}
