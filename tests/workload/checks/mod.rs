//! The checks of a recorded history, one property per file.
//!
//! Most checks rely on three facts. Every save and patch stores a unique tag, so a value identifies its writer. Responses
//! carry revisions, which are Raft log indices and so order the writes. The change feed lists every write in that order.
//!
//! - `linearizable` and `order` use only the clients' calls, and check them against real time.
//! - `feed` and `once` check that the change feed matches the calls.
//! - `views`, `local` and `agreement` check reads and the final state against the `timeline` that the feed defines.
//! - `groups`, `transactions`, `counter`, `queue` and `scenarios` check the workloads of the same names.
//!
//! A check that lacks evidence returns [`Verdict::Unknown`], which does not count as a pass in [`Report::holds`].

mod agreement;
pub mod counter;
mod feed;
mod groups;
pub mod linearizable;
mod local;
mod minimise;
mod once;
mod order;
pub mod queue;
mod scenarios;
pub mod search;
mod timeline;
pub mod transactions;
mod views;

use std::fmt;

use self::timeline::Timeline;

use crate::workload::ending::Final;
use crate::workload::history::{End, History, Outcome, Protocol, Receipt, ScenarioKind};
use crate::workload::updates::Reply;

/// The result of one check.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Verdict {
    True,
    /// The property is violated. Contains a counterexample.
    False(String),
    /// The check could not decide. Contains the reason.
    Unknown(String),
}

/// The verdicts of all checks, and statistics of the history.
#[derive(Debug, Clone)]
pub struct Report {
    pub checks: Vec<(&'static str, Verdict)>,
    pub operations: usize,
    pub unknown: usize,
    pub refused: usize,
    pub changes: usize,
    pub transactions: usize,
    /// Transactions that have written.
    pub committed: usize,
    /// Committed transactions whose clients never learned the outcome.
    pub unanswered: usize,
    /// How often each kind of scenario was played to its end.
    pub scenarios: Vec<(ScenarioKind, usize)>,
    /// Acknowledged operations of each workload that needs a recent server; empty if those were left out.
    pub acknowledged: Vec<(&'static str, usize)>,
}

impl Report {
    /// Whether every check passed. An unknown verdict is not a pass.
    pub fn holds(&self) -> bool {
        self.checks.iter().all(|(_, verdict)| *verdict == Verdict::True)
    }

    /// The workloads that never succeeded, so that their checks prove nothing.
    pub fn idle_workloads(&self) -> impl Iterator<Item = &'static str> {
        self.acknowledged.iter().filter(|(_, count)| *count == 0).map(|(name, _)| *name)
    }
}

impl fmt::Display for Report {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let share = |part: usize| 100.0 * part as f64 / self.operations.max(1) as f64;
        let (unknown, refused) = (share(self.unknown), share(self.refused));
        writeln!(
            f,
            "{} operations, of which {} ({unknown:.2} %) unknown and {} ({refused:.2} %) refused; {} changes told",
            self.operations, self.unknown, self.refused, self.changes
        )?;
        let Report { transactions, committed, unanswered, .. } = self;
        writeln!(f, "{transactions} transactions, of which {committed} have written, {unanswered} without an answer")?;
        writeln!(f, "scenarios judged: {:?}", self.scenarios)?;
        if self.acknowledged.is_empty() {
            writeln!(f, "left out: counters, the job queue and MongoDB clients")?;
        } else {
            writeln!(f, "acknowledged: {:?}", self.acknowledged)?;
        }
        for (name, verdict) in &self.checks {
            match verdict {
                Verdict::True => writeln!(f, "  true     {name}")?,
                Verdict::Unknown(why) => writeln!(f, "  unknown  {name}: {why}")?,
                Verdict::False(story) => writeln!(f, "  FALSE    {name}:\n{story}")?,
            }
        }
        Ok(())
    }
}

/// Runs all checks on a history and the final state of the nodes.
pub fn check(history: &History, end: &Final) -> Report {
    let timeline = Timeline::of(history);
    let (linearizable, lease) = linearizable::linearizable(history);
    let count = |is: fn(&Outcome) -> bool| history.calls.iter().filter(|call| is(&call.outcome)).count();
    let committed = history.transactions.iter().filter(|done| matches!(done.receipt, Receipt::At(_)));
    let mut report = Report {
        checks: vec![
            ("each document is linearizable", linearizable),
            ("reads by lease are linearizable while clocks are honest", lease),
            ("revisions go upwards with time", order::order(history)),
            ("groups are seen whole", groups::groups(history)),
            ("answers are such as there may be", groups::answers(history)),
            ("local reads never go back on one connection", local::monotonic(history, &timeline)),
            ("min_index is honoured", local::min_index(history)),
            ("all watchers are told the same, once and in order", feed::alike(history, &timeline)),
            ("the feed is what was acknowledged", feed::equals(history, &timeline)),
            ("each write is applied once", once::once(history, &timeline)),
            ("transactions are serializable, by their revisions", transactions::serializable(history)),
            ("index ranges prevent write skew with arrays", scenarios::hold(history, ScenarioKind::Arrays)),
            ("a restore is all or nothing", scenarios::hold(history, ScenarioKind::Restores)),
            ("the last scheduled backup is intact", scenarios::hold(history, ScenarioKind::Backups)),
            ("a late copy of a write has no effect", scenarios::hold(history, ScenarioKind::LateCopies)),
            ("a recreated database keeps BSON types", scenarios::hold(history, ScenarioKind::Recreations)),
            ("each read is a state that there was", views::views(history, &timeline)),
            ("all nodes hold the same in the end", agreement::agreement(history, &timeline, end)),
        ],
        operations: history.calls.len(),
        unknown: count(|outcome| matches!(outcome, Outcome::Unknown(_))),
        refused: count(|outcome| matches!(outcome, Outcome::Refused(_))),
        changes: timeline.changes.len(),
        transactions: history.transactions.len(),
        committed: committed.clone().count(),
        unanswered: committed.filter(|done| done.outcome == End::Unknown).count(),
        scenarios: ScenarioKind::ALL
            .into_iter()
            .filter(|kind| history.updates.is_some() || !kind.needs_mongo_port())
            .map(|kind| (kind, history.scenarios.iter().filter(|one| one.kind == kind).count()))
            .collect(),
        acknowledged: acknowledged(history),
    };
    if let Some(updates) = &history.updates {
        report.checks.extend([
            ("each increment over HTTP counts once", counter::exactly_once(updates, Protocol::Http)),
            ("each retryable increment over MongoDB counts once", counter::exactly_once(updates, Protocol::Mongo)),
            ("no job is claimed twice or lost", queue::exactly_once(updates)),
        ]);
    }
    report
}

fn acknowledged(history: &History) -> Vec<(&'static str, usize)> {
    let Some(updates) = &history.updates else { return Vec::new() };
    let increments = |protocol| {
        let increments = updates.increments.iter().filter(|increment| increment.protocol == protocol);
        increments.filter(|increment| matches!(increment.request.reply, Reply::Done(_))).count()
    };
    let claims = updates.claims.iter().filter(|claim| matches!(claim.reply, Reply::Done(Some(_))));
    let commits = history.transactions.iter().filter(|done| done.outcome == End::Acknowledged);
    vec![
        ("HTTP increments", increments(Protocol::Http)),
        ("MongoDB increments", increments(Protocol::Mongo)),
        ("job claims", claims.count()),
        ("MongoDB commits", commits.filter(|done| !done.writes.is_empty()).count()),
    ]
}
