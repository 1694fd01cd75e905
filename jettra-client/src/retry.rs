//! The retry policy: a pure function of the failed attempt.
//!
//! A request is retried if the attempt cannot have had an effect, or if a retry cannot apply that effect twice.

use std::time::Duration;

use crate::wire::ErrorCode;

/// Whether, and why, a request is safe to retry.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Safety {
    /// Changes nothing.
    Read,
    /// Changes nothing, and goes to one node once, because the caller has another way to its result.
    SingleRead,
    /// Goes to the leader like a write, but has no effect that matters if its response is lost: a dry run, a check, a
    /// login, or the start of a transaction.
    Preparatory,
    /// A write with a session sequence number. A retry returns the stored result of the first attempt.
    Numbered,
    /// A write without a sequence number, whose second execution changes nothing.
    Idempotent,
    /// A commit. A repeat gets the first result, but a node that relays it can fail after it has passed the request on.
    Commit,
    /// A write that a retry could apply twice. It is resent only if it certainly had no effect.
    Once,
}

impl Safety {
    pub(crate) fn is_write(self) -> bool {
        !matches!(self, Safety::Read | Safety::SingleRead | Safety::Preparatory)
    }

    pub(crate) fn prefers_leader(self) -> bool {
        self.is_write() || self == Safety::Preparatory
    }
}

/// How an attempt failed.
#[derive(Debug, Clone, PartialEq)]
pub(crate) enum Failure {
    /// No connection was established, so nothing was sent.
    Unreachable {
        /// The cause of the failure.
        message: String,
        /// Whether the connect timeout expired.
        timed_out: bool,
    },
    /// The connection broke or the attempt timed out after the request may have been sent.
    Lost {
        /// The cause of the failure.
        message: String,
        /// Whether the attempt timed out.
        timed_out: bool,
    },
    /// The node, or a proxy in front of it, returned an error response.
    Refused(Refusal),
}

impl Failure {
    /// Whether a node rejected the request, unread, because it names another cluster.
    pub(crate) fn is_other_cluster(&self) -> bool {
        matches!(self, Failure::Refused(refusal) if refusal.details.contains_key("otherCluster"))
    }

    /// Whether the response came from another cluster, or from a program that is not a node.
    pub(crate) fn is_misdirected(&self) -> bool {
        self.is_other_cluster() || matches!(self, Failure::Refused(refusal) if refusal.code == ErrorCode::Unknown)
    }
}

/// An error response.
#[derive(Debug, Clone, PartialEq)]
pub(crate) struct Refusal {
    pub(crate) code: ErrorCode,
    pub(crate) status: u16,
    pub(crate) message: String,
    pub(crate) details: serde_json::Map<String, serde_json::Value>,
    pub(crate) retry_after: Option<Duration>,
}

/// The next step.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Next {
    /// Report the failure.
    GiveUp,
    /// Try another node immediately. If all nodes have been tried, back off and start another round.
    Elsewhere,
    /// Retry after a backoff of at least this duration.
    Wait(Duration),
    /// Discard the rejected token and retry with the password, if the client has both.
    LogIn,
}

/// Decides whether and where to retry after a failed attempt.
pub(crate) fn next(safety: Safety, failure: &Failure) -> Next {
    match failure {
        Failure::Refused(refusal) if refusal.code == ErrorCode::Unauthorized => Next::LogIn,
        _ if safety == Safety::SingleRead => Next::GiveUp,
        Failure::Unreachable { .. } => Next::Elsewhere,
        Failure::Lost { .. } if safety == Safety::Once => Next::GiveUp,
        Failure::Lost { .. } => Next::Elsewhere,
        Failure::Refused(refusal) => after_refusal(safety, refusal),
    }
}

fn after_refusal(safety: Safety, refusal: &Refusal) -> Next {
    match refusal.code {
        // A retry would only replace the error with "no such cursor".
        _ if refusal.details.contains_key("cursorClosed") => Next::GiveUp,
        // An import has stored this many documents. Those without an id would be stored again.
        _ if safety == Safety::Once && refusal.details.get("count").is_some_and(|count| count != 0) => Next::GiveUp,
        // The node rejected the request before executing it, so any call may be retried.
        ErrorCode::Busy => Next::Wait(refusal.retry_after.unwrap_or_default()),
        ErrorCode::NotLeader => Next::Elsewhere,
        // A retry would exceed the statement's own time limit.
        ErrorCode::Timeout if refusal.details.contains_key("maxTimeMS") => Next::GiveUp,
        // The node may have started the operation before it failed, so `Safety::Once` forbids a retry.
        ErrorCode::NoLeader | ErrorCode::Unavailable | ErrorCode::Timeout if safety != Safety::Once => Next::Elsewhere,
        // A proxy could not reach the node, or lost its connection to it.
        ErrorCode::Unknown if safety != Safety::Once && matches!(refusal.status, 502..=504) => Next::Elsewhere,
        _ => Next::GiveUp,
    }
}

/// Whether a failed attempt of a write may have been applied, or may still be applied later.
pub(crate) fn may_have_happened(safety: Safety, failure: &Failure) -> bool {
    safety.is_write()
        && match failure {
            Failure::Unreachable { .. } => false,
            Failure::Lost { .. } => true,
            Failure::Refused(refusal) => match refusal.code {
                ErrorCode::Timeout | ErrorCode::Internal | ErrorCode::Unknown => true,
                ErrorCode::Busy | ErrorCode::NoLeader | ErrorCode::Unavailable => safety == Safety::Commit,
                _ => false,
            },
        }
}

/// Whether an error proves that a write was not applied, even though the outcome of an earlier attempt is unknown.
///
/// These codes come from applying a log entry. If an earlier attempt of a numbered write or a commit had succeeded, the node
/// would have returned its stored result instead. Other errors can occur before that lookup, so they prove nothing.
pub(crate) fn settles(safety: Safety, code: ErrorCode) -> bool {
    matches!(safety, Safety::Numbered | Safety::Commit)
        && matches!(code, ErrorCode::Conflict | ErrorCode::NotFound | ErrorCode::ValidationFailed)
}

/// The backoff before retry number `round`, counted from 0. It starts at 25 ms and doubles up to 1 s. `random` shortens
/// it by up to half, so that clients do not retry in lockstep.
pub(crate) fn pause(round: u32, random: u64) -> Duration {
    const INITIAL_BACKOFF_MS: u64 = 25;
    const MAX_BACKOFF_MS: u64 = 1000;
    let whole = INITIAL_BACKOFF_MS.saturating_mul(1 << round.min(10)).min(MAX_BACKOFF_MS);
    Duration::from_millis(whole / 2 + random % (whole / 2 + 1))
}

#[cfg(test)]
mod tests {
    use super::*;

    const EVERY: [Safety; 4] = [Safety::Read, Safety::Numbered, Safety::Idempotent, Safety::Once];

    fn refused(code: ErrorCode) -> Failure {
        Failure::Refused(Refusal {
            code,
            status: code.status(),
            message: String::new(),
            details: serde_json::Map::new(),
            retry_after: Some(Duration::from_secs(1)),
        })
    }

    fn lost() -> Failure {
        Failure::Lost { message: "connection reset".into(), timed_out: false }
    }

    #[test]
    fn what_was_never_sent_goes_elsewhere() {
        for safety in EVERY {
            let failure = Failure::Unreachable { message: "refused".into(), timed_out: false };
            assert_eq!(next(safety, &failure), Next::Elsewhere);
            assert!(!may_have_happened(safety, &failure));
        }
    }

    #[test]
    fn a_lost_answer_is_asked_for_again_where_that_is_safe() {
        assert_eq!(
            EVERY.map(|safety| next(safety, &lost())),
            [Next::Elsewhere, Next::Elsewhere, Next::Elsewhere, Next::GiveUp]
        );
        assert_eq!(EVERY.map(|safety| may_have_happened(safety, &lost())), [false, true, true, true]);
    }

    #[test]
    fn passing_trouble_is_tried_again_unless_the_call_must_not_be_repeated() {
        for code in [ErrorCode::NoLeader, ErrorCode::Unavailable, ErrorCode::Timeout] {
            for safety in [Safety::Read, Safety::Numbered, Safety::Idempotent] {
                assert_eq!(next(safety, &refused(code)), Next::Elsewhere, "{code}");
            }
            assert_eq!(next(Safety::Once, &refused(code)), Next::GiveUp, "{code}");
        }
    }

    #[test]
    fn back_pressure_waits_as_long_as_the_node_says() {
        for safety in EVERY {
            assert_eq!(next(safety, &refused(ErrorCode::Busy)), Next::Wait(Duration::from_secs(1)));
        }
    }

    #[test]
    fn answers_are_answers() {
        let passing = [
            ErrorCode::Busy,
            ErrorCode::NoLeader,
            ErrorCode::Unavailable,
            ErrorCode::Timeout,
            ErrorCode::NotLeader,
            ErrorCode::Unauthorized,
        ];
        for &code in ErrorCode::ALL.iter().filter(|code| !passing.contains(code)) {
            for safety in EVERY {
                assert_eq!(next(safety, &refused(code)), Next::GiveUp, "{code}");
            }
        }
    }

    #[test]
    fn only_an_answer_of_the_log_settles_an_earlier_doubt() {
        assert!(settles(Safety::Numbered, ErrorCode::Conflict));
        assert!(!settles(Safety::Numbered, ErrorCode::Forbidden));
        assert!(!settles(Safety::Idempotent, ErrorCode::NotFound));
    }

    #[test]
    fn pauses_grow_and_stay_below_a_second() {
        assert_eq!(pause(0, 0), Duration::from_millis(12));
        assert_eq!(pause(0, 12), Duration::from_millis(24));
        for random in [0, 7, u64::MAX] {
            assert!(pause(40, random) >= Duration::from_millis(500) && pause(40, random) <= Duration::from_secs(1));
        }
    }
}
