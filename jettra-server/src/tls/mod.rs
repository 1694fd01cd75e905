//! TLS configuration: the certificate of a node and the certificate authorities that it trusts.
//!
//! - [`Tls`]: what the files say now. They are read again when they change; one that cannot be used changes nothing and
//!   is told by the doctor.
//! - `check`: faults of the node's certificate that make others reject it; `chain`: its issuers and their expiry
//! - `certs`: the small authority of `jettra-server certs`
//!
//! Between nodes TLS is no proof of who calls: each call is sealed within the cluster's secret all the same, so a
//! certificate of the same authority makes nobody a node.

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

use self::chain::{MAX_NOTICE_MS, TrustPath};
use crate::config::Config;
use crate::sys::task;

/// How often the files are looked at.
const LOOK: Duration = Duration::from_secs(2);

/// What the certificate of a node is called in its folder, and what is looked for beside it.
pub const CERT: &str = "cert.pem";
/// Its key.
pub const KEY: &str = "key.pem";
/// The authority that has signed it.
pub const CA: &str = "ca.pem";

/// The client of a node without TLS settings. The nodes of a process share it, because parsing the system's CA
/// certificates is a large part of a start.
static SYSTEM_CLIENT: LazyLock<Result<ClientConfig, String>> = LazyLock::new(|| client_of(None));

/// The files that a node is configured with.
#[derive(Debug, Clone)]
struct Files {
    /// Certificate and key; a node without them speaks no TLS.
    own: Option<(PathBuf, PathBuf)>,
    /// Whom to believe in place of the system's authorities.
    ca: Option<PathBuf>,
    /// Whether who connects must show a certificate of `ca`.
    client_auth: bool,
    /// Whether the node connects to other nodes.
    distributed: bool,
    /// The host under which the node is reached.
    host: String,
}

/// What the files say.
struct Read {
    /// When the files were written that it is of: taken before they were read.
    stamps: Stamps,
    server: Option<Arc<ServerConfig>>,
    client: Arc<ClientConfig>,
    path: TrustPath,
    /// The certificate with those that lead to its authority, and the authorities of `TlsCa`.
    chain: Vec<CertificateDer<'static>>,
    roots: RootCertStore,
}

/// When each file was written last, and how long it is.
type Stamps = Vec<Option<(SystemTime, u64)>>;

/// A node's TLS.
pub struct Tls {
    files: Files,
    now: RwLock<Read>,
    /// Why the files that are there now are not used.
    problem: Mutex<Option<String>>,
}

/// What a node tells of its certificate.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Standing {
    /// When the certificate, or its issuer `authority`, expires, in milliseconds since 1970.
    pub good_until: u64,
    /// From when that expiry is reported. Version 0.2 does not send this.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub warn_from: Option<u64>,
    /// The subject of the CA or intermediate certificate, if its expiry is more urgent than that of the node's own.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub authority: Option<String>,
    /// Why other nodes reject the certificate in use.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub rejection: Option<String>,
    /// Why newer files are not used.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub problem: Option<String>,
}

impl Standing {
    /// Whether the expiry is close enough to be reported, or has passed.
    pub fn needs_renewal(&self, now_ms: u64) -> bool {
        now_ms >= self.warn_from.unwrap_or(self.good_until.saturating_sub(MAX_NOTICE_MS))
    }
}

impl Tls {
    /// Reads the files that `config` names. Blocks.
    ///
    /// # Errors
    /// One line: the key of the configuration, the file, and what is wrong with it.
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

    /// What connections are accepted with; nothing where the node speaks no TLS.
    pub fn server(&self) -> Option<Arc<ServerConfig>> {
        self.now.read().server.clone()
    }

    /// What other nodes are called with.
    pub fn client(&self) -> Arc<ClientConfig> {
        self.now.read().client.clone()
    }

    /// What there is to tell of the certificate; nothing where there is none.
    pub fn standing(&self) -> Option<Standing> {
        let now = self.now.read();
        let expiry = now.path.most_urgent(crate::sys::clock::now_ms())?;
        Some(Standing {
            good_until: expiry.at,
            warn_from: Some(expiry.warn_from),
            authority: expiry.authority.clone(),
            problem: self.problem.lock().clone(),
            rejection: self.files.client_fault(&now),
        })
    }

    /// When the first of the node's certificate and its issuers expires, in milliseconds since 1970.
    pub fn earliest_expiry(&self) -> Option<u64> {
        self.now.read().path.expiries.iter().map(|expiry| expiry.at).min()
    }

    /// Reads the files again whenever they change, and says so by `changed`.
    pub async fn follow(self: Arc<Self>, changed: impl Fn(&Self) + Send + Sync + 'static) {
        if self.files.own.is_none() && self.files.ca.is_none() {
            return;
        }

        let mut tick = tokio::time::interval(LOOK);
        loop {
            tick.tick().await;
            let (files, before) = (self.files.clone(), self.now.read().stamps.clone());
            // Those that could not be used are read each time: it may be the mode that changes, and not the time.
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
            return Ok(Read { stamps, server: None, client, path: TrustPath::default(), chain: Vec::new(), roots });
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
        // HTTP/2 only for who speaks nothing else: it takes no query as people write it, {"a":1}, without escapes.
        server.alpn_protocols = vec![b"http/1.1".to_vec(), b"h2".to_vec()];
        let tls = tls.identity(&cert_pem, &key_pem).map_err(|e| wrong(&e))?;
        let client = tls.client_config().map_err(|e| wrong(&e))?;
        Ok(Read { stamps, server: Some(Arc::new(server)), client: Arc::new(client), path, chain, roots })
    }
}

/// What a program calls a cluster with whose certificates are of the authority in the file `ca`; the system's count without
/// one. Blocks.
///
/// # Errors
/// One line: the file, and what is wrong with it.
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
