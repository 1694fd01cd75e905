//! Converts a filter back to JSON, for query plans and stored definitions.

use super::{Comparison, Condition, DateCondition, ElementTest, Filter, Test, TypeName};
use crate::document::json::push_string;

impl Filter {
    /// Serializes the filter as compact JSON.
    pub fn to_json(&self) -> Vec<u8> {
        self.test.to_json()
    }
}

impl Test {
    /// Serializes the test as a filter in compact JSON.
    pub fn to_json(&self) -> Vec<u8> {
        let mut out = Vec::new();
        show(self, &mut out);
        out
    }
}

fn show(test: &Test, out: &mut Vec<u8>) {
    match test {
        Test::All(tests) => {
            let mut paths: Vec<&str> = Vec::new();
            let are_plain = tests.iter().all(|test| match test {
                Test::At(path, _) if !paths.contains(&path.text()) => {
                    paths.push(path.text());
                    true
                }
                _ => false,
            });
            if !are_plain {
                return operator("$and", out, |out| list(tests, out, show));
            }
            object(out, tests, |test, out| {
                if let Test::At(path, condition) = test {
                    member(path.text(), out, |out| show_condition(condition, out));
                }
            });
        }
        Test::Any(tests) => operator("$or", out, |out| list(tests, out, show)),
        Test::Not(test) => match &**test {
            Test::Any(tests) => operator("$nor", out, |out| list(tests, out, show)),
            test => operator("$nor", out, |out| list(std::slice::from_ref(test), out, show)),
        },
        Test::At(path, condition) => operator(path.text(), out, |out| show_condition(condition, out)),
        Test::Schema(schema) => operator("$jsonSchema", out, |out| out.extend_from_slice(&schema.json)),
        Test::Search(search) => out.extend_from_slice(&search.json),
        Test::Expression(expression) => operator("$expr", out, |out| out.extend_from_slice(expression.json())),
    }
}

fn show_condition(condition: &Condition, out: &mut Vec<u8>) {
    match condition {
        Condition::Equal(operand) if operand.bytes().first() != Some(&b'{') => out.extend_from_slice(operand.bytes()),
        condition => object(out, &parts(condition), |part, out| operator_of(part, out)),
    }
}

/// Splits a condition into the operators that are written as members of one object.
fn parts(condition: &Condition) -> Vec<&Condition> {
    match condition {
        Condition::All(conditions) if conditions.iter().all(|part| matches!(part, Condition::Element(_))) => {
            vec![condition]
        }
        Condition::All(conditions) if !conditions.iter().all(|condition| matches!(condition, Condition::Equal(_))) => {
            conditions.iter().flat_map(parts).collect()
        }
        condition => vec![condition],
    }
}

fn operator_of(condition: &Condition, out: &mut Vec<u8>) {
    let operand = |name: &str, out: &mut Vec<u8>, json: &[u8]| member(name, out, |out| out.extend_from_slice(json));
    match condition {
        Condition::Equal(value) => operand("$eq", out, value.bytes()),
        Condition::In(values) => {
            member("$in", out, |out| list(values, out, |value, out| out.extend_from_slice(value.bytes())))
        }
        Condition::Compare(comparison, value) => operand(comparison_name(*comparison), out, value.bytes()),
        Condition::Date(DateCondition::Compare(comparison, moment)) => {
            operand(comparison_name(*comparison), out, format!("{{\"$date\":\"{moment}\"}}").as_bytes());
        }
        Condition::Date(DateCondition::In(set)) => {
            member("$in", out, |out| list(&set.written, out, |value, out| out.extend_from_slice(value.bytes())));
        }
        Condition::Bits(test) => operand(test.name, out, &test.json),
        Condition::Within(region) => operand(region.operator, out, &region.json),
        Condition::Exists(wanted) => operand("$exists", out, wanted.to_string().as_bytes()),
        Condition::Type(names) => {
            member("$type", out, |out| list(names, out, |name, out| push_string(out, type_name(*name))))
        }
        Condition::Regex(pattern) => {
            member("$regex", out, |out| push_string(out, &pattern.text));
            if !pattern.options.is_empty() {
                out.push(b',');
                member("$options", out, |out| push_string(out, &pattern.options));
            }
        }
        Condition::Size(size) => operand("$size", out, size.to_string().as_bytes()),
        Condition::Remainder { divisor, remainder } => {
            operand("$mod", out, format!("[{divisor},{remainder}]").as_bytes())
        }
        Condition::Element(test) => member("$elemMatch", out, |out| match &**test {
            ElementTest::Value(condition) => object(out, &parts(condition), |part, out| operator_of(part, out)),
            ElementTest::Object(test) => show(test, out),
        }),
        Condition::All(conditions) => member("$all", out, |out| {
            list(conditions, out, |condition, out| match condition {
                Condition::Equal(value) => out.extend_from_slice(value.bytes()),
                element => show_condition(element, out),
            });
        }),
        Condition::Any(conditions) => member("$in", out, |out| {
            let values: Vec<Vec<u8>> = conditions.iter().flat_map(alternatives).collect();
            list(&values, out, |value, out| out.extend_from_slice(value));
        }),
        Condition::Not(condition) => match &**condition {
            Condition::Equal(value) => operand("$ne", out, value.bytes()),
            Condition::In(values) => {
                member("$nin", out, |out| list(values, out, |value, out| out.extend_from_slice(value.bytes())));
            }
            condition => member("$not", out, |out| object(out, &parts(condition), |part, out| operator_of(part, out))),
        },
    }
}

/// The entries that a condition contributes to the list of an `$in`.
fn alternatives(condition: &Condition) -> Vec<Vec<u8>> {
    match condition {
        Condition::In(values) => values.iter().map(|value| value.bytes().to_vec()).collect(),
        Condition::Date(DateCondition::In(set)) => set.written.iter().map(|value| value.bytes().to_vec()).collect(),
        pattern => {
            let mut out = Vec::new();
            show_condition(pattern, &mut out);
            vec![out]
        }
    }
}

pub(super) fn comparison_name(comparison: Comparison) -> &'static str {
    match comparison {
        Comparison::Less => "$lt",
        Comparison::LessOrEqual => "$lte",
        Comparison::Greater => "$gt",
        Comparison::GreaterOrEqual => "$gte",
    }
}

fn type_name(name: TypeName) -> &'static str {
    if let TypeName::Bson(bson) = name {
        return bson.name;
    }
    TypeName::ALL.iter().find(|(_, known)| *known == name).map_or("", |(text, _)| text)
}

fn operator(name: &str, out: &mut Vec<u8>, operand: impl FnOnce(&mut Vec<u8>)) {
    out.push(b'{');
    member(name, out, operand);
    out.push(b'}');
}

fn member(name: &str, out: &mut Vec<u8>, value: impl FnOnce(&mut Vec<u8>)) {
    push_string(out, name);
    out.push(b':');
    value(out);
}

fn object<T>(out: &mut Vec<u8>, members: &[T], show: impl Fn(&T, &mut Vec<u8>)) {
    out.push(b'{');
    joined(members, out, show);
    out.push(b'}');
}

fn list<T>(items: &[T], out: &mut Vec<u8>, show: impl Fn(&T, &mut Vec<u8>)) {
    out.push(b'[');
    joined(items, out, show);
    out.push(b']');
}

fn joined<T>(items: &[T], out: &mut Vec<u8>, show: impl Fn(&T, &mut Vec<u8>)) {
    for (n, item) in items.iter().enumerate() {
        if n > 0 {
            out.push(b',');
        }
        show(item, out);
    }
}
