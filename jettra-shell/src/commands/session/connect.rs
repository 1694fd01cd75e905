//! `connect [url]`

use std::time::Duration;

use jettra_client::{Error, ErrorCode};
use serde_json::json;

use crate::commands::command::Command;
use crate::config::{Connections, DEFAULT_URL, TlsFiles};
use crate::failure::Failure;
use crate::output::{self, Report};
use crate::shell::{self, Settings, Shell, credentials, full_urls};

/// The timeout of the first request. It is short, so that a wrong URL is reported quickly.
const TIMEOUT: Duration = Duration::from_secs(2);

/// Connects to a node.
pub const COMMAND: Command = Command {
    name: "connect",
    aliases: &["connect node", "connect federated"],
    usage: "connect [url]",
    help: "connect to a node by URL, or to a cluster named in config.toml (default: http://localhost:8080)",
    arguments: &[],
    run: |shell, arguments| Box::pin(run(shell, arguments)),
};

async fn run(shell: &mut Shell, arguments: &[&str]) -> Result<Report, Failure> {
    let url = match arguments {
        [] => DEFAULT_URL,
        [url] => url,
        _ => return Err(Failure::Usage(COMMAND.usage)),
    };
    let mut settings = Settings { url: full_urls(url), ..shell.settings.clone() };
    let named = Connections::read()?.find(Some(url))?.cloned();
    let has_own = named.is_some();
    if let Some(named) = named {
        settings.url = full_urls(&named.url);
        settings.discovery = named.discovery;
        settings.credentials = credentials(named.user.as_deref(), named.password)?;
        settings.tls = TlsFiles::new(named.cacert, named.cert, named.key).read()?;
    }
    // Never send one cluster's password to another cluster.
    let stranger = !has_own && settings.credentials.is_some() && !is_member(shell, &settings).await?;
    settings.credentials = settings.credentials.filter(|_| !stranger);
    let found = shell::client(&settings, TIMEOUT)?.get_cluster().await;
    let said = format!("Connected to {}", settings.url);
    let report = Report::SessionChange(said, json!({"status": "connected", "url": settings.url}));
    match found {
        Ok(_) => {}
        // These errors prove that a node is listening, so the connection counts as established.
        Err(Error::Server {
            code: ErrorCode::Unauthorized | ErrorCode::Forbidden | ErrorCode::Unavailable,
            message,
            ..
        }) => {
            output::note(&message);
        }
        Err(error) => return Err(error.into()),
    }
    if stranger {
        output::note(
            "this node is not a known member of the previous cluster, so your credentials were not sent; \
             log in with: login <user>",
        );
    }
    shell.leave();
    shell.client = shell::client(&settings, settings.timeout)?;
    shell.settings = settings;
    if shell.is_interactive {
        // This request lets the client learn the node's name for the prompt.
        shell.client.get_cluster().await.map(drop).unwrap_or_default();
    }
    Ok(report)
}

/// Whether the URLs of `settings` lead to the cluster that the shell is connected to. Some members may be down.
async fn is_member(shell: &Shell, settings: &Settings) -> Result<bool, Failure> {
    let mut is_confirmed = false;
    for url in settings.url.split(',') {
        match shell.outside().is_member(url).await {
            Ok(true) => is_confirmed = true,
            Ok(false) => return Ok(false),
            Err(Error::Connect { .. }) => {}
            Err(error) => return Err(error.into()),
        }
    }
    Ok(is_confirmed)
}
