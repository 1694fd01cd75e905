//! The private keys of encrypted backups.

use reqwest::header::HeaderValue;

const PREFIX: &str = "AGE-SECRET-KEY-";

/// Private [age](https://age-encryption.org) keys that decrypt backups.
///
/// They are sent to the node, which holds them in memory for one request. Use TLS unless the node is on this machine.
#[derive(Debug, Clone)]
pub struct Identities(pub(crate) HeaderValue);

impl Identities {
    /// The private keys in the text of one or more key files, or `None` if it has none. The node validates them.
    pub fn parse(text: &str) -> Option<Identities> {
        let lines = text.split(['\n', '\r', '\u{feff}']).filter(|line| !line.trim_start().starts_with('#'));
        let words = lines.flat_map(|line| line.split(|c: char| c != '-' && !c.is_ascii_alphanumeric()));
        let keys: Vec<&str> = words.filter(|word| word.starts_with(PREFIX)).collect();

        let mut header = HeaderValue::try_from(keys.join(",")).ok().filter(|header| !header.is_empty())?;
        header.set_sensitive(true);
        Some(Identities(header))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_keys_are_sent_and_none_is_printed() {
        let keys = Identities::parse("# public key: age1x\r\nAGE-SECRET-KEY-1A\r\nAGE-SECRET-KEY-PQ-1B\n").unwrap();
        assert_eq!(keys.0, "AGE-SECRET-KEY-1A,AGE-SECRET-KEY-PQ-1B");
        assert!(!format!("{keys:?}").contains(PREFIX));
        assert!(Identities::parse("age1x").is_none());
    }
}
