//! Values that stand in a command as `?`, or `$1`, `$2` and so on.

use crate::document::value::{Kind, Value};

/// Bytes that may take the place of names: a short text must not become a large statement.
const MOST_COPIED: usize = 16 << 20;

/// The values that came with a command, as compact JSON.
pub(super) struct Parameters<'a> {
    values: &'a [Vec<u8>],
    /// Which of them have been asked for.
    used: Vec<bool>,
    /// How many `?` there were.
    marks: usize,
    copied: usize,
}

impl<'a> Parameters<'a> {
    pub fn new(values: &'a [Vec<u8>]) -> Self {
        Parameters { values, used: vec![false; values.len()], marks: 0, copied: 0 }
    }

    /// The value for `?` or `$1`; the error is what to say at its place.
    pub fn get(&mut self, name: &str) -> Result<&'a [u8], String> {
        let number = if name == "?" {
            self.marks += 1;
            Some(self.marks)
        } else {
            name.strip_prefix('$').and_then(|number| number.parse().ok()).filter(|number| *number > 0)
        };
        let Some(number) = number else {
            return Err(format!("{name} is not a parameter; use ?, or $1, $2 and so on"));
        };
        let (Some(value), Some(used)) = (self.values.get(number - 1), self.used.get_mut(number - 1)) else {
            return Err(format!("parameter {number} is missing: params has {}", self.values.len()));
        };
        *used = true;
        self.copied(value.len())?;
        Ok(value)
    }

    /// Notes that something takes the place of its name.
    pub fn copied(&mut self, bytes: usize) -> Result<(), String> {
        self.copied = self.copied.saturating_add(bytes);
        if self.copied > MOST_COPIED {
            return Err("the statement names the same parameter, or a long column, too often".to_owned());
        }
        Ok(())
    }

    /// Fails where a value was given that nothing asks for.
    pub fn finish(&self) -> Result<(), String> {
        match self.used.iter().position(|is_used| !is_used) {
            None => Ok(()),
            Some(unused) => Err(format!("parameter {} is not used in the statement", unused + 1)),
        }
    }
}

/// What `$` means in the JSON of shell text, where a parameter stands: it is a value, and must not become more than that.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Dollars {
    /// Nothing: documents.
    Plain,
    /// A name with it is an operator: filters and updates.
    Operators,
    /// A text with it is a path, too: expressions and pipelines.
    Paths,
}

impl Dollars {
    /// What of a parameter would be taken for more than a value.
    pub fn meant_in(self, json: Value<'_>) -> Option<String> {
        match json.kind() {
            Kind::Object if self != Dollars::Plain => json.members().find_map(|(name, value)| {
                if name.starts_with('$') { Some(name.into_owned()) } else { self.meant_in(value) }
            }),
            Kind::Array if self != Dollars::Plain => json.elements().find_map(|value| self.meant_in(value)),
            Kind::String if self == Dollars::Paths => {
                Some(json.text()).filter(|text| text.starts_with('$')).map(|text| text.into_owned())
            }
            _ => None,
        }
    }
}
