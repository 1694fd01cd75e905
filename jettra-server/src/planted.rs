//! Injected bugs, which prove that the fault and power-loss tests detect real ones.
//!
//! They exist only in a build with the feature `planted-bugs`, which a release build refuses; `JETTRA_PLANTED_BUG` names
//! the one that a process has. In every other build [`has`] is `false` before the program is made.

/// A bug that a harness must find before its verdict counts.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Bug {
    /// An append to the log is acknowledged before it is on disk.
    AcknowledgeBeforeFlush,
    /// A linearizable read is answered from what the node has, without asking the leader.
    ReadWithoutIndex,
    /// A read takes the answer of a round that began before it arrived.
    ShareAnEarlierRound,
    /// A vote is not written to disk.
    ForgetAVote,
    /// What is not durable counts as durable, and the log is purged up to there.
    PurgePastDurable,
    /// The newest entries are applied once more after a restart.
    ApplyTwice,
    /// A snapshot lacks a key.
    DropAKeyOfASnapshot,
    /// The record of a request is not found any more once the leader has changed.
    ForgetARequest,
    /// `min_index` is not waited for.
    MinIndexEarly,
    /// A watcher misses what was written while it took its seat at the feed.
    SkipAChange,
    /// A node votes at once after its start, and may so forget a lease that it has granted.
    VoteTooEarly,
    /// A forward that got no answer is sent again as another request.
    ForwardAnew,
    /// A transaction is carried out although documents that it has read are others now.
    SkipWhatWasRead,
    /// A transaction is carried out although its queries would find others now.
    SkipRanges,
    /// What a transaction has read is looked at before its commit is proposed, and not when that is applied.
    ValidateBeforeApply,
    /// A file that replaces another is not yet in its directory when it counts as being there.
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
}

impl Bug {
    /// The bugs that random runs and the power-loss tests look for.
    pub const ALL: [Bug; 16] = [
        Bug::AcknowledgeBeforeFlush,
        Bug::ReadWithoutIndex,
        Bug::ShareAnEarlierRound,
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
        Bug::ALL.iter().chain(Bug::OF_SKIPPING_READS).copied()
    }

    /// Its name in `JETTRA_PLANTED_BUG`.
    pub const fn name(self) -> &'static str {
        match self {
            Bug::AcknowledgeBeforeFlush => "acknowledge-before-flush",
            Bug::ReadWithoutIndex => "read-without-index",
            Bug::ShareAnEarlierRound => "share-an-earlier-round",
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
        }
    }
}

#[cfg(not(feature = "planted-bugs"))]
mod chosen {
    use super::Bug;

    /// Whether this process has the bug.
    pub const fn has(_: Bug) -> bool {
        false
    }

    /// What a person is to know of it.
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

    /// Whether this process has the bug.
    pub fn has(bug: Bug) -> bool {
        static CHOSEN: OnceLock<Option<Bug>> = OnceLock::new();
        let chosen = CHOSEN.get_or_init(|| named().and_then(|name| Bug::known().find(|bug| bug.name() == name)));
        *chosen == Some(bug)
    }

    /// What a person is to know of it.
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
