//! Task supervision: if a task panics, its dependents are notified instead of waiting forever.
//!
//! A panic ends only the task in which it occurs, so a task with dependents must define what happens to them. An essential
//! task stops the node ([`spawn`]). A task that is restarted on demand fails its current waiters ([`DropGuard`]).

use std::any::Any;
use std::panic::AssertUnwindSafe;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use futures_util::FutureExt as _;

use crate::sys::task;

/// Spawns `work` as a task. If it panics, `died` is called with the task's name and the panic message.
pub fn spawn(
    name: &'static str,
    work: impl Future<Output = ()> + Send + 'static,
    died: impl FnOnce(String) + Send + 'static,
) {
    let work = work.boxed();
    task::spawn(async move {
        if let Err(panic) = contain(work).await {
            died(format!("{name} panicked, which is a bug in this program: {panic}"));
        }
    });
}

/// Runs `work`, and returns the message of its panic as an error.
pub async fn contain<T>(work: impl Future<Output = T>) -> Result<T, String> {
    AssertUnwindSafe(work).catch_unwind().await.map_err(|panic| panic_text(&*panic).to_owned())
}

/// The message of a panic.
pub fn panic_text(panic: &(dyn Any + Send)) -> &str {
    panic
        .downcast_ref::<&str>()
        .copied()
        .or_else(|| panic.downcast_ref::<String>().map(String::as_str))
        .unwrap_or("no message")
}

/// Sets a flag when dropped, which signals a worker thread that its result is no longer needed.
pub struct Waiting(Arc<AtomicBool>);

impl Waiting {
    /// Returns the guard for the waiting side, and the cancellation flag for the worker to poll.
    pub fn new() -> (Waiting, Arc<AtomicBool>) {
        let flag = Arc::new(AtomicBool::new(false));
        (Waiting(flag.clone()), flag)
    }
}

impl Drop for Waiting {
    fn drop(&mut self) {
        self.0.store(true, Ordering::Relaxed);
    }
}

/// Runs a closure when dropped, including during a panic, unless it has been disarmed.
pub struct DropGuard<F: FnOnce()>(Option<F>);

impl<F: FnOnce()> DropGuard<F> {
    /// Does `then` unless [`done`](DropGuard::done) is called.
    pub fn new(then: F) -> Self {
        DropGuard(Some(then))
    }

    /// Disarms the guard.
    pub fn done(mut self) {
        self.0 = None;
    }
}

impl<F: FnOnce()> Drop for DropGuard<F> {
    fn drop(&mut self) {
        if let Some(then) = self.0.take() {
            then();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_panic_is_told_with_the_name_of_what_died_and_an_end_is_not() {
        let (told, mut heard) = tokio::sync::mpsc::unbounded_channel();
        let tell = |told: &tokio::sync::mpsc::UnboundedSender<String>| {
            let told = told.clone();
            move |why| told.send(why).unwrap()
        };
        spawn("the sampler", async { panic!("no figure {}", 7) }, tell(&told));
        spawn("the journal", async {}, tell(&told));
        drop(told);
        let why = heard.recv().await.unwrap();
        assert!(why.starts_with("the sampler panicked") && why.ends_with("no figure 7"), "{why}");
        assert_eq!(heard.recv().await, None);
    }

    #[tokio::test]
    async fn who_waits_for_work_that_dies_is_let_go() {
        let (mut waiting, mut done) = (0, 0);
        DropGuard::new(|| done += 1).done();
        drop(DropGuard::new(|| waiting += 1));
        assert_eq!((waiting, done), (1, 0));
        let (told, heard) = tokio::sync::oneshot::channel();
        let dies = tokio::spawn(async move {
            let _waiting = DropGuard::new(move || told.send("gone").unwrap());
            tokio::task::yield_now().await;
            panic!("a bug");
        });
        assert!(dies.await.is_err());
        assert_eq!(heard.await.unwrap(), "gone");
    }
}
