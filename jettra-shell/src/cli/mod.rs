//! Command-line arguments.

pub mod hide_password;

use std::path::PathBuf;
use std::sync::LazyLock;
use std::time::Duration;

use clap::{Parser, Subcommand, ValueEnum};
use jettra_client::wire::FEATURE_LEVEL;

use crate::bench::BenchOptions;
use crate::config::migration::MigrateOptions;
use crate::config::{Connections, DEFAULT_URL, Password, TlsFiles};
use crate::failure::Failure;
use crate::output::{Format, FormatName};
use crate::shell::{Settings, credentials};

/// What the program's end tells.
const EXIT_CODES: &str = "\
Exit codes (the first failure determines the code):
  0    success
  1    a command failed
  2    invalid arguments
  3    no node is reachable
  4    authentication failed or permission denied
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

    /// Same as the URL argument
    #[arg(long, value_name = "URL", env = "JETTRA_URL")]
    url: Option<String>,

    /// Run these commands, separated by ';', and exit; may be repeated
    #[arg(short, long, value_name = "COMMANDS")]
    pub command: Vec<String>,

    /// Run the commands in this file, after any -c commands, and exit; '-' reads standard input
    #[arg(long, value_name = "FILE")]
    pub file: Option<PathBuf>,

    /// Same as --file; same as --format if the value names a format and no such file exists
    #[arg(short = 'f', value_name = "FILE", conflicts_with = "file")]
    file_or_format: Option<PathBuf>,

    /// User to log in as
    #[arg(short, long, env = "JETTRA_USER")]
    user: Option<String>,

    #[command(flatten)]
    password: Password,

    #[command(flatten)]
    tls: TlsFiles,

    /// Use only the given URLs, and no address that the cluster advertises
    #[arg(long)]
    no_discovery: bool,

    /// Output format [default: pretty at the prompt; otherwise table, or ndjson for documents if the output is not a terminal]
    #[arg(long, value_enum, overrides_with = "format")]
    format: Option<FormatName>,

    /// Disable colours and history hints, like NO_COLOR
    #[arg(long)]
    no_color: bool,

    /// Print the elapsed time of each command
    #[arg(long)]
    timing: bool,

    /// Timeout of each command in seconds [default: 5; 30 for queries]
    #[arg(long, value_name = "SECONDS", value_parser = seconds)]
    timeout: Option<f64>,

    /// Continue a script after a command fails; the exit code still reports the failure
    #[arg(short, long)]
    pub keep_going: bool,

    /// A subcommand to run instead of shell commands
    #[command(subcommand)]
    pub task: Option<Task>,
}

/// What the program does beside running commands.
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
    /// Move the databases of a running MongoDB, or of another JettraDB cluster
    Migrate(Box<MigrateOptions>),
    /// Benchmark a cluster's write and read performance
    Bench(Box<BenchOptions>),
}

impl Cli {
    /// Resolves `-f`, which meant `--format` in the first release and `--file` in the second.
    #[must_use]
    pub fn with_short_f_resolved(mut self) -> Self {
        let Some(path) = self.file_or_format.take() else { return self };
        let is_file = path.metadata().is_ok_and(|found| !found.is_dir());
        match path.to_str().and_then(|name| FormatName::from_str(name, false).ok()) {
            Some(format) if !is_file => self.format = self.format.or(Some(format)),
            _ => self.file = Some(path),
        }
        self
    }

    /// Runs one command on a cluster.
    pub fn run(&mut self, url: String, command: String) {
        (self.url, self.command) = (Some(url), vec![command]);
    }

    /// How results and errors are printed.
    pub fn format(&self) -> Format {
        match &self.task {
            Some(Task::Bench(options)) => options.format,
            _ => self.format.map(FormatName::format).unwrap_or_default(),
        }
    }

    /// The node that was named, if one was.
    pub fn url(&self) -> Option<&str> {
        self.node.as_deref().or(self.url.as_deref())
    }

    /// What the shell begins with.
    ///
    /// # Errors
    /// If there is a user but no password, and no terminal to ask for it.
    pub fn settings(&self) -> Result<Settings, Failure> {
        let timeout = |default: f64| Duration::from_secs_f64(self.timeout.unwrap_or(default));
        let known = Connections::read()?;
        let named = known.find(self.url())?.cloned();
        let url = named.as_ref().map(|named| named.url.as_str()).or(self.url()).unwrap_or(DEFAULT_URL).to_owned();
        let named = named.unwrap_or_default();
        // The password there is that of the user there.
        let is_same = self.user.is_none() || self.user == named.user;
        let password = self.password.given()?.or(named.password.filter(|_| is_same));
        Ok(Settings {
            url,
            credentials: credentials(self.user.as_deref().or(named.user.as_deref()), password)?,
            tls: self.tls.clone().or(TlsFiles::new(named.cacert, named.cert, named.key)).read()?,
            allows_discovery: !self.no_discovery,
            discovery: named.discovery,
            timing: self.timing,
            format: self.format.map(FormatName::format),
            layout: self.format.and_then(FormatName::layout),
            has_colors: !self.no_color && std::env::var_os("NO_COLOR").is_none_or(|set| set.is_empty()),
            timeout: timeout(5.0),
            query_timeout: timeout(30.0),
        })
    }
}

fn seconds(text: &str) -> Result<f64, String> {
    match text.parse::<f64>() {
        Ok(seconds) if seconds > 0.0 && seconds <= 3600.0 => Ok(seconds),
        _ => Err("expected a number of seconds greater than 0 and at most 3600".into()),
    }
}
