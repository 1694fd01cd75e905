//! The cause and remedy of a TLS failure, in place of the name that rustls gives it.
//!
//! Failures are recognized by their text: most reach the caller wrapped in I/O errors, and many are opaque even in rustls.

/// Starts every explanation.
const PREFIX: &str = "TLS failed: ";
/// Precedes the name of an alert that the other side sent.
const ALERT: &str = "received fatal alert: ";

/// The kind of program that connects, which decides the settings that a remedy names.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Caller {
    /// The shell, or another program that uses the client.
    Client,
    /// A node.
    Node,
}

/// Fragments of error texts, and their explanation. `{ca}` and `{identity}` stand for the caller's settings.
type Explanations = &'static [(&'static [&'static str], &'static str)];

/// Why a node rejects the caller's certificate.
const REJECTIONS: Explanations = &[
    (&["CertificateRequired"], "the node requires a client certificate; give one with {identity}"),
    (
        &["UnknownCA", "DecryptError"],
        "the node does not trust the issuer of the client certificate; give one that the node's TlsCa signed with {identity}",
    ),
    (
        &["CertificateExpired"],
        "the client certificate has expired or is not valid yet; check the node's clock, or give a current one with {identity}",
    ),
    (
        &["BadCertificate", "UnsupportedCertificate", "CertificateUnknown", "CertificateRevoked", "DecodeError"],
        "the node rejected the client certificate; with {identity}, give an X.509 version 3 certificate that is not a CA \
         certificate (CA:FALSE) and allows client authentication (extendedKeyUsage=clientAuth)",
    ),
];

/// All other failures. The first match counts.
const FAILURES: Explanations = &[
    (
        &["CaUsedAsEndEntity"],
        "the node's certificate is a CA certificate (CA:TRUE, the default of `openssl req -x509`), which cannot identify a \
         server; replace it with one from `jettra-server certs`, or create it again with -addext \
         basicConstraints=critical,CA:FALSE",
    ),
    (
        &["UnknownIssuer"],
        "the node's certificate is not signed by a trusted certificate authority; give the CA certificate (or the certificate \
         itself, if it is self-signed) with {ca}, and check that the node's TlsCert includes any intermediate certificates",
    ),
    (
        &["BadSignature"],
        "the node's certificate is not signed by the trusted certificate authority of that name, which may have been created \
         again; give the current CA certificate with {ca}",
    ),
    (
        &["certificate expired", "certificate: Expired"],
        "the node's certificate, or that of its issuer, has expired; renew it (`jettra-server certs`), or correct this \
         machine's clock",
    ),
    (
        &["not valid yet", "NotValidYet"],
        "the node's certificate is not valid yet; correct the clock of this machine or of the one that issued it",
    ),
    (
        &["not valid for any names"],
        "the node's certificate has no subjectAltName, and the common name (CN) does not count; create it again with \
         `jettra-server certs HOST`, or with -addext subjectAltName=DNS:HOST",
    ),
    (
        &["not valid for name", "NotValidForName"],
        "the node's certificate is not for this host name; use a name that it lists, or create one for this name with \
         `jettra-server certs HOST`",
    ),
    (
        &["extended key usage", "InvalidPurpose", "EkuError"],
        "the node's certificate does not allow server authentication; create it again with \
         extendedKeyUsage=serverAuth,clientAuth",
    ),
    (
        &["UnsupportedCertVersion"],
        "the certificate is X.509 version 1, which has no extensions; create it again with `jettra-server certs`, or sign it \
         with a subjectAltName (`openssl x509 -req -extfile`)",
    ),
    (
        &["UnsupportedSignatureAlgorithm"],
        "the certificate uses an unsupported algorithm; create it again with SHA-256 or better, and an ECDSA, Ed25519 or \
         RSA key of at least 2048 bits",
    ),
    (
        &["EndEntityUsedAsCa", "PathLenConstraintViolated", "NameConstraintViolation"],
        "an issuer in the certificate chain may not sign this certificate; have it signed by a CA whose constraints allow it",
    ),
    (&["invalid peer certificate"], "the certificate is not valid; replace it, for example with `jettra-server certs`"),
    (
        &["InvalidContentType", "UnknownProtocolVersion"],
        "this port does not use TLS; use http:// in the URL, or set TlsCert on the node",
    ),
    (
        &["peer is incompatible", "alert: ProtocolVersion", "alert: HandshakeFailure", "alert: InsufficientSecurity"],
        "the server shares no protocol version or cipher suite with this program, or requires a client certificate; enable \
         TLS 1.2 or 1.3 on the server or its proxy, or give a certificate with {identity}",
    ),
    (
        &["tls handshake eof"],
        "the server closed the connection during the handshake; check that the port uses TLS and that a proxy in front of it \
         reaches the node",
    ),
    (
        &[ALERT, "peer misbehaved", "received corrupt message"],
        "the server aborted the connection or violated the protocol; check its log and any proxy in front of it",
    ),
];

/// The cause and remedy for an error text of rustls, followed by that text; `None` if it is not about TLS.
pub fn explain(error: &str, caller: Caller) -> Option<String> {
    Some(format!("{PREFIX}{} ({error})", cause_and_remedy(error, caller)?))
}

/// As [`explain`], without the prefix and the original text.
pub fn cause_and_remedy(error: &str, caller: Caller) -> Option<String> {
    let (ca, identity) = match caller {
        Caller::Client => ("--cacert", "--cert and --key"),
        Caller::Node => ("TlsCa", "TlsCert and TlsKey"),
    };
    let explanation = rejection(error).or_else(|| look_up(FAILURES, error))?;
    Some(explanation.replace("{ca}", ca).replace("{identity}", identity))
}

/// Whether a message contains the result of [`explain`].
pub fn is_explained(message: &str) -> bool {
    message.contains(PREFIX)
}

/// Whether the node rejected the caller's certificate. In TLS 1.3 the caller learns this only after it has sent a request, which
/// the node never reads.
pub fn is_rejection(error: &str) -> bool {
    rejection(error).is_some()
}

fn rejection(error: &str) -> Option<&'static str> {
    look_up(REJECTIONS, error.split_once(ALERT)?.1)
}

fn look_up(explanations: Explanations, error: &str) -> Option<&'static str> {
    let found = explanations.iter().find(|(fragments, _)| fragments.iter().any(|fragment| error.contains(fragment)));
    found.map(|(_, explanation)| *explanation)
}

#[cfg(test)]
mod tests {
    use rustls::pki_types::UnixTime;
    use rustls::{AlertDescription, CertificateError, Error, InvalidMessage, PeerIncompatible};

    use super::*;

    #[test]
    fn the_texts_of_rustls_are_recognized() {
        let time = UnixTime::now();
        for (error, expected) in [
            (Error::from(CertificateError::UnknownIssuer), "with --cacert"),
            (CertificateError::Expired.into(), "has expired"),
            (CertificateError::ExpiredContext { time, not_after: time }.into(), "has expired"),
            (CertificateError::NotValidYetContext { time, not_before: time }.into(), "correct the clock"),
            (CertificateError::InvalidPurpose.into(), "serverAuth"),
            (CertificateError::BadEncoding.into(), "replace it"),
            (InvalidMessage::InvalidContentType.into(), "use http://"),
            (PeerIncompatible::Tls12NotOffered.into(), "TLS 1.2 or 1.3"),
            (Error::AlertReceived(AlertDescription::CertificateExpired), "the client certificate has expired"),
            (Error::AlertReceived(AlertDescription::InternalError), "check its log"),
        ] {
            let explained = explain(&error.to_string(), Caller::Client).unwrap();
            assert!(explained.contains(expected) && is_explained(&explained), "{explained}");
        }
        assert_eq!(explain("Connection refused (os error 111)", Caller::Client), None);
    }
}
