//! Whom a program believes that calls nodes by `https`, and what it shows of itself.

use std::sync::Arc;

use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::{ClientConfig, RootCertStore};
use rustls_platform_verifier::BuilderVerifierExt;

/// What counts when nodes are called by `https`: as it begins, the authorities that the system believes, and the caller
/// shows nothing.
///
/// ```no_run
/// use jettra_client::{JettraClient, Tls};
///
/// // what `jettra-server certs` has made
/// let tls = Tls::default().authority(&std::fs::read("certs/ca.pem")?)?;
/// let client = JettraClient::builder().url("https://localhost:8080").tls(tls).build()?;
/// # Ok::<(), Box<dyn std::error::Error>>(())
/// ```
#[derive(Clone, Default)]
pub struct Tls {
    authorities: Vec<CertificateDer<'static>>,
    identity: Option<(Vec<CertificateDer<'static>>, Arc<PrivateKeyDer<'static>>)>,
}

/// Certificates or a key that cannot be used. Displays as what is wrong with them.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub struct TlsError(String);

impl Tls {
    /// Believes certificates that one of these authorities has signed, in place of those that the system believes.
    ///
    /// # Errors
    /// There is none in the PEM text, or one that is damaged.
    pub fn authority(mut self, pem: &[u8]) -> Result<Tls, TlsError> {
        self.authorities.extend(certificates(pem)?);
        Ok(self)
    }

    /// Shows this certificate, with those that lead to its authority, where a node asks for one (`TlsClientAuth`).
    ///
    /// # Errors
    /// There is no certificate or no key in the PEM texts.
    pub fn identity(mut self, certificate: &[u8], key: &[u8]) -> Result<Tls, TlsError> {
        self.identity = Some((certificates(certificate)?, Arc::new(private_key(key)?)));
        Ok(self)
    }

    /// The same for rustls, and for what takes its configuration.
    ///
    /// # Errors
    /// Certificates that cannot be used: damaged, or of another key.
    pub fn client_config(&self) -> Result<ClientConfig, TlsError> {
        let wrong = |error: rustls::Error| TlsError(error.to_string());
        let provider = Arc::new(rustls::crypto::aws_lc_rs::default_provider());
        let builder = || ClientConfig::builder_with_provider(provider.clone()).with_safe_default_protocol_versions();
        let builder = if self.authorities.is_empty() {
            // A system without any authority, such as a bare container: there http works, and https does not.
            let of_the_system = builder().map_err(wrong)?.with_platform_verifier();
            of_the_system.or_else(|_| Ok(builder()?.with_root_certificates(RootCertStore::empty())))
        } else {
            let mut roots = RootCertStore::empty();
            for certificate in &self.authorities {
                roots.add(certificate.clone()).map_err(wrong)?;
            }
            builder().map(|builder| builder.with_root_certificates(roots))
        };
        let builder = builder.map_err(wrong)?;
        match &self.identity {
            None => Ok(builder.with_no_client_auth()),
            Some((chain, key)) => builder.with_client_auth_cert(chain.clone(), key.clone_key()).map_err(wrong),
        }
    }
}

impl std::fmt::Debug for Tls {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Tls").field("authorities", &self.authorities.len()).finish_non_exhaustive()
    }
}

/// The certificates of a PEM text.
///
/// # Errors
/// There is none, or one is damaged.
pub fn certificates(pem: &[u8]) -> Result<Vec<CertificateDer<'static>>, TlsError> {
    let found: Result<Vec<_>, _> = CertificateDer::pem_slice_iter(pem).collect();
    let found = found.map_err(|error| TlsError(format!("a damaged certificate: {error}")))?;
    if found.is_empty() {
        return Err(TlsError("no certificate in it (-----BEGIN CERTIFICATE-----)".into()));
    }
    Ok(found)
}

/// The key of a PEM text.
///
/// # Errors
/// There is none, or it has a password.
pub fn private_key(pem: &[u8]) -> Result<PrivateKeyDer<'static>, TlsError> {
    PrivateKeyDer::from_pem_slice(pem)
        .map_err(|_| TlsError("no private key without a password in it (-----BEGIN PRIVATE KEY-----)".into()))
}
