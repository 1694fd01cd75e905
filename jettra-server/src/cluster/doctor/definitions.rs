//! The notices about views and validators whose meaning differs between releases.

use std::collections::BTreeMap;

use jettra_client::wire::Finding;
use parking_lot::Mutex;

use crate::cluster::status::changed_definitions;
use crate::state::State;
use crate::sys::environment::Environment;

#[derive(Default)]
pub(super) struct DefinitionNotices {
    /// When this node first reported each collection. The catalog has no such time.
    first_seen: Mutex<BTreeMap<String, u64>>,
}

impl DefinitionNotices {
    pub async fn current(&self, state: &State, environment: &Environment) -> Vec<Finding> {
        let definitions = changed_definitions::find(state, &environment.blocking).await.unwrap_or_else(|error| {
            tracing::warn!(%error, "failed to check the definitions of views and validators");
            Vec::new()
        });

        let mut first_seen = self.first_seen.lock();
        let previous = std::mem::take(&mut *first_seen);
        let mut notices = Vec::new();
        for definition in definitions {
            let since = previous.get(&definition.collection).copied().unwrap_or_else(|| environment.clock.now_ms());
            first_seen.insert(definition.collection.clone(), since);
            notices.push(Finding {
                since,
                what: definition.what,
                works: "everything, if the path leads only through objects".to_owned(),
                at_risk: "for arrays, a view returns other rows, and a validator accepts other documents".to_owned(),
                next: definition.next,
                collection: Some(definition.collection),
            });
        }
        notices
    }
}
