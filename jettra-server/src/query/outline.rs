//! The steps of an SQL plan for `EXPLAIN`: one line each, in the order in which rows pass them. The steps of a nested
//! plan are indented below the step that runs it.

use super::logical::{Computed, Extension, Foreign, Input, Join, JoinKind, Operator, Plan};

/// A plan that is used in several places appears in each, so the outline can be far longer than the statement.
const MAX_LINES: usize = 1_000;

pub(super) fn of(plan: &Plan) -> Vec<String> {
    let mut outline = Outline(Vec::new());
    outline.plan(plan, 0);
    if outline.0.len() >= MAX_LINES {
        outline.0.truncate(MAX_LINES);
        outline.0.push("…".to_owned());
    }
    outline.0
}

struct Outline(Vec<String>);

impl Outline {
    fn step(&mut self, text: &str, nested: &[&Plan], depth: usize) {
        self.0.push("  ".repeat(depth) + text);
        if self.0.len() < MAX_LINES {
            nested.iter().for_each(|plan| self.plan(plan, depth + 1));
        }
    }

    fn plan(&mut self, plan: &Plan, depth: usize) {
        match &plan.input {
            Input::Scan(scan) => self.step(&format!("FROM {}", scan.collection), &[], depth),
            Input::Computed(Computed::Constant(rows), _) if rows.iter().all(|row| row.is_empty()) => {}
            Input::Documents(_) | Input::Computed(Computed::Constant(_), _) => self.step("VALUES", &[], depth),
            Input::Computed(Computed::Shared(plan, _), _) => {
                self.step("FROM a result that is computed once", &[plan], depth)
            }
            Input::Computed(Computed::WorkingTable(_), _) => self.step("FROM the previous iteration", &[], depth),
            Input::Computed(Computed::Recursive(recursion), _) => {
                self.step("WITH RECURSIVE, starting with", &[&recursion.anchor], depth);
                self.step("WITH RECURSIVE, repeating", &[&recursion.step], depth);
            }
        }

        for stage in &plan.pipeline.stages {
            let label = stage.label.name();
            match &stage.operator {
                Operator::Narrow(_) => {}
                Operator::Join(join) => self.join(join, depth),
                Operator::Extend(extension) => self.extension(extension, depth),
                Operator::Union(other) => self.step(label, &[other], depth),
                Operator::SetOperation(operation) => self.step(label, &[&operation.other], depth),
                _ => self.step(label, &[], depth),
            }
        }
    }

    fn join(&mut self, join: &Join<Plan>, depth: usize) {
        let kind = match join.kind {
            JoinKind::Inner => "JOIN",
            JoinKind::Left => "LEFT JOIN",
            JoinKind::Full => "FULL JOIN",
        };
        let keys: Vec<_> =
            join.fields().into_iter().map(|field| field.map_or("an expression", |field| field.text())).collect();
        let method = if keys.is_empty() { "as a nested loop".to_owned() } else { format!("on {}", keys.join(", ")) };

        match &join.foreign {
            Foreign::Collection(collection) => self.step(&format!("{kind} {} {method}", collection.name), &[], depth),
            Foreign::Plan(plan) => self.step(&format!("{kind} a subquery {method}"), &[plan], depth),
            Foreign::Lateral(invocation) => self.step(&format!("{kind} LATERAL"), &[&invocation.plan], depth),
            Foreign::Elements(_) => self.step(&format!("{kind} UNNEST"), &[], depth),
        }
        join.extensions.iter().for_each(|extension| self.extension(extension, depth + 1));
    }

    fn extension(&mut self, extension: &Extension<Plan>, depth: usize) {
        if let Extension::Subquery { invocation, is_exists, .. } = extension {
            let text = if *is_exists { "EXISTS for each row" } else { "a subquery for each row" };
            self.step(text, &[&invocation.plan], depth);
        }
    }
}
