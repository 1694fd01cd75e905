//! Queries, watches and downloads as [`Stream`](futures_util::Stream)s.

use bytes::Bytes;
use futures_util::stream::{BoxStream, try_unfold};
use serde::de::DeserializeOwned;

use super::find::{Find, Found};
use super::transfer::Download;
use super::watch::{Change, Watch};
use crate::error::Result;

impl<T: DeserializeOwned + Send + 'static> Find<T> {
    /// Runs the query as a `futures::Stream` that fetches one page at a time. The stream ends after its first error.
    ///
    /// ```
    /// # #[tokio::main(flavor = "current_thread")]
    /// # async fn main() -> jettra_client::Result<()> {
    /// # let node = jettra_client::testing::FakeNode::start().unwrap();
    /// # let client = node.client();
    /// use futures_util::TryStreamExt;
    /// use serde_json::{Value, json};
    ///
    /// let users = client.database("shop").collection::<Value>("users");
    /// users.save_many(&[json!({"_id": "ada"}), json!({"_id": "grace"})]).await?;
    ///
    /// let ids: Vec<Value> = users.find("{}").into_stream().map_ok(|user| user["_id"].clone()).try_collect().await?;
    /// assert_eq!(ids, ["ada", "grace"]);
    /// # Ok(())
    /// # }
    /// ```
    pub fn into_stream(self) -> BoxStream<'static, Result<T>> {
        self.stream().into_stream()
    }
}

impl<T: DeserializeOwned + Send + 'static> Found<T> {
    /// Returns the remaining documents as a `futures::Stream`, which ends after its first error.
    pub fn into_stream(self) -> BoxStream<'static, Result<T>> {
        Box::pin(try_unfold(self, |mut found| async move { Ok(found.next().await?.map(|document| (document, found))) }))
    }
}

impl Watch {
    /// Returns the changes as a `futures::Stream`. The stream reconnects like [`next`](Watch::next) and ends only after
    /// an error. To continue after one, start a new watch at the [`position`](Change::position) of the last change.
    pub fn into_stream(self) -> BoxStream<'static, Result<Change>> {
        Box::pin(try_unfold(self, |mut watch| async move { Ok(Some((watch.next().await?, watch))) }))
    }
}

impl Download {
    /// Returns the remaining chunks as a `futures::Stream`. An error ends the stream and means that the file is incomplete.
    pub fn into_stream(self) -> BoxStream<'static, Result<Bytes>> {
        Box::pin(try_unfold(self, |mut file| async move { Ok(file.next().await?.map(|chunk| (chunk, file))) }))
    }
}
