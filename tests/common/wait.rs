use std::time::Duration;

use tokio::time::Instant;

/// Lets a timeout be written as `30 * SECOND`.
pub const SECOND: Duration = Duration::from_secs(1);

/// The initial pause between two attempts.
const POLL: Duration = Duration::from_millis(20);
/// The pause doubles up to this, since every attempt costs the nodes CPU time.
const MAX_POLL: Duration = Duration::from_millis(80);

/// Retries `attempt` until it returns `Ok`, and panics after `limit`. An `Err` describes the state that was observed
/// instead; the panic message includes the last one.
pub async fn eventually<T>(limit: Duration, what: &str, mut attempt: impl AsyncFnMut() -> Result<T, String>) -> T {
    let end = Instant::now() + limit;
    let mut seen = "nothing".to_owned();
    let mut pause = POLL;
    loop {
        let left = end.saturating_duration_since(Instant::now()) + POLL;
        match tokio::time::timeout(left, attempt()).await {
            Ok(Ok(value)) => return value,
            Ok(Err(instead)) => seen = instead,
            Err(_) => seen = format!("no outcome in time; before that: {seen}"),
        }
        assert!(Instant::now() < end, "after {limit:?} it is not so that {what}; last seen: {seen}");
        tokio::time::sleep(pause).await;
        pause = (2 * pause).min(MAX_POLL);
    }
}
