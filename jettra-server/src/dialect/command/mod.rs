//! The parser of MongoDB's commands, which drivers and mongosh text share.
//!
//! - `arguments`: the named arguments of a command, whether they arrived as BSON or as text
//! - `parser`: the arguments of several commands, such as `let` and `sort`; `hint`: the argument `hint`
//! - `reads`, `writes`, `index`: the commands

mod arguments;
mod hint;
mod index;
mod parser;
mod reads;
mod writes;

pub use self::arguments::{Argument, Arguments, NOT_SUPPORTED, Usage, missing, unsupported};
pub use self::hint::{Hint, Indexes, named_index};
pub use self::index::{INDEX_OPTIONS, parse_index};
pub use self::parser::{Parser, collation, time_limit};
pub use self::reads::{is_joined_report, parse_aggregate, parse_count, parse_distinct, parse_find, pipeline_json};
pub use self::writes::{
    bypasses_validation, is_ordered, parse_delete, parse_find_and_modify, parse_update, returning_document,
};
