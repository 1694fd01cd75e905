//! Code probes: names for the rare branches that a campaign of the simulator must reach, as in FoundationDB.
//!
//! In a build with debug assertions, a probe is a log event at the level `trace`. A release build has no code for it.

/// The target of the probes' log events. Their message is the probe's name.
pub const TARGET: &str = "code_probe";

macro_rules! probes {
    ($($(#[$description:meta])* $name:ident,)*) => {
        #[derive(Debug, Clone, Copy, PartialEq, Eq)]
        pub enum Probe {
            $($(#[$description])* $name,)*
        }

        impl Probe {
            pub const ALL: &[Probe] = &[$(Probe::$name),*];

            pub const fn name(self) -> &'static str {
                match self {
                    $(Probe::$name => stringify!($name),)*
                }
            }
        }
    };
}

probes! {
    // Elections and the log
    /// A new leader writes the id of its leadership.
    LeadershipIdentified,
    /// The state forgets its oldest leadership.
    LeadershipEvicted,
    /// A voter ends its promise early, because its leader seems to have exited.
    FastFailover,
    /// A voter denies a vote, because the last leader may still hold a lease.
    VoteDeniedByPromise,
    /// A deposed leader learns that its successor has replaced a proposal.
    ProposalDiscarded,
    /// A truncation removes the first entry of a term.
    FirstEntryTruncated,
    /// The request of a deposed leader contradicts a committed entry.
    DeposedLeaderContradicts,
    /// A node meets a second leader of one term, and forces an election.
    RivalLeader,
    /// A node removes entries that have the leader's log ids but another content.
    ForeignEntriesTruncated,
    /// The promotion task ends a joint configuration that an earlier leader began.
    JointChangeFinished,
    /// An append request carries only some of the available entries.
    AppendSplit,
    /// Entries are read from the files of the log.
    LogCacheMissed,
    /// `apply` reads a command that did not fit into its committed range.
    CommandReloaded,

    // Writes and retries
    /// A command gets a reservation of memory.
    MemoryReserved,
    /// A command needs more than its reservation.
    ReservationExceeded,
    /// A bulk insert repeats a step with fewer documents.
    BulkStepShrunk,
    /// A write or a read index is forwarded again after an attempt with an unknown outcome.
    ForwardRepeated,
    /// A forwarded command leaves its batch, because it has to wait.
    CommandDeferred,
    /// `apply` recognizes a retry by its key.
    KeyReplayed,
    /// `apply` recognizes a retry by its session and number.
    SessionReplayed,
    /// `apply` recognizes the retry of a step of a session's request.
    StepReplayed,
    /// A stored result is evicted before it has expired.
    RecordEvicted,
    /// A read is served ahead of `apply`.
    EntriesSkipped,
    /// Confirmations complete a read before openraft's heartbeats do.
    LeaderConfirmed,
    /// An update reads again, because the term of its unconfirmed read has ended.
    UpdateRestarted,

    // Transactions
    /// The node of a transaction proposes its commit again.
    CommitRepeated,
    /// A node ensures that a commit with an unknown outcome is not applied later.
    CommitFenced,
    /// A deferred update is applied to a version that is newer than its snapshot.
    UpdateMerged,
    /// The leader grants a lease on contended documents.
    LeaseGranted,

    // Damaged members
    /// A member in quarantine restarts to fetch the state.
    QuarantinedMemberFetches,
    /// The leader puts a member into quarantine, or releases it.
    QuarantineChanged,
    /// A member has replaced its corrupt state.
    StateRepaired,
}

/// Marks a branch. `probe!(Name if condition)` evaluates the condition only in a build with debug assertions.
macro_rules! probe {
    ($name:ident $(if $condition:expr)?) => {
        if cfg!(debug_assertions) $(&& $condition)? {
            tracing::trace!(target: $crate::probes::TARGET, "{}", $crate::probes::Probe::$name.name());
        }
    };
}
pub(crate) use probe;
