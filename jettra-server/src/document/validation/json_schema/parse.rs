//! Parses a schema. An unknown keyword is an error, as in MongoDB.

use std::cmp::Ordering::{self, Greater, Less};
use std::collections::BTreeSet;

use super::node::{Check, Keyword, Node, value_key};
use super::report::MAX_VALUE_BYTES;
use crate::document::budget::metered_pattern::MeteredPattern;
use crate::document::extended::BsonType;
use crate::document::model::caused_by;
use crate::document::names::quote_truncated;
use crate::document::parsing::context::{ParseContext, quoted};
use crate::document::parsing::limits::OPERATOR_PARTS;
use crate::document::pattern::regex;
use crate::document::value::{Kind, Value};
use crate::error::{Error, Result, ValueFault};

const ANNOTATIONS: [&str; 2] = ["title", "description"];

/// Returns `None` for a keyword that constrains nothing by itself.
type Parse = fn(&Use<'_>) -> Result<Option<Check>>;

/// Each keyword with the type that it applies to, in the order of MongoDB's reports.
static KEYWORDS: &[(&str, Option<Kind>, Parse)] = &[
    ("pattern", Some(Kind::String), |op| {
        Ok(Some(Check::Pattern(Box::new(op.pattern(&op.typed(Kind::String, "a string")?.text())?))))
    }),
    ("maxLength", Some(Kind::String), |op| op.length(Less)),
    ("minLength", Some(Kind::String), |op| op.length(Greater)),
    ("multipleOf", Some(Kind::Number), |op| op.multiple_of()),
    ("maximum", Some(Kind::Number), |op| op.bound(Less, "exclusiveMaximum")),
    ("exclusiveMaximum", None, |op| op.modifier_of("maximum")),
    ("minimum", Some(Kind::Number), |op| op.bound(Greater, "exclusiveMinimum")),
    ("exclusiveMinimum", None, |op| op.modifier_of("minimum")),
    ("minItems", Some(Kind::Array), |op| op.length(Greater)),
    ("maxItems", Some(Kind::Array), |op| op.length(Less)),
    ("uniqueItems", Some(Kind::Array), |op| Ok(op.flag()?.then_some(Check::UniqueItems))),
    ("items", Some(Kind::Array), |op| op.items()),
    ("additionalItems", Some(Kind::Array), |op| op.additional_items()),
    ("properties", Some(Kind::Object), |op| Ok(Some(Check::Properties(op.members(node)?)))),
    ("patternProperties", Some(Kind::Object), |op| op.pattern_properties()),
    ("additionalProperties", Some(Kind::Object), |op| op.additional_properties()),
    ("required", Some(Kind::Object), |op| Ok(Some(Check::Required(op.names()?)))),
    ("minProperties", Some(Kind::Object), |op| op.length(Greater)),
    ("maxProperties", Some(Kind::Object), |op| op.length(Less)),
    ("dependencies", Some(Kind::Object), |op| Ok(Some(Check::Dependencies(op.members(dependency)?)))),
    ("allOf", None, |op| op.combination(Check::AllOf)),
    ("anyOf", None, |op| op.combination(Check::AnyOf)),
    ("oneOf", None, |op| op.combination(Check::OneOf)),
    ("not", None, |op| Ok(Some(Check::Not(node(op.operand, &op.at)?)))),
    ("enum", None, |op| Ok(Some(Check::Enum(op.distinct()?)))),
    ("type", None, |op| op.types(json_type)),
    ("bsonType", None, |op| op.types(|name| BsonType::named(name).map(|found| found.name))),
];

#[cfg(test)]
pub(crate) fn keywords() -> impl Iterator<Item = &'static str> {
    KEYWORDS.iter().map(|(name, ..)| *name).chain(ANNOTATIONS)
}

/// Recursion is limited by the depth of checked JSON.
pub(super) fn node(schema: Value<'_>, at: &ParseContext) -> Result<Node> {
    let whole = Use { operand: schema, schema, at: at.clone() };
    at.count_parts(OPERATOR_PARTS)?;
    let mut found = Vec::new();
    let mut node = Node::default();
    for (name, operand) in whole.typed(Kind::Object, "a schema")?.members() {
        at.count_parts(OPERATOR_PARTS)?;
        let keyword = Use { operand, schema, at: at.below(&name) };
        if let Some(annotation) = ANNOTATIONS.into_iter().find(|known| *known == name) {
            node.annotations.push((annotation, keyword.typed(Kind::String, "a string")?.text().into_owned()));
        } else if let Some(position) = KEYWORDS.iter().position(|(known, ..)| *known == name) {
            found.push((position, keyword));
        } else {
            let message = format!("$jsonSchema does not support the keyword {}", quote_truncated(&name));
            return Err(caused_by(keyword.at.error(message), ValueFault::FailedToParse, at.model));
        }
    }
    found.sort_by_key(|(position, _)| *position);
    for (position, keyword) in found {
        let (name, applies_to, parse) = KEYWORDS[position];
        let operand = (keyword.operand.len() <= MAX_VALUE_BYTES).then(|| keyword.operand.into());
        node.keywords.extend(parse(&keyword)?.map(|check| Keyword { name, operand, applies_to, check }));
    }
    Ok(node)
}

/// A schema, or a list of names that are required.
fn dependency(json: Value<'_>, at: &ParseContext) -> Result<Node> {
    if json.kind() != Kind::Array {
        return node(json, at);
    }
    node(at.model.value(&[br#"{"required":"#, json.bytes(), b"}"].concat()), at)
}

fn json_type(name: Value<'_>) -> Option<&'static str> {
    match &*name.text() {
        "boolean" => Some("bool"),
        name => ["object", "array", "string", "null"].into_iter().find(|known| *known == name),
    }
}

/// One use of a keyword.
struct Use<'a> {
    operand: Value<'a>,
    /// The object that contains the keyword.
    schema: Value<'a>,
    at: ParseContext,
}

impl<'a> Use<'a> {
    fn invalid(&self, fault: ValueFault, wanted: &str) -> Error {
        let message = format!("{} takes {wanted}, not {}", self.at.text, quoted(self.operand));
        caused_by(self.at.error(message), fault, self.at.model)
    }

    fn typed(&self, kind: Kind, wanted: &str) -> Result<Value<'a>> {
        let is_right = self.operand.kind().is_comparable(kind);
        if is_right { Ok(self.operand) } else { Err(self.invalid(ValueFault::TypeMismatch, wanted)) }
    }

    fn flag(&self) -> Result<bool> {
        Ok(self.typed(Kind::True, "true or false")? == b"true")
    }

    fn pattern(&self, text: &str) -> Result<MeteredPattern> {
        regex(text, "", &self.at).map(MeteredPattern::new)
    }

    fn length(&self, side: Ordering) -> Result<Option<Check>> {
        let limit = self.operand.integer().and_then(|limit| usize::try_from(limit).ok());
        let limit = limit.ok_or_else(|| self.invalid(ValueFault::FailedToParse, "a non-negative integer"))?;
        Ok(Some(Check::Length { limit, side }))
    }

    fn bound(&self, side: Ordering, modifier: &str) -> Result<Option<Check>> {
        let is_exclusive = self.schema.member(modifier).is_some_and(|flag| flag == b"true");
        Ok(Some(Check::Bound { limit: self.typed(Kind::Number, "a number")?.into(), side, is_exclusive }))
    }

    fn modifier_of(&self, keyword: &str) -> Result<Option<Check>> {
        if self.schema.member(keyword).is_none() {
            let error = self.at.error(format!("{} requires {keyword} in the same schema", self.at.text));
            return Err(caused_by(error, ValueFault::FailedToParse, self.at.model));
        }
        self.flag().map(|_| None)
    }

    fn multiple_of(&self) -> Result<Option<Check>> {
        if self.typed(Kind::Number, "a number")?.compare(self.at.model.value(b"0")).is_le() {
            return Err(self.invalid(ValueFault::FailedToParse, "a positive number"));
        }
        Ok(Some(Check::MultipleOf(self.operand.into())))
    }

    /// The keys of a list that is not empty and has no duplicates.
    fn distinct(&self) -> Result<BTreeSet<Vec<u8>>> {
        let count = self.typed(Kind::Array, "a list")?.elements().count();
        self.at.count_parts(count)?;
        let keys: BTreeSet<_> = self.operand.elements().map(value_key).collect();
        if count == 0 || keys.len() < count {
            return Err(self.invalid(ValueFault::FailedToParse, "a non-empty list without duplicates"));
        }
        Ok(keys)
    }

    fn names(&self) -> Result<Vec<String>> {
        if self.operand.elements().any(|name| name.kind() != Kind::String) {
            return Err(self.invalid(ValueFault::TypeMismatch, "a list of strings"));
        }
        self.distinct().map(|_| self.operand.elements().map(|name| name.text().into_owned()).collect())
    }

    fn types(&self, find: fn(Value<'_>) -> Option<&'static str>) -> Result<Option<Check>> {
        if self.schema.member("type").is_some() && self.schema.member("bsonType").is_some() {
            let error = self.at.error("a schema takes either type or bsonType");
            return Err(caused_by(error, ValueFault::FailedToParse, self.at.model));
        }
        let names = match self.operand.kind() {
            Kind::String => vec![self.operand],
            _ => self.names().map(|_| self.operand.elements().collect())?,
        };
        let resolve = |name: Value<'_>| match &*name.text() {
            "number" => Ok("number"),
            "integer" => Err(self.invalid(ValueFault::FailedToParse, "another type: use bsonType with int or long")),
            _ => find(name).ok_or_else(|| self.invalid(ValueFault::BadValue, "names of types")),
        };
        Ok(Some(Check::Type(names.into_iter().map(resolve).collect::<Result<_>>()?)))
    }

    fn schemas(&self) -> Result<Vec<Node>> {
        let elements = self.typed(Kind::Array, "a list of schemas")?.elements();
        elements.enumerate().map(|(n, schema)| node(schema, &self.at.below(&n.to_string()))).collect()
    }

    fn combination(&self, combine: fn(Vec<Node>) -> Check) -> Result<Option<Check>> {
        if self.operand == b"[]" {
            return Err(self.invalid(ValueFault::BadValue, "at least one schema"));
        }
        Ok(Some(combine(self.schemas()?)))
    }

    fn members(&self, parse: fn(Value<'_>, &ParseContext) -> Result<Node>) -> Result<Vec<(String, Node)>> {
        let members = self.typed(Kind::Object, "an object")?.members();
        members.map(|(name, schema)| Ok((name.to_string(), parse(schema, &self.at.below(&name))?))).collect()
    }

    /// A schema, where `true` allows everything and `false`, returned as `None`, nothing.
    fn schema_or_flag(&self) -> Result<Option<Node>> {
        match self.operand.kind() {
            Kind::True => Ok(Some(Node::default())),
            Kind::False => Ok(None),
            _ => node(self.operand, &self.at).map(Some),
        }
    }

    fn items(&self) -> Result<Option<Check>> {
        Ok(Some(match self.operand.kind() {
            Kind::Array => Check::Tuple(self.schemas()?),
            _ => Check::Items { from: 0, schema: Some(node(self.operand, &self.at)?) },
        }))
    }

    fn additional_items(&self) -> Result<Option<Check>> {
        let schema = self.schema_or_flag()?;
        let tuple = self.schema.member("items").filter(|items| items.kind() == Kind::Array);
        Ok(tuple.map(|tuple| Check::Items { from: tuple.elements().count(), schema }))
    }

    fn pattern_properties(&self) -> Result<Option<Check>> {
        let compiled = self.members(node)?.into_iter().map(|(text, schema)| Ok((self.pattern(&text)?, schema)));
        Ok(Some(Check::PatternProperties(compiled.collect::<Result<_>>()?)))
    }

    fn additional_properties(&self) -> Result<Option<Check>> {
        let keys = |keyword| self.schema.member(keyword).into_iter().flat_map(Value::members).map(|(key, _)| key);
        Ok(Some(Check::AdditionalProperties {
            names: keys("properties").map(String::from).collect(),
            patterns: keys("patternProperties").map(|text| self.pattern(&text)).collect::<Result<_>>()?,
            schema: self.schema_or_flag()?,
        }))
    }
}
