//! The parts that the parsers of filters, expressions, updates and pipelines share.
//!
//! - [`context`]: the position in the input, for error messages; `limits`: the size of the input; [`table`]: operator tables
//! - `semantics`: the language at each feature level
//! - [`numeric_id`]: numbers that are compared with `_id`

pub mod context;
pub(crate) mod limits;
pub mod numeric_id;
pub(crate) mod semantics;
pub mod table;
