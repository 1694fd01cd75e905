//! Applies the source's change events.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use futures_util::FutureExt;

use super::Mirror;
use crate::migrate::apply::{self, ChangeSet};
use crate::migrate::changes::{Event, Operation};
use crate::migrate::compare::Difference;
use crate::migrate::document::Id;
use crate::migrate::error::Result;
use crate::migrate::journal::Stage;
use crate::migrate::scope::Namespace;
use crate::migrate::screen::counted;

const CHECKPOINT_INTERVAL: Duration = Duration::from_secs(1);
/// With more deferred documents, rebuilding their unique indexes is cheaper than retrying them.
const MAX_DEFERRED: usize = 1_000;
/// Each attempt reads the documents again, and may meet another change of the indexes.
const MAX_WRITE_ATTEMPTS: u32 = 4;
/// The status shows a catch-up only if it is at least this far behind, because other phases catch up all the time.
const MIN_SHOWN_LAG_SECONDS: u64 = 3;

/// Differences that a change in transit may explain.
pub type Suspects = BTreeMap<Namespace, Vec<Difference>>;

impl Mirror<'_> {
    /// Applies every change that was acknowledged before the call, and removes the suspects that it has written.
    pub async fn catch_up(&mut self, suspects: &mut Suspects) -> Result<()> {
        let Some(feed) = &self.feed else { return self.apply(Vec::new(), suspects).boxed_local().await };
        let started = Instant::now();
        let end = feed.now().await?;
        let end_second = self.context.source.operation_time().await?.time;

        while let Some(feed) = &mut self.feed {
            if self.checkpointed.elapsed() >= CHECKPOINT_INTERVAL {
                feed.checkpoint(self.deferred.clone()).await?;
                self.checkpointed = Instant::now();
            }

            let batch = feed.next().boxed_local().await?;
            let is_last = feed.has_reached(end);
            self.apply(batch.events, suspects).boxed_local().await?;
            if is_last {
                break;
            }

            let now = u64::from(end_second) + started.elapsed().as_secs();
            let lag = batch.time.map_or(0, |time| now.saturating_sub(time.time.into()));
            if lag >= MIN_SHOWN_LAG_SECONDS {
                self.context.screen.status("follow", format!("lag {lag} s, {}", counted(self.applied, "change")));
            }
        }
        Ok(())
    }

    /// Copies documents again, although no event names them.
    pub async fn rewrite(&mut self, namespace: &Namespace, ids: Vec<Id>) -> Result<()> {
        self.deferred.extend(ids.into_iter().map(|id| (namespace.clone(), id)));
        self.apply(Vec::new(), &mut Suspects::new()).boxed_local().await
    }

    async fn apply(&mut self, events: Vec<Event>, suspects: &mut Suspects) -> Result<()> {
        let mut work = Vec::new();
        for (namespace, set) in self.group(events).await? {
            // The copy of any other collection starts later, so it includes these changes.
            let Some(record) = self.records.get_mut(&namespace).filter(|record| record.stage != Stage::Pending) else {
                continue;
            };
            debug_assert!(record.stage == Stage::Copied);
            // The events belong to a dropped collection of the same name.
            if record.definition.is_view() {
                continue;
            }

            if let Some(differences) = suspects.get_mut(&namespace) {
                differences.retain(|difference| !set.contains(&difference.id));
            }
            record.is_changed = true;
            work.push((namespace, set));
        }
        suspects.retain(|namespace, _| self.is_copied(namespace));

        self.deferred = self.write(&work).await?;
        if self.deferred.len() > MAX_DEFERRED {
            self.drop_blocking_indexes().await?;
        }
        Ok(())
    }

    /// Returns the deferred documents.
    async fn write(&mut self, sets: &[(Namespace, ChangeSet)]) -> Result<Vec<(Namespace, Id)>> {
        let mut attempts = 0;
        loop {
            attempts += 1;
            let work: Vec<_> = sets.iter().map(|(namespace, set)| (&self.records[namespace], set)).collect();
            match apply::run(self.context, &work).await {
                // Even if every index is current, the document may be from a time when the source lacked one.
                Err(error) if error.is_rejection() && attempts < MAX_WRITE_ATTEMPTS => {
                    self.drop_outdated_indexes().boxed_local().await?;
                }
                result => return result,
            }
        }
    }

    /// Groups the deferred and the changed documents by collection, and discards the collections that were replaced.
    async fn group(&mut self, events: Vec<Event>) -> Result<BTreeMap<Namespace, ChangeSet>> {
        let mut sets = BTreeMap::<Namespace, ChangeSet>::new();
        for (namespace, id) in self.deferred.drain(..) {
            sets.entry(namespace).or_default().add(id, Operation::Update);
        }

        let mut replaced = Vec::new();
        for event in events {
            self.applied += 1;
            match event {
                Event::Changed { namespace, id, operation } => {
                    let has_expiry = self.records.get(&namespace).is_some_and(|record| record.definition.has_expiry());
                    if operation != Operation::Delete || !has_expiry {
                        self.last_written = Some(namespace.clone());
                    }
                    sets.entry(namespace).or_default().add(id, operation);
                }
                Event::Replaced(namespace) => replaced.push(namespace),
                Event::DatabaseDropped(db) => {
                    replaced.extend(self.records.keys().filter(|name| name.db == db).cloned())
                }
            }
        }

        for namespace in replaced {
            self.discard(&namespace).await?;
            self.last_written = Some(namespace);
        }
        Ok(sets)
    }
}
