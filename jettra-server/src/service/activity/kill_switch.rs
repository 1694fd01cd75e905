//! Stops an operation, whether it runs on a thread or waits in a task.

use std::pin::Pin;
use std::sync::atomic::{AtomicBool, Ordering};
use std::task::Poll;

use futures_util::task::AtomicWaker;

use crate::error::{Cause, Error, Result};

#[derive(Default)]
pub struct KillSwitch {
    is_killed: AtomicBool,
    /// An operation has only one task.
    waker: AtomicWaker,
}

impl KillSwitch {
    pub fn kill(&self) {
        self.is_killed.store(true, Ordering::Release);
        self.waker.wake();
    }

    /// Fails after a kill. The code is `bad_request`, because clients retry a `timeout` or a `conflict`.
    pub fn check(&self) -> Result<()> {
        if self.is_killed.load(Ordering::Acquire) {
            let message = "the operation was killed by its user or an administrator";
            return Err(Error::bad_request(message).because(Cause::Killed, true));
        }
        Ok(())
    }

    /// Waits for `work`, which must be safe to cancel, or for a kill.
    pub async fn unless_killed<T>(&self, mut work: Pin<&mut impl Future<Output = Result<T>>>) -> Result<T> {
        std::future::poll_fn(|task| {
            self.waker.register(task.waker());
            self.check().map_or_else(|killed| Poll::Ready(Err(killed)), |()| work.as_mut().poll(task))
        })
        .await
    }
}
