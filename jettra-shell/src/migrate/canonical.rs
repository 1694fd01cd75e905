//! One form for definitions that have the same effect. MongoDB lists them much as they were written, while JettraDB
//! omits defaults and options without an effect.

use mongodb::bson::{Bson, Document, doc};

use super::catalog::without;
use super::document::{documents_in, flag, number};
use super::search_indexes::is_search_index;

/// MongoDB lists a capped collection without a limit on its documents with this limit.
const UNLIMITED_DOCUMENTS: u64 = i32::MAX as u64;
/// Every integer up to this one is a double.
pub const MAX_EXACT_INTEGER: f64 = (1_u64 << 53) as f64;

/// The defaults of the options that `collMod` changes under the same names.
pub fn default_options() -> Document {
    doc! {
        "validator": {},
        "validationLevel": "strict",
        "validationAction": "error",
        "changeStreamPreAndPostImages": { "enabled": false },
    }
}

/// The options of a collection or a view.
pub fn options(listed: &Document) -> Document {
    let mut options = collation(listed);
    if let Some(source) = listed.get("viewOn") {
        options.insert("viewOn", source);
        options.insert("pipeline", Vec::from_iter(documents_in(listed, "pipeline").cloned()));
        return options;
    }

    options.extend(default_options());
    options.extend(without(listed, &["collation", "capped", "size", "max"]));
    if flag(listed, "capped") {
        options.extend(doc! { "capped": true, "size": number(listed, "size") as i64 });
        if let max @ 1..UNLIMITED_DOCUMENTS = number(listed, "max") {
            options.insert("max", max as i64);
        }
    }
    options
}

/// The keys and the options of an index.
pub fn index(listed: &Document) -> Document {
    if is_search_index(listed) {
        let fields = listed.get_document("definition").into_iter().flat_map(|whole| documents_in(whole, "fields"));
        return doc! { "type": listed.get("type"), "fields": Vec::from_iter(fields.map(unordered)) };
    }

    let keys = keys(listed);
    let has_type = |kind: &str| keys.values().any(|value| value.as_str() == Some(kind));
    let mut options = doc! { "wildcardProjection": {} };
    // Both servers ignore the options of other index types.
    if has_type("text") {
        options.extend(doc! { "weights": {}, "default_language": "english", "language_override": "language" });
    }
    if has_type("2d") {
        options.extend(doc! { "bits": 26, "min": -180, "max": 180 });
    }
    for (name, value) in options.iter_mut() {
        if let Some(given) = listed.get(name).filter(|given| **given != Bson::Null) {
            value.clone_from(given);
        }
    }

    let mut index = doc! { "key": keys };
    index.extend(unordered(&options));
    index.extend(collation(listed));
    for name in ["unique", "prepareUnique", "sparse", "hidden"] {
        index.insert(name, flag(listed, name));
    }
    if listed.contains_key("expireAfterSeconds") {
        index.insert("expireAfterSeconds", number(listed, "expireAfterSeconds") as i64);
    }
    let filter = listed.get_document("partialFilterExpression").cloned().unwrap_or_default();
    index.insert("partialFilterExpression", filter);
    index
}

/// The keys of an index. MongoDB reads only the sign of a direction, and old versions accepted any value.
pub fn keys(index: &Document) -> Document {
    let mut keys = index.get_document("key").cloned().unwrap_or_default();
    for (_, direction) in keys.iter_mut() {
        *direction = match with_plain_numbers(direction) {
            Bson::String(kind) if !kind.is_empty() => Bson::String(kind),
            Bson::Int64(..0) | Bson::Double(..0.0) => Bson::Int32(-1),
            _ => Bson::Int32(1),
        };
    }
    keys
}

/// `{collation}`, or nothing for the simple one. JettraDB has its own version of Unicode, and always normalizes.
fn collation(owner: &Document) -> Document {
    match owner.get_document("collation") {
        Ok(listed) if listed.get_str("locale").is_ok_and(|locale| locale != "simple") => {
            doc! { "collation": unordered(&without(listed, &["version", "normalization"])) }
        }
        _ => doc! {},
    }
}

/// Orders the top-level fields by name.
pub fn sorted(document: Document) -> Document {
    let mut fields = Vec::from_iter(document);
    fields.sort_by(|a, b| a.0.cmp(&b.0));
    Document::from_iter(fields)
}

/// For settings, in which neither the order of fields nor the type of a number matters.
fn unordered(settings: &Document) -> Document {
    let fields = settings.iter().map(|(name, value)| match value {
        Bson::Document(nested) => (name.clone(), unordered(nested).into()),
        _ => (name.clone(), with_plain_numbers(value)),
    });
    sorted(fields.collect())
}

/// Gives equal numbers the same type, at any depth.
pub fn with_plain_numbers(value: &Bson) -> Bson {
    match value {
        Bson::Int32(n) => Bson::Int64((*n).into()),
        Bson::Double(n) if n.fract() == 0.0 && n.abs() <= MAX_EXACT_INTEGER => Bson::Int64(*n as i64),
        Bson::Decimal128(n) => match equal_double(&n.to_string()) {
            Some(double) => with_plain_numbers(&Bson::Double(double)),
            None => value.clone(),
        },
        Bson::Array(values) => values.iter().map(with_plain_numbers).collect(),
        Bson::Document(fields) => {
            Bson::Document(fields.iter().map(|(name, value)| (name.clone(), with_plain_numbers(value))).collect())
        }
        _ => value.clone(),
    }
}

/// In JettraDB, a decimal equals the double whose shortest form has the same digits.
fn equal_double(decimal: &str) -> Option<f64> {
    let significant = |text: &str| {
        let digits: String =
            text.chars().take_while(|c| !matches!(c, 'e' | 'E')).filter(char::is_ascii_digit).collect();
        digits.trim_matches('0').to_owned()
    };
    decimal.parse().ok().filter(|double: &f64| significant(&format!("{double:e}")) == significant(decimal))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_listed_forms_of_both_servers_are_equal() {
        let mongodb = doc! {
            "key": { "a": -2.5 }, "unique": 1, "sparse": false, "background": true, "bits": 5,
            "expireAfterSeconds": 1.5,
            "collation": { "locale": "vi", "strength": 2, "normalization": true, "version": "57.1" },
        };
        let jettradb = doc! {
            "key": { "a": -1 }, "unique": true, "expireAfterSeconds": 1,
            "collation": { "strength": 2, "locale": "vi", "normalization": false },
        };
        assert_eq!(index(&mongodb), index(&jettradb));

        let mongodb = doc! { "capped": true, "size": 256.0, "max": i32::MAX, "validationLevel": "strict" };
        assert_eq!(options(&mongodb), options(&doc! { "capped": true, "size": 256 }));
    }

    #[test]
    fn a_decimal_equals_only_the_double_with_its_digits() {
        assert_eq!(["9.990", "-0.01", "1E+3"].map(equal_double), [9.99, -0.01, 1e3].map(Some));
        assert_eq!(["9.9900000000000000001", "1E+400", "1E-400"].map(equal_double), [None; 3]);
    }
}
