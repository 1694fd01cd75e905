//! One run of the checks of a statement, and the decision. Every function may block.

use std::sync::Arc;

use bytes::Bytes;

use super::evidence::Evidence;
use super::findings::{Finding, rejection};
use super::{Checks, Questions, names};
use crate::document::names::quote_truncated;
use crate::error::Result;
use crate::query::exec::Executor;
use crate::query::{Budget, Database};

/// The findings of one statement. Each may have taken a scan.
const MAX_FINDINGS: usize = 8;

/// The checks of a write that has passed so far. The documents that it selects may still contradict it.
pub struct Inquiry<'q>(Option<Run<'q>>);

struct Run<'q> {
    questions: &'q Questions,
    evidence: Evidence<'q>,
    /// Whether there is a finding that counts only if the write selects a document.
    awaits_selection: bool,
    /// Whether a selected document may change the decision.
    is_outdated: bool,
}

impl Checks {
    /// Checks a query.
    ///
    /// # Errors
    /// `bad_request` with the findings, and the errors of a scan.
    pub fn verify(&self, executor: &Executor) -> Result<()> {
        self.begin(executor).map(drop)
    }

    /// Like [`Self::verify`], for a write that is about to search for its documents.
    pub fn begin(&self, executor: &Executor) -> Result<Inquiry<'_>> {
        match executor.database() {
            Some(database) => self.begin_with(database, &executor.budget, &[]),
            None => Ok(Inquiry(None)),
        }
    }

    /// Like [`Self::begin`], for a write that is assumed to select the documents with these ids.
    pub fn begin_with(&self, database: &Arc<Database>, budget: &Budget, ids: &[String]) -> Result<Inquiry<'_>> {
        let Some(questions) = self.0.as_deref() else { return Ok(Inquiry(None)) };

        let mut evidence = Evidence::new(database, budget, &questions.checker.proofs);
        evidence.target = questions.target.as_ref();
        evidence.may_lag = !questions.has_sources;

        // Such a document usually answers every question.
        if questions.references.uses.iter().any(|field| !field.path.is_id()) || !questions.comparisons.all.is_empty() {
            for id in ids {
                evidence.select(id)?;
            }
        }

        let mut run = Run { questions, evidence, awaits_selection: false, is_outdated: false };
        run.decide()?;
        Ok(Inquiry(Some(run)))
    }
}

impl Inquiry<'_> {
    /// Adds a document that the write selects.
    pub fn observe(&mut self, document: &Bytes) {
        let Some(run) = &mut self.0 else { return };
        run.is_outdated |= run.evidence.observe(document) || run.awaits_selection;
    }

    /// Whether a further document could change the decision.
    pub fn is_open(&self) -> bool {
        self.0
            .as_ref()
            .is_some_and(|run| run.evidence.is_open() || (run.awaits_selection && !run.evidence.has_selection))
    }

    /// # Errors
    /// Those of [`Checks::verify`].
    pub fn finish(self) -> Result<()> {
        match self.0 {
            Some(mut run) if run.is_outdated => run.decide(),
            _ => Ok(()),
        }
    }
}

impl<'q> Run<'q> {
    fn decide(&mut self) -> Result<()> {
        let questions = self.questions;
        let Questions { confirmations, references, .. } = questions;

        let is_unconfirmed = |finding: &&Finding| !confirmations.has(|| finding.subject.clone());
        let mut findings: Vec<Finding> =
            references.findings.iter().filter(is_unconfirmed).take(MAX_FINDINGS).cloned().collect();

        for name in &references.collections {
            self.ask(&mut findings, || name.to_string(), |evidence| Ok(names::collection(questions, name, evidence)))?;
        }
        for field in &references.uses {
            self.ask(&mut findings, || field.subject(), |evidence| names::field(questions, field, evidence))?;
        }
        let model = self.evidence.model();
        for comparison in &questions.comparisons.all {
            self.ask(&mut findings, || comparison.subject(model), |evidence| comparison.check(evidence))?;
        }

        if findings.is_empty() { Ok(()) } else { Err(rejection(&findings)) }
    }

    /// Asks one question, unless its subject is confirmed or has a finding.
    fn ask(
        &mut self,
        findings: &mut Vec<Finding>,
        subject: impl Fn() -> String,
        question: impl FnOnce(&mut Evidence<'q>) -> Result<Option<Finding>>,
    ) -> Result<()> {
        let is_known = findings.iter().any(|known| known.subject == subject());
        if findings.len() == MAX_FINDINGS || is_known || self.questions.confirmations.has(&subject) {
            return Ok(());
        }

        let Some(mut finding) = question(&mut self.evidence)? else { return Ok(()) };
        if finding.needs_selection && !self.evidence.has_selection {
            self.awaits_selection = true;
            return Ok(());
        }
        if !self.questions.checker.may_read {
            finding.text = format!(
                "the stored data contradicts {}: correct it, or let a user who may read the database run the statement",
                quote_truncated(&finding.subject)
            );
        }
        findings.push(finding);
        Ok(())
    }
}
