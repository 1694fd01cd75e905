//! The handle of one database.

use reqwest::Method;
use serde_json::json;

use super::collection::Collection;
use super::command::{CommandOutput, command_request};
use super::watch::Watch;
use crate::client::JettraClient;
use crate::error::Result;
use crate::options::{ReadOptions, WatchOptions};
use crate::request::{Request, segment};
use crate::wire::ValueModel;

/// A database, from [`JettraClient::database`]. The handle is cheap to clone.
///
/// ```
/// # #[tokio::main(flavor = "current_thread")]
/// # async fn main() -> jettra_client::Result<()> {
/// # let node = jettra_client::testing::FakeNode::start().unwrap();
/// # let client = node.client();
/// use serde_json::{Value, json};
///
/// let shop = client.database("shop");
/// shop.collection::<Value>("users").save(&json!({"_id": "ada"})).await?;
/// assert!(shop.collection_names().await?.contains(&"users".to_owned()));
/// # Ok(())
/// # }
/// ```
#[derive(Debug, Clone)]
pub struct Database {
    client: JettraClient,
    name: String,
    pub(super) read: ReadOptions,
}

impl Database {
    pub(crate) fn new(client: JettraClient, name: String) -> Database {
        Database { client, name, read: ReadOptions::new() }
    }

    /// The name of the database.
    pub fn name(&self) -> &str {
        &self.name
    }

    /// The client of this handle, for transactions and batches.
    pub fn client(&self) -> &JettraClient {
        &self.client
    }

    /// Sets the read options for [`command`](Self::command) and for the collections returned by this handle.
    #[must_use]
    pub fn reading(mut self, options: ReadOptions) -> Self {
        self.read = options;
        self
    }

    /// Returns a handle to a collection whose documents have type `T`. The first write creates the collection.
    pub fn collection<T>(&self, name: impl Into<String>) -> Collection<T> {
        self.client.collection(&self.name, name).reading(self.read.clone())
    }

    /// Lists the collections in name order. A database that does not exist has none.
    ///
    /// # Errors
    /// Code `forbidden` if the user may not access the database.
    pub async fn collection_names(&self) -> Result<Vec<String>> {
        self.client.call_json(Request::read(&format!("/api/dbs/{}/cols", segment(&self.name)?))).await
    }

    /// Creates the database unless it exists.
    ///
    /// # Errors
    /// Code `invalid_name` for an invalid or reserved name; `forbidden` unless the user is an administrator.
    pub async fn create(&self) -> Result<()> {
        self.client.create_database(&self.name).await
    }

    /// Creates the database with a value model, unless it exists with that model.
    ///
    /// # Errors
    /// Code `conflict` if it exists with another model. Otherwise as [`create`](Self::create).
    ///
    /// ```
    /// # #[tokio::main(flavor = "current_thread")]
    /// # async fn main() -> jettra_client::Result<()> {
    /// # let node = jettra_client::testing::FakeNode::start().unwrap();
    /// # let client = node.client();
    /// use jettra_client::ValueModel;
    ///
    /// let shop = client.database("shop");
    /// assert_eq!(shop.model().await?, None);
    /// shop.create_with_model(ValueModel::Bson).await?;
    /// assert_eq!(shop.model().await?, Some(ValueModel::Bson));
    /// # Ok(())
    /// # }
    /// ```
    pub async fn create_with_model(&self, model: ValueModel) -> Result<()> {
        let body = json!({"name": self.name, "model": model});
        self.client.call(Request::write(Method::POST, "/api/dbs").json(&body)).await.map(drop)
    }

    /// Returns the value model, or `None` if the database does not exist or the user may not access it.
    ///
    /// # Errors
    /// See [`Error`](crate::Error).
    pub async fn model(&self) -> Result<Option<ValueModel>> {
        let databases = self.client.list_database_details().await?;
        Ok(databases.into_iter().find(|database| database.name == self.name).map(|database| database.model))
    }

    /// Drops the database with all its collections, if it exists.
    ///
    /// # Errors
    /// Code `forbidden` unless the user is an administrator.
    pub async fn drop(&self) -> Result<()> {
        self.client.delete_database(&self.name).await
    }

    /// Runs a SQL, JQL or mongosh statement. `params` supplies the values of `?`, or of `$1`, `$2` and so on. Read the
    /// rows with [`CommandOutput::parse`], and the summary of a write with [`CommandOutput::answer`].
    ///
    /// SQL and JQL statements are limited to 64 KiB. A write ignores all [read options](Self::reading) except the
    /// timeout and [`ReadOptions::no_strict`].
    ///
    /// # Errors
    /// Code `bad_request` if the statement has a syntax error or is unsupported; the details `line` and `column` locate
    /// the problem. The same code, before anything is written, if the stored data contradicts an SQL statement; see
    /// [`Error::warnings`](crate::Error::warnings). A valid statement fails with the same codes as the equivalent method
    /// of a [`Collection`].
    ///
    /// ```
    /// # #[tokio::main(flavor = "current_thread")]
    /// # async fn main() -> jettra_client::Result<()> {
    /// # let node = jettra_client::testing::FakeNode::start().unwrap();
    /// # let client = node.client();
    /// # client.save_document("shop", "users", r#"{"_id":"ada","born":1815}"#).await?;
    /// use jettra_client::Document;
    ///
    /// let shop = client.database("shop");
    /// let users: Vec<Document> = shop.command("SELECT * FROM users", &[]).await?.parse()?;
    /// assert_eq!(users[0].id(), Some("ada"));
    ///
    /// let deleted = shop.command(r#"db.users.deleteMany({"born":1815})"#, &[]).await?;
    /// assert_eq!(deleted.answer().and_then(|answer| answer.count), Some(1));
    /// # Ok(())
    /// # }
    /// ```
    pub async fn command(&self, statement: &str, params: &[serde_json::Value]) -> Result<CommandOutput> {
        self.client.call_for_output(command_request(&self.name, statement, params, &self.read)?).await
    }

    /// Watches the changes to all collections of the database, from now on.
    ///
    /// # Errors
    /// Code `busy` if the node has too many watchers.
    pub async fn watch(&self) -> Result<Watch> {
        self.client.watch_with(&self.name, &WatchOptions::new()).await
    }
}
