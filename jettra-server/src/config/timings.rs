//! The Raft timings. They are only valid together, so those that are not set are derived from those that are.

use std::time::Duration;

use super::error::ConfigError;
use super::keys::{self, Key};
use super::values::Values;

/// Timings in milliseconds.
#[derive(Clone, Copy)]
struct Millis {
    heartbeat: u64,
    election_min: u64,
    election_max: u64,
    inactive_after: u64,
}

/// Fits round trips of up to 150 ms and fsyncs of up to 500 ms. A heartbeat counts only if it is answered within two
/// intervals, and a vote only if it is saved and answered within `election_min`.
const DEFAULT: Millis = Millis { heartbeat: 250, election_min: 1200, election_max: 1600, inactive_after: 3000 };

/// A derived timing is not shorter than these unless a configured one requires it.
const FLOOR: Millis = Millis { heartbeat: 50, election_min: 200, election_max: 400, inactive_after: 3000 };

/// Validated timings.
pub(super) struct Timings {
    pub heartbeat: Duration,
    pub election_min: Duration,
    pub election_max: Duration,
    pub inactive_after: Duration,
}

impl Default for Timings {
    fn default() -> Self {
        DEFAULT.into()
    }
}

impl From<Millis> for Timings {
    fn from(ms: Millis) -> Self {
        Timings {
            heartbeat: Duration::from_millis(ms.heartbeat),
            election_min: Duration::from_millis(ms.election_min),
            election_max: Duration::from_millis(ms.election_max),
            inactive_after: Duration::from_millis(ms.inactive_after),
        }
    }
}

impl Timings {
    /// Reads the configured timings, derives the others, and checks that they fit together.
    pub(super) fn resolve(values: &Values) -> Result<Timings, ConfigError> {
        // No timing accepts 0, so it stands for "not set".
        let get = |key: &Key| values.number(key, 0u64).map(|ms| (ms > 0).then_some(ms));
        let ms = derive(
            get(keys::HEARTBEAT_MS)?,
            get(keys::ELECTION_MIN_MS)?,
            get(keys::ELECTION_MAX_MS)?,
            get(keys::INACTIVE_AFTER_MS)?,
        );
        let invalid =
            |key: &Key, value, expected: String| values.wrong_beside(key, Duration::from_millis(value), expected);
        let two_heartbeats =
            || format!("at least twice HeartbeatMs ({}): raise it or lower HeartbeatMs", 2 * ms.heartbeat);
        if ms.election_min < 2 * ms.heartbeat {
            return Err(invalid(keys::ELECTION_MIN_MS, ms.election_min, two_heartbeats()));
        }
        if ms.election_max <= ms.election_min {
            let expected = format!("more than ElectionMinMs ({}): raise it or lower ElectionMinMs", ms.election_min);
            return Err(invalid(keys::ELECTION_MAX_MS, ms.election_max, expected));
        }
        if ms.inactive_after < 2 * ms.heartbeat {
            return Err(invalid(keys::INACTIVE_AFTER_MS, ms.inactive_after, two_heartbeats()));
        }
        Ok(ms.into())
    }
}

/// Fills in the timings that are not set, in the proportions of [`DEFAULT`].
fn derive(heartbeat: Option<u64>, min: Option<u64>, max: Option<u64>, inactive_after: Option<u64>) -> Millis {
    let election_min = min.unwrap_or_else(|| match (heartbeat, max) {
        (_, Some(max)) => (max * DEFAULT.election_min / DEFAULT.election_max)
            .max(FLOOR.election_min.min(max - 1))
            .max(2 * heartbeat.unwrap_or(0)),
        (Some(heartbeat), None) => (heartbeat * DEFAULT.election_min / DEFAULT.heartbeat).max(FLOOR.election_min),
        (None, None) => DEFAULT.election_min,
    });
    let election_max =
        max.unwrap_or((election_min * DEFAULT.election_max / DEFAULT.election_min).max(FLOOR.election_max));
    let heartbeat = heartbeat.unwrap_or_else(|| {
        let shortest = election_min.min(inactive_after.unwrap_or(u64::MAX));
        (shortest / 4).clamp(FLOOR.heartbeat, DEFAULT.heartbeat).min(shortest / 2)
    });
    let inactive_after = inactive_after.unwrap_or(DEFAULT.inactive_after.max(3 * heartbeat));
    Millis { heartbeat, election_min, election_max, inactive_after }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn is_valid(ms: Millis) -> bool {
        ms.election_min >= 2 * ms.heartbeat
            && ms.election_max > ms.election_min
            && ms.inactive_after >= 2 * ms.heartbeat
    }

    fn lease(ms: Millis) -> u64 {
        (2 * ms.heartbeat).min(ms.election_min).min(100)
    }

    #[test]
    fn every_configuration_of_version_0_1_stays_valid_and_keeps_its_lease() {
        let values = [10, 20, 49, 50, 99, 100, 101, 199, 200, 201, 266, 399, 400, 401, 1000, 1601, 60_000];
        let choices = || values.into_iter().map(Some).chain([None]);
        let mut accepted = 0;
        for (heartbeat, min) in choices().flat_map(|a| choices().map(move |b| (a, b))) {
            for (max, inactive) in choices().flat_map(|a| choices().map(move |b| (a, b))) {
                let old_heartbeat = heartbeat.unwrap_or(FLOOR.heartbeat);
                let old = Millis {
                    heartbeat: old_heartbeat,
                    election_min: min.unwrap_or(FLOOR.election_min),
                    election_max: max.unwrap_or(FLOOR.election_max),
                    inactive_after: inactive.unwrap_or(FLOOR.inactive_after.max(3 * old_heartbeat)),
                };
                if is_valid(old) {
                    let new = derive(heartbeat, min, max, inactive);
                    assert!(is_valid(new), "{heartbeat:?} {min:?} {max:?} {inactive:?}");
                    assert_eq!(lease(new), lease(old), "{heartbeat:?} {min:?} {max:?} {inactive:?}");
                    accepted += 1;
                }
            }
        }
        assert!(accepted > 1000, "{accepted}");
    }

    #[test]
    fn one_timing_is_enough_to_scale_the_others() {
        let derived = |heartbeat, min, max| {
            let ms = derive(heartbeat, min, max, None);
            (ms.heartbeat, ms.election_min, ms.election_max)
        };
        assert_eq!(derived(None, None, None), (250, 1200, 1600));
        assert_eq!(derived(Some(500), None, None), (500, 2400, 3200));
        assert_eq!(derived(None, Some(3000), None), (250, 3000, 4000));
        assert_eq!(derived(None, None, Some(800)), (150, 600, 800));
        assert_eq!(derived(None, Some(200), Some(400)), (50, 200, 400));
    }
}
