//! The parts that the parsers of filters, expressions, updates and pipelines share.
//!
//! - [`context`]: the position in the input, for error messages; `limits`: the size of the input; [`table`]: operator tables
//! - `mode`: the settings of the database and the node; `semantics`: the language at each feature level
//! - [`numeric_id`]: numbers that are compared with `_id`

pub mod context;
pub(crate) mod limits;
pub(super) mod mode;
pub mod numeric_id;
pub(crate) mod semantics;
pub mod table;
