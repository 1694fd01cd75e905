//! The description of a failed validation, in the layout of MongoDB's `errInfo`.

use crate::document::json::push_string;
use crate::document::value::Value;
use crate::document::value::compose::ArrayWriter;

/// A longer value is left out of a report.
pub(in crate::document) const MAX_VALUE_BYTES: usize = 1 << 10;
/// A list ends with the entry that reaches this size.
const MAX_LIST_BYTES: usize = 8 << 10;

/// A JSON object under construction, with a sentence about its first failure.
#[derive(Debug, Default)]
pub(crate) struct Report {
    members: Vec<u8>,
    pub summary: String,
}

impl Report {
    pub fn of_operator(name: &str) -> Report {
        Report::default().text("operatorName", name)
    }

    /// Adds a member, unless its value is too long.
    pub fn value(self, name: &str, json: &[u8]) -> Report {
        if json.len() > MAX_VALUE_BYTES { self } else { self.member(name, json) }
    }

    pub fn text(self, name: &str, text: &str) -> Report {
        let mut json = Vec::new();
        push_string(&mut json, text);
        self.value(name, &json)
    }

    pub fn number(self, name: &str, number: usize) -> Report {
        self.member(name, number.to_string().as_bytes())
    }

    pub fn names(self, name: &str, names: &[impl AsRef<str>]) -> Report {
        let short = names.iter().map(AsRef::as_ref).filter(|name| name.len() <= MAX_VALUE_BYTES);
        self.array(name, short.map(|name| serde_json::Value::from(name).to_string().into_bytes()))
    }

    pub fn values<'a>(self, name: &str, values: impl Iterator<Item = Value<'a>>) -> Report {
        self.array(name, values.filter(|value| value.len() <= MAX_VALUE_BYTES).map(|value| value.to_vec()))
    }

    /// Adds another report, and takes its summary.
    pub fn nested(self, name: &str, inner: Report) -> Report {
        self.member(name, &inner.to_json()).summarized(inner.summary)
    }

    /// Adds other reports, and takes the summary of the first.
    pub fn list(self, name: &str, inner: &[Report]) -> Report {
        let summary = inner.first().map(|first| first.summary.clone()).unwrap_or_default();
        self.array(name, inner.iter().map(Report::to_json)).summarized(summary)
    }

    pub fn summarized(self, summary: String) -> Report {
        Report { summary, ..self }
    }

    /// Prefixes the summary with the member or element that it is about.
    pub fn below(self, name: &str) -> Report {
        Report { summary: format!("{name}: {}", self.summary), ..self }
    }

    pub fn to_json(&self) -> Vec<u8> {
        [b"{", &self.members[..], b"}"].concat()
    }

    fn array(self, name: &str, elements: impl Iterator<Item = Vec<u8>>) -> Report {
        let mut json = Vec::new();
        let mut array = ArrayWriter::new(&mut json);
        for element in elements {
            array.push(&element);
            if array.bytes() >= MAX_LIST_BYTES {
                break;
            }
        }
        array.end();
        self.member(name, &json)
    }

    fn member(mut self, name: &str, json: &[u8]) -> Report {
        if !self.members.is_empty() {
            self.members.push(b',');
        }
        push_string(&mut self.members, name);
        self.members.push(b':');
        self.members.extend_from_slice(json);
        self
    }
}
