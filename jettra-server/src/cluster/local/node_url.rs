//! The canonical form of a node's URL.

use crate::document::names::quote_truncated;
use crate::error::{Error, Result};

/// Normalizes a URL to `scheme://host:port`. Rejects paths, queries, credentials, and schemes other than `http` and `https`.
pub fn normalize_url(text: &str) -> Result<String> {
    // Errors omit the text before an @, which may contain a password.
    let public = text.rsplit('@').next().unwrap_or_default();
    let wrong = |why: &str| {
        Error::bad_request(format!("url: {} {why}; it should look like http://host:8081", quote_truncated(public)))
    };
    let url = url::Url::parse(text).map_err(|e| wrong(&format!("is not a valid URL ({e})")))?;
    if !matches!(url.scheme(), "http" | "https") {
        return Err(wrong("must use http or https"));
    }
    if !matches!(url.path(), "" | "/")
        || url.query().is_some()
        || !url.username().is_empty()
        || url.password().is_some()
    {
        return Err(wrong("must contain only a scheme, host and port"));
    }
    let host = url.host_str().filter(|h| !h.is_empty()).ok_or_else(|| wrong("has no host"))?;
    Ok(format!("{}://{host}:{}", url.scheme(), url.port_or_known_default().unwrap_or(80)))
}
