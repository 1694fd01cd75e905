//! This node's records about copied and rolled-back data directories. `membership::incumbents` detects them.

use std::collections::BTreeMap;
use std::io;
use std::time::Duration;

use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use tokio::time::Instant;

use super::data_dir::DataDir;
use super::json_file;
use crate::peers::Introduction;

/// A copy is reported for this long after the last contact.
const SIGHTING_LIFETIME: Duration = Duration::from_secs(10);
/// A delayed handshake of a process that has exited looks like a copy, but is not repeated for this long.
const CONFIRMATION: Duration = Duration::from_secs(3);
const MAX_SIGHTINGS: usize = 32;
const MAX_URLS: usize = 32;
const MOVE_FILE: &str = "moved.json";

/// A process that runs on a copied or rolled-back data directory of this cluster.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Sighting {
    /// The `NodeID` that it uses.
    pub name: String,
    /// Its `AdvertiseUrl`.
    pub url: String,
}

impl std::fmt::Display for Sighting {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(
            f,
            "the node at {} runs on a copy or a rolled-back state of the data directory of {}",
            self.url, self.name
        )
    }
}

struct Contacts {
    sighting: Sighting,
    first: Instant,
    last: Instant,
    is_confirmed: bool,
}

/// The processes that this node has recently rejected, by instance.
#[derive(Default)]
pub struct Sightings(Mutex<BTreeMap<String, Contacts>>);

impl Sightings {
    /// Records a contact with `copy`.
    pub fn note(&self, copy: &Introduction) {
        let mut all = self.0.lock();
        all.retain(|_, contacts| contacts.last.elapsed() < SIGHTING_LIFETIME);
        if all.len() >= MAX_SIGHTINGS && !all.contains_key(&copy.instance) {
            return;
        }

        let now = Instant::now();
        let sighting = Sighting { name: copy.name.clone(), url: copy.url.clone() };
        let new = Contacts { sighting, first: now, last: now, is_confirmed: false };
        let contacts = all.entry(copy.instance.clone()).or_insert(new);
        contacts.last = now;

        if !contacts.is_confirmed && (copy.is_fenced || contacts.first.elapsed() >= CONFIRMATION) {
            contacts.is_confirmed = true;
            tracing::warn!(node = copy.name, url = copy.url, "rejecting a node on a copied or rolled-back directory");
        }
    }

    /// The copies that still run.
    pub fn current(&self) -> Vec<Sighting> {
        let all = self.0.lock();
        let current = all.values().filter(|one| one.is_confirmed && one.last.elapsed() < SIGHTING_LIFETIME);
        current.map(|contacts| contacts.sighting.clone()).collect()
    }
}

/// This node's last change of URL. If the member turns out to be still running there, this node is the copy.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct LastMove {
    pub former_url: String,
    /// The URL at which the node last found itself registered, and those at which it has run since. The cluster may have
    /// registered any of them without the node's knowledge. Versions before 0.7 do not write this.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub urls: Vec<String>,
}

impl LastMove {
    /// Records that the node runs at `url`. If it has caught up and `is_registered` there, its earlier moves are over. That URL
    /// stays, because a crash can take the state back to before its registration.
    pub fn note_url(&mut self, url: &str, is_registered: bool) {
        self.urls.retain(|earlier| !is_registered && earlier != url);
        if self.urls.len() >= MAX_URLS {
            self.urls.remove(0);
        }
        self.urls.push(url.to_owned());
    }

    pub async fn load(data_dir: &DataDir) -> io::Result<Option<Self>> {
        data_dir.read(|dir, environment| json_file::read(&dir.join(MOVE_FILE), &*environment.disk)).await
    }

    pub async fn store(self, data_dir: &DataDir) -> io::Result<()> {
        data_dir.write(move |dir, environment| json_file::write(&dir.join(MOVE_FILE), &self, &*environment.disk)).await
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_move_keeps_its_urls_until_one_is_registered() {
        let mut last: LastMove = serde_json::from_str(r#"{"formerUrl":"a"}"#).unwrap();
        for url in ["b", "c", "c"] {
            last.note_url(url, false);
        }
        assert_eq!(last.urls, ["b", "c"]);

        (0..100).for_each(|port| last.note_url(&port.to_string(), false));
        assert_eq!(last.urls.len(), MAX_URLS);
        last.note_url("d", true);
        assert_eq!(last.urls, ["d"]);
    }
}
