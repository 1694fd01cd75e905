//! MongoDB's error codes and labels for the service's errors.

use jettra_client::wire::ErrorCode;

use super::encode::Writer;
use super::{advice, duplicate_key, expression_codes};
use crate::dialect::command;
pub use crate::dialect::command::unsupported;
use crate::document::extended::Typed;
use crate::document::index::fault::IndexFault;
use crate::document::{ValueModel, json};
use crate::error::{self, CollectionFault, Error, ImpliedCause, KeyRejection, ValueFault};

/// The name of a code that has only a number.
const LOCATION: &str = "Location";

/// One of MongoDB's error codes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Cause {
    /// The [`Error::fault_id`] that selects it.
    id: &'static str,
    code: i32,
    name: &'static str,
}

macro_rules! causes {
    ($($constant:ident = $id:expr, $code:literal, $name:literal;)*) => {
        impl Cause {
            $(pub const $constant: Cause = Cause { id: $id, code: $code, name: $name };)*
            const ALL: &[Cause] = &[$(Cause::$constant),*];
        }
    };
}

causes! {
    INTERNAL = "internal", 1, "InternalError";
    BAD_VALUE = ValueFault::BadValue.id(), 2, "BadValue";
    FAILED_TO_PARSE = ValueFault::FailedToParse.id(), 9, "FailedToParse";
    USER_NOT_FOUND = "user_not_found", 11, "UserNotFound";
    UNAUTHORIZED = "unauthorized", 13, "Unauthorized";
    TYPE_MISMATCH = ValueFault::TypeMismatch.id(), 14, "TypeMismatch";
    OVERFLOW = "overflow", 15, "Overflow";
    AUTHENTICATION_FAILED = "authentication_failed", 18, "AuthenticationFailed";
    INVALID_BSON = "invalid_bson", 22, "InvalidBSON";
    ALREADY_INITIALIZED = "already_initialized", 23, "AlreadyInitialized";
    NAMESPACE_NOT_FOUND = "namespace_not_found", 26, "NamespaceNotFound";
    INDEX_NOT_FOUND = IndexFault::IndexRequired.id(), 27, "IndexNotFound";
    PATH_NOT_VIABLE = ValueFault::PathNotViable.id(), 28, "PathNotViable";
    ROLE_NOT_FOUND = "role_not_found", 31, "RoleNotFound";
    CONFLICTING_OPERATORS = ValueFault::ConflictingOperators.id(), 40, "ConflictingUpdateOperators";
    CURSOR_NOT_FOUND = "cursor_not_found", 43, "CursorNotFound";
    NAMESPACE_EXISTS = "namespace_exists", 48, "NamespaceExists";
    MAX_TIME_EXPIRED = "max_time_expired", 50, "MaxTimeMSExpired";
    DOLLAR_FIELD = ValueFault::DollarField.id(), 52, "DollarPrefixedFieldName";
    INVALID_ID = ValueFault::InvalidId.id(), 53, "InvalidIdField";
    NOT_SINGLE_VALUE = ValueFault::NotSingleValue.id(), 54, "NotSingleValueField";
    COMMAND_NOT_FOUND = "command_not_found", 59, "CommandNotFound";
    IMMUTABLE_FIELD = ValueFault::ImmutableField.id(), 66, "ImmutableField";
    CANNOT_CREATE_INDEX = IndexFault::InvalidDefinition.id(), 67, "CannotCreateIndex";
    INDEX_EXISTS = "index_exists", 68, "IndexAlreadyExists";
    INVALID_OPTIONS = "invalid_options", 72, "InvalidOptions";
    INVALID_NAMESPACE = "invalid_namespace", 73, "InvalidNamespace";
    INDEX_OPTIONS_CONFLICT = IndexFault::SecondTextIndex.id(), 85, "IndexOptionsConflict";
    INDEX_KEYS_CONFLICT = "index_keys_conflict", 86, "IndexKeySpecsConflict";
    SHUTTING_DOWN = "shutting_down", 91, "ShutdownInProgress";
    WRITE_CONFLICT = "write_conflict", 112, "WriteConflict";
    NOT_SUPPORTED = command::NOT_SUPPORTED, 115, "CommandNotSupported";
    VALIDATION_FAILED = "validation_failed", 121, "DocumentValidationFailure";
    UNKNOWN_EXPRESSION = ValueFault::UnknownExpression.id(), 168, "InvalidPipelineOperator";
    PARALLEL_ARRAYS = ValueFault::ParallelArrays.id(), 171, "CannotIndexParallelArrays";
    AMBIGUOUS_INDEX = "ambiguous_index", 181, "AmbiguousIndexKeyPattern";
    NO_LEADER = "no_leader", 189, "PrimarySteppedDown";
    INVALID_INDEX_OPTION = "invalid_index_option", 197, "InvalidIndexSpecificationOption";
    CANNOT_BUILD_KEYS = IndexFault::ArrayInTextIndex.id(), 201, "CannotBuildIndexKeys";
    TRANSACTION_TOO_OLD = "transaction_too_old", 225, "TransactionTooOld";
    SNAPSHOT_TOO_OLD = "snapshot_too_old", 239, "SnapshotTooOld";
    CONVERSION_FAILURE = ValueFault::ConversionFailure.id(), 241, "ConversionFailure";
    NO_SUCH_TRANSACTION = "no_such_transaction", 251, "NoSuchTransaction";
    TRANSACTION_COMMITTED = "transaction_committed", 256, "TransactionCommitted";
    INVALID_RESUME_TOKEN = "invalid_resume_token", 260, "InvalidResumeToken";
    TIMEOUT = "timeout", 262, "ExceededTimeLimit";
    NOT_IN_TRANSACTION = "not_in_transaction", 263, "OperationNotSupportedInTransaction";
    STREAM_FATAL = "stream_fatal", 280, "ChangeStreamFatalError";
    UUID_MISMATCH = "uuid_mismatch", 361, "CollectionUUIDMismatch";
    HISTORY_LOST = "history_lost", 286, "ChangeStreamHistoryLost";
    NO_PLAN = IndexFault::NoPlan.id(), 291, "NoQueryExecutionPlans";
    MECHANISM_UNAVAILABLE = "mechanism_unavailable", 334, "MechanismUnavailable";
    BUSY = "busy", 365, "TemporarilyUnavailable";
    NOT_PRIMARY = "not_primary", 10107, "NotWritablePrimary";
    TOO_LARGE = "too_large", 10334, "BSONObjectTooLarge";
    DUPLICATE_KEY = "duplicate_key", 11000, "DuplicateKey";
    INTERRUPTED = "interrupted", 11601, "Interrupted";
    QUOTA_EXCEEDED = CollectionFault::QuotaExceeded.id(), 12501, "QuotaExceeded";
    OUT_OF_DISK = "out_of_disk", 14031, "OutOfDiskSpace";
    UNKNOWN_STAGE = ValueFault::UnknownStage.id(), 40324, "Location40324";
    NO_RECOVERY_TOKEN = "no_recovery_token", 50940, "Location50940";
    USER_EXISTS = "user_exists", 51003, "Location51003";
    NO_PRE_IMAGE = "no_pre_image", 47, "NoMatchingDocument";
    VIEW_CYCLE = CollectionFault::ViewCycle.id(), 5, "GraphContainsCycle";
    SAME_NAME = CollectionFault::SameName.id(), 20, "IllegalOperation";
    TAIL_OVERTAKEN = CollectionFault::TailOvertaken.id(), 136, "CappedPositionLost";
    VIEW_DEPTH = CollectionFault::ViewDepth.id(), 165, "ViewDepthLimitExceeded";
    IS_VIEW = CollectionFault::IsView.id(), 166, "CommandNotSupportedOnView";
    VIEW_STAGE = CollectionFault::ViewStage.id(), 167, "OptionNotSupportedOnView";
    TAIL_DROPPED = CollectionFault::TailDropped.id(), 175, "QueryPlanKilled";
    MERGE_UNMATCHED = CollectionFault::MergeUnmatched.id(), 13113, "MergeStageNoMatchingDocument";
    CAPPED_OUTPUT = CollectionFault::CappedOutput.id(), 17152, "Location17152";
    OUTPUT_NOT_LAST = CollectionFault::OutputNotLast.id(), 40601, "Location40601";
    CAPPED_SIZE = CollectionFault::CappedSize.id(), 51024, "Location51024";
    MERGE_KEY = CollectionFault::MergeKey.id(), 51132, "Location51132";
    MERGE_MODES = CollectionFault::MergeModes.id(), 51181, "Location51181";
    MERGE_NOT_UNIQUE = CollectionFault::MergeNotUnique.id(), 51183, "Location51183";
    MERGE_VARIABLES = CollectionFault::MergeVariables.id(), 51199, "Location51199";
}

/// An error with one of MongoDB's codes.
pub fn fail(cause: Cause, message: impl Into<String>) -> Error {
    Error::bad_request(message).with_fault_id(cause.id)
}

/// The same error under another code.
pub fn recast(error: &Error, cause: Cause) -> Error {
    fail(cause, error.message())
}

impl Cause {
    pub fn of(error: &Error) -> Cause {
        let named = error.fault_id().and_then(|id| Cause::ALL.iter().find(|cause| id == cause.id));
        let located = || {
            error
                .fault_id()
                .and_then(expression_codes::find)
                .map(|code| Cause::with_code(code).unwrap_or(Cause { id: "", code, name: LOCATION }))
        };
        named.copied().or_else(located).unwrap_or(match error.code() {
            _ if error.key_rejection() == Some(KeyRejection::Superseded) => Cause::TRANSACTION_TOO_OLD,
            _ if error.has_cause(error::Cause::Killed) => Cause::INTERRUPTED,
            _ if error.implied_cause() == Some(ImpliedCause::ElementConflict) => Cause::CONFLICTING_OPERATORS,
            ErrorCode::BadRequest => Cause::BAD_VALUE,
            ErrorCode::InvalidName => Cause::INVALID_NAMESPACE,
            ErrorCode::Unauthorized | ErrorCode::Forbidden => Cause::UNAUTHORIZED,
            ErrorCode::NotFound if error.has_cause(error::Cause::UnknownTransaction) => Cause::NO_SUCH_TRANSACTION,
            ErrorCode::NotFound if error.has_cause(error::Cause::UnknownCursor) => Cause::CURSOR_NOT_FOUND,
            ErrorCode::NotFound => Cause::NAMESPACE_NOT_FOUND,
            ErrorCode::Conflict if error.is_duplicate_key() => Cause::DUPLICATE_KEY,
            ErrorCode::Conflict if error.has_cause(error::Cause::IndexConflict) => Cause::INDEX_KEYS_CONFLICT,
            ErrorCode::Conflict if error.has_cause(error::Cause::FeatureLevel) => Cause::NOT_SUPPORTED,
            ErrorCode::Conflict => Cause::WRITE_CONFLICT,
            ErrorCode::ValidationFailed => Cause::VALIDATION_FAILED,
            ErrorCode::TooLarge => Cause::TOO_LARGE,
            ErrorCode::Compacted => Cause::SNAPSHOT_TOO_OLD,
            ErrorCode::Busy => Cause::BUSY,
            ErrorCode::NoLeader | ErrorCode::NotLeader | ErrorCode::Unavailable => Cause::NO_LEADER,
            ErrorCode::Timeout => Cause::TIMEOUT,
            ErrorCode::StorageFull => Cause::OUT_OF_DISK,
            _ => Cause::INTERNAL,
        })
    }

    pub fn with_code(code: i32) -> Option<Cause> {
        Cause::ALL.iter().find(|cause| cause.code == code).copied()
    }

    pub fn code(self) -> i32 {
        self.code
    }

    pub fn name(self) -> &'static str {
        self.name
    }

    /// Whether the same command may succeed later or on another node.
    fn is_temporary(self) -> bool {
        matches!(self, Cause::BUSY | Cause::NO_LEADER | Cause::SHUTTING_DOWN | Cause::TIMEOUT)
    }
}

/// What a driver may do after a command has failed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Recovery {
    None,
    RetryWrite,
    /// The command was part of a transaction, which has been aborted.
    RetryTransaction,
    Commit,
    ResumeStream,
}

impl Recovery {
    fn labels(self, cause: Cause) -> &'static [&'static str] {
        let is_aborted = matches!(cause, Cause::WRITE_CONFLICT | Cause::NO_SUCH_TRANSACTION | Cause::SNAPSHOT_TOO_OLD);
        match self {
            Recovery::RetryWrite if cause.is_temporary() => &["RetryableWriteError"],
            Recovery::RetryTransaction if is_aborted || cause.is_temporary() => &["TransientTransactionError"],
            Recovery::Commit if is_aborted => &["TransientTransactionError"],
            Recovery::Commit if cause.is_temporary() => &["RetryableWriteError", "UnknownTransactionCommitResult"],
            Recovery::Commit if matches!(cause, Cause::MAX_TIME_EXPIRED | Cause::INTERNAL) => {
                &["UnknownTransactionCommitResult"]
            }
            Recovery::ResumeStream if cause.is_temporary() => &["ResumableChangeStreamError"],
            _ => &[],
        }
    }
}

/// Whether a failed command has changed anything: data, a cursor or a transaction.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Effect {
    None,
    Possible,
}

/// The labels of MongoDB's client backpressure specification. With the first, a driver pauses before any retry. With
/// both, it repeats a command of any kind.
fn overload_labels(cause: Cause, effect: Effect) -> &'static [&'static str] {
    match effect {
        _ if cause != Cause::BUSY => &[],
        Effect::None => &["SystemOverloadedError", "RetryableError"],
        Effect::Possible => &["SystemOverloadedError"],
    }
}

/// Writes the code and the message of an error into the open document.
pub fn write_error(out: &mut Writer, error: &Error, namespace: &str) {
    let cause = Cause::of(error);
    out.scalar("code", Typed::Int(cause.code));
    match cause.name {
        LOCATION => out.string("codeName", &format!("{LOCATION}{}", cause.code)),
        name => out.string("codeName", name),
    }
    let report =
        error.detail("errInfo").and_then(|text| json::compact(text.as_str()?.as_bytes(), ValueModel::Bson).ok());
    if let Some(report) = report {
        // A report that BSON cannot represent is omitted.
        out.json("errInfo", &report, ValueModel::Bson).ok();
    }
    // Applications and tools match the beginning of these messages.
    match cause {
        Cause::DUPLICATE_KEY => duplicate_key::write(out, error, namespace),
        Cause::UNKNOWN_STAGE => {
            let stage = error.location().and_then(|path| path.rsplit('.').next()).unwrap_or_default();
            out.string("errmsg", &format!("Unrecognized pipeline stage name: '{stage}' ({})", error.message()));
        }
        _ => out.string("errmsg", &advice::for_driver(error.message())),
    }
}

/// Writes the code of an error with an empty message.
pub fn write_brief_error(out: &mut Writer, error: &Error) {
    out.scalar("code", Typed::Int(Cause::of(error).code));
    out.string("errmsg", "");
}

/// The reply to a command that has failed.
pub fn reply(error: &Error, namespace: &str, recovery: Recovery, effect: Effect) -> Writer {
    let mut out = Writer::new();
    out.scalar("ok", Typed::Double(0.0));
    write_error(&mut out, error, namespace);
    let cause = Cause::of(error);
    let labels = [recovery.labels(cause), overload_labels(cause, effect)].concat();
    if !labels.is_empty() {
        out.array("errorLabels");
        labels.iter().enumerate().for_each(|(n, label)| out.string(n, label));
        out.end();
    }
    out
}

#[cfg(test)]
mod tests {
    use super::*;

    fn labels(error: &Error, recovery: Recovery, effect: Effect) -> Vec<String> {
        let reply = bson::Document::from_reader(&reply(error, "", recovery, effect).finish()[..]).unwrap();
        let labels = reply.get_array("errorLabels").into_iter().flatten();
        labels.map(|label| label.as_str().unwrap().to_owned()).collect()
    }

    #[test]
    fn an_overload_is_retryable_only_without_an_effect() {
        let busy = Error::busy("busy");
        assert_eq!(labels(&busy, Recovery::None, Effect::None), ["SystemOverloadedError", "RetryableError"]);
        assert_eq!(labels(&busy, Recovery::None, Effect::Possible), ["SystemOverloadedError"]);
        assert_eq!(
            labels(&busy, Recovery::RetryTransaction, Effect::Possible),
            ["TransientTransactionError", "SystemOverloadedError"]
        );
        assert_eq!(labels(&Error::no_leader("no leader"), Recovery::RetryWrite, Effect::None), ["RetryableWriteError"]);
    }
}
