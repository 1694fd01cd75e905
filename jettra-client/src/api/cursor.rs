//! A cursor that is open on a node.

use std::time::Duration;

use crate::client::{JettraClient, decode};
use crate::document::Document;
use crate::error::Result;
use crate::pool::Lane;
use crate::request::Request;
use crate::retry::Safety;
use crate::task::{spawn_cleanup, uncancelled};
use crate::transport::Answer;

const CURSOR: &str = "/api/cursor";
const CLOSE_TIMEOUT: Duration = Duration::from_secs(2);

/// Dropping a cursor before its end closes it in the background.
#[derive(Debug)]
pub(super) struct Cursor {
    client: JettraClient,
    /// Names the next batch, so that the node can reject a retry that would skip a lost one. `None` at the end.
    token: Option<String>,
    /// The URL that opened the cursor. Other nodes would have to relay its batches.
    url: String,
    /// For a drop on a thread without a runtime.
    runtime: tokio::runtime::Handle,
}

impl Cursor {
    /// The cursor that the first response of a query has opened, if any.
    pub(super) fn of(client: &JettraClient, response: &Answer) -> Option<Cursor> {
        let token = Some(response.cursor.clone()?);
        let runtime = tokio::runtime::Handle::current();
        Some(Cursor { client: client.clone(), token, url: response.url.clone(), runtime })
    }

    pub(super) fn client(&self) -> &JettraClient {
        &self.client
    }

    pub(super) fn has_ended(&self) -> bool {
        self.token.is_none()
    }

    /// The request for the next batch. Pass its response to [`advance`](Cursor::advance).
    pub(super) fn next_batch(&self) -> Request {
        debug_assert!(!self.has_ended());
        Request::post(CURSOR, Safety::Read).maybe("cursor", self.token.as_ref()).preferring(&self.url)
    }

    /// Returns the rows of a batch, and moves on to the next.
    pub(super) fn advance(&mut self, response: Answer) -> Result<Vec<Document>> {
        let rows = decode(&format!("POST {CURSOR}"), false, &response.body)?;
        self.token = response.cursor;
        Ok(rows)
    }

    /// The node also closes an idle cursor, so a failure needs no handling.
    pub(super) async fn close(mut self) {
        if let Some(closing) = self.closing() {
            uncancelled(closing).await.ok();
        }
    }

    fn closing(&mut self) -> Option<impl Future<Output = Result<()>> + use<>> {
        let request = Request::delete(CURSOR, Safety::Read).param("cursor", self.token.take()?).preferring(&self.url);
        let client = self.client.outside();
        Some(async move { client.call(request.with_deadline(CLOSE_TIMEOUT).lane(Lane::Completion)).await.map(drop) })
    }
}

impl Drop for Cursor {
    fn drop(&mut self) {
        if let Some(closing) = self.closing() {
            spawn_cleanup(&self.runtime, async move { closing.await.unwrap_or_default() });
        }
    }
}
