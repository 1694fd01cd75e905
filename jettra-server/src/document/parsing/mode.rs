//! The inputs of a query's parser that come from its database and from the configuration of its node.

use crate::document::model::ValueModel;

/// The notations of dates and numbers that conversions accept in strings.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Notations {
    /// Those of [`crate::feature::TEXT_CONVERSIONS`], such as `6/7/2024` and `+007`.
    Common,
    /// Those of release 0.3.0, for `StrictStringConversions`.
    ///
    /// `apply` never evaluates such a conversion. The node that runs the statement does, and proposes the resulting
    /// documents, so replicas agree whatever their configuration.
    Strict,
}

/// How a filter, projection, update or pipeline is parsed.
#[derive(Debug, Clone, Copy)]
pub struct ParseMode {
    /// The value model of the database.
    pub model: ValueModel,
    /// The notations that the node is configured to convert.
    pub notations: Notations,
}

/// The default configuration. Text from a client needs the mode of its node instead.
impl From<ValueModel> for ParseMode {
    fn from(model: ValueModel) -> ParseMode {
        ParseMode { model, notations: Notations::Common }
    }
}
