//! Why an operation does not suit a collection or its options, for protocols with finer error codes.

use jettra_client::wire::ErrorCode;

use super::base::Error;

/// A reason for a failure. Its id is stored with the error.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum CollectionFault {
    CappedExpiry,
    CappedOutput,
    CappedSize,
    Exists,
    IndexNotFound,
    InvalidOptions,
    IsView,
    MergeKey,
    MergeModes,
    MergeNotUnique,
    MergeUnmatched,
    MergeVariables,
    NotInTransaction,
    OutputNotLast,
    QuotaExceeded,
    SameName,
    TailDropped,
    TailOvertaken,
    ViewCycle,
    ViewDepth,
    ViewStage,
}

impl CollectionFault {
    pub(crate) const fn id(self) -> &'static str {
        match self {
            Self::CappedExpiry => "cannot_create_index",
            Self::CappedOutput => "capped_output",
            Self::CappedSize => "capped_size",
            Self::Exists => "namespace_exists",
            Self::IndexNotFound => "index_not_found",
            Self::InvalidOptions => "invalid_options",
            Self::IsView => "is_view",
            Self::MergeKey => "merge_key",
            Self::MergeModes => "merge_modes",
            Self::MergeNotUnique => "merge_not_unique",
            Self::MergeUnmatched => "merge_unmatched",
            Self::MergeVariables => "merge_variables",
            Self::NotInTransaction => "not_in_transaction",
            Self::OutputNotLast => "output_not_last",
            Self::QuotaExceeded => "quota_exceeded",
            Self::SameName => "same_name",
            Self::TailDropped => "tail_dropped",
            Self::TailOvertaken => "tail_overtaken",
            Self::ViewCycle => "view_cycle",
            Self::ViewDepth => "view_depth",
            Self::ViewStage => "view_stage",
        }
    }

    pub(crate) fn error(self, message: impl Into<String>) -> Error {
        let code = match self {
            Self::Exists | Self::MergeUnmatched => ErrorCode::Conflict,
            Self::IndexNotFound | Self::TailDropped => ErrorCode::NotFound,
            Self::TailOvertaken => ErrorCode::Compacted,
            Self::QuotaExceeded => ErrorCode::TooLarge,
            _ => ErrorCode::BadRequest,
        };
        Error::new(code, message.into()).with_fault_id(self.id())
    }
}
