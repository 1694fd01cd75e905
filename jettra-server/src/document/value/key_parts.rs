//! Reads the encoding that `order_key` writes: where a value ends, and which value it is.

use bson::oid::ObjectId;

use super::Kind;
use super::order_key;
use crate::document::extended::Typed;
use crate::document::json::push_string;
use crate::document::model::ValueModel;
use crate::document::sort::SortPart;
use crate::document::unicode;

/// The types by their first byte. In a `json` key, a missing field has its own byte, which reads as `Undefined`.
const JSON_KINDS: [Kind; 8] =
    [Kind::Undefined, Kind::Null, Kind::Number, Kind::String, Kind::Object, Kind::Array, Kind::False, Kind::True];
#[rustfmt::skip]
const BSON_KINDS: [Kind; 17] = [
    Kind::MinKey, Kind::Undefined, Kind::Null, Kind::Number, Kind::String, Kind::Object, Kind::Array, Kind::Binary,
    Kind::ObjectId, Kind::False, Kind::True, Kind::Date, Kind::Timestamp, Kind::Regex, Kind::DbPointer, Kind::Code,
    Kind::MaxKey,
];

/// One value in a key.
pub(crate) struct KeyPart<'a> {
    /// The bytes of the earlier values.
    pub prefix: &'a [u8],
    pub bytes: &'a [u8],
    pub kind: Kind,
    is_descending: bool,
}

/// The value for the last of `parts`, which are the first paths of a key. `None` if the key ends too early.
pub(crate) fn last_of<'a>(key: &'a [u8], parts: &[SortPart], model: ValueModel) -> Option<KeyPart<'a>> {
    all_of(key, parts, model).nth(parts.len().checked_sub(1)?)
}

/// The values for `parts`, which are the first paths of a key, as far as the key has them.
pub(crate) fn all_of<'a>(key: &'a [u8], parts: &[SortPart], model: ValueModel) -> impl Iterator<Item = KeyPart<'a>> {
    let mut parser = Parser { rest: key, mask: 0, model };
    parts.iter().map_while(move |&SortPart { is_descending, .. }| {
        let (prefix, rest) = key.split_at(key.len() - parser.rest.len());
        parser.mask = if is_descending { u8::MAX } else { 0 };
        let kind = parser.value()?;
        Some(KeyPart { prefix, bytes: &rest[..rest.len() - parser.rest.len()], kind, is_descending })
    })
}

impl KeyPart<'_> {
    /// The position in the key after this value.
    pub fn end(&self) -> usize {
        self.prefix.len() + self.bytes.len()
    }

    /// The JSON of an equal value, for integers, booleans, ObjectIds, dates and strings without control characters.
    pub fn to_json(&self) -> Option<Vec<u8>> {
        let mut bytes = self.bytes[1..].to_vec();
        if self.is_descending {
            order_key::complement(&mut bytes);
        }
        Some(match self.kind {
            Kind::False => b"false".to_vec(),
            Kind::True => b"true".to_vec(),
            Kind::Number => {
                ValueModel::Json.value(order_key::number_of(&bytes)?.as_bytes()).integer()?.to_string().into_bytes()
            }
            Kind::String => {
                let text =
                    str::from_utf8(bytes.split_last()?.1).ok().filter(|text| !text.contains(unicode::is_control))?;
                let mut json = Vec::with_capacity(text.len() + 2);
                push_string(&mut json, text);
                json
            }
            Kind::ObjectId => Typed::ObjectId(ObjectId::from_bytes(bytes.try_into().ok()?)).to_json(),
            Kind::Date => Typed::Date(i64::from_be_bytes(bytes.try_into().ok()?) ^ i64::MIN).to_json(),
            _ => return None,
        })
    }
}

struct Parser<'a> {
    rest: &'a [u8],
    /// All ones in a descending part. It is therefore also the byte that ends a string, an object or an array.
    mask: u8,
    model: ValueModel,
}

impl Parser<'_> {
    fn byte(&mut self) -> Option<u8> {
        Some(self.rest.split_off_first()? ^ self.mask)
    }

    fn skip(&mut self, bytes: usize) -> Option<()> {
        self.rest.split_off(..bytes).map(drop)
    }

    fn skip_past(&mut self, end: u8) -> Option<()> {
        self.skip(self.rest.iter().position(|byte| *byte == end)? + 1)
    }

    fn text(&mut self) -> Option<()> {
        self.skip_past(self.mask)
    }

    fn number(&mut self) -> Option<()> {
        let end = match self.byte()? {
            1 => !self.mask,
            2 => return Some(()),
            _ => self.mask,
        };
        if matches!(self.byte()?, 0 | u8::MAX) {
            self.skip(16)?;
        }
        self.skip_past(end)
    }

    /// Each level of recursion consumes a byte of the key.
    fn value(&mut self) -> Option<Kind> {
        let kinds: &[Kind] = if self.model.is_bson() { &BSON_KINDS } else { &JSON_KINDS };
        let kind = *kinds.get(usize::from(self.byte()?.checked_sub(1)?))?;
        match kind {
            Kind::MinKey | Kind::Undefined | Kind::Null | Kind::False | Kind::True | Kind::MaxKey => {}
            Kind::Number => self.number()?,
            Kind::String => self.text()?,
            Kind::ObjectId => self.skip(12)?,
            Kind::Date | Kind::Timestamp => self.skip(8)?,
            Kind::Regex => self.text().and(self.text())?,
            Kind::DbPointer => self.skip(4).and(self.text()).and(self.skip(12))?,
            Kind::Binary => {
                let length = u32::from_be_bytes([self.byte()?, self.byte()?, self.byte()?, self.byte()?]);
                self.skip(1).and(self.skip(length as usize))?;
            }
            Kind::Object => {
                while self.byte()? != 0 {
                    self.text().and(self.value())?;
                }
            }
            Kind::Array => {
                while *self.rest.first()? != self.mask {
                    self.value()?;
                }
                self.skip(1)?;
            }
            Kind::Code => {
                let has_scope = self.byte()? != 0;
                self.text()?;
                if has_scope {
                    self.value()?;
                }
            }
        }
        Some(kind)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::document::index::contents::Contents;
    use crate::document::{Sort, json};

    const VALUES: &str = r#"[null, true, false, 0, -7, 1200, 123456789012345678, -0.25, 2.0, 1e200, -1e-200, "", "é\"\\",
        "\u0000\u0001", "\u00e9", [], [1, [null, "a"]], {}, {"": {"b": [-1]}}, {"$oid": "00ff00ff00ff00ff00ff00ff"},
        {"$date": "2020-01-02T03:04:05Z"}, {"$date": {"$numberLong": "-5"}}, {"$numberLong": "5"}, {"$symbol": "s"},
        {"$numberDouble": "NaN"}, {"$numberDouble": "-Infinity"}, {"$numberDecimal": "1.0"}, {"$minKey": 1},
        {"$binary": {"base64": "AP8A", "subType": "00"}}, {"$timestamp": {"t": 1, "i": 0}}, {"$maxKey": 1},
        {"$regularExpression": {"pattern": "a", "options": "i"}}, {"$code": "f"}, {"$code": "f", "$scope": {"a": 1}},
        {"$dbPointer": {"$ref": "a.b", "$id": {"$oid": "00ff00ff00ff00ff00ff00ff"}}}, {"$undefined": true}]"#;

    #[test]
    fn every_value_is_delimited_and_regular_values_are_restored_exactly() {
        let mut restored = 0;
        for (model, paths) in
            [ValueModel::Json, ValueModel::Bson].into_iter().flat_map(|m| [(m, "a,b:-1"), (m, "a:-1,b")])
        {
            let (values, parts) =
                (json::compact(VALUES.as_bytes(), model).unwrap(), Sort::parse(paths, model).unwrap().parts);
            for value in model.value(&values).elements() {
                let mut key = Vec::new();
                parts.iter().for_each(|part| order_key::push(&mut key, Some(&value), part.is_descending, model));
                let part = last_of(&key, &parts, model).unwrap();
                assert_eq!((part.prefix.len(), part.end(), part.kind), (key.len() / 2, key.len(), value.kind()));
                assert!(last_of(&key[..key.len() - 1], &parts, model).is_none());
                if let Some(json) = part.to_json().filter(|_| !Contents::of_value(value).has(Contents::VARIANTS)) {
                    assert_eq!(str::from_utf8(&json), str::from_utf8(&value));
                    restored += 1;
                }
            }
        }
        assert!(restored >= 36, "{restored}");
    }
}
