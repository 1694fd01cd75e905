//! Finds the values that serde writes as `null` although they are something else.

use serde::ser::{self, Error as _, Serialize};
use serde_json::Error;

use crate::codec::Codec;

/// Describes the first value in `document` that would not be read back as it is.
pub(crate) fn find_loss<T: Serialize + ?Sized>(document: &T, codec: Codec) -> Option<String> {
    document.serialize(Check { codec }).err().map(|error| error.to_string())
}

/// A serializer without output.
#[derive(Clone, Copy)]
struct Check {
    codec: Codec,
}

#[derive(PartialEq, Eq)]
enum Written {
    Null,
    Other,
}

macro_rules! exact {
    ($($method:ident($($argument:ty),*);)*) => {
        $(fn $method(self, $(_: $argument),*) -> Result<Written, Error> {
            Ok(Written::Other)
        })*
    };
}

macro_rules! compound {
    ($($method:ident($($argument:ty),*);)*) => {
        $(fn $method(self, $(_: $argument),*) -> Result<Self, Error> {
            Ok(self)
        })*
    };
}

impl ser::Serializer for Check {
    type Ok = Written;
    type Error = Error;
    type SerializeSeq = Self;
    type SerializeTuple = Self;
    type SerializeTupleStruct = Self;
    type SerializeTupleVariant = Self;
    type SerializeMap = Self;
    type SerializeStruct = Self;
    type SerializeStructVariant = Self;

    exact! {
        serialize_bool(bool);
        serialize_i8(i8);
        serialize_i16(i16);
        serialize_i32(i32);
        serialize_i64(i64);
        serialize_i128(i128);
        serialize_u8(u8);
        serialize_u16(u16);
        serialize_u32(u32);
        serialize_u64(u64);
        serialize_u128(u128);
        serialize_char(char);
        serialize_str(&str);
        serialize_bytes(&[u8]);
        serialize_unit_variant(&'static str, u32, &'static str);
    }

    compound! {
        serialize_seq(Option<usize>);
        serialize_tuple(usize);
        serialize_tuple_struct(&'static str, usize);
        serialize_tuple_variant(&'static str, u32, &'static str, usize);
        serialize_map(Option<usize>);
        serialize_struct(&'static str, usize);
        serialize_struct_variant(&'static str, u32, &'static str, usize);
    }

    fn serialize_f32(self, number: f32) -> Result<Written, Error> {
        self.serialize_f64(number.into())
    }

    fn serialize_f64(self, number: f64) -> Result<Written, Error> {
        if self.codec == Codec::Json && !number.is_finite() {
            return Err(Error::custom(format!("{number} would be stored as null")));
        }
        Ok(Written::Other)
    }

    fn serialize_none(self) -> Result<Written, Error> {
        Ok(Written::Null)
    }

    fn serialize_unit(self) -> Result<Written, Error> {
        Ok(Written::Null)
    }

    fn serialize_unit_struct(self, _: &'static str) -> Result<Written, Error> {
        Ok(Written::Null)
    }

    fn serialize_some<T: Serialize + ?Sized>(self, value: &T) -> Result<Written, Error> {
        if value.serialize(self)? == Written::Null {
            return Err(Error::custom("Some of a null value would be read as None"));
        }
        Ok(Written::Other)
    }

    fn serialize_newtype_struct<T: Serialize + ?Sized>(self, _: &'static str, value: &T) -> Result<Written, Error> {
        value.serialize(self)
    }

    fn serialize_newtype_variant<T: Serialize + ?Sized>(
        self,
        _: &'static str,
        _: u32,
        _: &'static str,
        value: &T,
    ) -> Result<Written, Error> {
        value.serialize(self).map(|_| Written::Other)
    }
}

/// Implements the traits for the parts of a compound value.
macro_rules! parts {
    ($($serializer:ident: $($method:ident),+;)*) => {
        $(impl ser::$serializer for Check {
            type Ok = Written;
            type Error = Error;

            $(fn $method<T: Serialize + ?Sized>(&mut self, value: &T) -> Result<(), Error> {
                value.serialize(*self).map(drop)
            })+

            fn end(self) -> Result<Written, Error> {
                Ok(Written::Other)
            }
        })*
    };
}

macro_rules! named_fields {
    ($($serializer:ident),*) => {
        $(impl ser::$serializer for Check {
            type Ok = Written;
            type Error = Error;

            fn serialize_field<T: Serialize + ?Sized>(&mut self, name: &'static str, value: &T) -> Result<(), Error> {
                value.serialize(*self).map(drop).map_err(|error| Error::custom(format!("{name}: {error}")))
            }

            fn end(self) -> Result<Written, Error> {
                Ok(Written::Other)
            }
        })*
    };
}

parts! {
    SerializeSeq: serialize_element;
    SerializeTuple: serialize_element;
    SerializeTupleStruct: serialize_field;
    SerializeTupleVariant: serialize_field;
    SerializeMap: serialize_key, serialize_value;
}
named_fields!(SerializeStruct, SerializeStructVariant);
