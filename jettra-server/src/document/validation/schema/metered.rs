//! A JSON representation for the schema validator that counts every access to the document.
//!
//! References, alternatives and `unevaluatedProperties` can make the validator visit a value any number of times, and no
//! static estimate is both safe and tight. The validator cannot be cancelled, so once the budget is exhausted, objects, arrays and
//! strings appear to have no contents. The validator then returns without descending further, and its result is discarded. This
//! needs no unwinding, so it works with `panic = "abort"`.
//!
//! The count depends on the validator's evaluation order. The schemas for which a library version changes it belong in
//! `changes.rs`.

use std::borrow::Cow;
use std::cell::Cell;
use std::collections::HashSet;
use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};

use jsonschema::JsonType;
use jsonschema::json::{Array, Json, Node, NodeIdentity, Object, SerdeJson, cmp};
use serde_json::{Map, Number, Value};

use super::{assertions, memory};
use crate::document::budget::regex_cost::RegexCost;
use crate::document::budget::steps::StepBudget;
use crate::error::Result;

/// Steps for one access, including the keyword that makes it.
const ACCESS_STEPS: u64 = 32;
/// Steps to build an error.
const ERROR_STEPS: u64 = 256;
/// Accesses beyond the budget after which a build that can unwind does so. The result is the same. It shortens the wait for a
/// schema with exponentially many paths to a cycle, which needs no contents to keep the validator busy.
const MAX_OVERRUN: u64 = 100_000;

/// What accesses cost under one schema.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Prices {
    /// The most expensive `pattern`: any string that is read may be matched against it.
    pub string: RegexCost,
    /// The most expensive `patternProperties`, for any member name.
    pub name: RegexCost,
    /// Steps to search the chain of references for a cycle.
    pub reference: u64,
    /// Whether any string that is read may be decoded, or checked against a format or a media type.
    pub asserts_strings: bool,
}

thread_local! {
    // The validator creates nodes for member names without any context, so the meter cannot be a field of a node.
    static METER: Cell<Meter> = const { Cell::new(Meter::Left(0)) };
    static PRICES: Cell<Prices> = Cell::new(Prices::default());
    static ERROR_MEMORY: Cell<Option<ErrorMemory>> = const { Cell::new(None) };
}

#[derive(Clone, Copy)]
enum Meter {
    /// The steps that remain.
    Left(u64),
    /// The accesses since the budget ran out.
    Overrun(u64),
}

/// The payload of the unwinding after [`MAX_OVERRUN`].
struct Exhausted;

/// The memory that the errors of one validation may still take.
#[derive(Clone, Copy)]
pub(super) struct ErrorMemory {
    pub available: u64,
    /// The most that an error takes without the value that it quotes.
    pub per_error: u64,
}

/// The payload of the unwinding when errors exceed their [`ErrorMemory`].
struct TooManyErrors;

/// Counts steps, and returns whether the budget covers them.
fn charge(steps: u64) -> bool {
    let meter = match METER.get() {
        Meter::Left(left) => left.checked_sub(steps).map_or(Meter::Overrun(0), Meter::Left),
        Meter::Overrun(MAX_OVERRUN) if cfg!(panic = "unwind") => resume_unwind(Box::new(Exhausted)),
        Meter::Overrun(accesses) => Meter::Overrun(accesses + 1),
    };
    METER.set(meter);
    matches!(meter, Meter::Left(_))
}

/// Runs the validator and charges its accesses to `budget`.
///
/// # Errors
/// `too_large` if the budget runs out first.
pub(super) fn run<T>(budget: &StepBudget, prices: Prices, validate: impl FnOnce() -> T) -> Result<T> {
    let available = budget.available();
    METER.set(Meter::Left(available));
    PRICES.set(prices);
    match (catch_unwind(AssertUnwindSafe(validate)), METER.get()) {
        (Ok(result), Meter::Left(left)) => budget.charge(available - left).map(|()| result),
        (Err(payload), _) if !payload.is::<Exhausted>() => resume_unwind(payload),
        _ => Err(budget.exhaust()),
    }
}

/// Runs a part of [`run`] that collects errors. Returns `None` if they exceed `limit`, which shows that there are some.
pub(super) fn collect_errors<T>(limit: Option<ErrorMemory>, validate: impl FnOnce() -> T) -> Option<T> {
    ERROR_MEMORY.set(limit);
    let result = catch_unwind(AssertUnwindSafe(validate));
    ERROR_MEMORY.set(None);
    match result {
        Ok(result) => Some(result),
        Err(payload) if payload.is::<TooManyErrors>() => None,
        Err(payload) => resume_unwind(payload),
    }
}

fn charge_error(value: &Value) {
    let Some(limit) = ERROR_MEMORY.get() else {
        charge(ERROR_STEPS);
        return;
    };
    let quoted = memory::text_bytes(value);
    charge(ERROR_STEPS.max(quoted));
    match limit.available.checked_sub(limit.per_error + quoted) {
        Some(available) => ERROR_MEMORY.set(Some(ErrorMemory { available, ..limit })),
        None if cfg!(panic = "unwind") => resume_unwind(Box::new(TooManyErrors)),
        None => {}
    }
}

/// The metered check for JSON content.
pub(super) fn is_json(text: &str) -> bool {
    let byte_steps = if PRICES.get().asserts_strings { assertions::CONTENT_BYTE_STEPS } else { 0 };
    assertions::is_json(text, |bytes| charge(byte_steps * bytes as u64))
}

/// `serde_json` values behind a meter.
pub(super) struct MeteredJson;

/// A value, or the contents of an object or array.
#[derive(Clone, Copy)]
pub(super) struct Metered<T>(pub T);

impl Json for MeteredJson {
    type Node<'a> = Metered<&'a Value>;
    type PreparedKey = String;
    type StringBuffer = ();

    // These decide which of several errors is reported, and error messages are replicated state.
    const KEYS_PER_LOOKUP: usize = SerdeJson::KEYS_PER_LOOKUP;
    const MEMBERS_PER_PROPERTY: usize = SerdeJson::MEMBERS_PER_PROPERTY;
    const SORTED_MEMBERS: bool = SerdeJson::SORTED_MEMBERS;
    const ACYCLIC: bool = SerdeJson::ACYCLIC;

    fn prepare_key(key: &str) -> String {
        key.to_owned()
    }

    fn with_string_node<T>(buffer: &mut (), string: &str, f: impl FnOnce(Self::Node<'_>) -> T) -> T {
        SerdeJson::with_string_node(buffer, string, |value| f(Metered(value)))
    }
}

impl<'a> Metered<&'a Value> {
    fn access(self) -> &'a Value {
        charge(ACCESS_STEPS);
        self.0
    }

    /// The value, unless the budget is exhausted.
    fn contents(self) -> Option<&'a Value> {
        charge(ACCESS_STEPS).then_some(self.0)
    }
}

impl<'a> Node<'a, MeteredJson> for Metered<&'a Value> {
    type Object = Metered<&'a Map<String, Value>>;
    type Array = Metered<&'a [Value]>;
    type Number = &'a Number;

    fn as_object(&self) -> Option<Self::Object> {
        Value::as_object(self.contents()?).map(Metered)
    }

    fn as_array(&self) -> Option<Self::Array> {
        Value::as_array(self.contents()?).map(|elements| Metered(&elements[..]))
    }

    fn as_string(&self) -> Option<Cow<'a, str>> {
        let text = self.access().as_str()?;
        let prices = PRICES.get();
        let is_covered = charge(prices.string.steps(text.len()).saturating_add(text.len() as u64))
            && (!prices.asserts_strings || charge(assertions::format_steps(text)));
        is_covered.then_some(Cow::Borrowed(text))
    }

    fn as_number(&self) -> Option<&'a Number> {
        Value::as_number(self.access())
    }

    fn as_boolean(&self) -> Option<bool> {
        self.access().as_bool()
    }

    fn is_null(&self) -> bool {
        Value::is_null(self.access())
    }

    fn json_type(&self) -> JsonType {
        Node::<SerdeJson>::json_type(&self.access())
    }

    fn string_length(&self) -> Option<u64> {
        let text = self.access().as_str()?;
        charge(text.len() as u64 / 4).then(|| text.chars().count() as u64)
    }

    fn equals_value(&self, expected: &Value) -> bool {
        charge(0) && charge(comparison_steps(expected)) && cmp::equal(self.0, expected)
    }

    fn to_value(&self) -> Cow<'a, Value> {
        charge_error(self.0);
        Cow::Borrowed(self.0)
    }

    fn identity(&self) -> Option<NodeIdentity> {
        charge(PRICES.get().reference);
        Node::<SerdeJson>::identity(&self.access())
    }
}

impl<'a> Object<'a, MeteredJson> for Metered<&'a Map<String, Value>> {
    type Node = Metered<&'a Value>;
    type MemberName = &'a str;
    type MembersIter = Metered<serde_json::map::Iter<'a>>;

    fn len(&self) -> usize {
        Map::len(self.0)
    }

    fn get(&self, key: &String) -> Option<Self::Node> {
        charge(ACCESS_STEPS + key.len() as u64).then(|| Map::get(self.0, key.as_str()))?.map(Metered)
    }

    fn members(&self) -> Self::MembersIter {
        Metered(self.0.iter())
    }
}

impl<'a> Iterator for Metered<serde_json::map::Iter<'a>> {
    type Item = (&'a str, Metered<&'a Value>);

    fn next(&mut self) -> Option<Self::Item> {
        let (name, value) = self.0.next()?;
        charge(PRICES.get().name.steps(name.len()).saturating_add(ACCESS_STEPS + name.len() as u64))
            .then_some((name.as_str(), Metered(value)))
    }
}

impl<'a> Array<'a, MeteredJson> for Metered<&'a [Value]> {
    type Node = Metered<&'a Value>;
    type ElementsIter = Metered<std::slice::Iter<'a, Value>>;

    fn len(&self) -> usize {
        self.0.len()
    }

    fn elements(&self) -> Self::ElementsIter {
        Metered(self.0.iter())
    }

    /// The library's hash gives all nestings of empty arrays the same value, which makes its check quadratic.
    fn is_unique(&self) -> bool {
        let mut seen = HashSet::new();
        self.0.iter().all(|element| {
            let mut key = Vec::new();
            push_canonical(&mut key, element);
            charge(4 * ACCESS_STEPS + 2 * key.len() as u64) && seen.insert(key)
        })
    }
}

impl<'a> Iterator for Metered<std::slice::Iter<'a, Value>> {
    type Item = Metered<&'a Value>;

    fn next(&mut self) -> Option<Self::Item> {
        let element = self.0.next()?;
        charge(ACCESS_STEPS / 4).then_some(Metered(element))
    }
}

/// Steps to compare any value with `expected`.
fn comparison_steps(expected: &Value) -> u64 {
    ACCESS_STEPS / 4
        + match expected {
            Value::String(text) => text.len() as u64 / 8,
            Value::Array(elements) => elements.iter().map(comparison_steps).sum(),
            Value::Object(members) => {
                members.iter().map(|(name, value)| ACCESS_STEPS + name.len() as u64 + comparison_steps(value)).sum()
            }
            _ => 0,
        }
}

/// Appends an encoding that is the same exactly for values that JSON Schema calls equal: numbers by value, members in any order.
fn push_canonical(key: &mut Vec<u8>, value: &Value) {
    let mut push = |tag: u8, bytes: &[u8]| {
        key.push(tag);
        key.extend_from_slice(bytes);
    };
    match value {
        Value::Null => push(0, &[]),
        Value::Bool(flag) => push(1, &[u8::from(*flag)]),
        Value::Number(number) => {
            let float = number.as_f64().unwrap_or_default();
            // Every 64-bit integer is below this bound, and a float below it converts exactly.
            let whole = (float.fract() == 0.0 && float.abs() < 1e20).then_some(float as i128);
            match number.as_i128().or(whole) {
                Some(integer) => push(2, &integer.to_le_bytes()),
                None => push(3, &float.to_le_bytes()),
            }
        }
        Value::String(text) => push_text(key, text),
        Value::Array(elements) => {
            push(4, &(elements.len() as u64).to_le_bytes());
            elements.iter().for_each(|element| push_canonical(key, element));
        }
        Value::Object(members) => {
            push(5, &(members.len() as u64).to_le_bytes());
            if !charge(4 * ACCESS_STEPS * members.len() as u64) {
                return;
            }
            let mut members: Vec<_> = members.iter().collect();
            members.sort_unstable_by_key(|(name, _)| *name);
            for (name, value) in members {
                push_text(key, name);
                push_canonical(key, value);
            }
        }
    }
}

fn push_text(key: &mut Vec<u8>, text: &str) {
    key.push(6);
    key.extend_from_slice(&(text.len() as u64).to_le_bytes());
    key.extend_from_slice(text.as_bytes());
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn the_validator_returns_without_unwinding_wherever_the_budget_ends() {
        let branch = json!({ "anyOf": [{ "type": "null" }, { "properties": { "a": { "$ref": "#" } } }] });
        let list = json!({
            "prefixItems": [{ "enum": [1, "x"] }], "contains": { "pattern": "^x+y", "minLength": 2 }, "uniqueItems": true,
            "unevaluatedItems": { "oneOf": [{ "required": ["k"] }, { "not": { "const": { "k": 1 } } }] },
        });
        let schema = json!({
            "allOf": vec![branch; 3], "patternProperties": { "^l+$": list }, "propertyNames": { "maxLength": 3 },
            "unevaluatedProperties": false,
        });
        let validator = jsonschema::options_for::<MeteredJson>().build(&schema).unwrap();
        for last in [json!({ "k": 1 }), json!({ "k": 2 })] {
            let document = json!({ "a": { "a": {}, "l": [1, "xy", last] } });
            let attempt = |limit| {
                let (budget, mut has_returned) = (StepBudget::new(limit), false);
                let result = run(&budget, Prices::default(), || {
                    drop(validator.validate(Metered(&document)).map_err(|error| error.to_string()));
                    has_returned = true;
                });
                assert!(has_returned, "{limit}");
                result.ok().map(|()| budget.used())
            };
            let needed = attempt(1 << 30).unwrap();
            assert_eq!(attempt(needed), Some(needed));
            let step = crate::testing::scaled(112, 16);
            assert!((0..needed).rev().step_by(step).all(|limit| attempt(limit).is_none()));
        }
    }
}
