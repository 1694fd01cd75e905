//! The arguments and options of a method, under their names in the corresponding command.

use crate::dialect::command::{Argument, Arguments, Usage};
use crate::dialect::text::SourcePosition;
use crate::document::ValueModel;
use crate::document::value::compose::ObjectWriter;
use crate::document::value::{Kind, Value};
use crate::error::{Error, Result};

/// Compact JSON and its position in the text.
pub(super) type Located = (SourcePosition, Vec<u8>);

/// Named values, in the order in which they were set.
pub(super) struct Options {
    values: Vec<(String, Located)>,
    model: ValueModel,
}

impl Options {
    pub fn new(model: ValueModel) -> Options {
        Options { values: Vec::new(), model }
    }

    /// The members of an object.
    pub fn of((place, json): &Located, model: ValueModel) -> Options {
        let values = model.value(json).members().map(|(name, value)| (name.into_owned(), (*place, value.to_vec())));
        Options { values: values.collect(), model }
    }

    pub fn names(&self) -> impl Iterator<Item = &str> {
        self.values.iter().map(|(name, _)| name.as_str())
    }

    pub fn value(&self, name: &str) -> Option<Value<'_>> {
        self.get(name).map(|(_, json)| self.model.value(json)).filter(|value| !value.is_null())
    }

    /// Adds or replaces a value, unless it is `None`.
    pub fn set(&mut self, name: &str, value: impl Into<Option<Located>>) {
        let Some(value) = value.into() else { return };
        self.remove(name);
        self.values.push((name.to_owned(), value));
    }

    pub fn remove(&mut self, name: &str) -> Option<Located> {
        let position = self.values.iter().position(|(known, _)| known == name)?;
        Some(self.values.remove(position).1)
    }

    pub fn rename(&mut self, from: &str, to: &str) {
        let value = self.remove(from);
        self.set(to, value);
    }

    /// Moves the values of `other` here, where they replace those of the same name.
    pub fn override_with(&mut self, other: &mut Options) {
        for (name, value) in other.values.drain(..) {
            self.set(&name, value);
        }
    }

    /// The values as a JSON object, after an optional first member.
    pub fn to_document(&self, first: Option<(&str, &[u8])>) -> Vec<u8> {
        let mut out = Vec::new();
        let mut object = ObjectWriter::new(&mut out);
        let others = self.values.iter().map(|(name, (_, json))| (name.as_str(), json.as_slice()));
        for (name, json) in first.into_iter().chain(others) {
            object.key(name).extend_from_slice(json);
        }
        object.end();
        out
    }

    fn get(&self, name: &str) -> Option<&Located> {
        self.values.iter().find(|(known, _)| known == name).map(|(_, value)| value)
    }
}

impl Arguments for Options {
    fn argument(&self, name: &str) -> Option<Argument<'_>> {
        let value = self.value(name)?;
        Some(match value.kind() {
            Kind::True => Argument::Boolean(true),
            Kind::False => Argument::Boolean(false),
            Kind::String => Argument::Text(value.text()),
            Kind::Object => Argument::Document,
            Kind::Array => Argument::Array,
            Kind::Number => Argument::of_number(value),
            _ => Argument::Other,
        })
    }

    /// The reader has already converted each value for its usage.
    fn to_json(&self, name: &str, _: Usage) -> Result<Option<Vec<u8>>> {
        Ok(self.value(name).map(|value| value.to_vec()))
    }

    fn option_model(&self) -> ValueModel {
        self.model
    }

    fn locate(&self, name: &str, error: Error) -> Error {
        match self.get(name) {
            Some((place, _)) => place.named_in(error),
            None => error,
        }
    }
}
