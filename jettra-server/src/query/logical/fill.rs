//! `$fill`, which is a `$setWindowFields` for its methods and then an `$addFields` for its values.

use std::sync::Arc;

use super::arguments::check_members;
use super::partition_fields;
use super::plan::Operator;
use super::window::Window;
use crate::document::json::push_string;
use crate::document::parsing::context::{ParseContext, quoted};
use crate::document::projection::reshape::Shape;
use crate::document::value::compose::ObjectWriter;
use crate::document::value::{Kind, Value};
use crate::error::Result;

pub(super) fn parse(json: Value<'_>, at: &ParseContext) -> Result<Vec<Operator>> {
    check_members(json, &["partitionBy", "partitionByFields", "sortBy", "output"], at)?;
    let Some(output) = json.member("output").filter(|output| output.is_object()) else {
        return Err(at.error("$fill needs an output such as {\"price\":{\"method\":\"locf\"}}"));
    };

    let output_at = at.below("output");
    let Fields { methods, values } = Fields::parse(output, &output_at)?;
    // This checks the partitions and the order even if no method uses them.
    let window = Window::parse(at.model.value(&window_operand(json, &methods, at)?), at)?;

    let mut operators = Vec::new();
    if methods != b"{}" {
        operators.push(Operator::Window(Arc::new(window)));
    }
    if values != b"{}" {
        operators.push(Operator::Shape(Arc::new(Shape::add_fields(at.model.value(&values), &output_at)?)));
    }
    Ok(operators)
}

/// The fields of `output`, divided into two JSON objects.
struct Fields {
    /// The `output` of `$setWindowFields`.
    methods: Vec<u8>,
    /// The operand of `$addFields`.
    values: Vec<u8>,
}

impl Fields {
    fn parse(output: Value<'_>, at: &ParseContext) -> Result<Fields> {
        let mut fields = Fields { methods: Vec::new(), values: Vec::new() };
        let mut methods = ObjectWriter::new(&mut fields.methods);
        let mut values = ObjectWriter::new(&mut fields.values);

        for (name, rule) in output.members() {
            let here = at.below(&name);
            check_members(rule, &["value", "method"], &here)?;
            let mut reference = Vec::new();
            push_string(&mut reference, &format!("${name}"));

            let method = rule.member("method").filter(|method| !method.is_null()).map(Value::text);
            match (method.as_deref(), rule.member("value")) {
                (Some("locf"), None) => write_call(methods.key(&name), "$locf", &reference),
                (Some("linear"), None) => write_call(methods.key(&name), "$linearFill", &reference),
                (None, Some(value)) => {
                    let arguments: [&[u8]; 5] = [b"[", &reference, b",", &value, b"]"];
                    write_call(values.key(&name), "$ifNull", &arguments.concat());
                }
                _ => {
                    let forms = "either a value, or the method \"locf\" or \"linear\"";
                    return Err(here.error(format!("a field of $fill takes {forms}, not {}", quoted(rule))));
                }
            }
        }

        methods.end();
        values.end();
        Ok(fields)
    }
}

fn write_call(out: &mut Vec<u8>, operator: &str, operand: &[u8]) {
    let mut call = ObjectWriter::new(out);
    call.key(operator).extend_from_slice(operand);
    call.end();
}

fn window_operand(json: Value<'_>, output: &[u8], at: &ParseContext) -> Result<Vec<u8>> {
    let given = |name: &str| json.member(name).filter(|value| !value.is_null());
    let paths = partition_fields::parse(json, at)?;
    let mut operand = Vec::new();
    let mut object = ObjectWriter::new(&mut operand);

    match given("partitionBy") {
        Some(_) if given("partitionByFields").is_some() => {
            return Err(at.error("$fill takes either partitionBy or partitionByFields, not both"));
        }
        Some(key) if !matches!(key.kind(), Kind::String | Kind::Object) => {
            return Err(at.error(format!("partitionBy takes an expression such as \"$city\", not {}", quoted(key))));
        }
        Some(key) => object.key("partitionBy").extend_from_slice(&key),
        None if paths.is_empty() => {}
        None => object.key("partitionBy").extend_from_slice(&partition_fields::key_expression(&paths, at)?),
    }

    if let Some(order) = given("sortBy") {
        object.key("sortBy").extend_from_slice(&order);
    }
    object.key("output").extend_from_slice(output);
    object.end();
    Ok(operand)
}
