//! Rate-limited logging, for events that an unauthenticated client can cause at any rate.

use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::Instant;

/// The default minimum interval between two log lines about the same event.
pub const DEFAULT_INTERVAL: Duration = Duration::from_secs(10);

/// Logs the first occurrence of an event immediately, and then at most one line per [`DEFAULT_INTERVAL`] with the number of
/// occurrences since the previous line. A timer logs the last ones even if the event does not recur.
///
/// ```text
/// wrong_logins.log(|times| tracing::warn!(times, "wrong passwords"));
/// ```
#[derive(Debug, Clone)]
pub struct LogLimiter {
    apart: Duration,
    counted: Arc<Mutex<Counted>>,
}

#[derive(Debug, Default)]
struct Counted {
    /// The occurrences since the last log line.
    times: u64,
    told: Option<Instant>,
    /// Whether a timer task is waiting to log the pending occurrences.
    is_awaited: bool,
}

impl Default for LogLimiter {
    fn default() -> Self {
        Self::every(DEFAULT_INTERVAL)
    }
}

impl LogLimiter {
    /// A limiter with a custom interval between log lines.
    pub fn every(apart: Duration) -> Self {
        LogLimiter { apart, counted: Arc::default() }
    }

    /// Counts one occurrence. `line` is called with the count, either immediately or when the interval ends. It is dropped
    /// if an earlier call's `line` is already scheduled.
    pub fn log(&self, line: impl FnOnce(u64) + Send + 'static) {
        let mut counted = self.counted.lock();
        counted.times += 1;
        let since = counted.told.map(|told| told.elapsed());
        let Some(left) = since.and_then(|since| self.apart.checked_sub(since)) else {
            return line(counted.take());
        };
        if counted.is_awaited {
            return;
        }
        let Ok(runtime) = tokio::runtime::Handle::try_current() else { return };
        counted.is_awaited = true;
        let shared = self.counted.clone();
        runtime.spawn(async move {
            tokio::time::sleep(left).await;
            let mut counted = shared.lock();
            counted.is_awaited = false;
            if counted.times > 0 {
                line(counted.take());
            }
        });
    }
}

impl Counted {
    fn take(&mut self) -> u64 {
        self.told = Some(Instant::now());
        std::mem::take(&mut self.times)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_thousand_times_are_two_lines_with_their_numbers() {
        let (told, mut lines) = tokio::sync::mpsc::unbounded_channel();
        let seldom = LogLimiter::every(Duration::from_millis(300));
        for _ in 0..1000 {
            let told = told.clone();
            seldom.log(move |times| told.send(times).unwrap());
        }
        drop(told);
        let first = lines.recv().await.unwrap();
        // The timer logs the remaining occurrences without a further call.
        let mut all = first;
        let mut count = 1;
        while let Some(more) = lines.recv().await {
            (all, count) = (all + more, count + 1);
        }
        assert_eq!((first, all), (1, 1000));
        assert!(count <= 3, "{count} lines");
    }
}
