//! The methods that mirror the class `JettraClient` of JettraDBVM's Java driver.

use reqwest::Method;
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::json;

use crate::api::{DOC, found, query};
use crate::client::{JettraClient, decode};
use crate::codec::Codec;
use crate::document::{Document, DocumentBody};
use crate::error::{Error, Result};
use crate::options::{QueryOptions, ReadOptions, WriteOptions};
use crate::request::{Request, place};
use crate::wire::{BulkSaved, DatabaseInfo, FederatedConfig, FederatedNode, FederatedView, Saved};

/// The maximum number of documents that a node accepts in one request.
const MAX_BULK_DOCUMENTS: usize = 10_000;

/// # Methods of the Java driver
///
/// These methods mirror the Java class `JettraClient`, for programs that are ported from it. Its `getFederatedNodes`,
/// `beginTransaction` and `backupDatabase` are [`get_federated_nodes`](Self::get_federated_nodes),
/// [`begin`](Self::begin) and [`backup`](Self::backup).
impl JettraClient {
    /// Creates a client of the node at `host` and `port`, with plain HTTP and the default settings.
    ///
    /// Prefer [`JettraClient::builder`].
    ///
    /// This function sends no request. If `host` is not valid in a URL, every call fails with [`Error::InvalidInput`].
    pub fn new(host: &str, port: u16, user: &str, password: &str) -> JettraClient {
        let bare_v6 = host.contains(':') && !host.starts_with('[');
        let host = if bare_v6 { format!("[{host}]") } else { host.to_owned() };
        let builder = JettraClient::builder().url(format!("http://{host}:{port}")).credentials(user, password);
        builder.build().unwrap_or_else(JettraClient::unusable)
    }

    /// Lists the databases that the user may access, sorted by name.
    ///
    /// Prefer [`JettraClient::list_database_details`].
    ///
    /// # Errors
    /// See [`Error`].
    ///
    /// ```
    /// # #[tokio::main(flavor = "current_thread")]
    /// # async fn main() -> jettra_client::Result<()> {
    /// # let node = jettra_client::testing::FakeNode::start().unwrap();
    /// # let client = node.client();
    /// client.create_database("shop").await?;
    /// assert!(client.list_databases().await?.iter().any(|database| database.name == "shop"));
    /// # Ok(())
    /// # }
    /// ```
    pub async fn list_databases(&self) -> Result<Vec<DatabaseInfo>> {
        self.call_json(Request::read("/api/dbs")).await
    }

    /// Creates a database unless it already exists.
    ///
    /// Prefer [`Database::create`](crate::Database::create).
    ///
    /// # Errors
    /// Code `invalid_name` if the name is invalid or reserved.
    pub async fn create_database(&self, name: &str) -> Result<()> {
        let request = Request::write(Method::POST, "/api/dbs").json(&json!({"name": name}));
        self.call(request).await.map(drop)
    }

    /// Like [`create_database`](JettraClient::create_database), with the engine name that listings report:
    /// `JettraBasicStore` or `JettraEngineStore`. The name has no effect on storage.
    ///
    /// Prefer [`Database::create`](crate::Database::create).
    ///
    /// # Errors
    /// As [`create_database`](JettraClient::create_database).
    pub async fn create_database_with(&self, name: &str, engine: &str) -> Result<()> {
        let request = Request::write(Method::POST, "/api/dbs").json(&json!({"name": name, "engine": engine}));
        self.call(request).await.map(drop)
    }

    /// Drops a database with all its collections. The call also succeeds if the database does not exist.
    ///
    /// Prefer [`Database::drop`](crate::Database::drop).
    ///
    /// # Errors
    /// See [`Error`].
    pub async fn delete_database(&self, name: &str) -> Result<()> {
        self.call(Request::write(Method::DELETE, "/api/dbs").param("name", name)).await.map(drop)
    }

    /// Creates a collection unless it already exists.
    ///
    /// # Errors
    /// Code `invalid_name` if a name is invalid or reserved.
    pub async fn create_collection(&self, database: &str, collection: &str) -> Result<()> {
        let request = Request::write(Method::POST, "/api/cols");
        self.call(request.json(&json!({"database": database, "collection": collection}))).await.map(drop)
    }

    /// Inserts a document, or replaces the one with the same `_id`. The node generates an id if the document has none, and
    /// creates the database and the collection if they do not exist.
    ///
    /// Prefer [`Collection::save`](crate::Collection::save).
    ///
    /// # Errors
    /// Code `bad_request` if `document` is not a JSON object.
    ///
    /// ```
    /// # #[tokio::main(flavor = "current_thread")]
    /// # async fn main() -> jettra_client::Result<()> {
    /// # let node = jettra_client::testing::FakeNode::start().unwrap();
    /// # let client = node.client();
    /// let saved = client.save_document("shop", "users", r#"{"_id":"ada","born":1815}"#).await?;
    /// assert_eq!(saved.id, "ada");
    ///
    /// let named_by_the_node = client.save_document("shop", "users", r#"{"born":1791}"#).await?;
    /// assert!(!named_by_the_node.id.is_empty());
    /// # Ok(())
    /// # }
    /// ```
    pub async fn save_document(
        &self,
        database: &str,
        collection: &str,
        document: impl Into<DocumentBody>,
    ) -> Result<Saved> {
        let request = place(Request::write(Method::POST, DOC), database, collection);
        self.call_json(request.bytes(document.into().into_bytes())).await
    }

    /// Atomically saves up to 10,000 documents. Their JSON must fit in the node's `MaxBodyBytes`, which is 16 MiB by
    /// default. If two documents have the same `_id`, the later one is stored.
    ///
    /// Prefer [`Collection::save_many`](crate::Collection::save_many).
    ///
    /// # Errors
    /// [`Error::InvalidInput`] if there are more than 10,000 documents, or one cannot be serialized as JSON. Code
    /// `too_large` if a document or the request exceeds its size limit.
    ///
    /// ```
    /// # #[tokio::main(flavor = "current_thread")]
    /// # async fn main() -> jettra_client::Result<()> {
    /// # let node = jettra_client::testing::FakeNode::start().unwrap();
    /// # let client = node.client();
    /// use serde_json::json;
    ///
    /// let saved = client.save_documents("shop", "stock", &[json!({"_id":"pen"}), json!({"_id":"ink"})]).await?;
    /// assert_eq!(saved.ids, ["pen", "ink"]);
    /// # Ok(())
    /// # }
    /// ```
    pub async fn save_documents<T: Serialize>(
        &self,
        database: &str,
        collection: &str,
        documents: &[T],
    ) -> Result<BulkSaved> {
        if documents.len() > MAX_BULK_DOCUMENTS {
            let given = documents.len();
            return Err(Error::invalid(format!(
                "{given} documents exceed the limit of {MAX_BULK_DOCUMENTS}; save them in several calls"
            )));
        }
        self.check_lossless(documents, Codec::Json)?;
        self.collection::<Document>(database, collection).save_many_json(DocumentBody::of(documents)?).await
    }

    /// Returns the document with this id, or `None` if it does not exist.
    ///
    /// Prefer [`Collection::get`](crate::Collection::get).
    ///
    /// # Errors
    /// See [`Error`].
    ///
    /// ```
    /// # #[tokio::main(flavor = "current_thread")]
    /// # async fn main() -> jettra_client::Result<()> {
    /// # let node = jettra_client::testing::FakeNode::start().unwrap();
    /// # let client = node.client();
    /// client.save_document("shop", "users", r#"{"_id":"a b&c=d/é","big":18446744073709551616}"#).await?;
    ///
    /// let document = client.get_document("shop", "users", "a b&c=d/é").await?.expect("it is there");
    /// assert!(document.as_str().contains("18446744073709551616"));
    /// assert!(client.get_document("shop", "users", "nobody").await?.is_none());
    /// # Ok(())
    /// # }
    /// ```
    pub async fn get_document(&self, database: &str, collection: &str, id: &str) -> Result<Option<Document>> {
        self.read_document((database, collection), id, &ReadOptions::new()).await
    }

    /// Returns one page of a query: by default the first 100 documents in `_id` order. The result is empty if the
    /// collection does not exist.
    ///
    /// Prefer [`Collection::find`](crate::Collection::find).
    ///
    /// # Errors
    /// See [`Error`].
    ///
    /// ```
    /// # #[tokio::main(flavor = "current_thread")]
    /// # async fn main() -> jettra_client::Result<()> {
    /// # let node = jettra_client::testing::FakeNode::start().unwrap();
    /// # let client = node.client();
    /// use jettra_client::QueryOptions;
    ///
    /// for id in ["c", "a", "b"] {
    ///     client.update("shop", "letters", id, "{}").await?;
    /// }
    /// let two = client.query_documents("shop", "letters", &QueryOptions::new().limit(2)).await?;
    /// assert_eq!(two.iter().map(|document| document.id()).collect::<Vec<_>>(), [Some("a"), Some("b")]);
    /// # Ok(())
    /// # }
    /// ```
    pub async fn query_documents(
        &self,
        database: &str,
        collection: &str,
        options: &QueryOptions,
    ) -> Result<Vec<Document>> {
        self.call_json(query(database, collection, options, false)?).await
    }

    /// Returns the number of documents in a collection.
    ///
    /// Prefer [`Collection::count`](crate::Collection::count).
    ///
    /// # Errors
    /// See [`Error`].
    ///
    /// ```
    /// # #[tokio::main(flavor = "current_thread")]
    /// # async fn main() -> jettra_client::Result<()> {
    /// # let node = jettra_client::testing::FakeNode::start().unwrap();
    /// # let client = node.client();
    /// client.save_document("shop", "users", r#"{"_id":"ada"}"#).await?;
    /// assert_eq!(client.count("shop", "users").await?, 1);
    /// # Ok(())
    /// # }
    /// ```
    pub async fn count(&self, database: &str, collection: &str) -> Result<u64> {
        self.count_collated((database, collection), None, None, &ReadOptions::new()).await
    }

    /// Deletes a document. The call also succeeds if the document does not exist. Its previous
    /// [versions](JettraClient::versions) remain available for as long as they are retained.
    ///
    /// Prefer [`Collection::delete`](crate::Collection::delete).
    ///
    /// # Errors
    /// See [`Error`].
    ///
    /// ```
    /// # #[tokio::main(flavor = "current_thread")]
    /// # async fn main() -> jettra_client::Result<()> {
    /// # let node = jettra_client::testing::FakeNode::start().unwrap();
    /// # let client = node.client();
    /// client.save_document("shop", "users", r#"{"_id":"ada"}"#).await?;
    /// client.delete_document("shop", "users", "ada").await?;
    /// assert!(client.get_document("shop", "users", "ada").await?.is_none());
    /// # Ok(())
    /// # }
    /// ```
    pub async fn delete_document(&self, database: &str, collection: &str, id: &str) -> Result<()> {
        self.delete_document_with(database, collection, id, &WriteOptions::new()).await
    }

    /// Serializes a value and saves it as a document. Its id is the field `_id`, or else `id`, or else generated.
    ///
    /// Prefer [`Collection::save`](crate::Collection::save).
    ///
    /// # Errors
    /// [`Error::InvalidInput`] if the value cannot be serialized as JSON.
    ///
    /// ```
    /// # #[tokio::main(flavor = "current_thread")]
    /// # async fn main() -> jettra_client::Result<()> {
    /// # let node = jettra_client::testing::FakeNode::start().unwrap();
    /// # let client = node.client();
    /// use serde::{Deserialize, Serialize};
    ///
    /// #[derive(Debug, PartialEq, Serialize, Deserialize)]
    /// struct User {
    ///     _id: String,
    ///     born: u16,
    /// }
    ///
    /// let ada = User { _id: "ada".into(), born: 1815 };
    /// client.save("shop", "users", &ada).await?;
    /// assert_eq!(client.get::<User>("shop", "users", "ada").await?, Some(ada));
    /// # Ok(())
    /// # }
    /// ```
    pub async fn save<T: Serialize + ?Sized>(&self, database: &str, collection: &str, value: &T) -> Result<Saved> {
        self.check_lossless(value, Codec::Json)?;
        self.save_document(database, collection, DocumentBody::of(value)?).await
    }

    /// Returns the document with this id as a `T`, or `None` if it does not exist.
    ///
    /// Prefer [`Collection::get`](crate::Collection::get).
    ///
    /// # Errors
    /// [`Error::InvalidInput`] if the document does not match `T`.
    pub async fn get<T: DeserializeOwned>(&self, database: &str, collection: &str, id: &str) -> Result<Option<T>> {
        match self.get_document(database, collection, id).await? {
            Some(document) => document.parse().map(Some),
            None => Ok(None),
        }
    }

    /// Returns one page of a query as values of `T`: by default the first 100 documents in `_id` order.
    ///
    /// Prefer [`Collection::find`](crate::Collection::find).
    ///
    /// # Errors
    /// [`Error::Decode`] if a document does not match `T`.
    ///
    /// ```
    /// # #[tokio::main(flavor = "current_thread")]
    /// # async fn main() -> jettra_client::Result<()> {
    /// # let node = jettra_client::testing::FakeNode::start().unwrap();
    /// # let client = node.client();
    /// use jettra_client::QueryOptions;
    ///
    /// #[derive(serde::Deserialize)]
    /// struct Stock {
    ///     left: u32,
    /// }
    ///
    /// client.update("shop", "stock", "pen", r#"{"left":3}"#).await?;
    /// client.update("shop", "stock", "ink", r#"{"left":4}"#).await?;
    /// let stock: Vec<Stock> = client.query("shop", "stock", &QueryOptions::new()).await?;
    /// assert_eq!(stock.iter().map(|entry| entry.left).sum::<u32>(), 7);
    /// # Ok(())
    /// # }
    /// ```
    pub async fn query<T: DeserializeOwned>(
        &self,
        database: &str,
        collection: &str,
        options: &QueryOptions,
    ) -> Result<Vec<T>> {
        self.call_typed(query(database, collection, options, false)?).await
    }

    /// Returns the member that is the leader, or `None` if the responding node knows no leader.
    ///
    /// # Errors
    /// See [`Error`].
    ///
    /// ```
    /// # #[tokio::main(flavor = "current_thread")]
    /// # async fn main() -> jettra_client::Result<()> {
    /// # let cluster = jettra_client::testing::FakeCluster::start(3).unwrap();
    /// # let client = cluster.client();
    /// let leader = client.get_node_leader().await?.expect("the cluster has a leader");
    /// println!("{} leads, at {}", leader.id, leader.url);
    /// # Ok(())
    /// # }
    /// ```
    pub async fn get_node_leader(&self) -> Result<Option<FederatedNode>> {
        let request = Request::read("/api/federated/node-leader");
        let name = request.name();
        let Some(answer) = found(self.call(request).await)? else { return Ok(None) };
        let leader: FederatedNode = decode(&name, false, &answer.body)?;
        self.inner()?.note_leader(&leader.url);
        Ok(Some(leader))
    }

    /// Returns the leader's `NodeID`, or `None` if the responding node knows no leader.
    ///
    /// # Errors
    /// See [`Error`].
    ///
    /// ```
    /// # #[tokio::main(flavor = "current_thread")]
    /// # async fn main() -> jettra_client::Result<()> {
    /// # let cluster = jettra_client::testing::FakeCluster::start(3).unwrap();
    /// # let client = cluster.client();
    /// assert_eq!(client.get_federated_leader().await?.as_deref(), Some("node1"));
    /// # Ok(())
    /// # }
    /// ```
    pub async fn get_federated_leader(&self) -> Result<Option<String>> {
        Ok(self.federated().await?.leader_id)
    }

    /// Returns the complete response of `GET /api/federated`, which has the format that JettraDBVM clients expect.
    ///
    /// Prefer [`JettraClient::get_cluster`].
    ///
    /// # Errors
    /// See [`Error`].
    pub async fn get_federated_status(&self) -> Result<FederatedView> {
        self.call_json(Request::read("/api/federated")).await
    }

    /// Returns the URLs of all members of the cluster.
    ///
    /// # Errors
    /// See [`Error`].
    ///
    /// ```
    /// # #[tokio::main(flavor = "current_thread")]
    /// # async fn main() -> jettra_client::Result<()> {
    /// # let cluster = jettra_client::testing::FakeCluster::start(3).unwrap();
    /// # let client = cluster.client();
    /// assert_eq!(client.get_federated_servers().await?.len(), 3);
    /// # Ok(())
    /// # }
    /// ```
    pub async fn get_federated_servers(&self) -> Result<Vec<String>> {
        let config: FederatedConfig = self.call_json(Request::read("/api/federated/config")).await?;
        self.inner()?.note_members(&config.federated_servers);
        Ok(config.federated_servers)
    }
}
