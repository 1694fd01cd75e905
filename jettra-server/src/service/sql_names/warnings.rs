//! Collects the warnings of an SQL statement. Outside strict mode they are advice, and a failure to compute them never
//! fails the statement.

use std::collections::BTreeMap;
use std::sync::Arc;

use futures_util::FutureExt as _;
use tokio::time::Instant;

use super::cache::Version;
use super::sample::{self, Findings};
use crate::cluster::Consistency;
use crate::dialect::TypeCheck;
use crate::dialect::diagnostics::{Evidence, MAX_WARNINGS, Probe, References, Strictness, Warning, strict_error};
use crate::document::{CollectionName, DatabaseName, ValueModel};
use crate::error::Result;
use crate::query::Budget;
use crate::service::access;
use crate::service::catalog::system_views;
use crate::service::context::Context;
use crate::service::frame::{self, Barrier, Documents, Extent, Need};
use crate::service::shared::Service;
use crate::state::{Pin, State};

/// The check of one statement.
pub struct NameCheck<'a> {
    pub service: &'a Service,
    pub context: &'a Context,
    pub db: &'a DatabaseName,
    pub model: ValueModel,
    pub references: &'a References,
    /// A write runs this check itself.
    pub types: &'a TypeCheck,
    pub writes: bool,
    /// See [`may_sample`].
    pub may_sample: bool,
    pub strictness: Strictness,
}

/// The facts about a statement's names.
#[derive(Default)]
struct Observations {
    missing: Vec<CollectionName>,
    evidence: BTreeMap<Probe, Evidence>,
}

#[derive(Default)]
struct Warnings {
    /// These are errors in either strict mode.
    basic: Vec<Warning>,
    further: Vec<Warning>,
}

/// Warnings name stored fields, and some roles may insert or create indexes without reading.
pub fn may_sample(context: &Context, db: &DatabaseName, references: &References) -> bool {
    !references.collections.is_empty() && !db.is_system() && access::check_read(&context.principal, db).is_ok()
}

impl Warnings {
    fn is_empty(&self) -> bool {
        self.basic.is_empty() && self.further.is_empty()
    }

    /// Adds further warnings, unless there is one about their subject.
    fn extend(&mut self, warnings: Vec<Warning>) {
        for warning in warnings {
            if !self.basic.iter().chain(&self.further).any(|known| known.repeats(&warning)) {
                self.further.push(warning);
            }
        }
    }

    fn into_texts(self) -> Vec<String> {
        let further = self.further.into_iter().map(Warning::with_confirmation);
        self.basic.into_iter().map(|warning| warning.text).chain(further).take(MAX_WARNINGS).collect()
    }
}

impl NameCheck<'_> {
    /// Runs the statement's `execution`, and returns its result with the warnings.
    pub async fn around<T>(&self, execution: impl Future<Output = Result<T>>) -> Result<(T, Vec<String>)> {
        let result;
        let mut warnings;
        if self.is_strict() {
            warnings = self.check_strictly().boxed().await?;
            result = execution.await?;
        } else if !self.may_sample {
            result = execution.await?;
            warnings = self.warnings(&Observations::default())?;
        } else if self.writes || self.context.transaction.is_some() {
            // A write changes the evidence, and a streamed result occupies its transaction until it has been sent.
            warnings = self.before_execution().boxed().await.unwrap_or_default();
            result = execution.await?;
        } else {
            // After the read, this node is as current as the caller requires.
            result = execution.await?;
            let observed = self.observe(None).boxed().await;
            warnings = observed.and_then(|observed| self.warnings(&observed)).unwrap_or_default();
        }

        if self.strictness != Strictness::All {
            self.check_joins().await;
        }
        warnings.extend(self.types.take_warnings());
        Ok((result, warnings.into_texts()))
    }

    fn is_strict(&self) -> bool {
        self.strictness != Strictness::Off
    }

    /// Fails for the warnings that are errors, and returns the others. The evidence includes every acknowledged write that
    /// the statement would see.
    async fn check_strictly(&self) -> Result<Warnings> {
        let observed = if !self.may_sample {
            Observations::default()
        } else if self.context.transaction.is_some() {
            self.observe_transaction().await?
        } else {
            match self.writes {
                true => self.service.cluster.ready_to_read(&self.context.call, Consistency::Lease, None).await?,
                false => self.service.read_catalog(self.context, Need::Read(self.db, None)).await?.index,
            };
            self.observe(None).await?
        };

        let mut warnings = self.warnings(&observed)?;
        if self.strictness == Strictness::All {
            self.check_joins().await;
            warnings.extend(self.types.take_warnings());
            warnings.basic.append(&mut warnings.further);
        }

        // An earlier attempt may have changed the evidence, and a retry must get its result.
        let errors = std::mem::take(&mut warnings.basic);
        if errors.is_empty() || (self.writes && frame::was_applied(self.service, self.context).await?) {
            return Ok(warnings);
        }
        Err(strict_error(errors, self.strictness))
    }

    /// This node may be behind, and its state lacks a transaction's writes. Only a doubtful statement pays for more.
    async fn before_execution(&self) -> Result<Warnings> {
        let observed = self.observe(None).await?;
        let warnings = self.warnings(&observed)?;

        if self.context.transaction.is_some() {
            if warnings.is_empty() && observed.evidence.values().all(|evidence| evidence.is_found) {
                return Ok(warnings);
            }
            return self.warnings(&self.observe_transaction().await?);
        }

        let has_empty_source =
            self.references.is_search && observed.evidence.values().any(|evidence| evidence.examined == 0);
        if warnings.is_empty() && observed.missing.is_empty() && !has_empty_source {
            return Ok(warnings);
        }
        let barrier = self.service.cluster.ready_to_read(&self.context.call, Consistency::Lease, None);
        match tokio::time::timeout(self.service.brief_wait(self.context), barrier).await {
            Ok(Ok(_)) => self.warnings(&self.observe(None).await?),
            _ => Ok(Warnings::default()),
        }
    }

    fn warnings(&self, observed: &Observations) -> Result<Warnings> {
        let references = self.references;
        let mut basic = Vec::new();
        if !observed.missing.is_empty() {
            let existing = self.service.cluster.state()?.list_collections(self.db);
            let warning = |name| references.collection_warning(self.db, name, &existing, self.is_strict());
            basic.extend(observed.missing.iter().take(MAX_WARNINGS).filter_map(warning));
        }

        basic.extend(references.field_warnings(&observed.evidence));
        if self.is_strict() && self.writes {
            basic.extend(references.strict_warnings(&observed.evidence));
        }
        basic.extend(references.warnings.iter().cloned().map(Warning::from));
        if self.strictness != Strictness::Basic {
            basic.retain(|warning| !references.confirmations.covers(warning));
        }
        Ok(Warnings { basic, further: references.further_warnings(&observed.evidence) })
    }

    /// Checks the comparisons of a query that the samples have left open, in the newest documents of this node.
    async fn check_joins(&self) {
        if self.writes || self.types.is_settled() {
            return;
        }
        let Ok(state) = self.documents(Extent::Collections(self.db, &self.names())).await else { return };
        let memory = self.service.query_memory.clone();
        let types = self.types.clone();
        let db = self.db.clone();
        let model = self.model;

        // The search is limited by its number of documents.
        let checked = self.service.blocking(move || {
            let pin = state.pin();
            let model = state.value_model_at(&db, &pin).unwrap_or(model);
            let database = Arc::new(state.database(db, pin, model));
            types.survey().finish(&database, &Budget::new(&memory, || Ok(())), false)
        });
        checked.boxed().await.ok();
    }

    /// Observes the stored documents at `snapshot`, or else the newest ones. With cached evidence it does not wait.
    async fn observe(&self, snapshot: Option<&Pin>) -> Result<Observations> {
        let state = self.service.cluster.state()?;
        let catalog = snapshot.cloned().unwrap_or_else(|| state.approximate_pin());
        let now = Instant::now();

        let mut observed = Observations::default();
        let of_joins = self.types.probes().filter(|_| !self.writes);
        observed.evidence.extend(self.references.probes().chain(of_joins).map(|probe| (probe, Evidence::default())));
        for name in &self.references.collections {
            let Some(version) = version_of(&state, self.db, name, &catalog) else {
                // These collections are computed, or appear with their first document.
                if !name.is_reserved() && name.as_str() != system_views::NAME {
                    observed.missing.push(name.clone());
                }
                continue;
            };

            // Cached evidence may be that of a quarantined copy too.
            let documents = self.documents(Extent::Collection(self.db, name.as_str())).await?;
            let mut uncached = Findings::new();
            for (probe, evidence) in observed.evidence.iter_mut().filter(|(probe, _)| probe.collection == *name) {
                let cache = &self.service.name_evidence;
                match if self.is_strict() {
                    cache.get_current(&version, probe)
                } else {
                    cache.get(&version, probe, now)
                } {
                    Some(cached) => *evidence = cached,
                    None => uncached.push((probe.clone(), Evidence::default())),
                }
            }
            if !uncached.is_empty() {
                observed.evidence.extend(self.sample(documents, name.clone(), snapshot.cloned(), uncached).await?);
            }
        }

        // A transaction may have changed the sampled documents.
        if !self.writes || self.context.transaction.is_none() {
            self.types.accept(&observed.evidence);
        }
        Ok(observed)
    }

    /// The documents as this node has them now. A check whose verdict can reject a statement has waited before.
    async fn documents(&self, extent: Extent<'_>) -> Result<Documents> {
        self.service.read(self.context, Need::Read(self.db, None)).await?.documents(extent, Barrier::Passed).await
    }

    fn names(&self) -> Vec<String> {
        self.references.collections.iter().map(ToString::to_string).collect()
    }

    /// Runs probes on a collection or a view, and caches their evidence.
    async fn sample(
        &self,
        state: Documents,
        name: CollectionName,
        snapshot: Option<Pin>,
        mut findings: Findings,
    ) -> Result<Findings> {
        let memory = self.service.query_memory.clone();
        let db = self.db.clone();
        let model = self.model;

        let sampled = self.service.blocking(move || {
            let pin = snapshot.unwrap_or_else(|| state.pin());
            let version = version_of(&state, &db, &name, &pin);
            let model = state.value_model_at(&db, &pin).unwrap_or(model);
            let database = Arc::new(state.database(db, pin, model));
            if database.is_view(name.as_str()) {
                sample::of_view(&database, name.as_str(), &memory, &mut findings);
            } else {
                sample::of_collection(&*database.source(name.as_str()), &mut findings)?;
            }
            Ok((version, findings))
        });
        let (version, findings) = sampled.await?;

        if let Some(version) = version {
            for (probe, evidence) in findings.iter().cloned() {
                self.service.name_evidence.insert(&version, probe, evidence, Instant::now());
            }
        }
        Ok(findings)
    }

    /// Observes the snapshot of the transaction and its own writes, without adding to its reads.
    async fn observe_transaction(&self) -> Result<Observations> {
        let reading = self.service.read(self.context, Need::Read(self.db, None)).await?;
        let names = self.names();
        let (_, Some(session)) =
            reading.visible_documents(Extent::Collections(self.db, &names), Barrier::Passed).await?
        else {
            return self.observe(None).await;
        };
        let mut observed = self.observe(Some(&session.pin)).await?;

        let database = Arc::new(session.database(self.db.clone(), self.model)).unobserved();
        for name in &self.references.collections {
            let source = database.source(name.as_str());
            if source.uncommitted_ids().next().is_none() {
                continue;
            }
            observed.missing.retain(|missing| missing != name);

            let probes = observed.evidence.iter().filter(|(probe, _)| probe.collection == *name);
            let mut findings: Findings = probes.map(|(probe, evidence)| (probe.clone(), evidence.clone())).collect();
            let sampled =
                self.service.blocking(move || sample::of_own_writes(&*source, &mut findings).map(|()| findings));
            observed.evidence.extend(sampled.await?);
        }
        Ok(observed)
    }
}

/// `None` if the collection does not exist.
fn version_of(state: &State, db: &DatabaseName, name: &CollectionName, pin: &Pin) -> Option<Version> {
    let collection = state.collection_at(db, name.as_str(), pin);
    // Any write may change the rows of a view.
    let is_view = collection.options().is_some_and(|options| options.view.is_some());
    let mark = if is_view { pin.rev().to_string() } else { collection.mark() };
    Some(Version { collection: collection.id()?, mark })
}
