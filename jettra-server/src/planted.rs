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
}

impl Bug {
    /// All of them.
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
        let chosen =
            CHOSEN.get_or_init(|| named().and_then(|name| Bug::ALL.into_iter().find(|bug| bug.name() == name)));
        *chosen == Some(bug)
    }

    /// What a person is to know of it.
    pub fn warning() -> Option<String> {
        named().map(|name| match Bug::ALL.iter().find(|bug| bug.name() == name) {
            Some(bug) => format!("this node runs with the injected bug {name} ({bug:?}): use it for tests only"),
            None => format!("{VARIABLE}: unknown injected bug {name:?}"),
        })
    }
}

pub use chosen::*;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_bug_has_a_name_of_its_own_and_none_is_there_unasked() {
        let mut names: Vec<_> = Bug::ALL.iter().map(|bug| bug.name()).collect();
        names.sort_unstable();
        names.dedup();
        assert_eq!(names.len(), Bug::ALL.len());
        assert!(Bug::ALL.iter().all(|bug| !has(*bug)));
    }
}
