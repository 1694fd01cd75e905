//! The options that say which scripts run, and how.

use std::path::PathBuf;

use clap::{ArgMatches, Args};

use crate::parameters::Parameters;
use crate::script::Script;

/// The options for scripts.
#[derive(Debug, Args)]
#[command(next_help_heading = "Scripts")]
pub struct ScriptOptions {
    /// Run these commands, separated by ';', and exit; may be repeated
    #[arg(short, long, value_name = "COMMANDS")]
    pub command: Vec<String>,

    /// Run the commands in this file, in the given order with those of -c; '-' reads standard input
    #[arg(short, long, value_name = "FILE")]
    file: Vec<PathBuf>,

    /// Read a terminal like a pipe: without a prompt, questions or paging
    #[arg(short, long)]
    pub script: bool,

    /// Check SQL against the stored data, which is the default
    #[arg(long, hide = true, conflicts_with = "no_strict")]
    pub strict_all: bool,

    /// Do not check SQL against the stored data; for generated SQL that cannot have a /* confirm */ comment
    #[arg(long)]
    pub no_strict: bool,

    /// Fail with exit code 5 if a command that deletes, drops, revokes or updates finds nothing
    #[arg(long)]
    pub must_find: bool,

    /// Define $NAME as a string; may be repeated
    #[arg(long, num_args = 2, value_names = ["NAME", "TEXT"], allow_hyphen_values = true)]
    arg: Vec<String>,

    /// Define $NAME as a JSON value; may be repeated
    #[arg(long, num_args = 2, value_names = ["NAME", "JSON"], allow_hyphen_values = true)]
    argjson: Vec<String>,

    /// Run all commands in one transaction that is retried after a conflict or a failover
    #[arg(long)]
    pub atomic: bool,

    /// Like --atomic, and commit only if the enclosing `jettra-shell lock` still holds its lock
    #[arg(long)]
    pub fenced: bool,

    /// Continue a script after a command fails; the exit code still reports the failure
    #[arg(short, long, conflicts_with_all = ["atomic", "fenced"])]
    pub keep_going: bool,
}

impl ScriptOptions {
    pub fn is_atomic(&self) -> bool {
        self.atomic || self.fenced
    }

    /// The scripts of `-c` and `-f`, in the order in which they run.
    pub fn scripts(&self, matches: &ArgMatches) -> Vec<Script> {
        // `jettra-shell import` has a command without an argument.
        let positions = |id: &str| matches.indices_of(id).into_iter().flatten().chain(std::iter::repeat(0));
        let argument = |(index, text): (usize, &String)| Script::Argument { number: index + 1, text: text.clone() };
        let commands = positions("command").zip(self.command.iter().enumerate().map(argument));

        let files = positions("file").zip(&self.file).map(|(position, path)| {
            (position, if path.as_os_str() == "-" { Script::StandardInput } else { Script::File(path.clone()) })
        });

        let mut scripts: Vec<(usize, Script)> = commands.chain(files).collect();
        scripts.sort_by_key(|(position, _)| *position);
        scripts.into_iter().map(|(_, script)| script).collect()
    }

    /// The values of `--arg` and `--argjson`.
    ///
    /// # Errors
    /// If a name or a JSON value is invalid.
    pub fn parameters(&self) -> Result<Parameters, String> {
        let mut parameters = Parameters::default();
        for [name, text] in self.arg.as_chunks().0 {
            parameters.add_text(name, text)?;
        }
        for [name, json] in self.argjson.as_chunks().0 {
            parameters.add_json(name, json)?;
        }
        Ok(parameters)
    }
}
