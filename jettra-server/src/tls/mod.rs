//! TLS configuration: the certificate of a node and the certificate authorities that it trusts.
//!
//! - [`Tls`]: the loaded certificates, which are reloaded when their files change. If the new files are unusable, the
//!   node keeps the previous certificates and the doctor reports the problem.
//! - `check`: faults of the node's certificate that make others reject it; `chain`: its issuers and their expiry
//! - `certs`: the private CA that `jettra-server certs` creates
//!
//! TLS does not authenticate nodes to each other. The cluster secret protects every call between nodes even over TLS,
//! so a certificate from the same CA is not enough to act as a node.

pub mod certs;
mod chain;
mod check;

use std::io;
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};
use std::sync::{Arc, LazyLock};
use std::time::{Duration, SystemTime};

use jettra_client::tls::{certificates, private_key};
use parking_lot::{Mutex, RwLock};
use rustls::pki_types::CertificateDer;
use rustls::server::WebPkiClientVerifier;
use rustls::{ClientConfig, RootCertStore, ServerConfig};
use serde::{Deserialize, Serialize};

use self::chain::TrustPath;
use crate::config::Config;
use crate::sys::task;

/// How often the files are checked for changes.
const RELOAD_INTERVAL: Duration = Duration::from_secs(2);

/// The file name of a node's certificate in the directory that `jettra-server certs` creates.
pub const CERT: &str = "cert.pem";
/// The default file name of the private key, in the certificate's directory.
pub const KEY: &str = "key.pem";
/// The default file name of the CA certificate, in the certificate's directory.
pub const CA: &str = "ca.pem";

/// The client of a node without TLS settings. The nodes of a process share it, because parsing the system's CA
/// certificates is a large part of a start.
static SYSTEM_CLIENT: LazyLock<Result<ClientConfig, String>> = LazyLock::new(|| client_of(None));

/// The TLS settings of a node.
#[derive(Debug, Clone)]
struct Files {
    /// The paths of the certificate and its key. Without them, the node does not accept TLS.
    own: Option<(PathBuf, PathBuf)>,
    /// The CA certificates to trust instead of the system's.
    ca: Option<PathBuf>,
    /// Whether clients must present a certificate signed by `ca`.
    client_auth: bool,
    /// Whether the node connects to other nodes.
    distributed: bool,
    /// The advertised host, for which the certificate must be valid.
    host: String,
}

/// The parsed content of the files.
struct Read {
    /// Taken before the files were read, so that a concurrent change causes another reload.
    stamps: Stamps,
    server: Option<Arc<ServerConfig>>,
    client: Arc<ClientConfig>,
    /// The source of `client`.
    client_settings: jettra_client::Tls,
    path: TrustPath,
    /// The node's certificate, followed by its intermediate certificates.
    chain: Vec<CertificateDer<'static>>,
    /// The CA certificates of `TlsCa`.
    roots: RootCertStore,
}

/// The modification time and size of each file.
type Stamps = Vec<Option<(SystemTime, u64)>>;

/// A node's current TLS configuration.
pub struct Tls {
    files: Files,
    now: RwLock<Read>,
    /// The error of the last reload, if the files on disk are not the ones in use.
    problem: Mutex<Option<String>>,
}

/// The status of a node's certificate, as the node reports it.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "Standing", expecting = "struct Standing", rename_all = "camelCase")]
pub struct CertificateStatus {
    /// When the certificate, or its issuer `authority`, expires, in milliseconds since 1970.
    pub good_until: u64,
    /// From when that expiry is reported.
    pub warn_from: u64,
    /// The subject of the CA or intermediate certificate, if its expiry is more urgent than that of the node's own.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub authority: Option<String>,
    /// Why other nodes reject the certificate in use.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub rejection: Option<String>,
    /// The reason why changed certificate files were not loaded.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub problem: Option<String>,
}

impl CertificateStatus {
    /// Whether the expiry is close enough to be reported, or has passed.
    pub fn needs_renewal(&self, now_ms: u64) -> bool {
        now_ms >= self.warn_from
    }
}

impl Tls {
    /// Loads the files that `config` names, with blocking I/O.
    ///
    /// # Errors
    /// A one-line message with the configuration key, the file and the problem.
    pub fn load(config: &Config) -> Result<Arc<Self>, String> {
        let beside = |name: &str| Some(config.tls_cert.as_ref()?.with_file_name(name));
        let own = config.tls_cert.clone().map(|cert| {
            let key = config.tls_key.clone().unwrap_or_else(|| cert.with_file_name(KEY));
            (cert, key)
        });
        let files = Files {
            own,
            ca: config.tls_ca.clone().or_else(|| beside(CA).filter(|path| path.is_file())),
            client_auth: config.tls_client_auth,
            distributed: config.distributed,
            host: config.advertise_url.host().trim_matches(['[', ']']).to_owned(),
        };
        let now = files.read()?;
        files.warn_of_rejection(&now);
        Ok(Arc::new(Tls { files, now: RwLock::new(now), problem: Mutex::default() }))
    }

    /// Returns the configuration for incoming connections, or `None` if the node does not accept TLS.
    pub fn server(&self) -> Option<Arc<ServerConfig>> {
        self.now.read().server.clone()
    }

    /// Returns the configuration for connections to other nodes.
    pub fn client(&self) -> Arc<ClientConfig> {
        self.now.read().client.clone()
    }

    /// Returns the CAs and the certificate of [`Tls::client`], for a `JettraClient`.
    pub fn client_settings(&self) -> jettra_client::Tls {
        self.now.read().client_settings.clone()
    }

    /// Returns the status of the node's certificate, or `None` if it has none.
    pub fn standing(&self) -> Option<CertificateStatus> {
        let now = self.now.read();
        let expiry = now.path.most_urgent(crate::sys::clock::now_ms())?;
        Some(CertificateStatus {
            good_until: expiry.at,
            warn_from: expiry.warn_from,
            authority: expiry.authority.clone(),
            problem: self.problem.lock().clone(),
            rejection: self.files.client_fault(&now),
        })
    }

    /// When the first of the node's certificate and its issuers expires, in milliseconds since 1970.
    pub fn earliest_expiry(&self) -> Option<u64> {
        self.now.read().path.expiries.iter().map(|expiry| expiry.at).min()
    }

    /// Reloads the files whenever they change, and calls `changed` after each successful reload.
    pub async fn follow(self: Arc<Self>, changed: impl Fn(&Self) + Send + Sync + 'static) {
        if self.files.own.is_none() && self.files.ca.is_none() {
            return;
        }

        let mut tick = tokio::time::interval(RELOAD_INTERVAL);
        loop {
            tick.tick().await;
            let (files, before) = (self.files.clone(), self.now.read().stamps.clone());
            // Unusable files are retried at every tick, because fixing their permissions does not change their stamps.
            let looked = task::spawn_blocking(move || (files.stamps() != before).then(|| files.read()));
            let Ok(Some(read)) = looked.await else {
                *self.problem.lock() = None;
                continue;
            };
            let read = read.and_then(|read| self.files.check_renewal(&self.now.read(), &read).map(|()| read));
            match read {
                Ok(read) => {
                    self.files.warn_of_rejection(&read);
                    *self.now.write() = read;
                    *self.problem.lock() = None;
                    tracing::info!("reloaded the changed certificates");
                    changed(&self);
                }
                Err(why) => {
                    let before = self.problem.lock().replace(why.clone());
                    if before.as_ref() != Some(&why) {
                        tracing::warn!(
                            error = why,
                            "failed to load the new certificates; still using the previous ones"
                        );
                    }
                }
            }
        }
    }
}

impl Files {
    /// Why clients and nodes that connect to this node reject its certificate.
    fn server_fault(&self, read: &Read) -> Option<String> {
        check::warning(&read.chain, &read.roots, &self.host)
    }

    /// Why the nodes that this node connects to reject its certificate.
    fn client_fault(&self, read: &Read) -> Option<String> {
        (self.client_auth && self.distributed && read.path.forbids_client_auth)
            .then(|| check::NO_CLIENT_AUTH.to_owned())
    }

    /// Rejects new files that fail where those in use work. Open connections would hide the fault until a node fails.
    fn check_renewal(&self, old: &Read, new: &Read) -> Result<(), String> {
        match (self.server_fault(old), self.server_fault(new)) {
            (None, Some(fault)) if new.roots.is_empty() => Err(format!("TlsCert failed verification: {fault}")),
            (None, Some(fault)) => Err(format!("TlsCert failed verification against TlsCa: {fault}")),
            // The certificate in use is worthless, for example because it has expired.
            (Some(_), None) => Ok(()),
            _ => self.client_fault(new).filter(|_| self.client_fault(old).is_none()).map_or(Ok(()), Err),
        }
    }

    fn warn_of_rejection(&self, read: &Read) {
        if let Some(problem) = self.server_fault(read).or_else(|| self.client_fault(read)) {
            tracing::warn!(problem, "the shell, the Rust client or other nodes will reject TlsCert");
        }
    }

    fn stamps(&self) -> Stamps {
        let stamp = |path: &PathBuf| {
            let found = std::fs::metadata(path).ok()?;
            Some((found.modified().ok()?, found.len()))
        };
        let own = self.own.iter().flat_map(|(cert, key)| [cert, key]);
        own.chain(&self.ca).map(stamp).collect()
    }

    fn read(&self) -> Result<Read, String> {
        let stamps = self.stamps();
        let mut tls = jettra_client::Tls::default();
        let (mut roots, mut authorities) = (RootCertStore::empty(), Vec::new());
        if let Some(path) = &self.ca {
            let (pem, wrong) = (content("TlsCa", path)?, unusable("TlsCa", path));
            authorities = certificates(&pem).map_err(|e| wrong(&e))?;
            for certificate in &authorities {
                roots.add(certificate.clone()).map_err(|e| wrong(&check::explained(&e)))?;
            }
            tls = tls.authority(&pem).map_err(|e| wrong(&e))?;
        }
        let Some((cert, key)) = &self.own else {
            let client = match self.ca {
                Some(_) => tls.client_config().map_err(|e| e.to_string())?,
                None => SYSTEM_CLIENT.clone()?,
            };
            let client = Arc::new(client);
            let path = TrustPath::default();
            return Ok(Read { stamps, server: None, client, client_settings: tls, path, chain: Vec::new(), roots });
        };
        let wrong = unusable("TlsCert", cert);
        let (cert_pem, key_pem) = (content("TlsCert", cert)?, content("TlsKey", key)?);
        let chain = certificates(&cert_pem).map_err(|e| wrong(&e))?;
        let private = private_key(&key_pem).map_err(|e| unusable("TlsKey", key)(&e))?;
        warn_of_readers(key);
        check::name(&chain[0], &self.host).map_err(|e| wrong(&e))?;
        let path = TrustPath::of(&chain, &authorities).map_err(|e| wrong(&e))?;

        let provider = Arc::new(rustls::crypto::aws_lc_rs::default_provider());
        let builder = ServerConfig::builder_with_provider(provider.clone()).with_safe_default_protocol_versions();
        let builder = builder.map_err(|e| e.to_string())?;
        let builder = if self.client_auth {
            if roots.is_empty() {
                return Err(
                    "TlsClientAuth is true, but there is no CA to verify client certificates: set TlsCa".to_owned()
                );
            }
            let verifier = WebPkiClientVerifier::builder_with_provider(Arc::new(roots.clone()), provider).build();
            builder.with_client_cert_verifier(verifier.map_err(|e| format!("TlsCa cannot be used: {e}"))?)
        } else {
            builder.with_no_client_auth()
        };
        let mut server = builder.with_single_cert(chain.clone(), private).map_err(|e| match e {
            rustls::Error::InconsistentKeys(_) => {
                format!(
                    "TlsKey {} is not the key of the certificate {}: use the key that the certificate was created \
                     with, and put the node's certificate first in the file",
                    key.display(),
                    cert.display()
                )
            }
            rustls::Error::General(e) => {
                unusable("TlsKey", key)(&format!("{e}; use ECDSA, Ed25519 or RSA with at least 2048 bits"))
            }
            e => wrong(&e),
        })?;
        // Prefer HTTP/1.1: over HTTP/2, a query string with unescaped JSON such as {"a":1} is rejected.
        server.alpn_protocols = vec![b"http/1.1".to_vec(), b"h2".to_vec()];
        let tls = tls.identity(&cert_pem, &key_pem).map_err(|e| wrong(&e))?;
        let client = tls.client_config().map_err(|e| wrong(&e))?;
        let server = Some(Arc::new(server));
        Ok(Read { stamps, server, client: Arc::new(client), client_settings: tls, path, chain, roots })
    }
}

/// Builds a client configuration that trusts the CAs in the file `ca`, or the system's CAs for `None`. Uses blocking I/O.
///
/// # Errors
/// A one-line message with the file and the problem.
pub fn client_of(ca: Option<&Path>) -> Result<ClientConfig, String> {
    let mut tls = jettra_client::Tls::default();
    if let Some(path) = ca {
        let pem = std::fs::read(path).map_err(|e| format!("{}: {e}", path.display()))?;
        tls = tls.authority(&pem).map_err(|e| format!("{}: {e}", path.display()))?;
    }
    tls.client_config().map_err(|e| e.to_string())
}

fn content(key: &str, path: &Path) -> Result<Vec<u8>, String> {
    std::fs::read(path).map_err(|e| match e.kind() {
        io::ErrorKind::NotFound => format!("{key} names {}, which does not exist", path.display()),
        _ => format!("{key} names {}, which cannot be read: {e}", path.display()),
    })
}

fn unusable<'a>(key: &'a str, path: &'a Path) -> impl Fn(&dyn std::fmt::Display) -> String + 'a {
    move |why| format!("{key} names {}, which cannot be used: {why}", path.display())
}

fn warn_of_readers(key: &Path) {
    if std::fs::metadata(key).is_ok_and(|found| found.permissions().mode() & 0o004 != 0) {
        tracing::warn!(
            key = %key.display(),
            "every user of this machine can read the certificate's private key: restrict it with chmod 600"
        );
    }
}
