//! The types of configuration values: validated node names and URLs, and masked secrets.

use std::fmt;
use std::str::FromStr;

use serde::{Deserialize, Deserializer, Serialize, Serializer};
use url::Url;

/// The allowed length of a password, in bytes. Shorter passwords are easy to guess, and longer ones only slow hashing.
pub const PASSWORD_BYTES: std::ops::RangeInclusive<usize> = 8..=1024;

/// A node's `NodeID`: a name of `[A-Za-z0-9_.-]{1,120}` that does not start with a dot.
///
/// This differs from the numeric Raft id, which is assigned when the node registers and is never reused.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize)]
#[serde(transparent)]
pub struct NodeName(String);

impl NodeName {
    /// The maximum length of a name, in bytes.
    pub const MAX_LEN: usize = 120;

    /// The name as text.
    pub fn as_str(&self) -> &str {
        &self.0
    }
}

impl FromStr for NodeName {
    type Err = String;

    /// Parses a name. The error describes the valid names.
    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let allowed = |byte: u8| byte.is_ascii_alphanumeric() || matches!(byte, b'_' | b'.' | b'-');
        if (1..=Self::MAX_LEN).contains(&text.len()) && !text.starts_with('.') && text.bytes().all(allowed) {
            Ok(NodeName(text.to_owned()))
        } else {
            Err("1 to 120 letters, digits, `_`, `.` or `-`, not starting with a dot".to_owned())
        }
    }
}

impl fmt::Display for NodeName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

impl<'de> Deserialize<'de> for NodeName {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        String::deserialize(deserializer)?.parse().map_err(serde::de::Error::custom)
    }
}

/// The URL of a node, normalized to `scheme://host:port` so that different spellings of an address compare equal.
/// Parsing removes a trailing slash and converts the host to lowercase.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize)]
#[serde(transparent)]
pub struct NodeUrl(String);

impl NodeUrl {
    /// `http://localhost:<port>`.
    pub fn localhost(port: u16) -> Self {
        NodeUrl(format!("http://localhost:{port}"))
    }

    /// Returns this URL with the scheme `https`.
    #[must_use]
    pub fn by_tls(self) -> Self {
        match self.0.strip_prefix("http://") {
            Some(authority) => NodeUrl(format!("https://{authority}")),
            None => self,
        }
    }

    /// Whether the scheme is `https`.
    pub fn is_by_tls(&self) -> bool {
        self.0.starts_with("https://")
    }

    /// The URL as text, without a trailing slash.
    pub fn as_str(&self) -> &str {
        &self.0
    }

    /// Returns `host:port`, as in a `Host` header. An IPv6 address is in brackets.
    pub fn authority(&self) -> &str {
        self.0.split_once("://").map_or(&*self.0, |(_, authority)| authority)
    }

    /// Returns the host without the port. An IPv6 address is in brackets.
    pub fn host(&self) -> &str {
        self.authority().rsplit_once(':').map_or(self.authority(), |(host, _)| host)
    }

    /// Whether the host is `localhost` or a loopback address.
    pub fn is_loopback(&self) -> bool {
        is_loopback(self.host())
    }
}

impl FromStr for NodeUrl {
    type Err = String;

    /// Parses and normalizes a URL. The error describes the valid URLs.
    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let expected = || "a URL such as http://host:8080, without path, user or query".to_owned();
        let url = Url::parse(text.trim()).map_err(|_| expected())?;
        let plain = matches!(url.scheme(), "http" | "https")
            && url.username().is_empty()
            && url.password().is_none()
            && matches!(url.path(), "" | "/")
            && url.query().is_none()
            && url.fragment().is_none();
        match (url.host_str(), url.port_or_known_default()) {
            (Some(host), Some(port)) if plain && port != 0 => Ok(NodeUrl(format!("{}://{host}:{port}", url.scheme()))),
            _ => Err(expected()),
        }
    }
}

impl fmt::Display for NodeUrl {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

impl<'de> Deserialize<'de> for NodeUrl {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        String::deserialize(deserializer)?.parse().map_err(serde::de::Error::custom)
    }
}

/// Whether `host` is `localhost` or a loopback address, with or without brackets.
pub(super) fn is_loopback(host: &str) -> bool {
    let address = host.trim_start_matches('[').trim_end_matches(']').parse::<std::net::IpAddr>();
    host.eq_ignore_ascii_case("localhost") || address.is_ok_and(|address| address.is_loopback())
}

/// A string that is masked in `Debug` output and when it is serialized.
#[derive(Clone, PartialEq, Eq)]
pub struct Secret(String);

impl Secret {
    /// The text that replaces a secret in output.
    pub const MASK: &str = "********";

    /// Wraps `text` as a secret.
    pub fn new(text: impl Into<String>) -> Self {
        Secret(text.into())
    }

    /// Returns the unmasked text.
    pub fn expose(&self) -> &str {
        &self.0
    }
}

impl fmt::Debug for Secret {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(Self::MASK)
    }
}

impl Serialize for Secret {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(Self::MASK)
    }
}
