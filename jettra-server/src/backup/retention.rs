//! Which scheduled backups are retained: the newest `keep`, and those that cover the last `keep - 1` intervals.
//!
//! On a regular schedule both rules select the same files. The second keeps extra backups, such as those after a gap
//! in the archive, from displacing older ones.
//!
//! The cluster event log gives the order for the first rule, because a clock may have been wrong when a file was named.

use std::collections::{BTreeSet, HashMap};

use super::shelf::{by_age, stamp, time_in};

/// The clocks of a cluster may differ by this much.
const CLOCK_SKEW_MS: u64 = 60_000;

/// The retention that the user has requested.
#[derive(Clone, Copy)]
pub struct Policy {
    /// At least 1.
    pub keep: usize,
    pub every_ms: u64,
}

/// A policy applied to a cluster's history at one moment. Times have the form that they have in file names.
pub struct Retention<'a> {
    /// The position of each file among those in the event log.
    positions: HashMap<&'a str, usize>,
    newest: Option<&'a str>,
    keep: usize,
    log_start: String,
    /// The start of the period that must stay covered.
    cutoff: String,
    /// The latest time that a correct clock can have put into a name.
    latest: String,
}

impl<'a> Retention<'a> {
    /// `logged` are the files in the event log, oldest first, and `log_start_ms` is the time of its first event.
    pub fn new(policy: Policy, logged: Vec<&'a str>, log_start_ms: u64, now_ms: u64) -> Self {
        debug_assert!(policy.keep > 0);
        let period_ms = policy.every_ms.saturating_mul(policy.keep as u64 - 1);

        Retention {
            newest: logged.last().copied(),
            positions: logged.into_iter().zip(0..).collect(),
            keep: policy.keep,
            log_start: stamp(log_start_ms),
            cutoff: stamp(now_ms.saturating_sub(period_ms)),
            latest: stamp(now_ms + CLOCK_SKEW_MS),
        }
    }

    /// Whether the event log records a file, or does not reach back to it. Otherwise its event is still to come or
    /// was lost, or a copy of the data directory has written the file.
    pub fn is_accounted_for(&self, name: &str) -> bool {
        self.positions.contains_key(name) || *time_in(name) <= *self.log_start
    }

    /// Whether a file appears to be newer than the last logged one.
    fn is_pending(&self, name: &str) -> bool {
        let time = time_in(name);
        !self.positions.contains_key(name)
            && *time <= *self.latest
            && self.newest.is_some_and(|newest| time >= time_in(newest))
    }

    /// Those of the existing backups `names` that must not be deleted.
    pub fn retained<'n>(&self, names: impl IntoIterator<Item = &'n str>) -> BTreeSet<&'n str> {
        let names: BTreeSet<&str> = names.into_iter().collect();

        // Pending files are counted separately, so that they never displace a logged one.
        let (pending, settled) = names.iter().partition(|name| self.is_pending(name));
        let mut retained = self.newest_of(pending);
        retained.extend(self.newest_of(settled));

        // A restore to the cutoff starts from the last backup before it.
        let known = names.iter().copied().filter(|name| self.is_accounted_for(name));
        let base = known.clone().map(time_in).filter(|time| **time < *self.cutoff).max().unwrap_or_default();
        retained.extend(known.filter(|name| (base..=self.latest.as_str()).contains(&time_in(name))));
        retained
    }

    fn newest_of<'n>(&self, mut names: Vec<&'n str>) -> BTreeSet<&'n str> {
        names.sort_by_cached_key(|name| (self.positions.get(*name).copied(), by_age(name, &self.latest)));
        names.into_iter().rev().take(self.keep).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const HOUR_MS: u64 = 3_600_000;

    /// The hours of the files that are kept at hour `now`, given those in the log, in its order, and those on disk.
    fn kept_at(now: u64, policy: Policy, logged: &[u64], present: &[u64]) -> Vec<u64> {
        let name = |hour: &u64| format!("_scheduled_0a1b2c3d_{}.zip", stamp(hour * HOUR_MS));
        let logged: Vec<String> = logged.iter().map(name).collect();
        let names: Vec<String> = present.iter().map(name).collect();

        let retention = Retention::new(policy, logged.iter().map(String::as_str).collect(), HOUR_MS, now * HOUR_MS);
        let retained = retention.retained(names.iter().map(String::as_str));
        present.iter().copied().filter(|hour| retained.contains(name(hour).as_str())).collect()
    }

    fn kept(logged: &[u64], present: &[u64], keep: usize) -> Vec<u64> {
        kept_at(10, Policy { keep, every_ms: HOUR_MS }, logged, present)
    }

    #[test]
    fn the_event_log_orders_backups_whatever_their_names_say() {
        assert_eq!(kept(&[1, 2, 3], &[1, 2, 3], 2), [2, 3]);
        assert_eq!(kept(&[1, 2, 20, 21], &[1, 2, 20, 21], 2), [2, 20, 21], "named by a clock that was ahead");
        assert_eq!(kept(&[20, 21, 8, 9], &[8, 9, 20, 21], 2), [8, 9], "after that clock was corrected");
        assert_eq!(kept(&[7, 8, 1], &[1, 7, 8], 2), [1, 8], "named by a clock that was behind");
    }

    #[test]
    fn files_that_are_not_in_the_log_are_ordered_by_name() {
        assert_eq!(kept(&[], &[2, 3, 4, 20], 2), [3, 4]);
        assert_eq!(kept(&[5], &[1, 2, 5, 20], 2), [2, 5]);
        assert_eq!(kept(&[4, 5], &[4, 5, 6], 1), [5, 6], "the newest has not been logged yet");
        assert_eq!(kept(&[5], &[5, 6, 7], 1), [5, 7], "pending files are limited too");
    }

    #[test]
    fn extra_backups_do_not_shorten_the_retained_period() {
        let daily = Policy { keep: 3, every_ms: 24 * HOUR_MS };
        let all = [0, 24, 48, 72, 73, 74, 75];

        assert_eq!(kept_at(73, daily, &all[..4], &all[..4]), [24, 48, 72], "a regular schedule");
        assert_eq!(kept_at(76, daily, &all, &all), all[1..]);
        assert_eq!(kept_at(100, daily, &all, &all), all[2..]);
        assert_eq!(kept_at(1_000, daily, &all, &all), [73, 74, 75], "time alone leaves `keep` files");
        assert_eq!(kept_at(76, daily, &all[2..], &[0, 48, 73, 74, 75])[0], 0, "its successor was lost");
    }
}
