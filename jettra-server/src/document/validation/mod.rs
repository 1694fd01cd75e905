//! The conditions that stored documents must meet.
//!
//! - [`rule`]: the validation rules of a database; [`schema`]: their JSON Schemas
//! - [`validator`]: the validator of a collection; `json_schema`: its operator `$jsonSchema`

pub(super) mod json_schema;
pub mod rule;
pub mod schema;
pub mod validator;
