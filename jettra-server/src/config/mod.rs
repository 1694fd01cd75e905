//! Node configuration: merges `config.json`, the environment and flags into a validated [`Config`].
//!
//! # Layout
//!
//! - `effective`: [`Config`], the result; `error`: [`ConfigError`]; `source`: where a value comes from
//! - `keys`: the table of all keys, each with its environment variable, flag, type and help text
//! - `removed`: the keys that stop the start because they no longer exist
//! - `values`: merges the layers, and records the source of each value for error messages
//! - `build`: validates the merged values and builds a [`Config`]
//! - `file`: finds and reads `config.json` and the environment
//! - `variables`: warnings about unknown environment variables
//! - `types`: [`NodeName`], [`NodeUrl`], [`Secret`]; `mongo_version`: [`MongoVersion`]
//!
//! Flags override the environment, which overrides the file, which overrides the defaults. [`Config::load`] reads the
//! file and the environment; [`Config::resolve`] takes them as arguments.

mod build;
mod effective;
mod error;
mod file;
mod keys;
mod memory;
mod mongo_version;
mod removed;
mod source;
#[cfg(test)]
mod tests;
mod timings;
mod types;
mod values;
mod variables;

pub use crate::storage::EngineKind;
pub use build::Loaded;
pub(crate) use build::{check_log_level, check_zone};
pub use effective::{Config, LogFormat};
pub use error::ConfigError;
pub use keys::{KEYS, Key, Kind};
pub use mongo_version::MongoVersion;
pub(crate) use removed::REMOVED_KEYS;
pub use source::Source;
pub use types::{NodeName, NodeUrl, PASSWORD_BYTES, Secret};
pub use values::{FileText, Flags};
