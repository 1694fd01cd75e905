//! Work that must survive the cancellation of the future that waits for it.

use tokio::runtime::Handle;
use tokio::task::JoinHandle;
use tracing::Instrument as _;

use crate::error::{Error, Result};

/// Runs `work` to its end, even if the caller stops waiting. Its result is then dropped.
pub(crate) async fn uncancelled<T: Send + 'static>(
    work: impl Future<Output = Result<T>> + Send + 'static,
) -> Result<T> {
    join(&mut tokio::spawn(work.in_current_span()), true).await
}

/// Like [`uncancelled`], for a caller that needs the result even after it has stopped waiting.
#[derive(Debug)]
pub(crate) struct Uncancelled<T>(Option<JoinHandle<Result<T>>>);

impl<T: Send + 'static> Uncancelled<T> {
    pub(crate) fn new() -> Self {
        Uncancelled(None)
    }

    /// Runs `work` to its end. If this future is dropped, [`Self::finish`] has the result.
    pub(crate) async fn run(&mut self, work: impl Future<Output = Result<T>> + Send + 'static) -> Result<T> {
        debug_assert!(self.0.is_none(), "the result of the earlier work would be lost");

        let task = self.0.insert(tokio::spawn(work.in_current_span()));
        let result = join(task, true).await;
        self.0 = None;
        result
    }

    /// Waits for the work of a dropped [`Self::run`], if there is any. This method is cancel safe.
    pub(crate) async fn finish(&mut self) -> Option<Result<T>> {
        let result = join(self.0.as_mut()?, true).await;
        self.0 = None;
        Some(result)
    }
}

/// The request that a stream is waiting for. It continues between two calls of `next`, so a caller who polls with a
/// timeout loses neither its response nor its failover. Dropping it cancels the request.
#[derive(Debug)]
pub(crate) struct InFlight<T>(Option<JoinHandle<Result<T>>>);

impl<T> InFlight<T> {
    pub(crate) fn new() -> Self {
        InFlight(None)
    }

    pub(crate) fn cancel(&mut self) {
        if let Some(task) = self.0.take() {
            task.abort();
        }
    }
}

impl<T: Send + 'static> InFlight<T> {
    /// Waits for the request in flight. If there is none, it first starts one. This method is cancel safe.
    pub(crate) async fn resume_or<F>(&mut self, start: impl FnOnce() -> F) -> Result<T>
    where
        F: Future<Output = Result<T>> + Send + 'static,
    {
        let task = self.0.get_or_insert_with(|| tokio::spawn(start().in_current_span()));
        let result = join(task, false).await;
        self.0 = None;
        result
    }
}

impl<T> Drop for InFlight<T> {
    fn drop(&mut self) {
        self.cancel();
    }
}

async fn join<T>(task: &mut JoinHandle<Result<T>>, may_write: bool) -> Result<T> {
    match task.await {
        Ok(result) => result,
        Err(error) if error.is_panic() => std::panic::resume_unwind(error.into_panic()),
        Err(_) => Err(Error::Disconnected {
            url: "the client".to_owned(),
            message: "its runtime has shut down".to_owned(),
            written: may_write,
        }),
    }
}

/// Starts `cleanup` from a destructor, on the thread's runtime or else on `fallback`. A runtime that has shut down drops it.
pub(crate) fn spawn_cleanup(fallback: &Handle, cleanup: impl Future<Output = ()> + Send + 'static) {
    Handle::try_current().as_ref().unwrap_or(fallback).spawn(cleanup);
}
