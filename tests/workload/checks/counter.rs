//! A counter includes each acknowledged increment once, each one with an unknown outcome at most once, and no other.

use std::collections::{BTreeMap, HashMap};

use super::Verdict;
use crate::workload::history::Protocol;
use crate::workload::updates::{Counter, Increment, Reply, Updates};

pub fn exactly_once(updates: &Updates, protocol: Protocol) -> Verdict {
    let Some(counter) = updates.counters.get(&protocol) else {
        return Verdict::Unknown("no node returned the counter at the end".to_owned());
    };
    let increments: Vec<&Increment> = updates.increments.iter().filter(|one| one.protocol == protocol).collect();
    let checked = check_series(&increments, counter).and_then(|()| check_returned_totals(&increments, counter));
    checked.map_or_else(Verdict::False, |()| Verdict::True)
}

fn check_series(increments: &[&Increment], counter: &Counter) -> Result<(), String> {
    // The acknowledged and the unknown increments of each series, including one that only the counter has.
    let mut counts: BTreeMap<u64, (u64, u64)> = counter.series.keys().map(|series| (*series, (0, 0))).collect();
    for increment in increments {
        let (acknowledged, unknown) = counts.entry(increment.series).or_default();
        match increment.request.reply {
            Reply::Done(_) => *acknowledged += 1,
            Reply::Unknown(_) => *unknown += 1,
            Reply::Rejected(_) => {}
            Reply::Invalid(_) => return Err(format!("invalid response: {increment:?}")),
        }
    }
    for (series, (acknowledged, unknown)) in counts {
        let stored = counter.series.get(&series).copied().unwrap_or(0);
        if !(acknowledged..=acknowledged + unknown).contains(&stored) {
            return Err(format!(
                "series {series} is {stored} after {acknowledged} acknowledged and {unknown} unknown increments"
            ));
        }
    }
    let sum: u64 = counter.series.values().sum();
    if sum == counter.total { Ok(()) } else { Err(format!("the series add up to {sum}, not to {}", counter.total)) }
}

fn check_returned_totals(increments: &[&Increment], counter: &Counter) -> Result<(), String> {
    let mut by_total = HashMap::new();
    for increment in increments {
        let Reply::Done(Some(total)) = increment.request.reply else { continue };
        if !(1..=counter.total).contains(&total) {
            return Err(format!("the counter ends at {} and never had the total of {increment:?}", counter.total));
        }
        if let Some(other) = by_total.insert(total, increment) {
            return Err(format!("two increments returned the same total:\n  {other:?}\n  {increment:?}"));
        }
    }
    Ok(())
}
