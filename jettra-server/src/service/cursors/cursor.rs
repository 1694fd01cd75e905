//! The state of a cursor between requests.

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;

use crate::document::ValueModel;
use crate::query::exec::Resumable;
use crate::service::activity::subject::Description;
use crate::service::context::Namespace;
use crate::state::Pin;

pub struct Cursor {
    pub(super) namespace: Namespace,
    pub(super) model: ValueModel,
    pub(super) transaction: Option<String>,
    pub(super) pin: Pin,
    /// The time limit of each further batch, if the query had its own limit.
    pub(super) batch_timeout: Option<Duration>,
    /// The time after its first row at which a batch ends, even if it is not full.
    pub(super) max_batch_delay: Option<Duration>,
    /// The number of batches that were returned.
    pub(super) batches: u64,
    /// Rows that were read but not returned yet.
    pub(super) buffer: VecDeque<Bytes>,
    pub(super) rest: Rest,
}

/// The rows after those in the buffer.
pub(super) enum Rest {
    Suspended(Box<Resumable>, Arc<Description>),
    /// The query failed, or the request that was running it was canceled.
    Lost,
    None,
}

impl Drop for Cursor {
    #[allow(clippy::disallowed_methods, reason = "spilling is not simulated")]
    fn drop(&mut self) {
        if let Rest::Suspended(query, _) = std::mem::replace(&mut self.rest, Rest::None)
            && let Ok(runtime) = tokio::runtime::Handle::try_current()
        {
            // Releasing spilled data waits for the file system.
            runtime.spawn_blocking(move || drop(query));
        }
    }
}
