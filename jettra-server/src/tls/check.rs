//! Faults of a node's own certificate that make clients or other nodes reject it.

use std::sync::Arc;

use jettra_client::tls_failure::{Caller, cause_and_remedy};
use rustls::RootCertStore;
use rustls::client::WebPkiServerVerifier;
use rustls::client::danger::ServerCertVerifier as _;
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::server::ParsedCertificate;

/// The cause and remedy of an error of rustls.
pub(super) fn explained(error: &rustls::Error) -> String {
    let text = error.to_string();
    cause_and_remedy(&text, Caller::Node).unwrap_or(text)
}

/// Checks that a certificate is for the host under which the node is reached.
pub(super) fn name(certificate: &CertificateDer<'_>, host: &str) -> Result<(), String> {
    let parsed = ParsedCertificate::try_from(certificate).map_err(|e| explained(&e))?;
    let name = ServerName::try_from(host).map_err(|e| format!("{host}: {e}"))?;
    rustls::client::verify_server_name(&parsed, &name).map_err(|error| match error {
        rustls::Error::InvalidCertificate(rustls::CertificateError::NotValidForNameContext { presented, .. })
            if !presented.is_empty() =>
        {
            format!(
                "it is not valid for {host}, the host in AdvertiseUrl, but for {}: set AdvertiseUrl to one of \
                 these, or create a certificate with `jettra-server certs {host}`",
                presented.join(", ")
            )
        }
        error => format!("it is not valid for {host}: {}", explained(&error).replace("HOST", host)),
    })
}

/// Verifies a chain as a client that trusts `roots` would.
fn verify(chain: &[CertificateDer<'_>], roots: RootCertStore, host: &str) -> Result<(), rustls::Error> {
    let [certificate, intermediates @ ..] = chain else { return Ok(()) };
    let general = |error: &dyn std::fmt::Display| rustls::Error::General(error.to_string());
    let provider = Arc::new(rustls::crypto::aws_lc_rs::default_provider());
    let verifier = WebPkiServerVerifier::builder_with_provider(Arc::new(roots), provider).build();
    let name = ServerName::try_from(host).map_err(|e| general(&e))?;
    verifier
        .map_err(|e| general(&e))?
        .verify_server_cert(certificate, intermediates, &name, &[], UnixTime::now())
        .map(drop)
}

/// Why clients or other nodes will reject a chain, and the remedy. The node still starts, because other TLS libraries accept
/// some of these certificates, and clients may trust other authorities than `roots`.
pub(super) fn warning(chain: &[CertificateDer<'_>], roots: &RootCertStore, host: &str) -> Option<String> {
    let mut trusted = roots.clone();
    if roots.is_empty() {
        // The issuer is unknown, but the certificate's own faults are found before its issuer is looked for.
        trusted.add(chain.last()?.clone()).ok()?;
    }
    match verify(chain, trusted, host) {
        Err(rustls::Error::InvalidCertificate(rustls::CertificateError::UnknownIssuer)) if roots.is_empty() => None,
        result => result.err().map(|error| format!("{} ({error})", explained(&error))),
    }
}

/// Why other nodes reject a certificate without `clientAuth`, and the remedy.
pub(super) const NO_CLIENT_AUTH: &str = "TlsClientAuth is set, but the certificate or an intermediate does not allow client \
    authentication, which a node needs to connect to other nodes; create it again with extendedKeyUsage=serverAuth,clientAuth";
