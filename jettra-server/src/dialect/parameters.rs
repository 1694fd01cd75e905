//! Statement parameters: the values of the placeholders `?`, or `$1`, `$2` and so on.

use crate::document::value::{Kind, Value};

/// The total bytes that substitution may copy, so that a short text cannot expand into a huge statement.
const MAX_COPIED_BYTES: usize = 16 << 20;

/// The parameter values of a statement, as compact JSON.
pub(super) struct Parameters<'a> {
    values: &'a [Vec<u8>],
    /// For each value, whether a placeholder has referred to it.
    used: Vec<bool>,
    /// The number of `?` placeholders read so far.
    marks: usize,
    copied: usize,
}

impl<'a> Parameters<'a> {
    pub fn new(values: &'a [Vec<u8>]) -> Self {
        Parameters { values, used: vec![false; values.len()], marks: 0, copied: 0 }
    }

    /// Returns the value of a placeholder such as `?` or `$1`. The caller adds the position to the error message.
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

    /// Charges the bytes that replace a placeholder or a column name against [`MAX_COPIED_BYTES`].
    pub fn copied(&mut self, bytes: usize) -> Result<(), String> {
        self.copied = self.copied.saturating_add(bytes);
        if self.copied > MAX_COPIED_BYTES {
            return Err("the statement names the same parameter, or a long column, too often".to_owned());
        }
        Ok(())
    }

    /// Fails if the statement has not used every parameter.
    pub fn finish(&self) -> Result<(), String> {
        match self.used.iter().position(|is_used| !is_used) {
            None => Ok(()),
            Some(unused) => Err(format!("parameter {} is not used in the statement", unused + 1)),
        }
    }
}

/// The meaning of a leading `$` at the position of a parameter in shell text. A parameter is data, and must not be able to
/// inject an operator or a field path.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Dollars {
    /// `$` has no special meaning, as in documents.
    Plain,
    /// A field name that starts with `$` is an operator, as in filters and updates.
    Operators,
    /// In addition, a string that starts with `$` is a field path, as in expressions and pipelines.
    Paths,
}

impl Dollars {
    /// The first name or string in a parameter that would be interpreted as an operator or a field path.
    pub fn find_injection(self, json: Value<'_>) -> Option<String> {
        match json.kind() {
            Kind::Object if self != Dollars::Plain => json.members().find_map(|(name, value)| {
                if name.starts_with('$') { Some(name.into_owned()) } else { self.find_injection(value) }
            }),
            Kind::Array if self != Dollars::Plain => json.elements().find_map(|value| self.find_injection(value)),
            Kind::String if self == Dollars::Paths => {
                Some(json.text()).filter(|text| text.starts_with('$')).map(|text| text.into_owned())
            }
            _ => None,
        }
    }
}
