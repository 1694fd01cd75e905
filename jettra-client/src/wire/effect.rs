//! The effect of a write.

use serde::{Deserialize, Serialize};

/// What a write has found and changed. A response has it in the header `X-Jettra-Effect`, because the body may be a document.
///
/// The items are those that the write addresses: documents, indexes, collections, databases, users, tokens or members.
/// A write that takes effect as a whole, such as a commit, a restore or a change of settings, is one item.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Effect {
    /// The number of items that existed, or that matched a filter.
    pub found: u64,
    /// The number of items that were created, written or deleted.
    pub changed: u64,
    /// The revision of the change. There is none without a change, before a commit, or for a change of the members.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub rev: Option<u64>,
    /// Says why nothing was changed. A write of documents has none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub note: Option<String>,
}

impl Effect {
    /// An effect without a note. `rev` is dropped if it is 0, or if nothing was changed.
    pub fn new(found: u64, changed: u64, rev: Option<u64>) -> Effect {
        Effect { found, changed, rev: rev.filter(|rev| *rev > 0 && changed > 0), note: None }
    }

    /// The effect of a write that had nothing to do.
    pub fn unchanged(found: u64, note: String) -> Effect {
        Effect { found, changed: 0, rev: None, note: Some(note) }
    }

    /// The effect of a write that has taken effect as a whole at `rev`.
    pub fn whole(rev: u64) -> Effect {
        Effect::new(1, 1, Some(rev))
    }

    /// Adds the effect of one step of a write. The revision is that of the last change.
    pub fn include(&mut self, step: &Effect) {
        *self = Effect::new(self.found + step.found, self.changed + step.changed, self.rev.max(step.rev));
    }

    /// Whether the write has neither found nor created anything.
    pub fn found_nothing(&self) -> bool {
        self.found == 0 && self.changed == 0
    }

    /// The value of the header: JSON in printable ASCII.
    pub fn to_header(&self) -> String {
        let json = serde_json::to_string(self).unwrap_or_default();
        let mut header = String::with_capacity(json.len());
        for unit in json.encode_utf16() {
            match u8::try_from(unit) {
                Ok(byte @ b' '..=b'~') => header.push(char::from(byte)),
                _ => header += &format!("\\u{unit:04x}"),
            }
        }
        header
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_header_is_ascii_and_keeps_any_note() {
        let effect = Effect::unchanged(0, "database \"año 🦀\u{7f}\n\" does not exist".to_owned());
        let header = effect.to_header();
        assert!(header.bytes().all(|byte| matches!(byte, b' '..=b'~')), "{header}");
        assert_eq!(serde_json::from_str::<Effect>(&header).unwrap(), effect);
    }
}
