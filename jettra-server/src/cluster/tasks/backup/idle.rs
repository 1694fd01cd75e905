//! Spaces out the requests to the bucket while the cluster applies no writes. Stores charge for each request.

use std::time::Duration;

use tokio::time::Instant;

/// Tasks run at fixed ticks. Without this allowance, the one that is meant could come too early by a moment.
const TICK_JITTER: Duration = Duration::from_millis(500);

/// The time since the last write, and since a task last polled the bucket.
#[derive(Default)]
pub(super) struct IdlePolling {
    /// The applied revision, and since when the cluster counts as idle at it.
    idle: Option<(u64, Instant)>,
    last_poll: Option<Instant>,
}

impl IdlePolling {
    /// Whether to poll now, at revision `rev`. The pause between polls is half of the idle time, up to `max_pause`.
    pub fn is_due(&mut self, rev: u64, max_pause: Duration) -> bool {
        if self.idle.is_none_or(|(known, _)| known != rev) {
            self.idle = Some((rev, Instant::now()));
        }

        let pause = max_pause.min(self.idle_time() / 2);
        let is_due = self.last_poll.is_none_or(|last| last.elapsed() + TICK_JITTER >= pause);
        if is_due {
            self.last_poll = Some(Instant::now());
        }
        is_due
    }

    /// Polls at the full rate again, because work is left or has failed.
    pub fn wake(&mut self) {
        self.idle = None;
    }

    pub fn idle_time(&self) -> Duration {
        self.idle.map_or(Duration::ZERO, |(_, since)| since.elapsed())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn polls_slow_down_to_the_limit_and_resume_with_a_write() {
        let max_pause = Duration::from_secs(8);
        let mut polling = IdlePolling::default();
        let mut polls = Vec::new();

        for second in (0..50).step_by(2) {
            let rev = if second < 44 { 1 } else { 2 };
            if polling.is_due(rev, max_pause) {
                polls.push(second);
            }
            tokio::time::advance(Duration::from_secs(2)).await;
        }
        assert_eq!(polls, [0, 2, 4, 8, 16, 24, 32, 40, 44, 46, 48]);
    }
}
