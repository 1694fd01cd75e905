//! Finds the paths such as `"$a.0"` in a stored definition, whose meaning [`crate::replay::NUMERIC_FIELD_NAMES`] changed.
//!
//! It reads the JSON instead of parsing it: a parser compiles patterns, and replaces the variables of a `$lookup`.
//! Recursion is limited by the depth of the JSON, which was checked.

use super::place;
use crate::document::options::CollectionOptions;
use crate::document::value::{Kind, Value};

impl CollectionOptions {
    /// The first path in an expression of the view or validator in which release 0.3.0 read a number as a position,
    /// and later ones do not.
    pub(crate) fn changed_path(&self) -> Option<String> {
        if self.model.is_json() {
            return None;
        }
        match &self.view {
            Some(view) => in_pipeline(self.model.value(&view.pipeline)),
            None => in_filter(self.model.value(self.json().as_bytes()).member("validator")?),
        }
    }
}

fn in_pipeline(stages: Value<'_>) -> Option<String> {
    stages.elements().flat_map(Value::members).find_map(|(stage, operand)| match &*stage {
        "$match" => in_filter(operand),
        "$facet" => operand.members().find_map(|(_, stages)| in_pipeline(stages)),
        "$lookup" | "$unionWith" | "$graphLookup" | "$geoNear" | "$vectorSearch" => {
            operand.members().find_map(|(name, argument)| match &*name {
                "pipeline" => in_pipeline(argument),
                "restrictSearchWithMatch" | "query" | "filter" => in_filter(argument),
                _ => in_expression(argument),
            })
        }
        _ => in_expression(operand),
    })
}

/// Outside `$expr`, a string such as `"$9.99"` is a value.
fn in_filter(json: Value<'_>) -> Option<String> {
    if json.kind() == Kind::Array {
        return json.elements().find_map(in_filter);
    }
    json.members().find_map(|(name, operand)| if name == "$expr" { in_expression(operand) } else { in_filter(operand) })
}

fn in_expression(json: Value<'_>) -> Option<String> {
    match json.kind() {
        Kind::String => {
            let text = json.text();
            // The first name is a variable, or a field of the document, which is never an array.
            let has_number = text.strip_prefix('$')?.split('.').skip(1).any(|name| place(name).is_some());
            has_number.then(|| text.into_owned())
        }
        Kind::Array => json.elements().find_map(in_expression),
        Kind::Object => json.members().find_map(|(name, operand)| match &*name {
            "$literal" | "$const" => None,
            _ => in_expression(operand),
        }),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::document::ValueModel;

    #[test]
    fn paths_are_found_in_expressions_but_not_in_values() {
        for (stage, expected) in [
            (r#"{"$unwind":"$a.0"}"#, Some("$a.0")),
            (r#"{"$set":{"query":{"$add":[1,"$a.b.12.c"]}}}"#, Some("$a.b.12.c")),
            (r#"{"$facet":{"f":[{"$match":{"$or":[{"$expr":"$a.0"}]}}]}}"#, Some("$a.0")),
            (r#"{"$lookup":{"let":{"v":"$a"},"pipeline":[{"$set":{"b":"$$v.1"}}]}}"#, Some("$$v.1")),
            (r#"{"$graphLookup":{"restrictSearchWithMatch":{"p":"$9.5"},"startWith":"$a.0"}}"#, Some("$a.0")),
            (r#"{"$unionWith":{"pipeline":[{"$match":{"a.0":"$9.99"}}]}}"#, None),
            (r#"{"$set":{"a":{"$literal":"$9.99"},"b":"$0","c":"$a.01","d":"a.0"}}"#, None),
        ] {
            let found = in_pipeline(ValueModel::Bson.value(format!("[{stage}]").as_bytes()));
            assert_eq!(found.as_deref(), expected, "{stage}");
        }
    }
}
