//! The reasons for which a configuration is rejected.

use std::path::PathBuf;

use super::source::Source;

/// An invalid configuration. It displays as one line that says how to fix the problem.
#[derive(Debug, thiserror::Error)]
pub enum ConfigError {
    /// The configuration file cannot be read.
    #[error("cannot read the configuration file {}: {error}: check the path and its permissions", .path.display())]
    Unreadable {
        /// The file.
        path: PathBuf,
        /// The system's reason.
        error: std::io::Error,
    },
    /// The file does not contain a JSON object.
    #[error("{} is not a valid configuration: {what}: it must be one JSON object such as {{\"Port\": 8080}}", .path.display())]
    Syntax {
        /// The file.
        path: PathBuf,
        /// The error of the decoder or the JSON parser; the latter includes the line and column.
        what: String,
    },
    /// A key has an invalid value.
    #[error("{key} is {value} ({origin}), but must be {expected}")]
    Value {
        /// The key's name in `config.json`.
        key: &'static str,
        /// The invalid value, which is masked if it is a secret.
        value: String,
        /// The source of the value.
        origin: Source,
        /// A description of the valid values, and possibly a fix.
        expected: String,
    },
    /// An unknown name is probably a misspelling of a secret's name. Ignoring it could leave the node unprotected.
    #[error(
        "{name:?} ({origin}) is unknown but resembles {meant}, without which this node would be unprotected: rename \
         it to {meant}, or remove it"
    )]
    Misspelt {
        /// The unknown key or environment variable.
        name: String,
        /// The source of the name.
        origin: Source,
        /// The name that was probably intended.
        meant: &'static str,
    },
    /// The file has an obsolete JettraDBVM key that cannot be ignored safely.
    #[error("{name:?} ({origin}) no longer configures a cluster: remove it and set {instead}")]
    Replaced {
        /// The obsolete key.
        name: String,
        /// The source of the key.
        origin: Source,
        /// The settings to use instead.
        instead: &'static str,
    },
    /// The process's environment is unusable: for example, the working directory is gone or a secret's file is unreadable.
    #[error("{0}")]
    Surroundings(String),
}
