//! The options that say which scripts run, and how.

use std::path::PathBuf;

use clap::{ArgMatches, Args, ValueEnum};

use crate::output::{self, FormatName};
use crate::parameters::Parameters;
use crate::script::Script;

/// The options for scripts.
#[derive(Debug, Args)]
#[command(next_help_heading = "Scripts")]
pub struct ScriptOptions {
    /// Run these commands, separated by ';', and exit; may be repeated
    #[arg(short, long, value_name = "COMMANDS")]
    pub command: Vec<String>,

    /// Run the commands in this file, after any -c commands unless --script is given; '-' reads standard input
    #[arg(long, value_name = "FILE")]
    file: Vec<PathBuf>,

    /// Same as --file; same as --format if the value names a format and no such file exists
    #[arg(short = 'f', value_name = "FILE")]
    file_or_format: Vec<PathBuf>,

    /// Print only results, run -c and -f in the given order, use strict SQL, and use the exit codes 5 to 8
    #[arg(short, long)]
    pub script: bool,

    /// Reject SQL that has any unconfirmed warning, such as a comparison of different types; later releases add checks
    #[arg(long, conflicts_with = "no_strict")]
    pub strict_all: bool,

    /// Run SQL that has warnings, also with --script and for writes at the prompt
    #[arg(long)]
    pub no_strict: bool,

    /// Fail if a command that deletes, drops, revokes or updates finds nothing; the exit code is 5 with --script
    #[arg(long)]
    pub must_find: bool,

    /// Define $NAME as a string; may be repeated
    #[arg(long, num_args = 2, value_names = ["NAME", "TEXT"], allow_hyphen_values = true)]
    arg: Vec<String>,

    /// Define $NAME as a JSON value; may be repeated
    #[arg(long, num_args = 2, value_names = ["NAME", "JSON"], allow_hyphen_values = true)]
    argjson: Vec<String>,

    /// Run all commands, in the given order, in one transaction that is retried after a conflict or a failover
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
    /// The format that a `-f` names. It meant `--format` in the first release and `--file` in the second.
    pub fn short_format(&self) -> Option<FormatName> {
        self.file_or_format.iter().rev().find_map(|value| as_format(value))
    }

    pub fn is_atomic(&self) -> bool {
        self.atomic || self.fenced
    }

    /// The scripts of `-c` and `-f`, in the order in which they run.
    pub fn scripts(&self, matches: &ArgMatches) -> Vec<Script> {
        // `jettra-shell import` has a command without an argument.
        let positions = |id: &str| matches.indices_of(id).into_iter().flatten().chain(std::iter::repeat(0));
        let argument = |(index, text): (usize, &String)| Script::Argument { number: index + 1, text: text.clone() };
        let commands = positions("command").zip(self.command.iter().enumerate().map(argument));

        let short_files =
            positions("file_or_format").zip(&self.file_or_format).filter(|(_, path)| as_format(path).is_none());
        let files = positions("file").zip(&self.file).chain(short_files).map(|(position, path)| {
            (position, if path.as_os_str() == "-" { Script::StandardInput } else { Script::File(path.clone()) })
        });

        let mut scripts: Vec<(usize, Script)> = commands.chain(files).collect();
        scripts.sort_by_key(|(position, _)| *position);
        let mut scripts: Vec<Script> = scripts.into_iter().map(|(_, script)| script).collect();

        let is_file = |script: &Script| !matches!(script, Script::Argument { .. });
        if !self.script && !self.is_atomic() && !scripts.is_sorted_by_key(is_file) {
            output::note("all -c commands run before the file; add --script to run them in the given order");
            scripts.sort_by_key(is_file);
        }
        scripts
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

fn as_format(value: &std::path::Path) -> Option<FormatName> {
    let format = FormatName::from_str(value.to_str()?, false).ok()?;
    let is_file = value.metadata().is_ok_and(|found| !found.is_dir());
    (!is_file).then_some(format)
}
