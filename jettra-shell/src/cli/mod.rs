//! Command-line arguments.

pub mod hide_password;
mod scripts;

use std::ffi::OsString;
use std::sync::LazyLock;
use std::time::Duration;

use clap::error::ErrorKind;
use clap::{ArgMatches, CommandFactory, Parser, Subcommand};
use jettra_client::wire::FEATURE_LEVEL;

use scripts::ScriptOptions;

use crate::bench::BenchOptions;
use crate::commands::checked_name;
use crate::config::migration::MigrateOptions;
use crate::config::{ConnectionOptions, Connections, DEFAULT_URL, TlsFiles};
use crate::failure::Failure;
use crate::lock::LockOptions;
use crate::output::{Format, FormatName};
use crate::shell::{Settings, credentials};

/// The description of the exit codes in `--help`.
const EXIT_CODES: &str = "\
Exit codes (the first failure determines the code):
  0    success
  1    a command failed
  2    invalid arguments
  3    no node is reachable
  4    authentication failed or permission denied
  5    not found
  6    conflict, duplicate key or lost lock
  7    not applied because of a temporary failure
  8    a write may or may not have been applied
  130  interrupted by Ctrl-C; 143 by SIGTERM
  141  the output pipe was closed";

static VERSION: LazyLock<String> =
    LazyLock::new(|| format!("{} (feature level {FEATURE_LEVEL})", env!("CARGO_PKG_VERSION")));

/// The JettraDB command-line shell.
///
/// Without -c or -f, the shell reads commands from the terminal or from standard input. Commands are separated by
/// ';' or line breaks. Type `help` to list them.
#[derive(Debug, Parser)]
#[command(name = "jettra-shell", version = VERSION.as_str(), args_conflicts_with_subcommands = true, after_help = EXIT_CODES)]
pub struct Cli {
    /// Node URL, comma-separated list of URLs, or connection name from config.toml [default: http://localhost:8080]
    #[arg(value_name = "URL")]
    node: Option<String>,

    #[command(flatten)]
    connection: ConnectionOptions,

    /// Database to use, as with the command `use`
    #[arg(long, value_name = "NAME", value_parser = database)]
    pub db: Option<String>,

    /// Output format [default: pretty at the prompt; otherwise table at a terminal, and ndjson in a pipe or file]
    #[arg(long, value_enum, overrides_with = "format")]
    format: Option<FormatName>,

    /// Disable colours and history hints, like NO_COLOR
    #[arg(long)]
    no_color: bool,

    /// Print the elapsed time of each command
    #[arg(long)]
    timing: bool,

    #[command(flatten)]
    pub scripts: ScriptOptions,

    /// A subcommand to run instead of shell commands
    #[command(subcommand)]
    pub task: Option<Task>,
}

/// The subcommands, which run instead of shell commands.
#[derive(Debug, Subcommand)]
pub enum Task {
    /// Print a completion script for bash, zsh or another shell
    Completions {
        /// Shell to generate the script for
        shell: clap_complete::Shell,
    },
    /// Print the manual page
    Man,
    /// Print an example config.toml for ~/.config/jettra
    Config,
    /// Copy the databases of another JettraDB or JettraDBVM server
    Import {
        /// URL of the source server
        #[arg(long, value_name = "URL")]
        from_url: String,
        /// URL of the destination cluster
        #[arg(long, value_name = "URL", env = "JETTRA_URL", default_value = DEFAULT_URL)]
        url: String,
        /// Copy only this database
        database: Option<String>,
    },
    /// Run a program while holding a lock that all clients of the cluster share
    Lock(Box<LockOptions>),
    /// Move the databases of a running MongoDB, or of another JettraDB cluster
    Migrate(Box<MigrateOptions>),
    /// Benchmark a cluster's write and read performance
    Bench(Box<BenchOptions>),
}

impl Cli {
    /// Sets the arguments to run one command on the cluster at `url`.
    pub fn run(&mut self, url: String, command: String) {
        self.connection.url = Some(url);
        self.scripts.command = vec![command];
    }

    /// The output format of results and errors.
    pub fn format(&self) -> Format {
        match &self.task {
            Some(Task::Bench(options)) => options.format,
            _ => self.format.map(FormatName::format).unwrap_or_default(),
        }
    }

    /// The URL or connection name from the arguments, if any.
    pub fn url(&self) -> Option<&str> {
        self.node.as_deref().or(self.connection.url.as_deref())
    }

    /// The shell's initial settings.
    pub fn settings(&self) -> Result<Settings, Failure> {
        Ok(Settings {
            timing: self.timing,
            format: self.format.map(FormatName::format),
            layout: self.format.and_then(FormatName::layout),
            is_strict: self.scripts.strict_all || !self.scripts.no_strict,
            must_find: self.scripts.must_find,
            has_colors: !self.no_color && std::env::var_os("NO_COLOR").is_none_or(|set| set.is_empty()),
            ..settings(&self.connection, self.url())?
        })
    }
}

/// The settings of a connection to `url`, with the default presentation.
///
/// # Errors
/// If a file cannot be read, or if there is a user but no password, and no terminal to ask for it.
pub fn settings(options: &ConnectionOptions, url: Option<&str>) -> Result<Settings, Failure> {
    let timeout = |default: f64| Duration::from_secs_f64(options.timeout.unwrap_or(default));
    let known = Connections::read()?;
    let named = known.find(url)?.cloned();
    let url = named.as_ref().map(|named| named.url.as_str()).or(url).unwrap_or(DEFAULT_URL).to_owned();
    let named = named.unwrap_or_default();

    // The connection's password belongs to its own user.
    let is_same_user = options.user.is_none() || options.user == named.user;
    let password = options.password.given()?.or(named.password.filter(|_| is_same_user));
    Ok(Settings {
        url,
        credentials: credentials(options.user.as_deref().or(named.user.as_deref()), password)?,
        tls: options.tls.clone().or(TlsFiles::new(named.cacert, named.cert, named.key)).read()?,
        allows_discovery: !options.no_discovery,
        discovery: named.discovery,
        timing: false,
        format: None,
        layout: None,
        is_strict: true,
        must_find: false,
        has_colors: false,
        timeout: timeout(5.0),
        query_timeout: timeout(30.0),
    })
}

/// Parses the arguments of this process.
///
/// # Errors
/// The help, the version, or a description of the invalid argument.
pub fn matches() -> Result<ArgMatches, clap::Error> {
    let mut arguments: Vec<OsString> = std::env::args_os().collect();
    let error = match Cli::command().try_get_matches_from(&arguments) {
        Err(error) if error.use_stderr() => error,
        other => return other,
    };

    let Some(position) = arguments.iter().position(|argument| argument == "lock") else { return Err(error) };
    if position > 1 && arguments[position..].iter().any(|argument| argument == "--") {
        let message = "lock must be the first argument: jettra-shell lock [--url URL] [OPTIONS] NAME -- COMMAND";
        return Err(Cli::command().error(ErrorKind::InvalidSubcommand, message));
    }

    // Before the subcommand existed, `lock` could be the name of a connection or a host.
    let is_connection = || Connections::read().is_ok_and(|known| matches!(known.find(Some("lock")), Ok(Some(_))));
    if position == 1 && (arguments.len() > 2 || is_connection()) {
        arguments[1] = "--url=lock".into();
        let matches = Cli::command().try_get_matches_from(&arguments).ok();
        let has_script = |matches: &ArgMatches| ["command", "file"].iter().any(|id| matches.contains_id(id));
        if let Some(matches) =
            matches.filter(|matches| !matches.contains_id("node") && (has_script(matches) || is_connection()))
        {
            return Ok(matches);
        }
    }
    Err(error)
}

fn database(name: &str) -> Result<String, String> {
    checked_name(name).map(str::to_owned).map_err(|failure| failure.to_string())
}
