//! The version that the MongoDB port reports.

use std::fmt;

use serde::{Serialize, Serializer};

/// A version of MongoDB, such as 7.0.0.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct MongoVersion {
    pub(crate) major: u8,
    pub(crate) minor: u8,
    pub(crate) patch: u8,
}

impl Default for MongoVersion {
    fn default() -> Self {
        MongoVersion { major: 7, minor: 0, patch: 0 }
    }
}

impl MongoVersion {
    /// Parses `8.0` or `8.0.4`.
    pub fn parse(text: &str) -> Option<Self> {
        let parts: Vec<u8> = text.split('.').map(|part| part.parse().ok()).collect::<Option<_>>()?;
        match parts[..] {
            [major, minor] => Some(MongoVersion { major, minor, patch: 0 }),
            [major, minor, patch] => Some(MongoVersion { major, minor, patch }),
            _ => None,
        }
    }

    /// The version without its patch number.
    pub(crate) fn series(self) -> String {
        format!("{}.{}", self.major, self.minor)
    }
}

impl fmt::Display for MongoVersion {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}.{}", self.series(), self.patch)
    }
}

impl Serialize for MongoVersion {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(self)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_version_has_two_or_three_numbers() {
        assert_eq!(MongoVersion::parse("7.0"), Some(MongoVersion::default()));
        assert_eq!(MongoVersion::parse("8.2.14").unwrap().to_string(), "8.2.14");
        for text in ["", "8", "8.", "v8.0", "8.0.1.2", "8.-1", "8.0.0-rc1"] {
            assert_eq!(MongoVersion::parse(text), None, "{text}");
        }
    }
}
