//! Reading and writing documents as the caller's serde types.

use serde::Serialize;
use serde::de::DeserializeOwned;

use super::find::query;
use crate::client::JettraClient;
use crate::codec::Codec;
use crate::document::DocumentBody;
use crate::error::Result;
use crate::options::QueryOptions;
use crate::wire::Saved;

impl JettraClient {
    /// Serializes a value and saves it as a document. Its id is the field `_id`, or else `id`, or else generated.
    ///
    /// Prefer [`Collection::save`](crate::Collection::save).
    ///
    /// # Errors
    /// [`Error::InvalidInput`](crate::Error::InvalidInput) if the value cannot be serialized as JSON.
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
    /// [`Error::InvalidInput`](crate::Error::InvalidInput) if the document does not match `T`.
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
    /// [`Error::Decode`](crate::Error::Decode) if a document does not match `T`.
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
        self.call_json(query(database, collection, options, false)?).await
    }
}
