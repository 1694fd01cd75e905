//! Merges sorted runs, and keeps the newest version of each key.
//!
//! The library's merge uses a heap that serves both directions, and copies each key to find its older versions. Here
//! the runs are kept sorted by their next key, so a run that continues costs two comparisons.

use lsm_tree::InternalValue;

use crate::storage::Order;

type Item = lsm_tree::Result<InternalValue>;

/// The newest version of each key, tombstones included. It ends after the first error.
pub(super) struct Newest<R> {
    runs: Vec<R>,
    /// The next item of each run that has one, with the position of that run. The item to return first is last.
    heads: Vec<(InternalValue, usize)>,
    /// The runs whose first item has been read.
    started: usize,
    order: Order,
}

impl<R: DoubleEndedIterator<Item = Item>> Newest<R> {
    /// Each run is ascending. It may have several versions of a key.
    pub fn new(runs: Vec<R>, order: Order) -> Self {
        Newest { heads: Vec::with_capacity(runs.len()), runs, started: 0, order }
    }

    fn advance(&mut self, run: usize) -> lsm_tree::Result<()> {
        let is_ascending = self.order == Order::Ascending;
        let next = if is_ascending { self.runs[run].next() } else { self.runs[run].next_back() };
        let Some(item) = next.transpose()? else { return Ok(()) };
        let key = &item.key.user_key[..];
        let follows = |other: &[u8]| if is_ascending { other > key } else { other < key };
        let position = self.heads.iter().rposition(|(head, _)| follows(&head.key.user_key)).map_or(0, |n| n + 1);
        self.heads.insert(position, (item, run));
        Ok(())
    }

    fn step(&mut self) -> lsm_tree::Result<Option<InternalValue>> {
        while self.started < self.runs.len() {
            self.started += 1;
            self.advance(self.started - 1)?;
        }
        let Some((mut newest, run)) = self.heads.pop() else { return Ok(None) };
        self.advance(run)?;
        while let Some((version, run)) = self.heads.pop_if(|(head, _)| head.key.user_key[..] == newest.key.user_key[..])
        {
            self.advance(run)?;
            if version.key.seqno > newest.key.seqno {
                newest = version;
            }
        }
        Ok(Some(newest))
    }
}

impl<R: DoubleEndedIterator<Item = Item>> Iterator for Newest<R> {
    type Item = Item;

    fn next(&mut self) -> Option<Item> {
        let next = self.step();
        if next.is_err() {
            self.runs.clear();
            self.heads.clear();
        }
        next.transpose()
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use std::cmp::Reverse;
    use std::collections::BTreeMap;

    use lsm_tree::ValueType;
    use proptest::prelude::*;

    use super::*;

    fn version(key: u8, seqno: usize) -> InternalValue {
        InternalValue::from_components(vec![key], Vec::new(), seqno as u64, ValueType::Value)
    }

    proptest! {
        #[test]
        fn each_key_comes_once_in_its_newest_version(writes in prop::collection::vec((0..5_usize, 0..20_u8), 0..80)) {
            let (mut runs, mut newest) = (vec![Vec::new(); 5], BTreeMap::new());
            for (seqno, (run, key)) in writes.into_iter().enumerate() {
                runs[run].push((key, Reverse(seqno)));
                newest.insert(key, seqno as u64);
            }
            runs.iter_mut().for_each(|run| run.sort_unstable());
            let merged = |order| {
                let runs = runs.iter().map(|run| run.iter().map(|(key, seqno)| Ok(version(*key, seqno.0))));
                Newest::new(runs.collect(), order).map(Result::unwrap).map(|item| (item.key.user_key[0], item.key.seqno))
            };
            prop_assert!(merged(Order::Ascending).eq(newest.clone()));
            prop_assert!(merged(Order::Descending).eq(newest.into_iter().rev()));
        }
    }

    #[test]
    fn an_unreadable_run_never_lets_an_older_version_through() {
        let broken = vec![Ok(version(1, 9)), Err(std::io::Error::other("unreadable").into())];
        let older = vec![Ok(version(0, 1)), Ok(version(2, 1))];
        let merged = Newest::new(vec![broken.into_iter(), older.into_iter()], Order::Ascending);
        assert_eq!(merged.map(|item| item.ok().map(|item| item.key.user_key[0])).collect::<Vec<_>>(), [Some(0), None]);
    }
}
