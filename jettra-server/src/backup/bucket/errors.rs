//! The messages for failed requests: the library's error, its causes, and a remedy.
//!
//! `object_store` exposes the status and the error code of S3 only as text.

use std::error::Error;

use crate::backup::outage::{BAD_CERTIFICATE, KEYS_REVOKED};
use crate::sys::s3::Client;

/// An error, and each of its causes, may quote a whole response.
const MAX_ERROR_CHARS: usize = 700;
const MAX_CAUSE_CHARS: usize = 200;

/// The error codes for keys that the store does not accept, and the variables to check.
const KEY_ERRORS: [(&str, &str); 4] = [
    ("InvalidAccessKeyId", "AWS_ACCESS_KEY_ID"),
    ("SignatureDoesNotMatch", "AWS_SECRET_ACCESS_KEY"),
    ("ExpiredToken", "AWS_SESSION_TOKEN"),
    ("InvalidToken", "AWS_SESSION_TOKEN"),
];

const SET_CHECKSUM: &str = "the bucket requires checksums, as with Object Lock: set AWS_CHECKSUM_ALGORITHM=sha256";

/// The remedy for an error that contains all of some lowercase phrases. The first match counts.
const REMEDIES: [(&[&str], &str); 14] = [
    (&[BAD_CERTIFICATE], "check the endpoint's certificate, and set AWS_CA_BUNDLE to the PEM file of a private CA"),
    (&["authorizationheadermalformed"], "check AWS_REGION and AWS_ACCESS_KEY_ID"),
    (&["redirect without location"], "check AWS_REGION"),
    (&["requesttimetooskewed"], "correct the clock of this machine"),
    (&["nosuchbucket"], "create the bucket, or check its name and AWS_ENDPOINT_URL"),
    (&["invalidobjectstate"], "the file is in a cold storage class: have the store restore it"),
    (&["status code: 400", "content-md5"], SET_CHECKSUM),
    (&["status code: 400", "checksum", "require"], SET_CHECKSUM),
    (
        &["stored using a form of server side encryption"],
        "set AWS_SERVER_SIDE_ENCRYPTION=sse-c, and the file's key in AWS_SSE_CUSTOMER_KEY_BASE64",
    ),
    (&["status code: 403", "list-type=2"], "check the keys and the permission s3:ListBucket"),
    (&["status code: 403", "performing get"], "check the permission s3:GetObject"),
    (&["status code: 403", "performing put"], "check the permission s3:PutObject"),
    (&["status code: 403", "performing post"], "check the permission s3:PutObject"),
    (&["status code: 403", "performing delete"], "check the permission s3:DeleteObject"),
];

/// The message for an error of `client`.
pub(super) fn describe(error: &object_store::Error, client: &Client) -> String {
    let message = with_causes(error);
    match remedy(&message, client) {
        Some(remedy) => format!("{message}: {remedy}"),
        None => message,
    }
}

/// Whether other keys might succeed where a request has failed with `message`.
pub(super) fn is_rejection(message: &str) -> bool {
    ["status code: 400", "status code: 401", "status code: 403"].iter().any(|status| message.contains(status))
}

/// The outer errors quote their causes, but that of the HTTP client does not.
fn with_causes(error: &object_store::Error) -> String {
    let mut quoted = error.to_string();
    let mut message: String = quoted.chars().take(MAX_ERROR_CHARS).collect();

    for cause in std::iter::successors(error.source(), |&cause| cause.source()) {
        let text = cause.to_string();
        if !quoted.contains(&text) {
            message.push_str(": ");
            message.extend(text.chars().take(MAX_CAUSE_CHARS));
            quoted = text;
        }
    }
    message
}

fn remedy(message: &str, client: &Client) -> Option<String> {
    if let Some((_, variable)) = KEY_ERRORS.iter().find(|(code, _)| message.contains(code)) {
        if !client.awaits_new_keys() {
            return Some(format!("check {variable}"));
        }
        let remedy = client.file_error().unwrap_or_else(|| format!("check {variable}_FILE"));
        return Some(format!("{KEYS_REVOKED}: {remedy}"));
    }

    let message = message.to_lowercase();
    let (_, remedy) = REMEDIES.iter().find(|(phrases, _)| phrases.iter().all(|phrase| message.contains(phrase)))?;
    Some((*remedy).to_owned())
}
