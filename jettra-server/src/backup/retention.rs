//! Which scheduled backups are kept.
//!
//! The cluster event log gives their order. The time in a file name is used only for files that the log does not mention,
//! because a clock may have been wrong when the name was chosen.

use std::collections::{BTreeSet, HashMap};

use super::shelf::{by_age, time_in};

/// The order of a cluster's scheduled backups.
pub struct History<'a> {
    /// The position of each file among those in the event log.
    positions: HashMap<&'a str, usize>,
    newest: Option<&'a str>,
    /// The latest time that a correct clock can have put into a name.
    now: &'a str,
}

impl<'a> History<'a> {
    /// `logged` are the files in the event log, oldest first; `now` is a time in the form that names have.
    pub fn new(logged: impl IntoIterator<Item = &'a str>, now: &'a str) -> Self {
        let logged: Vec<&str> = logged.into_iter().collect();
        History { newest: logged.last().copied(), positions: logged.into_iter().zip(0..).collect(), now }
    }

    /// Whether a file appears to be newer than the last logged one: its event has not been applied here yet.
    pub fn is_pending(&self, name: &str) -> bool {
        let time = time_in(name);
        !self.positions.contains_key(name)
            && time <= self.now
            && self.newest.is_some_and(|newest| time >= time_in(newest))
    }

    /// The newest `keep` of `names`. Pending files are counted separately, so that they never displace a logged one.
    pub fn retained<'n>(&self, names: impl IntoIterator<Item = &'n str>, keep: usize) -> BTreeSet<&'n str> {
        let names: BTreeSet<&str> = names.into_iter().collect();
        let (pending, settled): (Vec<_>, Vec<_>) = names.into_iter().partition(|name| self.is_pending(name));
        let newest = |mut names: Vec<&'n str>| {
            names.sort_by_cached_key(|name| (self.positions.get(*name).copied(), by_age(name, self.now)));
            names.into_iter().rev().take(keep)
        };
        newest(pending).chain(newest(settled)).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The days of the files that are kept on the 10th, given those in the log, in its order, and those on disk.
    fn kept(logged: &[u32], present: &[u32], keep: usize) -> Vec<u32> {
        let name = |day: &u32| format!("_scheduled_0a1b2c3d_202612{day:02}000000.zip");
        let (logged, names): (Vec<_>, Vec<_>) = (logged.iter().map(name).collect(), present.iter().map(name).collect());
        let history = History::new(logged.iter().map(String::as_str), "20261210000000");
        let retained = history.retained(names.iter().map(String::as_str), keep);
        present.iter().copied().filter(|day| retained.contains(name(day).as_str())).collect()
    }

    #[test]
    fn the_event_log_orders_backups_whatever_their_names_say() {
        assert_eq!(kept(&[1, 2, 3], &[1, 2, 3], 2), [2, 3]);
        assert_eq!(kept(&[1, 2, 20, 21], &[1, 2, 20, 21], 2), [20, 21], "named by a clock that was ahead");
        assert_eq!(kept(&[20, 21, 8, 9], &[8, 9, 20, 21], 2), [8, 9], "after that clock was corrected");
        assert_eq!(kept(&[8, 9, 1], &[1, 8, 9], 2), [1, 9], "named by a clock that was behind");
    }

    #[test]
    fn files_that_are_not_in_the_log_are_ordered_by_name() {
        assert_eq!(kept(&[], &[1, 2, 3, 20], 2), [2, 3]);
        assert_eq!(kept(&[5], &[1, 2, 5, 20], 2), [2, 5]);
        assert_eq!(kept(&[4, 5], &[4, 5, 6], 1), [5, 6], "the newest has not been logged yet");
        assert_eq!(kept(&[5], &[5, 6, 7], 1), [5, 7], "pending files are limited too");
    }
}
