//! The named arguments of a command, and their types.

use std::borrow::Cow;

use crate::document::number::numeric::Numeric;
use crate::document::{Value, ValueModel};
use crate::error::{Error, Result, ValueFault};

/// The fault id of [`unsupported`].
pub const NOT_SUPPORTED: &str = "not_supported";

/// The type of an argument, and its value if it is a scalar.
#[derive(Debug, PartialEq)]
pub enum Argument<'a> {
    Boolean(bool),
    /// A number of any type that is an integer.
    Integer(i64),
    /// Any other number, as [`Numeric::coerced`] reads it.
    Fraction(Option<i64>),
    Text(Cow<'a, str>),
    Document,
    Array,
    Other,
}

impl Argument<'_> {
    pub fn of_number(json: Value<'_>) -> Self {
        match json.integer() {
            Some(integer) => Argument::Integer(integer),
            None => Numeric::of(json).map_or(Argument::Other, |number| Argument::Fraction(number.coerced())),
        }
    }
}

/// The purpose of an argument, which determines the JSON of its typed values.
#[derive(Debug, Clone, Copy)]
pub enum Usage {
    /// Data to store in a database of this model.
    Data(ValueModel),
    /// A filter, a projection or a pipeline for a database of this model.
    Query(ValueModel),
    /// An option such as a sort, in [`Arguments::option_model`].
    Option,
}

/// The arguments of a command, or of one of its statements. An argument that is null counts as absent.
pub trait Arguments {
    fn argument(&self, name: &str) -> Option<Argument<'_>>;

    /// An argument as checked, compact JSON.
    fn to_json(&self, name: &str, usage: Usage) -> Result<Option<Vec<u8>>>;

    /// The model of the JSON for [`Usage::Option`].
    fn option_model(&self) -> ValueModel;

    /// Adds the position of an argument to its error, if the source has positions.
    fn locate(&self, _name: &str, error: Error) -> Error {
        error
    }

    fn has(&self, name: &str) -> bool {
        self.argument(name).is_some()
    }

    fn wrong_type(&self, name: &str, wanted: &str) -> Error {
        self.locate(name, ValueFault::TypeMismatch.error(format!("{name} must be {wanted}")))
    }

    fn string(&self, name: &str) -> Result<Option<Cow<'_, str>>> {
        match self.argument(name) {
            None => Ok(None),
            Some(Argument::Text(text)) => Ok(Some(text)),
            Some(_) => Err(self.wrong_type(name, "a string")),
        }
    }

    fn flag(&self, name: &str) -> Result<Option<bool>> {
        match self.argument(name) {
            None => Ok(None),
            Some(Argument::Boolean(flag)) => Ok(Some(flag)),
            Some(Argument::Integer(number)) => Ok(Some(number != 0)),
            Some(Argument::Fraction(_)) => Ok(Some(true)),
            Some(_) => Err(self.wrong_type(name, "a boolean")),
        }
    }

    fn is_set(&self, name: &str) -> Result<bool> {
        Ok(self.flag(name)? == Some(true))
    }

    fn integer(&self, name: &str) -> Result<Option<i64>> {
        match self.argument(name) {
            None => Ok(None),
            Some(Argument::Integer(number)) => Ok(Some(number)),
            Some(_) => Err(self.wrong_type(name, "an integer")),
        }
    }

    /// A non-negative integer.
    fn count(&self, name: &str) -> Result<Option<usize>> {
        let Some(number) = self.integer(name)? else { return Ok(None) };
        let negative = |_| self.locate(name, Error::bad_request(format!("{name} must not be negative")));
        usize::try_from(number).map(Some).map_err(negative)
    }

    /// Like [`Self::count`], for an argument that MongoDB converts from any number.
    fn coerced_count(&self, name: &str) -> Result<Option<usize>> {
        match self.argument(name) {
            Some(Argument::Fraction(number)) if let Ok(count) = number.unwrap_or(0).try_into() => Ok(Some(count)),
            _ => self.count(name),
        }
    }

    /// A document as JSON; an empty one if it is absent.
    fn to_object(&self, name: &str, usage: Usage) -> Result<Vec<u8>> {
        if self.argument(name).is_some_and(|argument| argument != Argument::Document) {
            return Err(self.wrong_type(name, "a document"));
        }
        Ok(self.to_json(name, usage)?.unwrap_or_else(|| b"{}".to_vec()))
    }
}

/// The error for a required argument.
pub fn missing(name: &str) -> Error {
    ValueFault::FailedToParse.error(format!("the field {name} is required"))
}

/// The error for an option or a feature that is out of scope.
pub fn unsupported(what: impl std::fmt::Display) -> Error {
    Error::bad_request(format!("{what} is not supported by JettraDB")).with_fault_id(NOT_SUPPORTED)
}
