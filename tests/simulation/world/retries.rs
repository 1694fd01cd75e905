//! Finds out from the committed log whether a retry may have arrived after its stored result was evicted.

use std::collections::BTreeMap;

/// The highest limits on the number of stored results at which a retry of one user would have been too late.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Exposure {
    /// If the oldest result of any user is evicted.
    pub shared: u64,
    /// If the oldest result of the user with the most results is evicted.
    pub fair: u64,
}

#[derive(Debug, Default)]
pub struct Retries {
    users: BTreeMap<String, User>,
    keys: u64,
}

#[derive(Debug, Default)]
struct User {
    keys: BTreeMap<String, Position>,
    exposure: Exposure,
}

/// The numbers of different keys before a key.
#[derive(Debug, Clone, Copy)]
struct Position {
    all: u64,
    own: u64,
}

impl Retries {
    pub fn exposure(&self, user: &str) -> Exposure {
        self.users.get(user).map(|user| user.exposure).unwrap_or_default()
    }

    /// Records the request keys in the text of a command.
    pub fn note(&mut self, command: &str) {
        for request in command.split(r#""principal":""#).skip(1) {
            let (user, _) = request.split_once('"').unwrap();
            for rest in request.split(r#""key":""#).skip(1) {
                // No request has an empty key. The fence of a transaction has the key of its commit, but writes nothing.
                let (key, rest) = rest.split_once('"').unwrap();
                self.note_key(user, key, !key.is_empty() && !rest.starts_with(r#","hash":"end""#));
            }
        }
    }

    fn note_key(&mut self, name: &str, key: &str, is_write: bool) {
        let user = self.users.entry(name.to_owned()).or_default();
        let now = Position { all: self.keys, own: user.keys.len() as u64 };
        let Some(&first) = user.keys.get(key) else {
            user.keys.insert(key.to_owned(), now);
            self.keys += 1;
            return;
        };
        if !is_write {
            return;
        }

        // When this result is evicted, its user has only the later ones, and no other user has more.
        let later = now.own - first.own;
        let fair = self.users.values().map(|user| later.min(user.keys.len() as u64)).sum();
        let exposure = &mut self.users.get_mut(name).unwrap().exposure;
        exposure.shared = exposure.shared.max(now.all - first.all);
        exposure.fair = exposure.fair.max(fair);
    }
}

#[test]
fn only_its_own_requests_expose_a_user_to_fair_eviction() {
    let mut retries = Retries::default();
    let mut request = |user: &str, key: u32| retries.note(&format!(r#"{{"principal":"{user}","key":"{key}"}}"#));
    request("modest", 0);
    request("modest", 1);
    (0..100).for_each(|key| request("greedy", key));
    request("modest", 0);
    request("greedy", 0);

    assert_eq!(retries.exposure("modest"), Exposure { shared: 102, fair: 4 });
    assert_eq!(retries.exposure("greedy"), Exposure { shared: 100, fair: 102 });
}
