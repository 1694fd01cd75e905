//! The assignments of `SET` that the binder keeps for the check.

use super::origin::alternatives;
use super::time_text::is_time_text;
use crate::dialect::data_type::DataType;
use crate::dialect::scalar::{Function, Scalar};
use crate::document::ValueModel;
use crate::document::path::Path;

/// An assignment of `SET` that may have something to check.
#[derive(Debug)]
pub(in crate::dialect) struct Assignment {
    pub(super) path: Path,
    pub(super) value: Scalar,
    /// Whether the value may be text that spells a time, in a `bson` database.
    pub(super) is_time_text: bool,
}

impl Assignment {
    /// `None` if there is nothing to check.
    pub fn new(path: &Path, value: &Scalar, data_type: &DataType, model: ValueModel) -> Option<Assignment> {
        // A default for a missing value replaces no date.
        let is_default =
            matches!(value, Scalar::Call(Function::Named(entry), _) if matches!(entry.name, "COALESCE" | "IFNULL"));
        let spells_time =
            || !is_default && alternatives(value).iter().filter_map(|one| one.constant(model)).any(is_time_text);
        let is_time_text = model.is_bson() && (*data_type == DataType::TimeText || spells_time());

        // Plain arithmetic such as `n + 1` is the most frequent value, and fails by itself for a wrong type.
        let may_be_checked = |part: &Scalar| match part {
            Scalar::Field { path, .. } => path.names().len() > 1,
            Scalar::Literal(_) | Scalar::Call(Function::Arithmetic(_), _) => false,
            _ => true,
        };

        (is_time_text || (value.reads_row() && value.has(&may_be_checked))).then(|| Assignment {
            path: path.clone(),
            value: value.clone(),
            is_time_text,
        })
    }
}
