//! Adapts the options of an application's connection string to the driver, which rejects many that others accept.

use super::error::{Error, Result};

/// The driver lacks these, and they affect neither security nor the copy.
const WITHOUT_EFFECT: [&str; 20] = [
    "compressors",
    "zlibCompressionLevel",
    "zstdCompressionLevel",
    "socketTimeoutMS",
    "timeoutMS",
    "socketCheckIntervalMS",
    "serverSelectionTryOnce",
    "maxLifeTimeMS",
    "waitQueueMultiple",
    "waitQueueSize",
    "keepAlive",
    "ipv6",
    "uuidRepresentation",
    "tz_aware",
    "datetime_conversion",
    "unicode_decode_error_handler",
    "wtimeout",
    "j",
    "fsync",
    "safe",
];
const READ_PREFERENCE: [&str; 4] = ["readPreference", "readPreferenceTags", "maxStalenessSeconds", "slaveOk"];
const HOST_NAME_CHECK: [&str; 3] =
    ["tlsAllowInvalidHostnames", "sslAllowInvalidHostnames", "sslInvalidHostNameAllowed"];
const REVOCATION_CHECK: [&str; 2] = ["tlsDisableOCSPEndpointCheck", "tlsDisableCertificateRevocationCheck"];
const PROXY: [&str; 4] = ["proxyHost", "proxyPort", "proxyUsername", "proxyPassword"];
const UNSUPPORTED_MECHANISMS: [&str; 3] = ["GSSAPI", "MONGODB-AWS", "MONGODB-CR"];

enum Treatment {
    Keep,
    /// The option states the default.
    Omit,
    Replace(&'static str),
    Ignore {
        reason: &'static str,
    },
    Reject {
        remedy: &'static str,
    },
}

pub struct Adapted {
    /// The part of a connection string after `?`.
    pub query: String,
    /// They quote no values, which may be secret.
    pub warnings: Vec<String>,
}

/// An unknown option is left for the driver to reject, since it may be a misspelling of `tls`.
pub fn adapt(query: &str) -> Result<Adapted> {
    let has_semicolons = !query.contains('&') && query.split_terminator(';').all(|pair| pair.contains('='));
    let pairs = query.split(if has_semicolons { ';' } else { '&' }).filter(|pair| !pair.is_empty());

    let mut kept = Vec::new();
    let mut warnings = Vec::new();
    let mut implies_tls = false;
    let mut decides_tls = false;
    for pair in pairs {
        let (name, value) = pair.split_once('=').unwrap_or((pair, ""));
        implies_tls |= is_among(name, &HOST_NAME_CHECK) || is_among(name, &REVOCATION_CHECK);
        decides_tls |= is_among(name, &["tls", "ssl"]);

        match treatment(name, value) {
            Treatment::Keep if !kept.contains(&pair) => kept.push(pair),
            Treatment::Keep | Treatment::Omit => {}
            Treatment::Replace(other) => kept.push(other),
            Treatment::Ignore { reason } => warnings.push(format!("the option {name} is ignored: {reason}")),
            Treatment::Reject { remedy } => {
                return Err(Error::usage(format!("this {name} is not supported")).with_hint(remedy));
            }
        }
    }

    // Any option of TLS enables it, so the removal of one must not leave the connection unencrypted.
    if implies_tls && !decides_tls {
        kept.push("tls=true");
    }
    Ok(Adapted { query: kept.join("&"), warnings })
}

fn is_among(word: &str, words: &[&str]) -> bool {
    words.iter().any(|other| other.eq_ignore_ascii_case(word))
}

fn treatment(name: &str, value: &str) -> Treatment {
    match (name.to_ascii_lowercase().as_str(), value.to_ascii_lowercase().as_str()) {
        ("authmechanism", "default") | ("readpreference", "primary") => Treatment::Omit,
        ("connect", "direct") => Treatment::Replace("directConnection=true"),
        ("connect", _) | ("maxpoolsize", "0") => Treatment::Ignore { reason: "the migration manages its connections" },
        _ if is_among(name, &WITHOUT_EFFECT) => Treatment::Ignore { reason: "it does not affect the copy" },
        _ if is_among(name, &READ_PREFERENCE) => Treatment::Ignore { reason: "only the primary is read" },
        _ if is_among(name, &REVOCATION_CHECK) => Treatment::Ignore { reason: "revocation is never checked" },

        (_, "false") if is_among(name, &HOST_NAME_CHECK) => Treatment::Omit,
        _ if is_among(name, &HOST_NAME_CHECK) => Treatment::Ignore {
            reason: "use a host name from the certificate, or skip all checks with tlsAllowInvalidCertificates=true",
        },

        ("tlscertificatekeyfilepassword", _) => Treatment::Reject {
            remedy: "decrypt the key with openssl pkey, and give it with its certificate as tlsCertificateKeyFile",
        },
        ("tlscrlfile", _) => Treatment::Reject { remedy: "remove it to connect without a check for revocation" },
        ("authmechanism", _) if is_among(value, &UNSUPPORTED_MECHANISMS) => {
            Treatment::Reject { remedy: "log in with a password (SCRAM or PLAIN) or with MONGODB-X509" }
        }
        _ if is_among(name, &PROXY) => {
            Treatment::Reject { remedy: "forward a port to the primary, and add directConnection=true" }
        }
        _ => Treatment::Keep,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn other_options_and_encryption_survive() {
        for (given, expected, warnings) in [
            ("", "", 0),
            ("w=1&&COMPRESSORS=zlib&w=1&", "w=1", 1),
            ("w=1;connect=direct;authMechanism=DEFAULT", "w=1&directConnection=true", 0),
            ("appName=a;b", "appName=a;b", 0),
            ("tlsAllowInvalidHostnames=true", "tls=true", 1),
            ("tlsAllowInvalidHostnames=false", "tls=true", 0),
            ("tlsDisableOCSPEndpointCheck=true&ssl=true", "ssl=true", 1),
            ("tsl=true", "tsl=true", 0),
        ] {
            let adapted = adapt(given).unwrap();
            assert_eq!((adapted.query.as_str(), adapted.warnings.len()), (expected, warnings), "{given}");
        }
    }
}
