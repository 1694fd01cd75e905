//! The progress of running restores and undos.

use std::sync::{Arc, Weak};

use parking_lot::Mutex;

use crate::document::DatabaseName;
use crate::state::{Staging, State, staging_name};

/// A restore on this node.
pub(in crate::service) struct Running {
    user: String,
    staging_name: String,
}

/// The restores on this node, oldest first. A staging name does not tell whose it is.
#[derive(Default)]
pub(in crate::service) struct Restores(Mutex<Vec<Weak<Running>>>);

impl Restores {
    /// Records a restore until the result is dropped.
    pub(in crate::service) fn register(&self, user: &str, staging: &Staging) -> Arc<Running> {
        let staging_name = staging.collection().map_or(staging.db().as_str(), |col| col.as_str()).to_owned();
        let (running, mut all) = (Arc::new(Running { user: user.to_owned(), staging_name }), self.0.lock());
        all.retain(|other| other.strong_count() > 0);
        all.push(Arc::downgrade(&running));
        running
    }

    /// The documents in each staging area that is the user's own, newest first, and then in each one that the user `sees`.
    pub fn progress(&self, state: &State, user: &str, sees: impl Fn(&str) -> bool) -> Vec<u64> {
        let mut areas = Vec::new();
        for db in state.list_databases().iter().filter_map(|database| DatabaseName::parse(&database.name).ok()) {
            let is_visible = sees(db.as_str());
            if staging_name(db.as_str()).is_some() {
                let collections = state.list_collections(&db);
                areas.push((db.to_string(), is_visible, collections.iter().map(|col| state.count(&db, col)).sum()));
            }
            let staged = state.staging_collections(&db);
            areas.extend(staged.iter().map(|col| (col.to_string(), is_visible, state.count(&db, col))));
        }
        self.select(user, areas)
    }

    fn select(&self, user: &str, mut areas: Vec<(String, bool, u64)>) -> Vec<u64> {
        let own: Vec<_> = self.0.lock().iter().filter_map(Weak::upgrade).filter(|one| one.user == user).collect();
        let position = |name: &str| own.iter().position(|one| one.staging_name == name);
        areas.retain(|(name, is_visible, _)| *is_visible || position(name).is_some());
        areas.sort_by_key(|(name, ..)| std::cmp::Reverse(position(name)));
        areas.into_iter().map(|(.., documents)| documents).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_user_sees_their_own_restore_first_even_without_access_to_its_staging_name() {
        let (restores, [from, to]) =
            (Restores::default(), ["b", "copy"].map(|name| DatabaseName::parse(name).unwrap()));
        let seen_by = |user| restores.select(user, vec![("a".into(), true, 1), ("b".into(), false, 2)]);
        let running = restores.register("eva", &Staging::Database { from, to });
        assert_eq!((seen_by("eva"), seen_by("bob")), (vec![2, 1], vec![1]));
        drop(running);
        assert_eq!(seen_by("eva"), [1]);
    }
}
