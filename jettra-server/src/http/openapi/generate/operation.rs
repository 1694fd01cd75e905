//! The description of one route.

use schemars::{JsonSchema, Schema, SchemaGenerator};
use serde_json::Value;

use super::parameters::Parameter;

pub const JSON: &str = "application/json";

/// A body in one media type.
#[derive(Clone)]
pub struct Content {
    pub media_type: &'static str,
    pub schema: fn(&mut SchemaGenerator) -> Schema,
    /// `None` only for binary data.
    pub example: Option<Value>,
}

impl Content {
    pub fn json<T: JsonSchema>(example: Value) -> Self {
        Content { media_type: JSON, schema: SchemaGenerator::subschema_for::<T>, example: Some(example) }
    }

    pub fn text(media_type: &'static str, example: &str) -> Self {
        Content { media_type, schema: SchemaGenerator::subschema_for::<String>, example: Some(example.into()) }
    }

    pub fn binary(media_type: &'static str, example: Option<&str>) -> Self {
        let schema = |_: &mut SchemaGenerator| schemars::json_schema!({"type": "string", "format": "binary"});
        Content { media_type, schema, example: example.map(Value::from) }
    }
}

/// Everything about a route that the route table does not say.
#[derive(Clone, Default)]
pub struct Operation {
    /// The method and the path, such as `GET /api/doc`.
    pub route: &'static str,
    /// The `operationId`. Generated clients name their functions after it, so it must never change.
    pub id: &'static str,
    pub summary: &'static str,
    pub description: String,
    /// Headers of this operation, and query or path parameters that are not shared or that differ from the shared ones.
    pub parameters: Vec<Parameter>,
    pub request: Vec<Content>,
    pub is_body_optional: bool,
    pub response: Vec<Content>,
    /// Response headers in addition to the common ones.
    pub headers: &'static [&'static str],
    /// Statuses in addition to 200 and those that follow from the route's kind.
    pub statuses: &'static [u16],
    /// Whether the handler honours `Idempotency-Key`, if the route's kind suggests otherwise.
    pub takes_idempotency_key: Option<bool>,
    /// The route that this one is another name for.
    pub alias_of: Option<&'static str>,
}

pub fn operation(route: &'static str, id: &'static str, summary: &'static str) -> Operation {
    Operation { route, id, summary, ..Operation::default() }
}

impl Operation {
    pub fn describe(self, description: &str) -> Self {
        Operation { description: description.to_owned(), ..self }
    }

    pub fn parameter(mut self, parameter: Parameter) -> Self {
        self.parameters.push(parameter);
        self
    }

    pub fn body<T: JsonSchema>(self, example: Value) -> Self {
        self.accepts(Content::json::<T>(example))
    }

    pub fn optional_body<T: JsonSchema>(self, example: Value) -> Self {
        Operation { is_body_optional: true, ..self.body::<T>(example) }
    }

    pub fn accepts(mut self, content: Content) -> Self {
        self.request.push(content);
        self
    }

    pub fn returns<T: JsonSchema>(self, example: Value) -> Self {
        self.produces(Content::json::<T>(example))
    }

    pub fn produces(mut self, content: Content) -> Self {
        self.response.push(content);
        self
    }

    pub fn headers(self, headers: &'static [&'static str]) -> Self {
        Operation { headers, ..self }
    }

    pub fn statuses(self, statuses: &'static [u16]) -> Self {
        Operation { statuses, ..self }
    }

    pub fn idempotency_key(self, is_honoured: bool) -> Self {
        Operation { takes_idempotency_key: Some(is_honoured), ..self }
    }

    /// The same operation under another route.
    pub fn alias(self, route: &'static str, id: &'static str) -> Self {
        let description = format!("The same as `{}`.", self.route);
        Operation { alias_of: Some(self.route), route, id, description, ..self }
    }
}
