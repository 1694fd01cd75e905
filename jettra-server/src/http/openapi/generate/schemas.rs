//! JSON Schemas from Rust types, simplified so that client generators produce plain types.

use std::collections::BTreeMap;

use schemars::generate::SchemaSettings;
use schemars::transform::{RecursiveTransform, Transform};
use schemars::{JsonSchema, Schema, SchemaGenerator};
use serde_json::{Map, Value, json};

use super::operation::Content;

/// A value of either type.
#[derive(JsonSchema)]
#[serde(untagged)]
#[schemars(inline, description = "")]
#[expect(dead_code, reason = "only its schema is used")]
pub enum Either<A, B> {
    First(A),
    Second(B),
}

/// Declares a named schema for a JSON object with arbitrary members.
macro_rules! open_object {
    ($(#[$doc:meta])* $name:ident) => {
        $(#[$doc])*
        #[derive(JsonSchema)]
        #[expect(dead_code, reason = "only its schema is used")]
        pub struct $name(Map<String, Value>);
    };
}

open_object! {
    /// Any JSON object. Its `_id`, a string of up to 512 bytes, identifies it in its collection. In a `bson`
    /// database it is Extended JSON, and its `_id` may have any type except array, regular expression and undefined.
    Document
}
open_object! {
    /// A filter of the query language, such as `{"born":{"$lt":1900}}`.
    Filter
}
open_object! {
    /// A JSON object whose members are described where it is used.
    JsonObject
}

/// Collects the named schemas. Requests and responses differ in which fields are required, so each has a generator.
pub struct Schemas {
    requests: SchemaGenerator,
    responses: SchemaGenerator,
}

impl Schemas {
    pub fn new() -> Self {
        let settings = SchemaSettings::draft2020_12().with(|it| it.definitions_path = "/components/schemas".into());
        Schemas {
            requests: settings.clone().for_deserialize().into_generator(),
            responses: settings.for_serialize().into_generator(),
        }
    }

    pub fn request(&mut self, contents: &[Content]) -> Value {
        content(&mut self.requests, contents)
    }

    pub fn response(&mut self, contents: &[Content]) -> Value {
        content(&mut self.responses, contents)
    }

    /// Names a type that no body refers to, such as the data of an event.
    pub fn add<T: JsonSchema>(&mut self) {
        self.responses.subschema_for::<T>();
    }

    /// The value of `components.schemas`.
    pub fn finish(mut self) -> BTreeMap<String, Value> {
        let mut all = BTreeMap::new();
        for (name, schema) in
            self.requests.take_definitions(false).into_iter().chain(self.responses.take_definitions(false))
        {
            let schema = simplified(schema.try_into().unwrap());
            let other = all.insert(name.clone(), schema.clone());
            assert!(other.is_none_or(|other| other == schema), "{name} differs between requests and responses");
        }
        all
    }
}

fn content(generator: &mut SchemaGenerator, contents: &[Content]) -> Value {
    let mut all = json!({});
    for content in contents {
        let schema = simplified((content.schema)(generator));
        // Both forms accept any value, but not every client generator reads a boolean schema.
        all[content.media_type]["schema"] = if schema == true { json!({}) } else { schema };
        if let Some(example) = &content.example {
            all[content.media_type]["example"] = example.clone();
        }
    }
    all
}

fn simplified(mut schema: Schema) -> Value {
    RecursiveTransform(|schema: &mut Schema| {
        let Some(schema) = schema.as_object_mut() else { return };
        unwrap_description(schema);
        merge_constants(schema);
        forbid_null_in_optional_fields(schema);
        // These are the client's fallbacks for older servers, not values that the server assumes.
        schema.shift_remove("default");
        // Some generators do not accept the schema `true`.
        if let Some(items) = schema.get_mut("items").filter(|items| **items == true) {
            *items = json!({});
        }
        // OpenAPI defines no unsigned or narrow integer formats.
        if schema.get("format").and_then(Value::as_str).is_some_and(|format| format.contains("int")) {
            schema.insert("format".to_owned(), "int64".into());
        }
    })
    .transform(&mut schema);
    schema.to_value()
}

/// Joins the lines of a doc comment.
fn unwrap_description(schema: &mut Map<String, Value>) {
    if let Some(Value::String(text)) = schema.get_mut("description") {
        *text = text.split_whitespace().collect::<Vec<_>>().join(" ");
    }
}

/// Turns a `oneOf` of documented constants into an `enum`, and lists their meanings in the description.
fn merge_constants(schema: &mut Map<String, Value>) {
    let Some(Value::Array(variants)) = schema.get("oneOf") else { return };
    let Some(names) = variants.iter().map(|variant| variant["const"].as_str()).collect::<Option<Vec<_>>>() else {
        return;
    };
    let mut description = format!("{}\n", schema["description"].as_str().unwrap());
    for (name, variant) in names.iter().zip(variants) {
        description += &format!("\n- `{name}`: {}", variant["description"].as_str().unwrap().replace('\n', " "));
    }
    let merged = json!({"description": description, "type": "string", "enum": names});
    *schema = merged.as_object().unwrap().clone();
}

/// An `Option` that is not required is absent instead of null, unless serde writes its default.
fn forbid_null_in_optional_fields(schema: &mut Map<String, Value>) {
    let required = schema.get("required").and_then(Value::as_array).cloned().unwrap_or_default();
    let properties = schema.get_mut("properties").and_then(Value::as_object_mut).into_iter().flatten();
    for (_, property) in properties.filter(|(name, _)| !required.contains(&json!(name))) {
        let Some(property) = property.as_object_mut().filter(|it| !it.contains_key("default")) else { continue };
        if let Some(Value::Array(types)) = property.get("type")
            && let [kind, null] = &types[..]
            && null == "null"
        {
            property.insert("type".to_owned(), kind.clone());
        }
        if let Some(Value::Array(variants)) = property.get_mut("anyOf") {
            variants.retain(|variant| variant["type"] != "null");
            if let [Value::Object(only)] = &variants[..] {
                let only = only.clone();
                property.shift_remove("anyOf");
                property.extend(only);
            }
        }
    }
}

/// What an operation of a batch does.
#[derive(JsonSchema)]
#[serde(rename_all = "lowercase")]
#[expect(dead_code, reason = "only its schema is used")]
pub enum BatchOperationKind {
    /// Stores `doc` under `id`, its own `_id` or a generated one.
    Save,
    /// Stores `doc` under `id`.
    Replace,
    /// Applies `doc` as a merge patch.
    Patch,
    /// Deletes the document.
    Delete,
    /// Writes nothing, and only tests `if_rev` or `if_absent`.
    Check,
}
