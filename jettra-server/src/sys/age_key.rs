//! Parses public keys in the format of age.

use age::pq::Recipient;

/// The public key that `text` encodes.
///
/// # Errors
/// `text` is not a public key; the message says how to create one.
pub fn recipient(text: &str) -> Result<Recipient, String> {
    text.parse()
        .map_err(|e| format!("{e}; create a key with jettra-server backup key FILE, and use the content of FILE.pub"))
}
