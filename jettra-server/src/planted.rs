//! Injected bugs, which prove that the fault and power-loss tests detect real ones.
//!
//! They exist only in builds with the feature `planted-bugs`, which does not compile in release mode. `JETTRA_PLANTED_BUG`
//! selects the bug of a process. In all other builds, [`has`] is a constant `false`.

/// A bug that a test harness must detect before its results are trusted.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Bug {
    /// A log append is acknowledged before it is synced to disk.
    AcknowledgeBeforeFlush,
    /// A linearizable read is served from the local state, without a read index from the leader.
    ReadWithoutIndex,
    /// A read uses the result of a confirmation round that started before the read arrived.
    ShareAnEarlierRound,
    /// A read on a distant leader uses a confirmation that was sent before the read arrived.
    UseAnEarlierConfirmation,
    /// An update on a distant leader reports that nothing matches, although no majority has confirmed its read.
    SkipBarrierWithoutMatch,
    /// An update that a leader has computed from an unconfirmed read is proposed in a later term too.
    ProposeInAnyTerm,
    /// A vote is not written to disk.
    ForgetAVote,
    /// A checkpoint is skipped, but the log is purged as if it had been written.
    PurgePastDurable,
    /// The latest log entries are applied a second time after a restart.
    ApplyTwice,
    /// A snapshot lacks a key.
    DropAKeyOfASnapshot,
    /// The records that deduplicate retried requests are lost when the leader changes.
    ForgetARequest,
    /// A read does not wait for its `min_index`.
    MinIndexEarly,
    /// A watcher misses the changes that were committed while it subscribed to the change feed.
    SkipAChange,
    /// A node votes immediately after it starts, and so may violate a lease that it granted before the restart.
    VoteTooEarly,
    /// A forwarded write that got no response is retried under a new request key.
    ForwardAnew,
    /// A transaction commits although documents in its read set have changed.
    SkipWhatWasRead,
    /// A transaction commits although its queries would match different documents.
    SkipRanges,
    /// A transaction's read set is validated before the commit is proposed, instead of when it is applied.
    ValidateBeforeApply,
    /// The directory is not synced after a file has been replaced by a rename.
    UnsyncedEntry,
    /// A read skips the entries beyond its node's own commit index.
    ReadPastCommit,
    /// A read skips a write of its document.
    ReadPastWrite,
    /// A read skips all writes of a batch but the first.
    ReadPastBatch,
    /// A read skips an update that searches for its document.
    ReadPastSearch,
    /// A read skips an upsert whose new id is not among its candidates.
    ReadPastUpsert,
    /// A read skips an insert that evicts its document from a capped collection.
    ReadPastEviction,
    /// A read skips the expiry of its documents.
    ReadPastExpiry,
    /// A read skips the drop of its collection.
    ReadPastDrop,
    /// A read skips a write that creates a collection.
    ReadPastCreation,
    /// A read skips a change of the validation rules.
    ReadPastRule,
    /// A read skips the revocation of its user.
    ReadPastRevocation,
    /// A read skips the revocation of its token, as it skips a login.
    ReadPastLogout,
    /// A query skips the build of an index that it needs.
    ReadPastBuild,
    /// A read that has skipped entries does not record their time.
    ForgetSkippedTime,
    /// A read skips writes to the sources of a view.
    ReadPastView,
    /// A read skips writes to the collection of a `$lookup`.
    ReadPastLookup,
    /// A read skips writes to the collections of an SQL subquery.
    ReadPastSubquery,
    /// A read that has skipped entries reports the applied index instead of its read index.
    ReportAppliedIndex,
    /// The reclaimer skips the garbage from before a restart.
    SkipOldGarbage,
    /// A member does not resume the cleanup after an erasure if it was interrupted after its first report.
    AbandonACleanup,
    /// The doctor reports a read replica as unreachable.
    BlameAReplica,
    /// The scrub misses the writes to the records that it has passed, and takes them for corruption.
    ScrubMissesWrites,
    /// The catalog in memory still counts the definition of a dropped index.
    CountADroppedIndex,
    /// A transaction that is rolled back for idleness keeps its pin.
    LeakAPin,
}

impl Bug {
    /// The bugs that random runs and the power-loss tests look for.
    pub const ALL: [Bug; 19] = [
        Bug::AcknowledgeBeforeFlush,
        Bug::ReadWithoutIndex,
        Bug::ShareAnEarlierRound,
        Bug::UseAnEarlierConfirmation,
        Bug::SkipBarrierWithoutMatch,
        Bug::ProposeInAnyTerm,
        Bug::ForgetAVote,
        Bug::PurgePastDurable,
        Bug::ApplyTwice,
        Bug::DropAKeyOfASnapshot,
        Bug::ForgetARequest,
        Bug::MinIndexEarly,
        Bug::SkipAChange,
        Bug::VoteTooEarly,
        Bug::ForwardAnew,
        Bug::SkipWhatWasRead,
        Bug::SkipRanges,
        Bug::ValidateBeforeApply,
        Bug::UnsyncedEntry,
    ];

    /// Unfinished work, false alarms and wrong bookkeeping. Only the simulator's random runs look for them.
    pub const OF_UPKEEP: [Bug; 6] = [
        Bug::SkipOldGarbage,
        Bug::AbandonACleanup,
        Bug::BlameAReplica,
        Bug::ScrubMissesWrites,
        Bug::CountADroppedIndex,
        Bug::LeakAPin,
    ];

    /// One bug for each rule that lets a read skip an entry. A scenario of the simulator finds them.
    pub const OF_SKIPPING_READS: &[Bug] = &[
        Bug::ReadPastCommit,
        Bug::ReadPastWrite,
        Bug::ReadPastBatch,
        Bug::ReadPastSearch,
        Bug::ReadPastUpsert,
        Bug::ReadPastEviction,
        Bug::ReadPastExpiry,
        Bug::ReadPastDrop,
        Bug::ReadPastCreation,
        Bug::ReadPastRule,
        Bug::ReadPastRevocation,
        Bug::ReadPastLogout,
        Bug::ReadPastBuild,
        Bug::ForgetSkippedTime,
        Bug::ReadPastView,
        Bug::ReadPastLookup,
        Bug::ReadPastSubquery,
        Bug::ReportAppliedIndex,
    ];

    #[cfg(any(test, feature = "planted-bugs"))]
    fn known() -> impl Iterator<Item = Bug> {
        Bug::ALL.iter().chain(&Bug::OF_UPKEEP).chain(Bug::OF_SKIPPING_READS).copied()
    }

    /// Its name in `JETTRA_PLANTED_BUG`.
    pub const fn name(self) -> &'static str {
        match self {
            Bug::AcknowledgeBeforeFlush => "acknowledge-before-flush",
            Bug::ReadWithoutIndex => "read-without-index",
            Bug::ShareAnEarlierRound => "share-an-earlier-round",
            Bug::UseAnEarlierConfirmation => "use-an-earlier-confirmation",
            Bug::SkipBarrierWithoutMatch => "skip-barrier-without-match",
            Bug::ProposeInAnyTerm => "propose-in-any-term",
            Bug::ForgetAVote => "forget-a-vote",
            Bug::PurgePastDurable => "purge-past-durable",
            Bug::ApplyTwice => "apply-twice",
            Bug::DropAKeyOfASnapshot => "drop-a-key-of-a-snapshot",
            Bug::ForgetARequest => "forget-a-request",
            Bug::MinIndexEarly => "min-index-early",
            Bug::SkipAChange => "skip-a-change",
            Bug::VoteTooEarly => "vote-too-early",
            Bug::ForwardAnew => "forward-anew",
            Bug::SkipWhatWasRead => "skip-what-was-read",
            Bug::SkipRanges => "skip-ranges",
            Bug::ValidateBeforeApply => "validate-before-apply",
            Bug::UnsyncedEntry => "unsynced-entry",
            Bug::ReadPastCommit => "read-past-commit",
            Bug::ReadPastWrite => "read-past-write",
            Bug::ReadPastBatch => "read-past-batch",
            Bug::ReadPastSearch => "read-past-search",
            Bug::ReadPastUpsert => "read-past-upsert",
            Bug::ReadPastEviction => "read-past-eviction",
            Bug::ReadPastExpiry => "read-past-expiry",
            Bug::ReadPastDrop => "read-past-drop",
            Bug::ReadPastCreation => "read-past-creation",
            Bug::ReadPastRule => "read-past-rule",
            Bug::ReadPastRevocation => "read-past-revocation",
            Bug::ReadPastLogout => "read-past-logout",
            Bug::ReadPastBuild => "read-past-build",
            Bug::ForgetSkippedTime => "forget-skipped-time",
            Bug::ReadPastView => "read-past-view",
            Bug::ReadPastLookup => "read-past-lookup",
            Bug::ReadPastSubquery => "read-past-subquery",
            Bug::ReportAppliedIndex => "report-applied-index",
            Bug::SkipOldGarbage => "skip-old-garbage",
            Bug::AbandonACleanup => "abandon-a-cleanup",
            Bug::BlameAReplica => "blame-a-replica",
            Bug::ScrubMissesWrites => "scrub-misses-writes",
            Bug::CountADroppedIndex => "count-a-dropped-index",
            Bug::LeakAPin => "leak-a-pin",
        }
    }
}

#[cfg(not(feature = "planted-bugs"))]
mod chosen {
    use super::Bug;

    /// Whether the bug is enabled, which it never is in this build.
    pub const fn has(_: Bug) -> bool {
        false
    }

    /// The warning about an enabled bug. This build has none.
    pub const fn warning() -> Option<&'static str> {
        None
    }
}

#[cfg(feature = "planted-bugs")]
mod chosen {
    use std::sync::OnceLock;

    use super::Bug;

    #[cfg(not(debug_assertions))]
    compile_error!("injected bugs are for tests only and cannot be part of a release build");

    const VARIABLE: &str = "JETTRA_PLANTED_BUG";

    fn named() -> Option<String> {
        std::env::var(VARIABLE).ok().filter(|name| !name.is_empty())
    }

    /// Whether `JETTRA_PLANTED_BUG` enables the bug in this process.
    pub fn has(bug: Bug) -> bool {
        static CHOSEN: OnceLock<Option<Bug>> = OnceLock::new();
        let chosen = CHOSEN.get_or_init(|| named().and_then(|name| Bug::known().find(|bug| bug.name() == name)));
        *chosen == Some(bug)
    }

    /// The warning to log if `JETTRA_PLANTED_BUG` is set, whether or not it names a known bug.
    pub fn warning() -> Option<String> {
        named().map(|name| match Bug::known().find(|bug| bug.name() == name) {
            Some(bug) => format!("this node runs with the injected bug {name} ({bug:?}): use it for tests only"),
            None => format!("{VARIABLE}: unknown injected bug {name:?}"),
        })
    }
}

pub use chosen::*;

/// A hook for an injected bug. The code is correct without the hook, so a reader can skip it.
///
/// `inject!(Bug, name = value)` shadows a variable, and `inject!(Bug => action)` runs an action.
macro_rules! inject {
    ($bug:ident, $name:ident = $value:expr) => {
        let $name = if $crate::planted::has($crate::planted::Bug::$bug) { $value } else { $name };
    };
    ($bug:ident => $action:expr) => {
        if $crate::planted::has($crate::planted::Bug::$bug) {
            $action;
        }
    };
}
pub(crate) use inject;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_bug_has_a_name_of_its_own_and_none_is_there_unasked() {
        let mut names: Vec<_> = Bug::known().map(Bug::name).collect();
        names.sort_unstable();
        names.dedup();
        assert_eq!(names.len(), Bug::known().count());
        assert!(Bug::known().all(|bug| !has(bug)));
    }
}
