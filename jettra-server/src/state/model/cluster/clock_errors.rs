//! The periods in which cluster time was ahead of the clocks.
//!
//! Cluster time never goes back. After the clocks are set back, it stands still until they reach it again, and all
//! writes of that period have the same time. A restore by time must not take those times at face value.
//!
//! The log does not show whether the clocks were wrong before or after they were set back, so both cases are covered.

use serde::{Deserialize, Serialize};

use crate::document::date::Moment;
use crate::replay;
use crate::state::model::history::point::RestorePoint;

/// The id of the [`ClockDoc`] among the settings.
pub const CLOCK_DOC: &str = "clock";

/// Concurrent proposals and changes of leader let cluster time lead by up to this much without a wrong clock.
const TOLERANCE_MS: u64 = 10_000;
/// A period is extended this far in advance, so that few commands have to store it.
const EXTENSION_MS: u64 = 60_000;
/// Beyond this number, the oldest periods are merged.
const MAX_PERIODS: usize = 16;

/// A reading of the clocks, and the cluster time at that moment. Both are in milliseconds since 1970.
#[derive(Debug, Clone, Copy)]
pub struct ClockReading {
    pub cluster_ms: u64,
    pub clock_ms: u64,
}

impl ClockReading {
    /// Whether cluster time leads by more than correct clocks can explain.
    pub fn is_ahead(self) -> bool {
        self.cluster_ms > self.clock_ms.saturating_add(TOLERANCE_MS)
    }

    /// The present time. It goes back only if the clocks are set back by more than the tolerance.
    pub fn present_ms(self) -> u64 {
        if self.is_ahead() { self.clock_ms } else { self.cluster_ms.max(self.clock_ms) }
    }

    /// The present time for a command that is applied at a feature level.
    pub fn present_ms_at(self, level: u64) -> u64 {
        if replay::CLOCK_ERRORS.is_on(level) { self.present_ms() } else { self.cluster_ms }
    }
}

/// One period in which cluster time stood still.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
struct Period {
    /// The cluster time of all its writes.
    cluster_ms: u64,
    /// The earliest reading of the clocks.
    from_ms: u64,
    /// An upper bound of the readings.
    to_ms: u64,
    /// The next cluster time, once the period has ended.
    resumed_ms: Option<u64>,
}

/// The known writes around the time of a restore.
#[derive(Debug, Clone, Copy)]
pub struct Neighbours {
    /// A write whose cluster time is not after that time.
    pub before: RestorePoint,
    /// The cluster time of a later write.
    pub after_ms: u64,
}

/// The recorded periods, oldest first.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ClockErrors(Vec<Period>);

/// The stored form of [`ClockErrors`], from [`replay::CLOCK_ERRORS`] on.
#[derive(Serialize, Deserialize)]
pub struct ClockDoc {
    #[serde(rename = "_id")]
    pub id: String,
    pub periods: ClockErrors,
}

impl ClockErrors {
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// The periods after a reading; `None` if it changes nothing.
    pub fn after(&self, reading: ClockReading) -> Option<ClockErrors> {
        let ClockReading { cluster_ms, clock_ms } = reading;
        let open = self.0.last().copied().filter(|last| last.resumed_ms.is_none());
        let to_ms = clock_ms.saturating_add(EXTENSION_MS);

        let newest = match open {
            Some(open) if clock_ms > open.cluster_ms => Period { resumed_ms: Some(clock_ms), ..open },
            _ if !reading.is_ahead() => return None,
            Some(open) if clock_ms < open.from_ms => Period { from_ms: clock_ms, ..open },
            Some(open) if clock_ms > open.to_ms => Period { to_ms, ..open },
            Some(_) => return None,
            None => Period { cluster_ms, from_ms: clock_ms, to_ms, resumed_ms: None },
        };

        let mut periods = self.0[..self.0.len() - usize::from(open.is_some())].to_vec();
        periods.push(newest);
        if periods.len() > MAX_PERIODS {
            let oldest = periods.remove(0);
            let next = &mut periods[0];
            next.from_ms = next.from_ms.min(oldest.from_ms);
            next.to_ms = next.to_ms.max(oldest.resumed_ms.unwrap_or(oldest.to_ms));
        }
        Some(ClockErrors(periods))
    }

    /// The reading of the clocks at the start of the current period, if there is one.
    pub fn open_since_ms(&self) -> Option<u64> {
        self.0.last().filter(|last| last.resumed_ms.is_none()).map(|last| last.from_ms)
    }

    /// A lower bound of the time for which cluster time has stood still after it passed `cluster_ms`.
    pub fn standstill_after(&self, cluster_ms: u64) -> u64 {
        let later = self.0.iter().filter(|period| period.cluster_ms > cluster_ms);
        later.map(|period| period.to_ms.saturating_sub(period.from_ms + EXTENSION_MS)).max().unwrap_or(0)
    }

    /// Checks that cluster times tell which writes precede the time `at_ms`. `now` reveals a period that is not recorded.
    ///
    /// # Errors
    /// The reason and the remedy.
    pub fn check_restore(&self, at_ms: u64, neighbours: Option<Neighbours>, now: ClockReading) -> Result<(), String> {
        let current = self.after(now).filter(|_| now.is_ahead());
        let periods = &current.as_ref().unwrap_or(self).0;
        let Some(period) = periods.iter().find(|period| period.obscures(at_ms, neighbours)) else { return Ok(()) };

        let mut message = format!(
            "cannot tell which writes precede {}, because the clocks were set back to {} when cluster time was already \
             {}: give a revision instead of a time",
            format_time(at_ms),
            format_time(period.from_ms),
            format_time(period.cluster_ms)
        );
        if let Some(Neighbours { before, .. }) = neighbours {
            message.push_str(&format!("; revision {} has the time {}", before.rev, format_time(before.time_ms)));
        }
        Err(message)
    }
}

impl Period {
    fn obscures(&self, at_ms: u64, neighbours: Option<Neighbours>) -> bool {
        // If the clocks were behind, the writes of the period happened after their cluster time.
        if at_ms >= self.cluster_ms {
            return self.resumed_ms.is_some_and(|resumed_ms| at_ms < resumed_ms);
        }
        if (self.from_ms..=self.to_ms).contains(&at_ms) {
            return true;
        }

        // If they were ahead, cluster time has leapt over the period at an unknown moment between two writes.
        neighbours.is_some_and(|Neighbours { before, after_ms }| {
            before.time_ms < at_ms && before.time_ms <= self.to_ms && self.from_ms < after_ms
        })
    }
}

fn format_time(ms: u64) -> String {
    i64::try_from(ms).ok().and_then(Moment::of_ms).map_or_else(|| ms.to_string(), |time| time.to_string())
}

#[cfg(test)]
mod tests {
    use super::*;

    const MINUTE: u64 = 60_000;

    /// The periods after commands with these clocks, in minutes.
    fn recorded(clocks: impl IntoIterator<Item = u64>) -> ClockErrors {
        let mut errors = ClockErrors::default();
        let mut cluster_ms = 0;
        for clock_ms in clocks.into_iter().map(|minutes| minutes * MINUTE) {
            cluster_ms = clock_ms.max(cluster_ms);
            errors = errors.after(ClockReading { cluster_ms, clock_ms }).unwrap_or(errors);
        }
        errors
    }

    fn can_restore(errors: &ClockErrors, minutes: [u64; 3]) -> bool {
        let [time_ms, at_ms, after_ms] = minutes.map(|minutes| minutes * MINUTE);
        let neighbours = Neighbours { before: RestorePoint { rev: 1, time_ms }, after_ms };
        errors.check_restore(at_ms, Some(neighbours), ClockReading { cluster_ms: 0, clock_ms: 0 }).is_ok()
    }

    #[test]
    fn clocks_that_were_ahead_obscure_the_times_over_which_they_leapt() {
        let errors = recorded([90, 100, 900, 110, 120, 901, 910]);
        for at in [105, 115, 899] {
            assert!(!can_restore(&errors, [100, at, 900]), "{at}");
        }
        for known in [[90, 95, 100], [100, 100, 900], [901, 905, 910]] {
            assert!(can_restore(&errors, known), "{known:?}");
        }
        assert_eq!(errors.standstill_after(100 * MINUTE), 10 * MINUTE);
        assert_eq!(errors.standstill_after(900 * MINUTE), 0);
    }

    #[test]
    fn clocks_that_were_behind_leave_the_earlier_history_restorable() {
        let errors = recorded([800, 900, 10, 15, 906]);
        assert!(can_restore(&errors, [800, 850, 900]));
        assert!(!can_restore(&errors, [900, 903, 906]));
    }

    #[test]
    fn the_record_is_limited_and_forgets_no_period() {
        let errors = recorded((1..100).flat_map(|n| [100 * n, 100 * n - 50]));
        assert_eq!(errors.0.len(), MAX_PERIODS);
        assert!((1..100).all(|n| !can_restore(&errors, [100 * n - 100, 100 * n - 50, 100 * n])));
    }

    #[test]
    fn a_small_step_back_changes_nothing() {
        let reading = ClockReading { cluster_ms: MINUTE, clock_ms: MINUTE - TOLERANCE_MS };
        assert_eq!(ClockErrors::default().after(reading), None);
        assert_eq!(reading.present_ms(), MINUTE);
    }

    #[test]
    fn the_stored_form_does_not_change() {
        let json = serde_json::to_string(&recorded([5, 1, 6])).unwrap();
        assert_eq!(json, r#"[{"clusterMs":300000,"fromMs":60000,"toMs":120000,"resumedMs":360000}]"#);
    }
}
