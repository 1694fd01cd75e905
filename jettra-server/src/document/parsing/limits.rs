//! Limits on the size of filters, expressions and patterns.

use crate::document::model::ValueModel;

/// The limits for one parser. Sizes are in bytes.
#[derive(Debug)]
pub(crate) struct ParseLimits {
    pub filter_bytes: usize,
    pub conditions: usize,
    /// The elements of a list such as that of `$in`.
    pub list_values: usize,
    pub expression_bytes: usize,
    /// The values and operators of one expression.
    pub expression_parts: usize,
    /// The values of everything that is parsed together, where an operator or a condition counts as [`OPERATOR_PARTS`].
    pub total_parts: usize,
    pub pattern_bytes: usize,
    /// The sizes with which compiling a pattern is tried, since the library does not report the size that it needs.
    pub compiled_pattern_bytes: &'static [usize],
    /// The sizes that are tried over a reduced alphabet, from [`crate::replay::LARGE_PATTERNS`] on.
    pub reduced_pattern_bytes: &'static [usize],
    pub total_compiled_bytes: usize,
    /// The steps to parse all patterns, where they are metered.
    pub total_pattern_steps: u64,
    /// Whether a match may be limited by time instead of by a count, and a pattern may be computed.
    pub has_local_patterns: bool,
    /// A position in an error message is cut here, because every operator keeps a copy of its own.
    pub position_bytes: usize,
    /// Whether the text and geospatial operators exist.
    pub has_searches: bool,
}

/// An operator takes about as much memory as this many values.
pub(crate) const OPERATOR_PARTS: usize = 8;

impl ParseLimits {
    /// For a query, which one node runs within its memory pool.
    pub const QUERY: ParseLimits = ParseLimits {
        filter_bytes: 16 << 20,
        conditions: 50_000,
        list_values: 1_000_000,
        expression_bytes: 17 << 20,
        expression_parts: 200_000,
        total_parts: 2_200_000,
        pattern_bytes: 32 << 10,
        compiled_pattern_bytes: &[4 << 10, 32 << 10, 256 << 10, 1 << 20, 4 << 20, 16 << 20],
        reduced_pattern_bytes: Self::REPLICATED.reduced_pattern_bytes,
        total_compiled_bytes: 32 << 20,
        total_pattern_steps: u64::MAX,
        has_local_patterns: true,
        position_bytes: 512,
        has_searches: true,
    };

    /// For everything that `apply` parses. Changing a value needs a feature level.
    pub const REPLICATED: ParseLimits = ParseLimits {
        filter_bytes: 64 << 10,
        conditions: 1_000,
        list_values: 1_000,
        expression_bytes: 64 << 10,
        expression_parts: 1_000,
        total_parts: usize::MAX,
        pattern_bytes: 4 << 10,
        compiled_pattern_bytes: &[4 << 10, 32 << 10, 256 << 10, 1 << 20],
        reduced_pattern_bytes: &[64 << 10, 256 << 10, 1 << 20, 2 << 20, 4 << 20, 8 << 20],
        total_compiled_bytes: 16 << 20,
        total_pattern_steps: 1 << 32,
        has_local_patterns: false,
        position_bytes: usize::MAX,
        has_searches: false,
    };

    pub const REPLICATED_BSON: ParseLimits =
        ParseLimits { filter_bytes: 4 << 20, list_values: 100_000, ..Self::REPLICATED };

    /// For the filters and pipelines of commands, which are parsed for every command.
    pub const STATEMENT: ParseLimits = ParseLimits {
        list_values: 100_000,
        expression_bytes: 256 << 10,
        total_parts: 100_000,
        compiled_pattern_bytes: &[4 << 10, 32 << 10],
        reduced_pattern_bytes: &[],
        total_compiled_bytes: 128 << 10,
        total_pattern_steps: 1 << 25,
        position_bytes: 512,
        ..Self::REPLICATED
    };

    pub fn replicated(model: ValueModel) -> &'static ParseLimits {
        if model.is_bson() { &Self::REPLICATED_BSON } else { &Self::REPLICATED }
    }
}
