//! Mutations of the golden cases, which cover every operator that `apply` evaluates, each with a document that suits it.

use std::sync::LazyLock;

use serde_json::Value;

use super::Random;

#[derive(Clone)]
pub struct Sample {
    kind: &'static str,
    pub source: Value,
    pub document: Value,
}

static SAMPLES: LazyLock<Vec<Sample>> = LazyLock::new(|| {
    let parse = |line: &'static str| {
        let (kind, rest) = line.split_once(' ').filter(|_| !line.starts_with([' ', '#']))?;
        let (source, document) = rest.rsplit_once(" on ")?;
        Some(Sample { kind, source: source.parse().ok()?, document: document.parse().ok()? })
    };
    include_str!("../../../../tests/golden/operators.txt").lines().filter_map(parse).collect()
});

impl Random {
    /// A mutated case of one kind.
    pub fn sample(&mut self, kind: &str) -> Sample {
        let mut sample = self.original(kind);
        // The golden case has its operand there.
        let operand = sample.document["x"].clone();
        self.mutate(&mut sample.source, &operand, kind == "expression");
        sample
    }

    fn original(&mut self, kind: &str) -> Sample {
        self.pick(&Vec::from_iter(SAMPLES.iter().filter(|sample| sample.kind == kind))).clone()
    }

    fn mutate(&mut self, source: &mut Value, operand: &Value, is_expression: bool) {
        match source {
            Value::String(text) if text == "?" => *source = if self.one_in(3) { self.value() } else { operand.clone() },
            Value::String(text) if is_expression && text.starts_with('$') && self.one_in(5) => {
                *source = self.sample("expression").source;
            }
            Value::Number(_) if self.one_in(4) => *source = self.number(),
            Value::Array(elements) => {
                elements.iter_mut().for_each(|element| self.mutate(element, operand, is_expression));
                if self.one_in(20) {
                    *elements = elements.iter().cycle().take(self.size(50)).cloned().collect();
                }
            }
            Value::Object(members) => {
                for (name, member) in members {
                    match name.as_str() {
                        "$regex" | "regex" | "pattern" if self.one_in(2) => *member = self.pattern().into(),
                        "$geometry" if self.one_in(2) => *member = self.geometry(),
                        _ => self.mutate(member, operand, is_expression || name == "$expr"),
                    }
                }
            }
            _ if self.one_in(20) => *source = self.scalar(),
            _ => {}
        }
    }

    /// An extreme value, usually of the same type.
    pub fn exaggerate(&mut self, value: &Value) -> Value {
        match value {
            _ if self.one_in(4) => self.value(),
            Value::String(_) => self.text().into(),
            Value::Number(_) => self.number(),
            Value::Array(elements) => elements.iter().cycle().take(self.size(3_000)).cloned().collect(),
            Value::Object(members) if members.contains_key("coordinates") => self.geometry(),
            _ => self.value(),
        }
    }
}
