//! TLS settings: trusted certificate authorities and the client certificate.

use std::sync::Arc;

#[cfg(feature = "tls")]
use rustls::crypto::aws_lc_rs::default_provider;
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::{ClientConfig, RootCertStore};

use crate::system_verifier::SystemVerifier;
use crate::tls_failure::{Caller, cause_and_remedy};

#[cfg(not(feature = "tls"))]
#[allow(deprecated, reason = "ring lacks post-quantum key exchange, but programs rely on the feature `tls-ring`")]
fn default_provider() -> rustls::crypto::CryptoProvider {
    rustls::crypto::ring::default_provider()
}

/// The TLS settings for `https` URLs. By default the client trusts the system's certificate authorities (CAs) and
/// presents no client certificate.
///
/// ```no_run
/// use jettra_client::{JettraClient, Tls};
///
/// // Trust the CA that `jettra-server certs` created.
/// let tls = Tls::default().authority(&std::fs::read("certs/ca.pem")?)?;
/// let client = JettraClient::builder().url("https://localhost:8080").tls(tls).build()?;
/// # Ok::<(), Box<dyn std::error::Error>>(())
/// ```
#[derive(Clone, Default)]
pub struct Tls {
    authorities: Vec<CertificateDer<'static>>,
    identity: Option<(Vec<CertificateDer<'static>>, Arc<PrivateKeyDer<'static>>)>,
}

/// The error for an unusable certificate or private key. Its message describes the problem.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub struct TlsError(String);

impl Tls {
    /// Trusts the CA certificates in this PEM text instead of the system's CAs. Each call adds to the trusted certificates.
    ///
    /// # Errors
    /// Fails if `pem` contains no certificate, or a corrupt one.
    pub fn authority(mut self, pem: &[u8]) -> Result<Tls, TlsError> {
        self.authorities.extend(certificates(pem)?);
        Ok(self)
    }

    /// Sets the client certificate and its private key, both in PEM format, for nodes that require mutual TLS
    /// (`TlsClientAuth`). `certificate` has the client's own certificate first, followed by any intermediates.
    ///
    /// # Errors
    /// Fails if `certificate` contains no certificate or a corrupt one, or if `key` contains no unencrypted private key.
    pub fn identity(mut self, certificate: &[u8], key: &[u8]) -> Result<Tls, TlsError> {
        self.identity = Some((certificates(certificate)?, Arc::new(private_key(key)?)));
        Ok(self)
    }

    /// Builds a rustls configuration from these settings, for use with other libraries.
    ///
    /// # Errors
    /// Fails if a certificate or the private key is corrupt or unsupported, or if the key does not belong to the client
    /// certificate.
    pub fn client_config(&self) -> Result<ClientConfig, TlsError> {
        let provider = Arc::new(default_provider());
        let builder = ClientConfig::builder_with_provider(Arc::clone(&provider));
        let builder = builder.with_safe_default_protocol_versions().map_err(unusable)?;

        let builder = if self.authorities.is_empty() {
            builder.dangerous().with_custom_certificate_verifier(Arc::new(SystemVerifier::new(provider)))
        } else {
            let mut roots = RootCertStore::empty();
            for certificate in &self.authorities {
                roots.add(certificate.clone()).map_err(unusable)?;
            }
            builder.with_root_certificates(roots)
        };

        match &self.identity {
            None => Ok(builder.with_no_client_auth()),
            Some((chain, key)) => builder.with_client_auth_cert(chain.clone(), key.clone_key()).map_err(unusable),
        }
    }
}

/// The cause and remedy for a certificate or key that rustls rejects.
fn unusable(error: rustls::Error) -> TlsError {
    let text = error.to_string();
    TlsError(match error {
        rustls::Error::InconsistentKeys(_) => {
            "the private key does not belong to the certificate; give the key that the certificate was created with, and put \
             that certificate first in its file"
                .to_owned()
        }
        _ if text.contains("failed to parse private key") => {
            "the private key is corrupt or of an unsupported type; use ECDSA, Ed25519 or RSA with at least 2048 bits".to_owned()
        }
        _ => cause_and_remedy(&text, Caller::Client).unwrap_or(text),
    })
}

impl std::fmt::Debug for Tls {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Tls").field("authorities", &self.authorities.len()).finish_non_exhaustive()
    }
}

/// Parses all certificates in a PEM text.
///
/// # Errors
/// Fails if `pem` contains no certificate, or a corrupt one.
pub fn certificates(pem: &[u8]) -> Result<Vec<CertificateDer<'static>>, TlsError> {
    let found: Result<Vec<_>, _> = CertificateDer::pem_slice_iter(without_bom(pem)).collect();
    let found = found.map_err(|error| TlsError(format!("corrupt certificate ({error}); copy the file again")))?;
    if found.is_empty() {
        let remedy = remedy_for(pem, "x509");
        return Err(TlsError(format!("no certificate in it (-----BEGIN CERTIFICATE-----); {remedy}")));
    }
    Ok(found)
}

/// Parses the first private key in a PEM text.
///
/// # Errors
/// Fails if `pem` contains no private key, or if the key is encrypted.
pub fn private_key(pem: &[u8]) -> Result<PrivateKeyDer<'static>, TlsError> {
    // A key encrypted in OpenSSL's traditional format has the label of a plain key.
    let key = PrivateKeyDer::from_pem_slice(without_bom(pem)).ok().filter(|_| !contains(pem, "Proc-Type: 4,ENCRYPTED"));
    key.ok_or_else(|| {
        let remedy = remedy_for(pem, "pkey");
        TlsError(format!("no private key without a password in it (-----BEGIN PRIVATE KEY-----); {remedy}"))
    })
}

/// What to do with a file that lacks the expected PEM section; `tool` is the `openssl` command for that kind of section.
fn remedy_for(file: &[u8], tool: &str) -> String {
    match file {
        [0xff, 0xfe, ..] | [0xfe, 0xff, ..] => "the file is UTF-16: save it as UTF-8".to_owned(),
        // An ASN.1 sequence with a long length.
        [0x30, 0x80..=0x84, ..] => format!(
            "the file is binary: convert DER with `openssl {tool} -inform der -in FILE`, or PKCS #12 with `openssl pkcs12 \
             -nodes -in FILE`"
        ),
        _ if tool == "pkey" && contains(file, "ENCRYPTED") => {
            "the key is encrypted: remove its password with `openssl pkey -in FILE -out key.pem`".to_owned()
        }
        _ if contains(file, "CERTIFICATE REQUEST") => {
            "the file is a signing request: give the certificate that was issued for it".to_owned()
        }
        _ => "check that the certificate and key files are in PEM format and not swapped".to_owned(),
    }
}

fn contains(file: &[u8], text: &str) -> bool {
    file.windows(text.len()).any(|window| window == text.as_bytes())
}

/// A byte order mark would hide the first PEM section.
fn without_bom(pem: &[u8]) -> &[u8] {
    pem.strip_prefix(b"\xef\xbb\xbf").unwrap_or(pem)
}
