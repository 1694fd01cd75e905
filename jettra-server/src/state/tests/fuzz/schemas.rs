//! JSON Schemas for rules, in all dialects and with all kinds of reference.

use serde_json::{Map, Value, json};

use super::Random;
use crate::testing::layered_schema;

const DIALECTS: [&str; 8] = [
    "http://json-schema.org/draft-07/schema#",
    "http://json-schema.org/draft-07/schema",
    "https://json-schema.org/draft-07/schema#",
    "http://json-schema.org/draft-06/schema#",
    "http://json-schema.org/draft-04/schema#",
    "https://json-schema.org/draft/2019-09/schema",
    "https://json-schema.org/draft/2020-12/schema",
    "https://json-schema.org/draft/2020-12/meta/format-assertion",
];
const FORMATS: [&str; 8] =
    ["regex", "email", "hostname", "uri", "iri-reference", "uri-template", "date-time", "duration"];
const DEFINITIONS: usize = 3;

impl Random {
    /// A whole schema. Only with `may_explode` can compiling it take exponential time.
    pub fn schema(&mut self, may_explode: bool) -> Value {
        match self.below(16) {
            0 => layered_schema(if may_explode && self.one_in(4) { 30 } else { self.size(6) }),
            1 => self.chain(may_explode),
            2..=7 => json!({ "properties": { "a": self.string_assertion(), "b": self.string_assertion() } }),
            _ => self.with_definitions(),
        }
    }

    fn string_assertion(&mut self) -> Value {
        let dialect = self.pick(&DIALECTS);
        match self.below(5) {
            0 => json!({ "$schema": dialect, "format": self.pick(&FORMATS) }),
            1 => json!({ "$schema": dialect, "format": "regex" }),
            2 => json!({ "$schema": dialect, "contentMediaType": "application/json", "contentEncoding": "base64" }),
            _ => json!({ "$schema": dialect, "contentMediaType": "application/json" }),
        }
    }

    /// Definitions of which each applies the next one once or twice.
    fn chain(&mut self, may_explode: bool) -> Value {
        let width = 1 + self.below(2);
        let length = self.size(if width == 1 {
            300
        } else if may_explode {
            40
        } else {
            8
        });
        let keyword = self.pick(&["allOf", "anyOf", "oneOf"]);
        let link = |n: usize| json!({ "$ref": format!("#/$defs/{n}") });

        let mut definitions: Map<_, _> =
            (0..length).map(|n| (n.to_string(), json!({ keyword: vec![link(n + 1); width] }))).collect();
        let last = self.pick(&[
            json!({ "properties": { "a": link(0) }, "items": link(0) }),
            json!({ "patternProperties": { "^a": false }, "if": true }),
            json!({ "dependencies": { "a": link(0) } }),
            json!(false),
        ]);
        definitions.insert(length.to_string(), last);
        json!({ "$ref": "#/$defs/0", "$defs": definitions, self.pick(&["unevaluatedProperties", "deprecated"]): false })
    }

    fn with_definitions(&mut self) -> Value {
        let mut definitions = Map::new();
        for n in 0..DEFINITIONS {
            let mut definition = self.subschema(2);
            definition[self.pick(&["$anchor", "$dynamicAnchor"])] = self.pick(&["x", "y"]).into();
            definition["$id"] = format!("urn:d{}", if self.one_in(8) { 0 } else { n }).into();
            definitions.insert(n.to_string(), definition);
        }

        let mut root = self.subschema(2);
        root["$id"] = "urn:root".into();
        root["$defs"] = definitions.into();
        root["examples"] = json!([self.subschema(1)]);
        root["properties"] = json!({ "a": self.subschema(2), "b": self.subschema(1) });
        root
    }

    fn reference(&mut self) -> String {
        let n = self.below(DEFINITIONS);
        match self.below(12) {
            0 => self.pick(&DIALECTS).to_owned(),
            1 => format!("urn:root#/examples/{}", self.pick(&["0", "00", "%30"])),
            2 => format!("urn:d{n}#{}", self.pick(&["x", "y"])),
            3 | 4 => self.pick(&["#", "urn:root"]).to_owned(),
            5..=7 => format!("urn:root#/$defs/{n}"),
            _ => format!("urn:d{n}"),
        }
    }

    fn subschema(&mut self, depth: usize) -> Value {
        if self.one_in(16) {
            return self.string_assertion();
        }
        (0..=self.below(3)).map(|_| self.keyword(depth)).collect()
    }

    fn keyword(&mut self, depth: usize) -> (&'static str, Value) {
        #[rustfmt::skip]
        let single = [
            "items", "contains", "not", "if", "then", "else", "additionalProperties", "propertyNames", "unevaluatedItems",
            "unevaluatedProperties",
        ];
        match self.below(if depth == 0 { 8 } else { 16 }) {
            0 => ("type", self.pick(&["object", "array", "string", "integer"]).into()),
            1 => ("pattern", self.pattern().into()),
            2 => (self.pick(&["multipleOf", "minimum", "maximum"]), self.pick(&[5e-324, 0.1, 3.0, f64::MAX]).into()),
            3 => (self.pick(&["maxLength", "minItems", "maxProperties", "minContains"]), self.size(1_000).into()),
            4 => ("enum", (0..self.size(200)).map(|_| self.scalar()).collect()),
            5 => ("uniqueItems", true.into()),
            6 | 7 => (self.pick(&["$ref", "$ref", "$dynamicRef"]), self.reference().into()),
            8..=11 => (self.pick(&single), self.subschema(depth - 1)),
            12 | 13 => {
                let keyword = self.pick(&["allOf", "anyOf", "oneOf", "prefixItems"]);
                (keyword, (0..self.size(4)).map(|_| self.subschema(depth - 1)).collect())
            }
            14 => ("patternProperties", json!({ self.pattern(): self.subschema(depth - 1) })),
            _ => {
                let keyword = self.pick(&["properties", "dependencies", "dependentSchemas"]);
                (keyword, json!({ self.field(): self.subschema(depth - 1) }))
            }
        }
    }
}
