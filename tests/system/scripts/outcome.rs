//! The outcome of a statement, in a form that does not depend on the entry point.

use std::collections::BTreeMap;
use std::fmt::{self, Display};

use bson::{Bson, doc};

use super::call::Call;
use super::values::{show, typed};
use crate::common::Answer;

/// The parts of an outcome, in the order in which they are printed. Every entry point reports `Result`.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Part {
    Plan,
    SqlPlan,
    Result,
    HttpCode,
    DriverCode,
    Count,
    Modified,
    Upserted,
    Changes,
}

impl Part {
    fn label(self) -> &'static str {
        match self {
            Part::Plan => "plan: ",
            Part::SqlPlan => "SQL plan: ",
            Part::HttpCode => "HTTP code: ",
            Part::DriverCode => "driver code: ",
            Part::Count => "count: ",
            Part::Modified => "modified: ",
            Part::Upserted => "upserted: ",
            Part::Result | Part::Changes => "",
        }
    }
}

#[derive(Default)]
pub struct Outcome {
    parts: BTreeMap<Part, String>,
    /// Error messages, which are shown in a failure but not compared.
    pub messages: String,
}

impl Outcome {
    pub fn result(text: impl Display) -> Self {
        Outcome::default().with(Part::Result, text)
    }

    pub fn error(part: Part, code: impl Display, message: impl Display) -> Self {
        Outcome { messages: format!("\n{message}"), ..Outcome::result("error").with(part, code) }
    }

    pub fn http_error(response: &Answer) -> Self {
        Outcome::error(Part::HttpCode, response.error_code(), response.summary())
    }

    pub fn rows(rows: &[Bson]) -> Self {
        let lines: Vec<_> = rows.iter().map(show).collect();
        Outcome::result(if lines.is_empty() { "no rows".to_owned() } else { lines.join("\n") })
    }

    /// The return value of a call, as the rows that the equivalent SQL statement returns.
    pub fn returned(call: &Call, value: Bson) -> Self {
        Outcome::rows(&match (call.method.as_str(), value) {
            ("countDocuments", count) => vec![doc! { "count": count }.into()],
            ("distinct", Bson::Array(values)) => values.into_iter().map(|one| doc! { "value": one }.into()).collect(),
            // The default name of an index depends on the entry point that created it.
            ("getIndexes", Bson::Array(indexes)) => indexes.iter().map(|index| field(index, "key").clone()).collect(),
            (_, Bson::Array(rows)) => rows,
            (_, Bson::Null) => Vec::new(),
            (_, document) => vec![document],
        })
    }

    pub fn with(mut self, part: Part, text: impl Display) -> Self {
        self.parts.insert(part, text.to_string());
        self
    }

    pub fn with_plan(self, part: Part, explanation: &Bson) -> Self {
        let mut stages = vec![stage(field(explanation, "plan"))];
        let joins = field(explanation, "joins").as_array().into_iter().flatten();
        stages.extend(joins.map(|join| format!("join {}", stage(join))));
        if field(explanation, "sortInMemory").as_bool() == Some(true) {
            stages.push("sort".to_owned());
        }
        self.with(part, stages.join(" -> "))
    }

    pub fn with_http_plan(self, part: Part, response: &Answer) -> Self {
        match response.success() {
            Ok(explanation) => self.with_plan(part, &typed(&explanation)),
            Err(_) => self.with(part, response.error_code()),
        }
    }

    /// Whether the parts that both outcomes have are equal.
    pub fn agrees_with(&self, other: &Outcome) -> bool {
        self.parts.iter().all(|(part, text)| other.parts.get(part).is_none_or(|other| other == text))
    }

    pub fn merge(&mut self, other: Outcome) {
        self.parts.extend(other.parts);
        self.messages += &other.messages;
    }
}

impl Display for Outcome {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let parts = self.parts.iter().filter(|(_, text)| !text.is_empty());
        f.write_str(&parts.map(|(part, text)| format!("{}{text}", part.label())).collect::<Vec<_>>().join("\n"))
    }
}

/// A field of a document, or null.
pub fn field<'a>(value: &'a Bson, name: &str) -> &'a Bson {
    value.as_document().and_then(|document| document.get(name)).unwrap_or(&Bson::Null)
}

/// A stage of a plan, after its inputs.
fn stage(plan: &Bson) -> String {
    let Some(fields) = plan.as_document() else { return show(plan) };
    let mut words = Vec::new();
    for (name, value) in fields {
        match (name.as_str(), value) {
            ("input", input) => words.insert(0, format!("{} ->", stage(input))),
            ("inputs", Bson::Array(inputs)) => words.extend(inputs.iter().map(|input| format!("({})", stage(input)))),
            (_, Bson::String(word)) => words.push(word.clone()),
            _ => words.push(show(value)),
        }
    }
    words.join(" ")
}
