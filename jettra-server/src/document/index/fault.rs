//! The errors of text, geospatial and hashed indexes that MongoDB's protocol has codes for.

use crate::error::Error;

/// The ids are stored with errors and must not change.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum IndexFault {
    InvalidDefinition,
    SecondTextIndex,
    IndexRequired,
    NoPlan,
    ArrayInTextIndex,
    ArrayInHashedIndex,
    LanguageNotString,
    UnknownLanguage,
    InvalidGeometry,
    InvalidPair,
    OutOfBounds,
    NoMetadata,
    TextNotFirst,
    GeoNearNotFirst,
    NearInPipeline,
}

impl IndexFault {
    pub const fn id(self) -> &'static str {
        match self {
            Self::InvalidDefinition => "cannot_create_index",
            Self::SecondTextIndex => "index_options_conflict",
            Self::IndexRequired => "index_not_found",
            Self::NoPlan => "no_plan",
            Self::ArrayInTextIndex => "array_in_text_index",
            Self::ArrayInHashedIndex => "array_in_hashed_index",
            Self::LanguageNotString => "language_not_string",
            Self::UnknownLanguage => "unknown_language",
            Self::InvalidGeometry => "invalid_geometry",
            Self::InvalidPair => "invalid_coordinate_pair",
            Self::OutOfBounds => "point_out_of_bounds",
            Self::NoMetadata => "no_metadata",
            Self::TextNotFirst => "text_not_first",
            Self::GeoNearNotFirst => "geo_near_not_first",
            Self::NearInPipeline => "near_in_pipeline",
        }
    }

    pub fn error(self, message: impl Into<String>) -> Error {
        Error::bad_request(message).with_fault_id(self.id())
    }
}
