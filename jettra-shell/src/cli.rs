//! The command line.

use std::io::{BufRead, BufReader};
use std::path::PathBuf;
use std::sync::LazyLock;
use std::time::Duration;

use clap::{Args, Parser, Subcommand, ValueEnum};
use jettra_client::Tls;
use jettra_client::wire::FEATURE_LEVEL;

use crate::bench::BenchOptions;
use crate::connections::Connections;
use crate::failure::Failure;
use crate::report::Format;
use crate::shell::{Settings, credentials};

/// What the program's end tells.
const EXIT_CODES: &str = "Exit codes: 0 all done, 1 a command failed, 2 wrong arguments, 3 no node can be reached, 4 not allowed \
    (the first one counts), 141 nobody reads the output";

/// Where a node is when nothing else is said.
pub const DEFAULT_URL: &str = "http://localhost:8080";

static VERSION: LazyLock<String> =
    LazyLock::new(|| format!("{} (feature level {FEATURE_LEVEL})", env!("CARGO_PKG_VERSION")));

/// The shell of JettraDB.
///
/// Without -c and -f it reads commands from the terminal, or from its input if that is no terminal.
/// Commands are separated by ';' or by lines; `help` lists them.
#[derive(Debug, Parser)]
#[command(name = "jettra-shell", version = VERSION.as_str(), args_conflicts_with_subcommands = true, after_help = EXIT_CODES)]
pub struct Cli {
    /// A node to connect to, several separated by ',', or a name in config.toml [default: http://localhost:8080]
    #[arg(value_name = "URL")]
    node: Option<String>,

    /// The same
    #[arg(long, value_name = "URL", env = "JETTRA_URL")]
    url: Option<String>,

    /// Run these commands, separated by ';', and exit; may be given several times
    #[arg(short, long, value_name = "COMMANDS")]
    pub command: Vec<String>,

    /// Run the commands in this file, behind those of -c, and exit; '-' is the input
    #[arg(long, value_name = "FILE")]
    pub file: Option<PathBuf>,

    /// The same as --file; with the name of a format that is not also a file, the same as --format
    #[arg(short = 'f', value_name = "FILE", conflicts_with = "file")]
    file_or_format: Option<PathBuf>,

    /// The user to connect as
    #[arg(short, long, env = "JETTRA_USER")]
    user: Option<String>,

    #[command(flatten)]
    password: Password,

    #[command(flatten)]
    tls: TlsFiles,

    /// How to print results [default: table; where the output is no terminal, documents as ndjson]
    #[arg(long, value_enum, overrides_with = "format")]
    format: Option<Format>,

    /// Leave colours and hints away at the terminal, as NO_COLOR does
    #[arg(long)]
    no_color: bool,

    /// Tell how long each command took
    #[arg(long)]
    timing: bool,

    /// How long one command may wait for the cluster, in seconds [default: 5, and 30 for a query]
    #[arg(long, value_name = "SECONDS", value_parser = seconds)]
    timeout: Option<f64>,

    /// With -c, -f or piped input: go on after a command that failed (the exit code tells it all the same)
    #[arg(short, long)]
    pub keep_going: bool,

    /// Something else than commands
    #[command(subcommand)]
    pub task: Option<Task>,
}

/// Whom to believe by https, and what to show.
#[derive(Debug, Clone, Default, Args)]
pub struct TlsFiles {
    /// A PEM file: the authority of the cluster's certificates, where that is none of the system's
    #[arg(long, value_name = "FILE", env = "JETTRA_CACERT")]
    cacert: Option<PathBuf>,

    /// A PEM file: the certificate to show where nodes ask for one
    #[arg(long, value_name = "FILE", env = "JETTRA_CERT", requires = "key")]
    cert: Option<PathBuf>,

    /// A PEM file: its key
    #[arg(long, value_name = "FILE", env = "JETTRA_KEY", requires = "cert")]
    key: Option<PathBuf>,
}

impl TlsFiles {
    /// These files.
    pub fn new(cacert: Option<PathBuf>, cert: Option<PathBuf>, key: Option<PathBuf>) -> TlsFiles {
        TlsFiles { cacert, cert, key }
    }

    /// These, and `others` where there are none.
    fn or(self, others: TlsFiles) -> TlsFiles {
        let (cert, key) = if self.cert.is_some() { (self.cert, self.key) } else { (others.cert, others.key) };
        TlsFiles { cacert: self.cacert.or(others.cacert), cert, key }
    }

    /// What the files hold.
    ///
    /// # Errors
    /// If one cannot be read, or holds something else.
    pub fn read(&self) -> Result<Tls, Failure> {
        let wrong = |file: &PathBuf, why: String| Failure::Said(format!("{} cannot be used: {why}", file.display()));
        let content = |file: &PathBuf| std::fs::read(file).map_err(|error| wrong(file, error.to_string()));
        let mut tls = Tls::default();
        if let Some(file) = &self.cacert {
            tls = tls.authority(&content(file)?).map_err(|error| wrong(file, error.to_string()))?;
        }
        if let (Some(cert), Some(key)) = (&self.cert, &self.key) {
            tls = tls.identity(&content(cert)?, &content(key)?).map_err(|error| wrong(cert, error.to_string()))?;
        }
        Ok(tls)
    }
}

/// Where the user's password comes from.
#[derive(Debug, Clone, Args)]
pub struct Password {
    /// The user's password; better by --password-file or JETTRA_PASSWORD, or asked for at a terminal if none is given
    #[arg(short, long, env = "JETTRA_PASSWORD", hide_env_values = true)]
    password: Option<String>,

    /// A file whose first line is the user's password; '-' is the first line of the input
    #[arg(long, value_name = "FILE")]
    password_file: Option<PathBuf>,
}

impl Password {
    /// The password, if one was given. A file counts before the environment.
    ///
    /// # Errors
    /// If the file cannot be read, or has no line.
    pub fn given(&self) -> Result<Option<String>, Failure> {
        let Some(file) = &self.password_file else { return Ok(self.password.clone()) };
        let wrong = |why: String| Failure::Said(format!("the password cannot be read from {}: {why}", file.display()));
        let line = if file.as_os_str() == "-" {
            first_line(std::io::stdin().lock())
        } else {
            std::fs::File::open(file).and_then(|file| first_line(BufReader::new(file)))
        };
        let line = line.map_err(|error| wrong(error.to_string()))?;
        let password = line.trim_start_matches('\u{feff}').trim_end_matches(['\r', '\n']);
        if password.is_empty() {
            return Err(wrong("its first line is empty".into()));
        }
        Ok(Some(password.to_owned()))
    }
}

/// The first line of an input, no longer than a password may be.
fn first_line(input: impl BufRead) -> std::io::Result<String> {
    const LONGEST: u64 = 4096;
    let mut line = String::new();
    input.take(LONGEST).read_line(&mut line)?;
    Ok(line)
}

/// What the program does beside running commands.
#[derive(Debug, Subcommand)]
pub enum Task {
    /// Print the completions of a shell, to be read by it
    Completions {
        /// Which one
        shell: clap_complete::Shell,
    },
    /// Print the manual page
    Man,
    /// Print a config.toml to begin with, for ~/.config/jettra
    Config,
    /// Copy the databases of another server, such as one of JettraDBVM
    Import {
        /// Where it is
        #[arg(long, value_name = "URL")]
        from_url: String,
        /// The cluster that takes them
        #[arg(long, value_name = "URL", env = "JETTRA_URL", default_value = DEFAULT_URL)]
        url: String,
        /// One database of it
        database: Option<String>,
    },
    /// Measure writes and reads of a cluster under load
    Bench(Box<BenchOptions>),
}

impl Cli {
    /// Resolves `-f`, which meant `--format` in the first release and `--file` in the second.
    #[must_use]
    pub fn with_short_f_resolved(mut self) -> Self {
        let Some(path) = self.file_or_format.take() else { return self };
        let is_file = path.metadata().is_ok_and(|found| !found.is_dir());
        match path.to_str().and_then(|name| Format::from_str(name, false).ok()) {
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
            _ => self.format.unwrap_or_default(),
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
            timing: self.timing,
            format: self.format,
            has_colors: !self.no_color && std::env::var_os("NO_COLOR").is_none_or(|set| set.is_empty()),
            timeout: timeout(5.0),
            query_timeout: timeout(30.0),
        })
    }
}

fn seconds(text: &str) -> Result<f64, String> {
    match text.parse::<f64>() {
        Ok(seconds) if seconds > 0.0 && seconds <= 3600.0 => Ok(seconds),
        _ => Err("give a number of seconds above 0 and up to 3600".into()),
    }
}
