//! The operators of a plan for `EXPLAIN`, as a tree and as indented lines.

use jettra_client::json::JsonText;
use serde::Serialize;

use super::logical::{Computed, Extension, Foreign, Input, Join, JoinKind, Operator, Plan};

/// A plan that is used in several places appears in each, so the outline can be far longer than the statement.
const MAX_STEPS: usize = 1_000;
/// A nested plan takes three levels of JSON, and common parsers stop at 128 or earlier.
const MAX_TREE_DEPTH: usize = 16;

/// The steps of a plan, in the order in which rows pass them.
pub(super) type Steps = Vec<Step>;

/// One operator. It reads the rows of the step before it, and those of its collection and its `inputs`.
#[derive(Default, Serialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct Step {
    name: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    collection: Option<String>,
    /// The access path to the collection.
    #[serde(skip_serializing_if = "Option::is_none")]
    plan: Option<JsonText>,
    /// Whether the documents of the collection are sorted, because the access path does not give their order.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    sort_in_memory: bool,
    #[serde(skip_serializing_if = "Option::is_none")]
    limit: Option<usize>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    inputs: Vec<Steps>,
}

/// How a run has first read a collection.
pub(super) struct FirstScan {
    pub collection: String,
    pub plan: JsonText,
    pub sort_in_memory: bool,
}

/// The tree of a plan, with the access paths of its run.
pub(super) fn tree(plan: &Plan, scans: Vec<FirstScan>) -> Steps {
    let mut steps = Builder::default().plan(plan);
    for scan in scans {
        let mut readers = Vec::new();
        find_readers(&mut steps, &scan.collection, &mut readers);

        // With several readers, it is unknown which of them was first.
        if let [(plan, sort_in_memory)] = &mut readers[..] {
            **plan = Some(scan.plan);
            **sort_in_memory = scan.sort_in_memory;
        }
    }
    truncate(&mut steps, MAX_TREE_DEPTH);
    steps
}

fn truncate(steps: &mut Steps, depth: usize) {
    for input in steps.iter_mut().flat_map(|step| &mut step.inputs) {
        match depth {
            0 => *input = vec![Step { name: "…".to_owned(), ..Step::default() }],
            _ => truncate(input, depth - 1),
        }
    }
}

/// Collects the fields `plan` and `sort_in_memory` of each step that reads `collection`.
fn find_readers<'s>(
    steps: &'s mut Steps,
    collection: &str,
    readers: &mut Vec<(&'s mut Option<JsonText>, &'s mut bool)>,
) {
    for step in steps {
        if step.collection.as_deref() == Some(collection) {
            readers.push((&mut step.plan, &mut step.sort_in_memory));
        }
        for input in &mut step.inputs {
            find_readers(input, collection, readers);
        }
    }
}

/// One line for each step. The steps of a nested plan are indented below the step that runs it.
pub(super) fn lines(plan: &Plan) -> Vec<String> {
    let mut lines = Vec::new();
    push_lines(&Builder::default().plan(plan), 0, &mut lines);
    if lines.len() >= MAX_STEPS {
        lines.truncate(MAX_STEPS);
        lines.push("…".to_owned());
    }
    lines
}

fn push_lines(steps: &Steps, depth: usize, lines: &mut Vec<String>) {
    for step in steps {
        lines.push("  ".repeat(depth) + &step.name);
        step.inputs.iter().for_each(|input| push_lines(input, depth + 1, lines));
    }
}

#[derive(Default)]
struct Builder {
    /// The number of steps so far.
    count: usize,
}

impl Builder {
    fn step(&mut self, name: &str, nested: &[&Plan]) -> Step {
        self.count += 1;
        let nested = if self.count < MAX_STEPS { nested } else { &[] };
        let inputs = nested.iter().map(|plan| self.plan(plan)).collect();
        Step { name: name.to_owned(), inputs, ..Step::default() }
    }

    fn reading(&mut self, name: &str, collection: Option<&str>) -> Step {
        Step { collection: collection.map(str::to_owned), ..self.step(name, &[]) }
    }

    fn plan(&mut self, plan: &Plan) -> Steps {
        let mut steps = self.input(&plan.input);
        for stage in &plan.pipeline.stages {
            // The name of a pipeline's stage begins with its position.
            let name = stage.label.name();
            let label = name.rsplit_once('.').map_or(name, |(_, label)| label);
            steps.push(match &stage.operator {
                Operator::Narrow(_) => continue,
                Operator::Join(join) => self.join(join),
                Operator::Extend(extension) => match self.extension(extension) {
                    Some(step) => step,
                    None => continue,
                },
                Operator::Union(other) => self.step(label, &[other]),
                Operator::SetOperation(operation) => self.step(label, &[&operation.other]),
                Operator::Lookup(lookup) => self.reading(label, lookup.operands.from.as_deref()),
                Operator::GraphLookup(lookup) => self.reading(label, Some(&lookup.from)),
                Operator::Sort { limit, .. } => Step { limit: *limit, ..self.step(label, &[]) },
                Operator::Limit(limit) => Step { limit: Some(*limit), ..self.step(label, &[]) },
                _ => self.step(label, &[]),
            });
        }
        steps
    }

    fn input(&mut self, input: &Input) -> Steps {
        match input {
            Input::Scan(scan) => {
                let step = self.reading(&format!("FROM {}", scan.collection), Some(&scan.collection));
                vec![Step { limit: scan.limit, ..step }]
            }
            Input::Computed(Computed::Constant(rows), _) if rows.iter().all(|row| row.is_empty()) => Vec::new(),
            Input::Documents(_) | Input::Computed(Computed::Constant(_), _) => vec![self.step("VALUES", &[])],
            Input::Computed(Computed::Shared(plan, _), _) => {
                vec![self.step("FROM a result that is computed once", &[plan])]
            }
            Input::Computed(Computed::WorkingTable(_), _) => vec![self.step("FROM the previous iteration", &[])],
            Input::Computed(Computed::Recursive(recursion), _) => vec![
                self.step("WITH RECURSIVE, starting with", &[&recursion.anchor]),
                self.step("WITH RECURSIVE, repeating", &[&recursion.step]),
            ],
        }
    }

    fn join(&mut self, join: &Join<Plan>) -> Step {
        let kind = match join.kind {
            JoinKind::Inner => "JOIN",
            JoinKind::Left => "LEFT JOIN",
            JoinKind::Full => "FULL JOIN",
        };
        let keys: Vec<_> =
            join.fields().into_iter().map(|field| field.map_or("an expression", |field| field.text())).collect();
        let method = if keys.is_empty() { "as a nested loop".to_owned() } else { format!("on {}", keys.join(", ")) };

        let mut step = match &join.foreign {
            Foreign::Collection(collection) => {
                self.reading(&format!("{kind} {} {method}", collection.name), Some(collection.name.as_str()))
            }
            Foreign::Plan(plan) => self.step(&format!("{kind} a subquery {method}"), &[plan]),
            Foreign::Lateral(invocation) => self.step(&format!("{kind} LATERAL"), &[&invocation.plan]),
            Foreign::Elements(_) => self.step(&format!("{kind} UNNEST"), &[]),
        };
        for extension in &join.extensions {
            step.inputs.extend(self.extension(extension).map(|subquery| vec![subquery]));
        }
        step
    }

    fn extension(&mut self, extension: &Extension<Plan>) -> Option<Step> {
        let Extension::Subquery { invocation, is_exists, .. } = extension else { return None };
        let name = if *is_exists { "EXISTS for each row" } else { "a subquery for each row" };
        Some(self.step(name, &[&invocation.plan]))
    }
}
