//! Polls a future again immediately if it has woken itself.
//!
//! hyper passes a request's body through a channel whose ends are in the same task, so every request with a body wakes its
//! own task. tokio treats that as a yield: it queues the task behind all others and wakes another thread for it.

use std::future::poll_fn;
use std::sync::Arc;
use std::sync::atomic::{AtomicU8, Ordering};
use std::task::{Context, Poll, Wake, Waker};

use futures_util::future::BoxFuture;

/// Wakes are passed on to the task.
const FORWARDING: u8 = 0;
/// The future is being polled, and will be polled again after a wake.
const POLLING: u8 = 1;
const WOKEN: u8 = 2;

/// The waker that the future sees.
struct Relay {
    task: Waker,
    state: AtomicU8,
}

impl Wake for Relay {
    fn wake(self: Arc<Self>) {
        self.wake_by_ref();
    }

    fn wake_by_ref(self: &Arc<Self>) {
        if self.state.fetch_or(WOKEN, Ordering::AcqRel) & POLLING == 0 {
            self.task.wake_by_ref();
        }
    }
}

/// Awaits `future`. Each poll is repeated at most once, so a future that keeps waking itself still yields.
pub fn absorb(mut future: BoxFuture<'_, ()>) -> impl Future<Output = ()> + Send {
    let mut current: Option<(Arc<Relay>, Waker)> = None;
    poll_fn(move |context| {
        current.take_if(|(relay, _)| !relay.task.will_wake(context.waker()));
        let (relay, waker) = current.get_or_insert_with(|| {
            let relay = Arc::new(Relay { task: context.waker().clone(), state: AtomicU8::new(FORWARDING) });
            (relay.clone(), relay.into())
        });
        let mut context = Context::from_waker(waker);

        relay.state.store(POLLING, Ordering::Release);
        let polled = future.as_mut().poll(&mut context);
        let was_woken = relay.state.swap(FORWARDING, Ordering::AcqRel) & WOKEN != 0;
        match polled {
            Poll::Pending if was_woken => future.as_mut().poll(&mut context),
            polled => polled,
        }
    })
}

#[cfg(test)]
mod tests {
    use std::pin::pin;

    use super::*;

    #[derive(Default)]
    struct WakeCount(AtomicU8);

    impl Wake for WakeCount {
        fn wake(self: Arc<Self>) {
            self.0.fetch_add(1, Ordering::Relaxed);
        }
    }

    #[test]
    fn only_the_first_wake_within_a_poll_is_absorbed() {
        for (self_wakes, expected_polls, forwarded) in [(0, 1, 0), (1, 2, 0), (9, 2, 1)] {
            let mut wakers = Vec::new();
            let future = poll_fn(|context| {
                if wakers.len() < self_wakes {
                    context.waker().wake_by_ref();
                }
                wakers.push(context.waker().clone());
                Poll::<()>::Pending
            });
            let task = Arc::new(WakeCount::default());
            let waker = Waker::from(task.clone());

            let polled = pin!(absorb(Box::pin(future))).poll(&mut Context::from_waker(&waker));
            assert!(polled.is_pending());
            assert_eq!(wakers.len(), expected_polls);
            assert_eq!(task.0.load(Ordering::Relaxed), forwarded);

            wakers[0].wake_by_ref();
            assert_eq!(task.0.load(Ordering::Relaxed), forwarded + 1, "a later wake reaches the task");
        }
    }
}
