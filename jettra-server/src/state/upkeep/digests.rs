//! Compares the digests of replicas at one log index.

use std::collections::{BTreeMap, BTreeSet};

use crate::state::CATALOG;
use crate::state::machine::State;
use crate::state::model::{CheckedCollection, DigestCheck, system};
use crate::storage::keys::CollectionId;

/// A collection that differs between replicas.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Difference {
    pub collection: CollectionId,
    /// The nodes that differ from the most common digest.
    pub nodes: Vec<String>,
    /// Whether a majority of the copies outside quarantine agrees. Otherwise the correct copy is unknown.
    pub certain: bool,
}

/// The quarantined collections, by the name of their member. Sound members have no entry.
pub type Quarantines = BTreeMap<String, BTreeSet<CollectionId>>;

/// Finds the differences between named replicas at the same log index.
///
/// A copy in quarantine is known to be wrong, so it has no vote. In a tie, the members without any quarantine decide, then all
/// members, and then the first replica.
pub fn compare(replicas: &[(String, Vec<CheckedCollection>)], quarantines: &Quarantines) -> Vec<Difference> {
    let held: Vec<BTreeMap<CollectionId, &CheckedCollection>> =
        replicas.iter().map(|(_, held)| held.iter().map(|one| (one.collection, one)).collect()).collect();
    let collections: BTreeSet<CollectionId> = held.iter().flat_map(|held| held.keys().copied()).collect();

    let difference = |collection: CollectionId| {
        let has_vote =
            |name: &str| quarantines.get(name).is_none_or(|ids| !ids.contains(&collection) && !ids.contains(&CATALOG));
        let names = replicas.iter().map(|(name, _)| name.as_str());
        let all: Vec<_> = names.zip(held.iter().map(|held| held.get(&collection).copied())).collect();
        let support = |digest: Option<&CheckedCollection>| {
            let holders = all.iter().filter(|(_, other)| *other == digest).map(|(name, _)| *name);
            let votes = holders.clone().filter(|name| has_vote(name)).count();
            let sound = holders.clone().filter(|name| !quarantines.contains_key(*name)).count();
            (votes, sound, holders.count())
        };

        // Reversed, because `max_by_key` returns the last maximum.
        let right = all.iter().rev().map(|(_, digest)| *digest).max_by_key(|digest| support(*digest))?;
        let odd: Vec<String> =
            all.iter().filter(|(_, digest)| *digest != right).map(|(name, _)| (*name).to_owned()).collect();
        let (votes, ..) = support(right);
        let certain = 2 * votes > all.iter().filter(|(name, _)| has_vote(name)).count();
        (!odd.is_empty()).then_some(Difference { collection, nodes: odd, certain })
    };
    collections.into_iter().filter_map(difference).collect()
}

impl State {
    /// The results of the last `digest_check` commands since startup, oldest first.
    pub fn digest_checks(&self) -> Vec<DigestCheck> {
        self.recent_checks().lock().iter().cloned().collect()
    }

    /// The name of a collection, as `database/collection`.
    pub fn collection_name(&self, collection: CollectionId) -> String {
        if system::is_system(collection) {
            return format!("_system/{}", system::name_of(collection));
        }
        let view = self.view();
        let named = view.core.catalog.databases().find_map(|(database, held)| {
            let (name, _) = held.collections.iter().find(|(_, id)| **id == collection)?;
            Some(format!("{database}/{name}"))
        });
        let dropped = view.core.policies.of(collection).dropped.as_ref();
        let named = named.or_else(|| dropped.map(|dropped| format!("{}/{} (dropped)", dropped.db, dropped.col)));
        named.unwrap_or_else(|| format!("a dropped collection ({:016x})", collection.0))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn holds(name: &str, digests: &[(u64, &str)]) -> (String, Vec<CheckedCollection>) {
        let one = |(collection, digest): &(u64, &str)| CheckedCollection {
            collection: CollectionId(*collection),
            count: 1,
            bytes: 10,
            digest: (*digest).to_owned(),
        };
        (name.to_owned(), digests.iter().map(one).collect())
    }

    fn odd(replicas: &[(String, Vec<CheckedCollection>)]) -> Vec<(u64, Vec<String>, bool)> {
        odd_with(replicas, &Quarantines::new())
    }

    fn odd_with(
        replicas: &[(String, Vec<CheckedCollection>)],
        quarantines: &Quarantines,
    ) -> Vec<(u64, Vec<String>, bool)> {
        let found = compare(replicas, quarantines);
        found.into_iter().map(|found| (found.collection.0, found.nodes, found.certain)).collect()
    }

    #[test]
    fn equal_replicas_do_not_differ() {
        assert_eq!(odd(&[]), []);
        assert_eq!(odd(&[holds("a", &[(1, "x"), (2, "y")]), holds("b", &[(1, "x"), (2, "y")])]), []);
    }

    #[test]
    fn whoever_differs_from_most_is_named_the_first_one_too() {
        let replicas =
            [holds("a", &[(1, "x"), (2, "WRONG")]), holds("b", &[(1, "x"), (2, "y")]), holds("c", &[(2, "y")])];
        assert_eq!(odd(&replicas), [(1, vec!["c".to_owned()], true), (2, vec!["a".to_owned()], true)]);
    }

    #[test]
    fn of_two_nobody_knows_who_is_right() {
        let replicas = [holds("a", &[(1, "x")]), holds("b", &[(1, "y")])];
        assert_eq!(odd(&replicas), [(1, vec!["b".to_owned()], false)]);
    }

    #[test]
    fn a_quarantined_member_never_prevails_over_a_sound_one() {
        let replicas = [holds("a", &[(900, "WRONG")]), holds("b", &[(900, "x")]), holds("c", &[(900, "WRONG")])];
        for (id, certain) in [(CollectionId(900), true), (CATALOG, true), (CollectionId(901), false)] {
            let quarantines = Quarantines::from([("a".to_owned(), BTreeSet::from([id]))]);
            assert_eq!(odd_with(&replicas[..2], &quarantines), [(900, vec!["a".to_owned()], certain)], "{id}");
        }

        let both = ["a", "c"].map(str::to_owned);
        let quarantines = both.iter().map(|name| (name.clone(), BTreeSet::from([CollectionId(900)]))).collect();
        assert_eq!(odd_with(&replicas, &quarantines), [(900, both.to_vec(), true)]);
    }
}
