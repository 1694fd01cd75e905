//! Users, for administrators.

use reqwest::Method;
use serde_json::json;

use crate::client::JettraClient;
use crate::document::DocumentBody;
use crate::error::Result;
use crate::request::Request;
use crate::retry::Safety;
use crate::spec::{NewUser, UserUpdate};
use crate::wire::{Account, UserInfo, WhoAmI};

const USERS: &str = "/api/users";

impl JettraClient {
    /// Returns the client's user name, role and databases.
    ///
    /// Prefer [`JettraClient::own_account`].
    ///
    /// # Errors
    /// See [`Error`](crate::Error).
    #[doc(hidden)]
    pub async fn whoami(&self) -> Result<WhoAmI> {
        self.call_json(Request::read("/api/whoami")).await
    }

    /// Lists the users with their roles and the databases that they may access.
    ///
    /// Prefer [`JettraClient::accounts`].
    ///
    /// # Errors
    /// Code `forbidden` unless the user may manage users.
    #[doc(hidden)]
    pub async fn users(&self) -> Result<Vec<UserInfo>> {
        self.call_json(Request::read(USERS)).await
    }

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

    /// Creates a user who has `role` on each of `databases`; `*` means all databases.
    ///
    /// Prefer [`JettraClient::add_user`].
    ///
    /// # Errors
    /// Code `conflict` if the user already exists.
    #[doc(hidden)]
    pub async fn create_user(&self, name: &str, password: &str, role: &str, databases: &[&str]) -> Result<()> {
        let user = json!({"username": name, "password": password, "role": role, "allowed_dbs": databases});
        self.call(Request::post(USERS, Safety::Once).json(&user)).await.map(drop)
    }

    /// Changes a user. `change` is a JSON object with any of the fields `role`, `allowed_dbs` and `password`, such as
    /// `json!({"role":"owner"})`.
    ///
    /// Prefer [`JettraClient::update_user`].
    ///
    /// # Errors
    /// Code `not_found` if the user does not exist; `conflict` if the change would demote the last administrator.
    #[doc(hidden)]
    pub async fn change_user(&self, name: &str, change: impl ToString) -> Result<()> {
        let mut request = Request::post(USERS, Safety::Idempotent).param("id", name);
        request.method = Method::PUT;
        self.call(request.bytes(change.to_string().into())).await.map(drop)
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
        self.change_user(name, String::from_utf8_lossy(DocumentBody::of(update)?.as_bytes())).await
    }

    /// Removes a user.
    ///
    /// # Errors
    /// Code `not_found` if the user does not exist; `conflict` if the user is the last administrator.
    pub async fn delete_user(&self, name: &str) -> Result<()> {
        self.call(Request::delete(USERS, Safety::Once).param("id", name)).await.map(drop)
    }
}
