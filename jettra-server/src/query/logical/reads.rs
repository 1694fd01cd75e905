//! The parts of its input on which the result of a plan depends. A transaction validates only those.

use super::columns::Output;
use super::join::Foreign;
use super::nested::{Extension, Invocation};
use super::order::{OrderBy, OrderKey};
use super::plan::{Operator, Plan, Scan, Stage};
use crate::document::path::set::PathSet;

impl Scan {
    /// The paths that decide whether it returns a document, and at which position.
    pub fn deciding_paths(&self) -> PathSet {
        let mut paths = PathSet::Nothing;
        paths.add_names(["_id"]);
        paths.add_test(&self.filter.test);
        self.sort.parts.iter().for_each(|part| paths.add_path(&part.path));
        paths
    }
}

impl Stage {
    /// The paths that a sequence of stages reads from its input.
    pub(in crate::query) fn reads(stages: &[Stage]) -> PathSet {
        stages.iter().rev().fold(PathSet::All, |paths, stage| stage.operator.reads(paths))
    }
}

impl Operator {
    /// The paths that it needs in its input, given those that are needed in its output. In SQL they belong to the first
    /// document of a row.
    fn reads(&self, mut paths: PathSet) -> PathSet {
        match self {
            Operator::Match(filter) => paths.add_test(&filter.test),
            Operator::Where(condition) => paths.add_expression(condition),
            Operator::Project(projection, _) => return projection.reads(),
            Operator::Values(path) => {
                paths = PathSet::Nothing;
                paths.add_path(path);
            }
            Operator::Output(output, keys) => {
                paths = output.reads();
                add_keys(&mut paths, keys);
            }
            Operator::SortNullRuns { keys, .. } => add_keys(&mut paths, keys),
            Operator::Join(join) => {
                join.keys.iter().for_each(|key| paths.add_expression(&key.local));
                join.extensions.iter().for_each(|extension| add_extension(&mut paths, extension));
                paths.add_expression(&join.condition);
                match &join.foreign {
                    Foreign::Lateral(invocation) => add_arguments(&mut paths, invocation),
                    Foreign::Elements(array) => paths.add_expression(array),
                    Foreign::Collection(_) | Foreign::Plan(_) => {}
                }
            }
            Operator::Extend(extension) => add_extension(&mut paths, extension),
            Operator::Narrow(_) => {}
            other => return other.inputs(paths.top_level()).into(),
        }
        paths
    }
}

impl Output {
    /// The paths that it reads from the first document of a row.
    pub fn reads(&self) -> PathSet {
        let Output::Columns(_) = self else { return PathSet::All };
        let mut paths = PathSet::Nothing;
        self.values().for_each(|value| paths.add_expression(value));
        paths
    }
}

fn add_extension(paths: &mut PathSet, extension: &Extension<Plan>) {
    if let Extension::Subquery { invocation, guard, .. } = extension {
        add_arguments(paths, invocation);
        guard.iter().for_each(|guard| paths.add_expression(guard));
    }
}

fn add_arguments(paths: &mut PathSet, invocation: &Invocation<Plan>) {
    invocation.arguments.iter().for_each(|(_, argument)| paths.add_expression(argument));
}

fn add_keys(paths: &mut PathSet, keys: &[OrderKey]) {
    for key in keys {
        match &key.by {
            OrderBy::Field(0, path) => paths.add_path(path),
            OrderBy::Field(..) => {}
            OrderBy::Expression(expression) => paths.add_expression(expression),
        }
    }
}
