//! `docs/reference/errors.md`.

use jettra_client::wire::ErrorCode;

use super::{check_region, table};

/// The meaning of a code, and whether to retry.
fn describe(code: ErrorCode) -> (&'static str, &'static str) {
    match code {
        ErrorCode::BadRequest => ("Malformed JSON, or a missing, unknown or invalid parameter or header.", "No"),
        ErrorCode::InvalidName => ("The name of a database, collection or node is invalid or reserved.", "No"),
        ErrorCode::Unauthorized => ("Credentials are missing or wrong, or the token has expired.", "After logging in"),
        ErrorCode::Forbidden => ("The user's role is insufficient, or the node is in protected mode.", "No"),
        ErrorCode::NotFound => ("No such document, version, collection, database, node or transaction.", "No"),
        ErrorCode::Conflict => (
            "A precondition, unique index or reference forbids the write, a transaction conflicts with another write, \
             the object exists already, or the feature level is too low.",
            "A transaction or conditional write, after reading again",
        ),
        ErrorCode::QuorumAtRisk => {
            ("The membership change would leave the cluster without a majority.", "After the step in the message")
        }
        ErrorCode::ValidationFailed => {
            ("The document violates a validator or a rule, or a row of an import is invalid.", "No")
        }
        ErrorCode::TooLarge => ("The request exceeds a limit on size, memory or work.", "In smaller parts"),
        ErrorCode::Compacted => {
            ("The requested revision or watch position is no longer retained.", "From a newer revision")
        }
        ErrorCode::Busy => ("A concurrency, memory or rate limit is reached.", "Yes, after `Retry-After`"),
        ErrorCode::Unavailable => {
            ("The node is starting, stopping, not a member, or too far behind for `max_lag`.", "Yes, on another node")
        }
        ErrorCode::Unsupported => ("No such route. The status is 405 if only the method is wrong.", "No"),
        ErrorCode::NotLeader => {
            ("The node is not the leader, and the request has `forward=false`.", "Yes, at `leaderUrl`")
        }
        ErrorCode::NoLeader => ("No leader with a majority was found before the request timed out.", "Yes"),
        ErrorCode::Timeout => (
            "The request timed out. **A write may or may not have been applied.**",
            "A read, or a write with the same `Idempotency-Key`",
        ),
        ErrorCode::StorageFull => ("Free disk space on the leader is below the reserve.", "After freeing space"),
        ErrorCode::Internal => (
            "An unexpected failure; the node's log has the details. **A write may or may not have been applied.**",
            "As for `timeout`",
        ),
        ErrorCode::Unknown => unreachable!("no server sends this code"),
    }
}

#[test]
fn the_page_lists_every_error_code() {
    let mut codes = ErrorCode::ALL.to_vec();
    codes.sort_by_key(|code| code.status());
    let rows = codes.into_iter().map(|code| {
        let (meaning, retry) = describe(code);
        [format!("`{code}`"), code.status().to_string(), meaning.to_owned(), retry.to_owned()]
    });
    check_region("errors.md", "codes", &table(["Code", "Status", "Meaning", "Retry"], rows));
}
