//! Users: login and passwords.

use serde_json::json;

use crate::client::JettraClient;
use crate::error::{Error, Result};
use crate::request::Request;
use crate::retry::Safety;
use crate::settings::Identity;
use crate::spec::PasswordChangeOptions;
use crate::wire::{Login, LoginAnswer};

const CHANGE_PASSWORD: &str = "/api/change-password";

impl JettraClient {
    /// Exchanges the user name and password for a token, which this client and its clones send with later requests. When
    /// the token expires or is revoked, the client automatically falls back to the user name and password.
    ///
    /// # Errors
    /// Code `unauthorized` if the user name or the password is wrong; [`Error::InvalidInput`] if the client has no
    /// credentials.
    ///
    /// ```
    /// # #[tokio::main(flavor = "current_thread")]
    /// # async fn main() -> jettra_client::Result<()> {
    /// # let node = jettra_client::testing::FakeNode::start().unwrap();
    /// # let port = node.port();
    /// use jettra_client::{ErrorCode, JettraClient};
    ///
    /// let client = JettraClient::new("localhost", port, "admin", "password");
    /// assert_eq!(client.login().await?.role, "admin");
    ///
    /// let stranger = JettraClient::new("localhost", port, "admin", "guess");
    /// assert_eq!(stranger.login().await.unwrap_err().code(), Some(ErrorCode::Unauthorized));
    /// # Ok(())
    /// # }
    /// ```
    pub async fn login(&self) -> Result<LoginAnswer> {
        let inner = self.inner()?;
        let credentials = inner.identity().credentials.clone();
        let (user, password) = credentials
            .ok_or_else(|| Error::invalid("the client has no user name and password; set them with `credentials`"))?;
        let request = Request::post("/api/login", Safety::Preparatory).anonymous();
        let answer: LoginAnswer =
            self.call_json(request.json(&json!({"username": user, "password": password}))).await?;
        inner.identity().token = Some(answer.token.clone());
        Ok(answer)
    }

    /// Revokes the token from [`login`](JettraClient::login) on every node. If the client has a user name and password,
    /// later calls use them again.
    ///
    /// # Errors
    /// [`Error::InvalidInput`] if the client has no token. If the token has already expired or been revoked, the code is
    /// `unauthorized`, or `bad_request` if the client has fallen back to its password.
    ///
    /// ```
    /// # #[tokio::main(flavor = "current_thread")]
    /// # async fn main() -> jettra_client::Result<()> {
    /// # let node = jettra_client::testing::FakeNode::start().unwrap();
    /// # let port = node.port();
    /// use jettra_client::JettraClient;
    ///
    /// let client = JettraClient::new("localhost", port, "admin", "password");
    /// client.login().await?;
    /// client.logout().await?;
    /// assert!(client.logout().await.is_err());
    /// # Ok(())
    /// # }
    /// ```
    pub async fn logout(&self) -> Result<()> {
        let inner = self.inner()?;
        if inner.identity().token.is_none() {
            return Err(Error::invalid("the client has no token to revoke; call `login` first"));
        }
        self.call(Request::post("/api/logout", Safety::Idempotent)).await?;
        inner.identity().token = None;
        Ok(())
    }

    /// Lists up to 10,000 active logins, newest first.
    ///
    /// # Errors
    /// Code `forbidden` unless the user is an administrator.
    ///
    /// ```
    /// # #[tokio::main(flavor = "current_thread")]
    /// # async fn main() -> jettra_client::Result<()> {
    /// # let node = jettra_client::testing::FakeNode::start().unwrap();
    /// # let port = node.port();
    /// use jettra_client::JettraClient;
    ///
    /// let client = JettraClient::new("localhost", port, "admin", "password");
    /// client.login().await?;
    /// let logins = client.logins().await?;
    /// assert!(logins[0].current);
    /// client.end_login(&logins[0].id).await?;
    /// assert!(client.logins().await?.is_empty());
    /// # Ok(())
    /// # }
    /// ```
    pub async fn logins(&self) -> Result<Vec<Login>> {
        self.call_json(Request::read("/api/tokens")).await
    }

    /// Revokes the token of one login, given by its id from [`logins`](JettraClient::logins). The id `all` revokes every
    /// token and replaces the key that signs tokens.
    ///
    /// # Errors
    /// Code `not_found` if no active login has this id; `forbidden` unless the user is an administrator.
    pub async fn end_login(&self, id: &str) -> Result<()> {
        self.call(Request::delete("/api/tokens", Safety::Idempotent).param("id", id)).await?;
        Ok(())
    }

    /// Changes the password of the client's user and revokes the user's tokens. The client sends the new password with
    /// later requests. It does not retry a request that may have reached a node.
    ///
    /// # Errors
    /// Code `unauthorized` if `old` is not the current password.
    ///
    /// ```
    /// # #[tokio::main(flavor = "current_thread")]
    /// # async fn main() -> jettra_client::Result<()> {
    /// # let node = jettra_client::testing::FakeNode::start().unwrap();
    /// # let client = node.client();
    /// client.change_password("password", "a better one").await?;
    /// assert!(client.list_databases().await.is_ok());
    /// # Ok(())
    /// # }
    /// ```
    pub async fn change_password(&self, old: &str, new: &str) -> Result<()> {
        self.change_password_with(old, new, &PasswordChangeOptions::new()).await
    }

    /// Like [`change_password`](Self::change_password), but the user's tokens, logged-in MongoDB connections and
    /// running requests stay valid.
    ///
    /// # Errors
    /// As [`change_password`](Self::change_password).
    pub async fn rotate_password(&self, old: &str, new: &str) -> Result<()> {
        self.change_password_with(old, new, &PasswordChangeOptions::new().keep_connections()).await
    }

    /// Like [`change_password`](Self::change_password), with options such as retaining the old password.
    ///
    /// # Errors
    /// As [`change_password`](Self::change_password).
    pub async fn change_password_with(&self, old: &str, new: &str, options: &PasswordChangeOptions) -> Result<()> {
        let known = self.inner()?.identity().credentials.clone().map(|(user, _)| user);
        // The change revokes the token, so the client needs the user name, which a token does not reveal.
        let user = match known {
            Some(user) => user,
            None => self.own_account().await?.user.username,
        };

        let mut body = json!({"oldPassword": old, "newPassword": new});
        if options.keep_connections {
            body["keepConnections"] = true.into();
        }
        let request = Request::post(CHANGE_PASSWORD, Safety::Once)
            .maybe("retain_old_password", options.retain_old_password.then_some(true))
            .maybe("retain_for_ms", options.retain_for_ms);
        self.call(request.json(&body)).await?;
        *self.inner()?.identity() = Identity { credentials: Some((user, new.to_owned())), token: None };
        Ok(())
    }

    /// Ends the retained password of the client's user, and the logins that were made with it. A client that has
    /// credentials uses `current` from then on.
    ///
    /// # Errors
    /// Code `unauthorized` or `forbidden` if `current` is not the current password.
    pub async fn discard_old_password(&self, current: &str) -> Result<()> {
        let request = Request::post(CHANGE_PASSWORD, Safety::Idempotent).param("discard_old_password", "true");
        self.call(request.json(&json!({"oldPassword": current}))).await?;

        let mut identity = self.inner()?.identity();
        if let Some((user, _)) = identity.credentials.take() {
            *identity = Identity { credentials: Some((user, current.to_owned())), token: None };
        }
        Ok(())
    }
}
