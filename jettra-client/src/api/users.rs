//! Users, for administrators.

use reqwest::Method;

use crate::client::JettraClient;
use crate::document::DocumentBody;
use crate::error::Result;
use crate::request::Request;
use crate::retry::Safety;
use crate::spec::{NewUser, UserUpdate};
use crate::wire::{Account, UserInfo, WhoAmI};

const USERS: &str = "/api/users";

impl JettraClient {
    /// Returns the client's user, with their databases and their roles on each.
    ///
    /// # Errors
    /// See [`Error`](crate::Error).
    pub async fn own_account(&self) -> Result<Account<WhoAmI>> {
        self.call_json(Request::read("/api/whoami")).await
    }

    /// Lists the users, with their databases and their roles on each.
    ///
    /// # Errors
    /// Code `forbidden` unless the user may manage users.
    pub async fn accounts(&self) -> Result<Vec<Account<UserInfo>>> {
        self.call_json(Request::read(USERS)).await
    }

    /// Creates a user.
    ///
    /// # Errors
    /// Code `conflict` if the user exists; `bad_request` for an invalid name or password.
    pub async fn add_user(&self, user: &NewUser) -> Result<()> {
        self.call(Request::post(USERS, Safety::Once).bytes(DocumentBody::of(user)?.into_bytes())).await.map(drop)
    }

    /// Changes a user's role, databases or password.
    ///
    /// # Errors
    /// Code `not_found` if the user does not exist; `conflict` if the change would remove the last administrator.
    pub async fn update_user(&self, name: &str, update: &UserUpdate) -> Result<()> {
        let request = Request { method: Method::PUT, ..Request::post(USERS, Safety::Idempotent) }.param("id", name);
        self.call(request.bytes(DocumentBody::of(update)?.into_bytes())).await.map(drop)
    }

    /// Removes a user.
    ///
    /// # Errors
    /// Code `not_found` if the user does not exist; `conflict` if the user is the last administrator.
    pub async fn delete_user(&self, name: &str) -> Result<()> {
        self.call(Request::delete(USERS, Safety::Once).param("id", name)).await.map(drop)
    }
}
