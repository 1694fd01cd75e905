//! Retries the requests of a restore through an outage of the bucket.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

const FIRST_PAUSE: Duration = Duration::from_millis(250);
const MAX_PAUSE: Duration = Duration::from_secs(5);
/// `object_store` exposes the status of a response only in its messages.
const SYMPTOMS: [&str; 5] =
    ["status code: 5", "status code: 408", "status code: 429", "HTTP error: ", "no response within"];

/// Whether an error of a repository is likely to pass, unlike a denied access or a corrupt file.
pub fn is_outage(error: &str) -> bool {
    SYMPTOMS.iter().any(|symptom| error.contains(symptom))
}

/// The message for a required file that exists but could not be read.
pub fn unavailable(error: &str) -> String {
    format!(
        "{error}: a required file is unavailable, but not known to be lost: run the command again when it can be read"
    )
}

/// The retry policy of one command. The default never retries.
#[derive(Clone, Default)]
pub struct Retries {
    /// How long one request is retried.
    limit: Duration,
    /// Whether a request has reached the limit. Later ones are not retried, so that the waits do not add up.
    is_exhausted: Arc<AtomicBool>,
    warn: Option<fn(&str)>,
}

impl Retries {
    pub fn new(limit: Duration, warn: fn(&str)) -> Retries {
        Retries { limit, is_exhausted: Arc::default(), warn: Some(warn) }
    }

    /// Repeats `request` while it fails because of an outage, and warns once.
    pub async fn run<T, F: Future<Output = Result<T, String>>>(&self, request: impl Fn() -> F) -> Result<T, String> {
        let mut first_failure = None;
        let mut pause = FIRST_PAUSE;
        loop {
            let error = match request().await {
                Err(error) if is_outage(&error) => error,
                result => return result,
            };

            let left = self.limit.saturating_sub(first_failure.get_or_insert_with(Instant::now).elapsed());
            if left.is_zero() || self.is_exhausted.load(Ordering::Relaxed) {
                self.is_exhausted.store(true, Ordering::Relaxed);
                return Err(error);
            }
            if pause == FIRST_PAUSE
                && let Some(warn) = self.warn
            {
                let limit = humantime::format_duration(self.limit);
                warn(&format!("retrying for up to {limit}: {error}"));
            }
            tokio::time::sleep(pause.min(left)).await;
            pause = MAX_PAUSE.min(2 * pause);
        }
    }
}
