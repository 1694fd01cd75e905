//! Retries the requests of a restore or an upload through an outage of the bucket.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use jettra_client::period;
use parking_lot::Mutex;

const FIRST_PAUSE: Duration = Duration::from_millis(250);
const MAX_PAUSE: Duration = Duration::from_secs(5);
/// Part of the error for keys in files that have stopped working. The files may be about to be replaced.
pub(super) const KEYS_REVOKED: &str = "the store no longer accepts the keys";
/// Part of the error for a certificate that is not trusted. It makes files unavailable, but retries do not help.
pub(super) const BAD_CERTIFICATE: &str = "invalid peer certificate";
/// `object_store` exposes the status of a response only in its messages.
const SYMPTOMS: [&str; 9] = [
    "status code: 5",
    "status code: 408",
    "status code: 429",
    // S3 reports a stalled upload with status 400, and a failure to join its parts with status 200.
    "<Code>RequestTimeout</Code>",
    "Server returned error response",
    "<Code>SlowDown</Code>",
    "HTTP error: ",
    "no response within",
    KEYS_REVOKED,
];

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

/// The retry policy of one command or upload. The default never retries.
#[derive(Clone, Default)]
pub struct Retries {
    /// How long one request is retried.
    limit: Duration,
    /// Whether a request has reached the limit. Later ones are not retried, so that the waits do not add up.
    is_exhausted: Arc<AtomicBool>,
    /// Since when a request has been failing, and its last error. Any success clears it.
    failure: Arc<Mutex<Option<(Instant, String)>>>,
    warn: Option<fn(&str)>,
}

impl Retries {
    pub fn new(limit: Duration, warn: fn(&str)) -> Retries {
        Retries { limit, warn: Some(warn), ..Retries::default() }
    }

    /// Makes the next failure of each request final.
    pub fn give_up(&self) {
        self.is_exhausted.store(true, Ordering::Relaxed);
    }

    /// The last error of a request that has been retried for at least `age`.
    pub fn failure_older_than(&self, age: Duration) -> Option<String> {
        self.failure.lock().clone().filter(|(since, _)| since.elapsed() >= age).map(|(_, error)| error)
    }

    /// Repeats `request` while it fails because of an outage, and warns once.
    pub async fn run<T, F: Future<Output = Result<T, String>>>(&self, request: impl Fn() -> F) -> Result<T, String> {
        let mut first_failure = None;
        let mut pause = FIRST_PAUSE;
        loop {
            let error = match request().await {
                Err(error) if is_outage(&error) && !error.contains(BAD_CERTIFICATE) => error,
                result => {
                    *self.failure.lock() = None;
                    return result;
                }
            };

            let since = *first_failure.get_or_insert_with(Instant::now);
            let left = self.limit.saturating_sub(since.elapsed());
            if left.is_zero() || self.is_exhausted.load(Ordering::Relaxed) {
                self.give_up();
                return Err(error);
            }
            *self.failure.lock() = Some((since, error.clone()));
            if pause == FIRST_PAUSE
                && let Some(warn) = self.warn
            {
                let limit = period::format_ms(self.limit.as_millis() as u64);
                warn(&format!("retrying for up to {limit}: {error}"));
            }
            tokio::time::sleep(pause.min(left)).await;
            pause = MAX_PAUSE.min(2 * pause);
        }
    }
}
