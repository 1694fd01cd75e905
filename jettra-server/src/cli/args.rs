//! The command line: `jettra-server [flags]` runs a node, and subcommands run the demo and the offline tools.

use std::path::PathBuf;
use std::sync::LazyLock;

use clap::builder::PossibleValuesParser;
use clap::{Arg, ArgMatches, Args, Command, FromArgMatches, Parser, Subcommand};

use crate::cli::import_legacy::ImportArgs;
use crate::config::{Flags, KEYS, Key, Kind, REMOVED_KEYS};
use crate::offline::recover::backup::{BackupTask, RestoreArgs};
use crate::offline::recover::{CloneArgs, RecoverArgs};
use crate::offline::repair::RepairArgs;
use crate::offline::replay::worker::{self, WorkerArgs};
use crate::offline::salvage::SalvageArgs;
use crate::tls::certs::CertsArgs;

static VERSION: LazyLock<String> =
    LazyLock::new(|| format!("{} (feature level {})", env!("CARGO_PKG_VERSION"), crate::feature::supported()));

/// A JettraDB node: a replicated JSON document database.
#[derive(Debug, Parser)]
#[command(name = "jettra-server", version = VERSION.as_str(), args_conflicts_with_subcommands = true)]
pub struct Cli {
    /// The subcommand; the default is `run`.
    #[command(subcommand)]
    pub task: Option<Task>,
    #[command(flatten)]
    run: RunArgs,
}

impl Cli {
    /// Returns the subcommand, which defaults to `run`.
    pub fn into_task(self) -> Task {
        self.task.unwrap_or(Task::Run(self.run))
    }
}

/// The subcommands.
#[derive(Debug, Subcommand)]
pub enum Task {
    /// Run a node (the default)
    Run(RunArgs),
    /// Start a local cluster for evaluation; Ctrl-C stops it
    Demo(DemoArgs),
    /// Check the data directory of a stopped node and repair it where that is safe
    Repair(RepairArgs),
    /// Copy what is readable in corrupt data directories to a new one, and list what is lost
    Salvage(SalvageArgs),
    /// Verify, inspect or remove backups, or create a key for the users in backups
    #[command(subcommand)]
    Backup(BackupTask),
    /// Create a new single-node cluster from a backup
    Restore(RestoreArgs),
    /// Import JettraDBVM data into a running cluster or an empty data directory
    #[command(name = "import-jettradbvm")]
    ImportOld(ImportArgs),
    /// Create TLS certificates for nodes, and a certificate authority (CA) that signs them
    Certs(CertsArgs),
    /// Print a shell completion script
    Completions {
        /// The shell to generate the script for
        shell: clap_complete::Shell,
    },
    /// Print the manual page
    Man,
    /// Recover a cluster that has permanently lost its majority, or whose nodes all die on one log entry
    Recover(RecoverArgs),
    /// Turn a copy of a data directory into an independent single-node cluster without a backup schedule
    Clone(CloneArgs),
    /// Apply a log for recover, clone or salvage
    #[command(name = worker::COMMAND, hide = true)]
    ReplayWorker(WorkerArgs),
}

/// The arguments of `run`.
#[derive(Debug, Args)]
pub struct RunArgs {
    /// The configuration file [default: config.json in the working directory, then in the data directory]
    #[arg(long, value_name = "PATH")]
    pub config: Option<PathBuf>,
    /// The configuration file (same as --config)
    #[arg(value_name = "CONFIG", value_parser = path_of_a_file, conflicts_with = "config")]
    pub config_file: Option<PathBuf>,
    /// Create an empty database even if the data directory contains JettraDBVM data
    #[arg(long)]
    pub new: bool,
    /// Print the effective configuration as JSON, secrets masked, and exit
    #[arg(long)]
    pub print_config: bool,
    /// Stop when standard input ends, so that a node does not outlive the program that started it
    #[arg(long, hide = true)]
    pub exit_with_stdin: bool,
    /// The keys of `config.json` as flags.
    #[command(flatten)]
    pub flags: Flags,
}

/// The arguments of `demo`.
#[derive(Debug, Clone, Args)]
pub struct DemoArgs {
    /// Number of nodes
    #[arg(long, default_value_t = 3, value_parser = clap::value_parser!(u16).range(1..=9))]
    pub nodes: u16,
    /// Directory for data, configuration and logs [default: a temporary directory, removed on exit]
    #[arg(long)]
    pub dir: Option<PathBuf>,
    /// Port of the first node; the other nodes use the following ports
    #[arg(long, default_value_t = 8080, value_parser = clap::value_parser!(u16).range(1..=65_500))]
    pub port: u16,
    /// MongoDB port of the first node; the other nodes use the following ports [default: 27017 with the default --port if it
    /// is free, otherwise any free port]
    #[arg(long, value_name = "PORT", value_parser = clap::value_parser!(u16).range(1..=65_500))]
    pub mongo_port: Option<u16>,
    /// Use TLS with the certificate in this directory, such as certs/localhost (from: jettra-server certs localhost)
    #[arg(long, value_name = "DIR")]
    pub tls: Option<PathBuf>,
}

/// Accepts only text that looks like a path, so that a mistyped subcommand is not taken for a file.
fn path_of_a_file(text: &str) -> Result<PathBuf, String> {
    if text.contains(['/', '\\', '.']) {
        return Ok(PathBuf::from(text));
    }
    Err(format!("expected a command (see --help) or the path of a configuration file, such as ./{text} or {text}.json"))
}

/// Generates a flag for each key in [`KEYS`] that has one. The flags of removed keys are hidden, and are parsed only so that
/// their error can name the remedy.
impl Args for Flags {
    fn augment_args(command: Command) -> Command {
        let current = KEYS.iter().filter_map(|key| argument(key));
        let removed = REMOVED_KEYS.iter().filter_map(|key| argument(key)).map(|arg| arg.hide(true));
        current.chain(removed).fold(command, Command::arg)
    }

    fn augment_args_for_update(command: Command) -> Command {
        Self::augment_args(command)
    }
}

impl FromArgMatches for Flags {
    fn from_arg_matches(matches: &ArgMatches) -> Result<Self, clap::Error> {
        let mut flags = Flags::default();
        flags.update_from_arg_matches(matches)?;
        Ok(flags)
    }

    fn update_from_arg_matches(&mut self, matches: &ArgMatches) -> Result<(), clap::Error> {
        for key in KEYS.iter().chain(REMOVED_KEYS).filter(|key| key.flag.is_some()) {
            if let Some(text) = matches.get_one::<String>(key.name) {
                self.set(key, text);
            }
        }
        Ok(())
    }
}

fn argument(key: &'static Key) -> Option<Arg> {
    let arg = Arg::new(key.name).long(key.flag?).help(key.help).help_heading("Configuration");
    Some(match key.kind {
        Kind::Switch => arg
            .value_parser(PossibleValuesParser::new(["true", "false"]))
            .num_args(0..=1)
            .require_equals(true)
            .default_missing_value("true")
            .hide_possible_values(true)
            .value_name("true|false"),
        Kind::Number(_) => arg.value_name("NUMBER"),
        Kind::List => arg.value_name("A,B,…"),
        Kind::Text | Kind::Secret => arg.value_name("TEXT"),
    })
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use clap::CommandFactory;

    use super::*;
    use crate::config::Config;

    fn config(line: &[&str]) -> Config {
        let cli = Cli::try_parse_from([&["jettra-server"], line].concat()).unwrap();
        let Task::Run(run) = cli.into_task() else { panic!("not a run") };
        Config::resolve(None, &BTreeMap::new(), &run.flags).unwrap().config
    }

    #[test]
    fn the_definition_is_consistent() {
        Cli::command().debug_assert();
    }

    #[test]
    fn run_is_the_default_and_takes_the_same_flags_by_name() {
        for line in [&["--port", "9000", "--distributed"][..], &["run", "--port=9000", "--distributed=true"]] {
            let config = config(line);
            assert!(config.port == 9000 && config.distributed, "{line:?}");
        }
        assert!(!config(&["--distributed=false"]).distributed);
    }

    #[test]
    fn a_path_alone_is_the_configuration() {
        let run = |line: &[&str]| match Cli::try_parse_from([&["jettra-server"], line].concat())?.into_task() {
            Task::Run(run) => Ok::<_, clap::Error>(run),
            other => panic!("{other:?} is not a run"),
        };
        assert_eq!(run(&["data1/config.json"]).unwrap().config_file, Some("data1/config.json".into()));
        assert_eq!(run(&["run", "./c", "--port", "1"]).unwrap().config_file, Some("./c".into()));
        let wrong = |line: &[&str]| run(line).map(|_: RunArgs| ()).unwrap_err().to_string();
        assert!(wrong(&["demmo"]).contains("expected a command"), "{}", wrong(&["demmo"]));
        assert!(wrong(&["a.json", "--config", "b.json"]).contains("cannot be used with"));
    }

    #[test]
    fn lists_are_separated_by_commas() {
        assert_eq!(config(&["--peers", "http://a:1, http://b:2"]).peers.len(), 2);
    }

    #[test]
    fn secrets_are_no_flags() {
        assert!(Cli::try_parse_from(["jettra-server", "--admin-password", "x"]).is_err());
        assert!(!Cli::command().render_long_help().to_string().contains("password"));
    }

    #[test]
    fn a_demo_has_three_nodes_from_8080_on() {
        let cli = Cli::try_parse_from(["jettra-server", "demo"]).unwrap();
        let Task::Demo(demo) = cli.into_task() else { panic!("not a demo") };
        assert_eq!((demo.nodes, demo.port, demo.dir), (3, 8080, None));
    }
}
