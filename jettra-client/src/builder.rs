//! The builder that configures a client.

use std::time::Duration;

use crate::client::JettraClient;
use crate::connector::Connector;
use crate::error::{Error, Result};
use crate::pool::{self, MAX_REQUESTS, MIN_REQUESTS};
use crate::settings::{Identity, Settings};
use crate::targets::Targets;
#[cfg(feature = "__rustls")]
use crate::tls::Tls;

/// Configures a [`JettraClient`].
///
/// ```
/// use std::time::Duration;
/// use jettra_client::JettraClient;
///
/// let client = JettraClient::builder()
///     .url("http://node1:8080")
///     .url("http://node2:8080")
///     .credentials("admin", "password")
///     .deadline(Duration::from_secs(5))
///     .build()?;
/// assert_eq!(client.urls(), ["http://node1:8080", "http://node2:8080"]);
/// # Ok::<(), jettra_client::Error>(())
/// ```
#[derive(Clone)]
#[must_use = "a builder does nothing until `build` is called"]
pub struct JettraClientBuilder {
    urls: Vec<String>,
    identity: Identity,
    #[cfg(feature = "__rustls")]
    tls: Tls,
    settings: Settings,
}

impl Default for JettraClientBuilder {
    fn default() -> Self {
        JettraClientBuilder {
            urls: Vec::new(),
            identity: Identity::default(),
            #[cfg(feature = "__rustls")]
            tls: Tls::default(),
            settings: Settings {
                deadline: Duration::from_secs(10),
                connect_timeout: Duration::from_secs(1),
                attempt_timeout: Duration::from_secs(3),
                max_response_bytes: 64 * 1024 * 1024,
                max_concurrent_requests: 512,
                reject_lossy_values: false,
                discover: true,
                configured_urls_only: false,
            },
        }
    }
}

impl JettraClientBuilder {
    /// Adds the URL of a node, such as `http://localhost:8080`. Nodes are tried in this order.
    pub fn url(mut self, url: impl Into<String>) -> Self {
        self.urls.push(url.into());
        self
    }

    /// Adds the URLs of several nodes, like one call of [`url`](Self::url) for each.
    pub fn urls<U: Into<String>>(mut self, urls: impl IntoIterator<Item = U>) -> Self {
        self.urls.extend(urls.into_iter().map(Into::into));
        self
    }

    /// Sets the user name and password. The client sends them with each request (HTTP Basic authentication), unless it has a
    /// token, such as one from [`login`](JettraClient::login).
    pub fn credentials(mut self, user: impl Into<String>, password: impl Into<String>) -> Self {
        self.identity.credentials = Some((user.into(), password.into()));
        self
    }

    /// Sets a token from an earlier login, including its `Bearer ` prefix.
    pub fn token(mut self, token: impl Into<String>) -> Self {
        self.identity.token = Some(token.into());
        self
    }

    /// Sets the time limit of a call, including all retries. The default is 10 s.
    pub fn deadline(mut self, deadline: Duration) -> Self {
        self.settings.deadline = deadline;
        self
    }

    /// Sets the time limit of a call's first attempt, after which the client tries another node. The limit doubles with each
    /// retry, within the call's deadline. The default is 3 s.
    ///
    /// Slow calls, such as pipelines, commands and backups, are exempt. During such a call, the client probes the node at
    /// this interval, and abandons the attempt if the node stops responding.
    pub fn attempt_timeout(mut self, timeout: Duration) -> Self {
        self.settings.attempt_timeout = timeout;
        self
    }

    /// Sets the time limit for opening a connection. The default is 1 s.
    pub fn connect_timeout(mut self, timeout: Duration) -> Self {
        self.settings.connect_timeout = timeout;
        self
    }

    /// Sets the trusted CAs and the client certificate for `https`. By default the system's CAs are trusted.
    #[cfg(feature = "__rustls")]
    pub fn tls(mut self, tls: Tls) -> Self {
        self.tls = tls;
        self
    }

    /// Sets the maximum size of a response in bytes. The default is 64 MiB.
    pub fn max_response_bytes(mut self, bytes: usize) -> Self {
        self.settings.max_response_bytes = bytes;
        self
    }

    /// Limits the requests that are sent concurrently, each of which needs a connection. Further calls queue until their
    /// deadline. The default is 512, and the minimum 16.
    ///
    /// Ordinary calls get a quarter of the limit, and as many closures of
    /// [`run_transaction`](JettraClient::run_transaction) run at once. The rest is reserved for slow calls, open transactions, commits and
    /// lock renewals, so these never queue behind ordinary calls. Watches, tails and downloads do not count.
    pub fn max_concurrent_requests(mut self, limit: usize) -> Self {
        self.settings.max_concurrent_requests = limit.clamp(MIN_REQUESTS, MAX_REQUESTS);
        self
    }

    /// Sets whether typed writes fail with [`Error::InvalidInput`] if a value would be read back as another one. JSON has
    /// no NaN and no infinity, and `Some(None)` is `null` like `None`. The default is false, which stores `null` for these.
    pub fn reject_lossy_values(mut self, rejects: bool) -> Self {
        self.settings.reject_lossy_values = rejects;
        self
    }

    /// Sets whether requests go only to the configured URLs, and never to an address that the cluster advertises. The
    /// default is false.
    pub fn configured_urls_only(mut self, is_restricted: bool) -> Self {
        self.settings.configured_urls_only = is_restricted;
        self
    }

    /// Sets whether the client periodically fetches the member list, to fail over to any member. The default is true.
    /// The client follows the leader in either case; see [`configured_urls_only`](Self::configured_urls_only).
    pub fn discover(mut self, discover: bool) -> Self {
        self.settings.discover = discover;
        self
    }

    /// Creates the client without sending a request.
    ///
    /// # Errors
    /// [`Error::InvalidInput`] if there is no URL, a URL is invalid or needs TLS that this build lacks, or the certificates
    /// cannot be used.
    pub fn build(self) -> Result<JettraClient> {
        let targets = Targets::new(&self.urls)?;
        let needs_tls = targets.urls().iter().any(|url| url.starts_with("https://"));
        if needs_tls && !cfg!(feature = "__rustls") {
            return Err(Error::invalid(
                "an https URL needs TLS; enable the feature `tls` or `tls-ring` of jettra-client",
            ));
        }

        let connector = Connector {
            #[cfg(feature = "__rustls")]
            tls: (self.tls.client_config())
                .map_err(|error| Error::invalid(format!("cannot use the TLS certificates: {error}")))?,
            timeout: self.settings.connect_timeout,
            max_idle_per_node: pool::ordinary_slots(self.settings.max_concurrent_requests),
        };
        JettraClient::from_parts(connector, self.settings, targets, self.identity)
    }
}

impl std::fmt::Debug for JettraClientBuilder {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("JettraClientBuilder")
            .field("urls", &self.urls)
            .field("settings", &self.settings)
            .finish_non_exhaustive()
    }
}
