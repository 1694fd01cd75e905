//! The options of `jettra-shell migrate`. Every build parses them, so that its help is the same.

use clap::Args;

use super::secrets;
use crate::failure::Failure;

/// Holds the connection string of the source.
pub const SOURCE_VARIABLE: &str = "JETTRA_MIGRATE_SOURCE";
/// Holds the connection string of the target.
pub const TARGET_VARIABLE: &str = "JETTRA_MIGRATE_TARGET";

// The parser does not require the connection strings, so that a build without the feature can say so first.
#[derive(Debug, Args)]
#[command(override_usage = "jettra-shell migrate <SOURCE> --to <TARGET> [OPTIONS]")]
#[cfg_attr(not(feature = "migrate"), allow(dead_code))]
pub struct MigrateOptions {
    /// Connection string of MongoDB, or of another JettraDB cluster; a missing password is prompted for
    #[arg(value_name = "SOURCE", env = SOURCE_VARIABLE, hide_env_values = true)]
    pub source: Option<String>,

    /// Connection string of the target's MongoDB port, with an administrator
    #[arg(long, value_name = "TARGET", env = TARGET_VARIABLE, hide_env_values = true)]
    pub to: Option<String>,

    /// Move only this database; may be repeated [default: the database in SOURCE, or all]
    #[arg(long = "db", value_name = "NAME")]
    pub databases: Vec<String>,

    /// Leave out a database or a collection; may be repeated
    #[arg(long, value_name = "DB[.COLLECTION]")]
    pub exclude: Vec<String>,

    /// Leave out an index; may be repeated
    #[arg(long, value_name = "DB.COLLECTION.INDEX")]
    pub exclude_index: Vec<String>,

    /// Keep MongoDB's insertion order as the default order of results [default: ask at a terminal]
    #[arg(long, value_name = "BOOL", num_args = 0..=1, require_equals = true, default_missing_value = "true")]
    pub insertion_order: Option<bool>,

    /// Only list everything that cannot move; writes nothing
    #[arg(long)]
    pub check: bool,

    /// Only compare both sides, which must be idle; writes nothing
    #[arg(long, conflicts_with_all = ["check", "repair", "restart", "overwrite", "cutover", "cutover_command"])]
    pub verify: bool,

    /// Finish without asking, because the writers are already stopped
    #[arg(long, conflicts_with = "cutover_command")]
    pub cutover: bool,

    /// Instead of asking, run this shell command to stop the writers, and finish when it succeeds
    #[arg(long, value_name = "COMMAND")]
    pub cutover_command: Option<String>,

    /// Start the cutover only when the target is at most this far behind
    #[arg(long, value_name = "SECONDS", default_value_t = 3, value_parser = clap::value_parser!(u64).range(1..))]
    pub max_lag: u64,

    /// Replace collections that already exist in the target
    #[arg(long)]
    pub overwrite: bool,

    /// Copy differing documents again instead of failing
    #[arg(long)]
    pub repair: bool,

    /// Discard the copy of an interrupted migration instead of resuming it
    #[arg(long)]
    pub restart: bool,
}

impl MigrateOptions {
    /// Reads each missing connection string from the file that its `_FILE` variable names.
    ///
    /// # Errors
    /// If such a file cannot be read, or is empty.
    #[cfg_attr(not(feature = "migrate"), allow(dead_code))]
    pub fn with_secret_files(mut self) -> Result<Self, Failure> {
        self.source = secrets::or_from_file(self.source, SOURCE_VARIABLE)?;
        self.to = secrets::or_from_file(self.to, TARGET_VARIABLE)?;
        Ok(self)
    }
}
