//! Typed causes of errors, and the details that represent them.
//!
//! Errors are stored and travel between releases, so the names and values in this file must not change.

use jettra_client::wire::ErrorCode;
use serde_json::Value;

use super::base::Error;

/// A reason for an error that callers act on. An error may have several.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Cause {
    /// `apply` cannot evaluate an update and recorded nothing; the caller reads the documents itself.
    Declined,
    /// The user or token changed after authentication.
    UserChanged,
    /// The request was prepared for another value model.
    ModelMismatch,
    /// A document does not have the expected revision.
    RevisionMismatch,
    /// The cursor is not open.
    UnknownCursor,
    /// The transaction is not open.
    UnknownTransaction,
    /// The request conflicts with an index.
    IndexConflict,
    /// The cluster's feature level is too low.
    FeatureLevel,
    /// The route exists only for other methods.
    MethodNotAllowed,
    /// Another node refused an RPC before starting it.
    PeerRefused,
    /// A bulk write ended after some of its operations. The detail counts their effect.
    PartlyApplied,
    /// A user killed the operation.
    Killed,
    /// An election has ended a leadership transfer, and its target has not won.
    TransferFailed,
    /// An inline run of a query has ended early. The query starts again, and no client sees this error.
    NeedsThread,
    /// An update has dropped its documents to wait for memory, or has read them as a deposed leader. It starts again,
    /// and no client sees this error.
    NeedsRestart,
    /// A command has exceeded the memory that its entry allows, and `apply` recorded nothing.
    NeedsMemory,
    /// The deadline has passed before the request started, so nothing was applied.
    NotStarted,
    /// An erasure or the size limit has removed the stored result of an earlier attempt, or the text of its error.
    Erased,
}

impl Cause {
    fn key(self) -> &'static str {
        match self {
            Self::Declined => "declined",
            Self::UserChanged => "userChanged",
            Self::ModelMismatch => "model",
            Self::RevisionMismatch => "rev",
            Self::UnknownCursor => "cursorId",
            Self::UnknownTransaction => "txID",
            Self::IndexConflict => "index",
            Self::FeatureLevel => "featureLevel",
            Self::MethodNotAllowed => "allowed",
            Self::PeerRefused => "peer",
            Self::PartlyApplied => "result",
            Self::Killed => "killed",
            Self::NeedsThread => "needsThread",
            Self::NeedsRestart => "needsRestart",
            Self::NeedsMemory => "needsMemory",
            Self::NotStarted => "notStarted",
            Self::Erased => "erased",
            Self::TransferFailed => "transferFailed",
        }
    }
}

/// The reasons for [`Cause::PeerRefused`] that the calling node acts on.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Refusal {
    /// The nodes belong to different clusters.
    OtherCluster,
    /// The caller does not know the cluster secret.
    BadProof,
    /// The call was meant for another node.
    OtherTarget,
    /// The node has not joined a cluster.
    Waiting,
    /// The handshake must be repeated.
    UnknownSession,
    /// The nodes use different RPC versions.
    OtherRpcVersion,
    /// The port accepts only TLS.
    TlsRequired,
}

impl Refusal {
    /// The name in errors and metrics.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::OtherCluster => "cluster",
            Self::BadProof => "bad_proof",
            Self::OtherTarget => "target",
            Self::Waiting => "waiting",
            Self::UnknownSession => "unknown_session",
            Self::OtherRpcVersion => "rpc_version",
            Self::TlsRequired => "tls",
        }
    }
}

/// Why evaluation failed in a `bson` database, for protocols with finer error codes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum ValueFault {
    BadValue,
    ConflictingOperators,
    ConversionFailure,
    DecimalModuloZero,
    DollarField,
    EndsInsideCharacter,
    ExclusionInInclusion,
    FailedToParse,
    ImmutableField,
    InclusionInExclusion,
    InvalidId,
    ModuloZero,
    NotSingleValue,
    ParallelArrays,
    PathAboveAnother,
    PathBelowAnother,
    PathNotViable,
    PatternOption,
    PatternSyntax,
    PatternWork,
    StartsInsideCharacter,
    TypeMismatch,
    UnknownAccumulator,
    UnknownExpression,
    UnknownProjection,
    UnknownStage,
    UnknownTimeZone,
    UnknownVariable,
    ViewCollation,
    /// The named operator cannot take one of its arguments. A suffix such as `:domain` tells several causes apart.
    Argument(&'static str),
}

impl ValueFault {
    /// A `bad_request` with this fault, whatever the value model.
    pub(crate) fn error(self, message: impl Into<String>) -> Error {
        Error::bad_request(message).with_fault_id(self.id())
    }

    pub(crate) const fn id(self) -> &'static str {
        match self {
            Self::BadValue => "bad_value",
            Self::ConflictingOperators => "conflicting_operators",
            Self::ConversionFailure => "conversion_failure",
            Self::DecimalModuloZero => "decimal_modulo_zero",
            Self::DollarField => "dollar_field",
            Self::EndsInsideCharacter => "ends_inside_character",
            Self::ExclusionInInclusion => "exclusion_in_inclusion",
            Self::FailedToParse => "failed_to_parse",
            Self::ImmutableField => "immutable_field",
            Self::InclusionInExclusion => "inclusion_in_exclusion",
            Self::InvalidId => "invalid_id",
            Self::ModuloZero => "modulo_zero",
            Self::NotSingleValue => "not_single_value",
            Self::ParallelArrays => "parallel_arrays",
            Self::PathAboveAnother => "path_above_another",
            Self::PathBelowAnother => "path_below_another",
            Self::PathNotViable => "path_not_viable",
            Self::PatternOption => "pattern_option",
            Self::PatternSyntax => "pattern_syntax",
            Self::PatternWork => "pattern_work",
            Self::StartsInsideCharacter => "starts_inside_character",
            Self::TypeMismatch => "type_mismatch",
            Self::UnknownAccumulator => "unknown_accumulator",
            Self::UnknownExpression => "unknown_expression",
            Self::UnknownProjection => "unknown_projection",
            Self::UnknownStage => "unknown_stage",
            Self::UnknownTimeZone => "unknown_time_zone",
            Self::UnknownVariable => "unknown_variable",
            Self::ViewCollation => "view_collation",
            Self::Argument(operator) => operator,
        }
    }
}

impl Error {
    /// Adds a cause, with the value that clients see for it.
    #[must_use]
    pub(crate) fn because(self, cause: Cause, value: impl Into<Value>) -> Self {
        self.with(cause.key(), value)
    }

    pub(crate) fn has_cause(&self, cause: Cause) -> bool {
        self.detail(cause.key()).is_some()
    }

    /// Adds the id of a [`ValueFault`] or of a protocol's own error code.
    #[must_use]
    pub(crate) fn with_fault_id(self, id: &str) -> Self {
        self.with("cause", id)
    }

    /// The id given to [`Self::with_fault_id`].
    pub(crate) fn fault_id(&self) -> Option<&str> {
        self.detail("cause")?.as_str()
    }

    /// Why a peer refused the RPC, if the reason is a [`Refusal`].
    pub(crate) fn refusal(&self) -> Option<Refusal> {
        let reason = self.detail(Cause::PeerRefused.key())?;
        [
            Refusal::OtherCluster,
            Refusal::BadProof,
            Refusal::OtherTarget,
            Refusal::Waiting,
            Refusal::UnknownSession,
            Refusal::OtherRpcVersion,
            Refusal::TlsRequired,
        ]
        .into_iter()
        .find(|known| reason == known.as_str())
    }

    /// Whether an id or a unique key is taken. An insert reports a taken id as [`Cause::RevisionMismatch`].
    pub(crate) fn is_duplicate_key(&self) -> bool {
        self.code() == ErrorCode::Conflict
            && (self.has_cause(Cause::RevisionMismatch) || self.detail("id").is_some() || self.detail("ids").is_some())
    }

    /// The id of the document that already has a key of a unique index.
    pub(crate) fn unique_key_holder(&self) -> Option<&str> {
        self.detail("id")?.as_str().filter(|_| self.has_cause(Cause::IndexConflict))
    }

    #[must_use]
    pub(crate) fn with_operation(self, value: impl Into<Value>) -> Self {
        self.with("operation", value)
    }

    /// The position of the failed operation in its batch.
    pub(crate) fn operation(&self) -> Option<u64> {
        self.detail("operation")?.as_u64()
    }

    #[must_use]
    pub(crate) fn with_location(self, value: impl Into<Value>) -> Self {
        self.with("at", value)
    }

    /// The path of the failed part of a query or an update.
    pub(crate) fn location(&self) -> Option<&str> {
        self.detail("at")?.as_str()
    }

    #[must_use]
    pub(crate) fn with_failed_document(self, id: &str) -> Self {
        self.with("document", id)
    }

    /// The id of the document on which a split update has failed, as clients see it.
    pub(crate) fn failed_document(&self) -> Option<&str> {
        self.detail("document")?.as_str()
    }

    #[must_use]
    pub(crate) fn with_line(self, value: impl Into<Value>) -> Self {
        self.with("line", value)
    }

    /// The line of the input that failed.
    pub(crate) fn line(&self) -> Option<u64> {
        self.detail("line")?.as_u64()
    }

    #[must_use]
    pub(crate) fn with_retry_after(self, value: impl Into<Value>) -> Self {
        self.with("retryAfter", value)
    }

    /// The seconds to wait before a retry.
    pub(crate) fn retry_after(&self) -> Option<u64> {
        self.detail("retryAfter")?.as_u64()
    }

    #[must_use]
    pub(crate) fn with_removal(self, index: u64, raft_id: u64) -> Self {
        self.with("removed", index).with("removedId", raft_id)
    }

    /// The log index at which a member was removed, and its Raft id.
    pub(crate) fn removal(&self) -> Option<(u64, u64)> {
        self.detail("removed")?.as_u64().zip(self.detail("removedId")?.as_u64())
    }
}
