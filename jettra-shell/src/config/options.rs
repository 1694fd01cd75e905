//! The connection options that the shell and its subcommands share.

use std::path::PathBuf;

use clap::Args;
use jettra_client::Tls;
use jettra_client::tls::certificates;

use super::secrets::{self, PASSWORD_VARIABLE};
use crate::failure::Failure;

/// The URL to connect to if none is given.
pub const DEFAULT_URL: &str = "http://localhost:8080";

/// The cluster, and how to connect to it.
#[derive(Debug, Args)]
pub struct ConnectionOptions {
    /// Node URL, comma-separated list of URLs, or connection name
    #[arg(long, value_name = "URL", env = "JETTRA_URL")]
    pub url: Option<String>,

    /// User to log in as
    #[arg(short, long, env = "JETTRA_USER")]
    pub user: Option<String>,

    #[command(flatten)]
    pub password: Password,

    #[command(flatten)]
    pub tls: TlsFiles,

    /// Use only the given URLs, and no address that the cluster advertises
    #[arg(long)]
    pub no_discovery: bool,

    /// Timeout of each command in seconds [default: 5; 30 for queries]
    #[arg(long, value_name = "SECONDS", value_parser = seconds)]
    pub timeout: Option<f64>,
}

fn seconds(text: &str) -> Result<f64, String> {
    match text.parse::<f64>() {
        Ok(seconds) if seconds > 0.0 && seconds <= 3600.0 => Ok(seconds),
        _ => Err("expected a number of seconds greater than 0 and at most 3600".into()),
    }
}

/// The trusted CA and the client certificate for `https` URLs.
#[derive(Debug, Clone, Default, Args)]
pub struct TlsFiles {
    /// CA certificate (PEM) that signed the nodes' certificates, if the system does not trust it
    #[arg(long, value_name = "FILE", env = "JETTRA_CACERT")]
    cacert: Option<PathBuf>,

    /// Client certificate (PEM) for mutual TLS
    #[arg(long, value_name = "FILE", env = "JETTRA_CERT", requires = "key")]
    cert: Option<PathBuf>,

    /// Private key (PEM) of the client certificate
    #[arg(long, value_name = "FILE", env = "JETTRA_KEY", requires = "cert")]
    key: Option<PathBuf>,
}

impl TlsFiles {
    pub fn new(cacert: Option<PathBuf>, cert: Option<PathBuf>, key: Option<PathBuf>) -> TlsFiles {
        TlsFiles { cacert, cert, key }
    }

    /// Fills in missing files from `others`. The certificate and its key always come from the same source.
    pub fn or(self, others: TlsFiles) -> TlsFiles {
        let (cert, key) = if self.cert.is_some() { (self.cert, self.key) } else { (others.cert, others.key) };
        TlsFiles { cacert: self.cacert.or(others.cacert), cert, key }
    }

    /// Loads the files into a TLS configuration.
    ///
    /// # Errors
    /// If a file is unreadable or invalid, or the key does not match the certificate.
    pub fn read(&self) -> Result<Tls, Failure> {
        let wrong = |file: &PathBuf, why: String| Failure::Message(format!("cannot use {}: {why}", file.display()));
        let content = |file: &PathBuf| std::fs::read(file).map_err(|error| wrong(file, error.to_string()));
        let mut tls = Tls::default();
        if let Some(file) = &self.cacert {
            tls = tls.authority(&content(file)?).map_err(|error| wrong(file, error.to_string()))?;
            tls.client_config().map_err(|error| wrong(file, error.to_string()))?;
        }
        if let (Some(cert), Some(key)) = (&self.cert, &self.key) {
            let chain = content(cert)?;
            certificates(&chain).map_err(|error| wrong(cert, error.to_string()))?;
            tls = tls.identity(&chain, &content(key)?).map_err(|error| wrong(key, error.to_string()))?;

            // If the two do not fit together, either file may be the wrong one.
            tls.client_config().map_err(|error| {
                Failure::Message(format!("cannot use {} with {}: {error}", key.display(), cert.display()))
            })?;
        }
        Ok(tls)
    }
}

/// The source of the user's password.
#[derive(Debug, Clone, Args)]
pub struct Password {
    /// Password; prefer --password-file or JETTRA_PASSWORD, or give only --user to be prompted
    #[arg(short, long, env = PASSWORD_VARIABLE, hide_env_values = true)]
    password: Option<String>,

    /// Read the password from the first line of this file; '-' reads standard input [env: JETTRA_PASSWORD_FILE]
    #[arg(long, value_name = "FILE")]
    password_file: Option<PathBuf>,
}

impl Password {
    /// The password, if one was given. `--password-file` has the highest precedence, and the file variable the lowest.
    ///
    /// # Errors
    /// If the password file is unreadable or empty.
    pub fn given(&self) -> Result<Option<String>, Failure> {
        let Some(file) = &self.password_file else {
            return secrets::or_from_file(self.password.clone(), PASSWORD_VARIABLE);
        };
        let unreadable = |error| Failure::Message(format!("cannot read the password from {}: {error}", file.display()));
        secrets::read(file).map(Some).map_err(unreadable)
    }
}
