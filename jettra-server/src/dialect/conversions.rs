//! Tracks the ObjectIds, UUIDs and dates in mongosh text, which a `json` database stores as strings.

/// Where typed values have occurred in the text that was read so far.
#[derive(Debug, Default, Clone, Copy)]
pub(super) struct Conversions {
    /// Whether the reader is in a filter or in options, rather than in data to store.
    pub is_in_filter: bool,
    /// An upsert stores the values of its filter.
    pub has_upsert: bool,
    occur_in_data: bool,
    occur_in_filter: bool,
}

impl Conversions {
    /// Records a typed value at the current position.
    pub fn record(&mut self) {
        self.occur_in_filter |= self.is_in_filter;
        self.occur_in_data |= !self.is_in_filter;
    }

    /// Whether writing the text stores a typed value.
    pub fn are_in_data(self) -> bool {
        self.occur_in_data || (self.occur_in_filter && self.has_upsert)
    }
}
