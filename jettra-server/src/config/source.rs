//! Where a configuration value comes from.

use std::fmt;
use std::path::PathBuf;

/// The source of a configuration value.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Source {
    /// The key was not set.
    Default,
    /// A `config.json`.
    File(PathBuf),
    /// An environment variable.
    Env(&'static str),
    /// An environment variable that does not belong to any key.
    Environment,
    /// A command-line flag, named without the dashes.
    Flag(&'static str),
}

impl fmt::Display for Source {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Source::Default => f.write_str("by default"),
            Source::File(path) => write!(f, "in {}", path.display()),
            Source::Env(name) => write!(f, "from {name}"),
            Source::Environment => f.write_str("in the environment"),
            Source::Flag(name) => write!(f, "from --{name}"),
        }
    }
}
