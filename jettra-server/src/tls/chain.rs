//! The path from a node's certificate to its CA: when it expires, and whether it allows client authentication.

use rustls::pki_types::CertificateDer;
use x509_parser::certificate::X509Certificate;
use x509_parser::extensions::ParsedExtension;
use x509_parser::parse_x509_certificate;
use x509_parser::time::ASN1Time;

/// The longest notice of an expiry: 30 days.
const MAX_NOTICE_MS: u64 = 30 * 86_400_000;
/// Otherwise the notice is a quarter of the lifetime. ACME clients renew earlier, with a third or half of it left.
const NOTICE_DIVISOR: u64 = 4;

/// The expiry of one certificate. Times are in milliseconds since 1970.
pub(super) struct Expiry {
    pub at: u64,
    /// From when it is reported.
    pub warn_from: u64,
    /// The subject of a CA or intermediate certificate; `None` for the node's own.
    pub authority: Option<String>,
}

/// The certificates that the node's identity depends on. Empty without TLS.
#[derive(Default)]
pub(super) struct TrustPath {
    pub expiries: Vec<Expiry>,
    /// Whether an extended key usage excludes `clientAuth`.
    pub forbids_client_auth: bool,
}

impl TrustPath {
    /// Follows the issuers of the first certificate of `chain`. Unrelated certificates in either list are ignored.
    pub fn of(chain: &[CertificateDer<'_>], authorities: &[CertificateDer<'_>]) -> Result<Self, String> {
        let Some((own, intermediates)) = chain.split_first() else { return Ok(Self::default()) };
        let (_, mut last) = parse_x509_certificate(own).map_err(|e| e.to_string())?;
        let (mut intermediates, mut authorities) = (parse_all(intermediates), parse_all(authorities));
        let own = expiry(&last, None);
        let own_end = own.at;
        let mut path = TrustPath { expiries: vec![own], forbids_client_auth: forbids_client_auth(&last) };
        while !is_issuer(&last, &last) {
            if let Some(authority) = take_issuer(&mut authorities, &last) {
                intermediates.clear();
                last = authority;
            } else if let Some(intermediate) = take_issuer(&mut intermediates, &last) {
                path.forbids_client_auth |= forbids_client_auth(&intermediate);
                last = intermediate;
            } else {
                break;
            }
            path.expiries.push(expiry(&last, Some(own_end)));
        }
        Ok(path)
    }

    /// The earliest expiry that is due to be reported at `now_ms`, or else the earliest of all.
    pub fn most_urgent(&self, now_ms: u64) -> Option<&Expiry> {
        self.expiries.iter().min_by_key(|expiry| (expiry.warn_from > now_ms, expiry.at))
    }
}

fn parse_all<'a>(certificates: &'a [CertificateDer<'_>]) -> Vec<X509Certificate<'a>> {
    certificates.iter().filter_map(|der| Some(parse_x509_certificate(der).ok()?.1)).collect()
}

/// Removes the issuer of `child` from `candidates`. If it has been renewed, the certificate that lasts longest counts.
fn take_issuer<'a>(
    candidates: &mut Vec<X509Certificate<'a>>,
    child: &X509Certificate<'_>,
) -> Option<X509Certificate<'a>> {
    let issuers = candidates.iter().enumerate().filter(|(_, candidate)| is_issuer(candidate, child));
    let (position, _) = issuers.max_by_key(|(_, issuer)| issuer.validity().not_after.timestamp())?;
    Some(candidates.swap_remove(position))
}

fn is_issuer(issuer: &X509Certificate<'_>, child: &X509Certificate<'_>) -> bool {
    let key = issuer.extensions().iter().find_map(|extension| match extension.parsed_extension() {
        ParsedExtension::SubjectKeyIdentifier(id) => Some(id.0),
        _ => None,
    });
    let wanted = child.extensions().iter().find_map(|extension| match extension.parsed_extension() {
        ParsedExtension::AuthorityKeyIdentifier(authority) => authority.key_identifier.as_ref().map(|id| id.0),
        _ => None,
    });
    issuer.subject().as_raw() == child.issuer().as_raw() && key.zip(wanted).is_none_or(|(key, wanted)| key == wanted)
}

fn forbids_client_auth(certificate: &X509Certificate<'_>) -> bool {
    matches!(certificate.extended_key_usage(), Ok(Some(usage)) if !usage.value.client_auth)
}

/// `own_end` is the expiry of the node's certificate, if `certificate` is one of its issuers.
fn expiry(certificate: &X509Certificate<'_>, own_end: Option<u64>) -> Expiry {
    let ms = |time: ASN1Time| u64::try_from(time.timestamp()).unwrap_or_default().saturating_mul(1000);
    let (start, at) = (ms(certificate.validity().not_before), ms(certificate.validity().not_after));
    // The routine renewal of the node's certificate may come too late for an issuer that expires first.
    let notice = match own_end {
        Some(own_end) if at < own_end => MAX_NOTICE_MS,
        _ => MAX_NOTICE_MS.min(at.saturating_sub(start) / NOTICE_DIVISOR),
    };
    Expiry { at, warn_from: at.saturating_sub(notice), authority: own_end.map(|_| certificate.subject().to_string()) }
}
