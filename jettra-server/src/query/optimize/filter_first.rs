//! Each condition of a `$match` moves before the stages that do not affect it.

use std::borrow::Cow;
use std::sync::Arc;

use super::implied::Implied;
use crate::document::filter::{Condition, Test};
use crate::document::path::Path;
use crate::document::path::field_set::FieldSet;
use crate::document::{Filter, ValueModel};
use crate::query::logical::{Operator, Plan, Stage};

/// The conditions of one plan that are considered. Each is compared with all stages before it.
const MAX_CONDITIONS: usize = 256;

pub(super) fn rewrite(plan: &mut Plan) {
    let (stages, model) = (&mut plan.pipeline.stages, plan.pipeline.model);
    let implied = Implied { model, is_scalar: &|_| false };
    let matching = |tests| Operator::Match(Arc::new(Filter::new(Test::All(tests), model)));
    let (mut moved, mut attempts) = (Vec::new(), 0..MAX_CONDITIONS);
    let leading = stages.iter().take_while(|stage| matches!(stage.operator, Operator::Match(_))).count();
    for n in leading..stages.len() {
        let Operator::Match(filter) = &stages[n].operator else { continue };
        let mut try_move = |test: &Test| {
            let found = attempts.next().and_then(|_| earliest(test, &stages[..n], model));
            let label = stages[n].label.clone();
            found
                .map(|(position, test)| moved.push((position, Stage { label, operator: matching(vec![test]) })))
                .is_some()
        };
        let mut staying = filter.conjuncts();
        staying.retain(|test| !try_move(test));
        // Of an expression that also reads a joined field, the other comparisons can still go ahead.
        for test in staying.iter().filter(|test| test.has_expression()).filter_map(|test| implied.by(test)) {
            for part in test.conjuncts() {
                try_move(part);
            }
        }
        stages[n].operator = matching(staying.into_iter().cloned().collect());
    }
    moved.sort_by_key(|(position, _)| *position);
    moved.into_iter().rev().for_each(|(position, stage)| stages.insert(position, stage));
    stages.retain(|stage| !matches!(&stage.operator, Operator::Match(filter) if filter.is_all()));
}

/// The first stage before which a test can run, and its form there.
fn earliest(test: &Test, stages: &[Stage], model: ValueModel) -> Option<(usize, Test)> {
    // It would meet rows that the skipped stages remove.
    if can_fail(test) {
        return None;
    }
    let (mut test, mut position, mut fields) = (Cow::Borrowed(test), None, FieldSet::EMPTY);
    test.add_inputs(&mut fields);
    for (n, Stage { operator, .. }) in stages.iter().enumerate().rev() {
        if !fields.names().is_some_and(|names| operator.preserves(names.iter().map(|name| &**name))) {
            let Some(renamed) = renamed(&test, operator, model) else { break };
            fields = FieldSet::EMPTY;
            renamed.add_inputs(&mut fields);
            test = Cow::Owned(renamed);
        }
        if !matches!(operator, Operator::Match(_)) {
            position = Some(n);
        }
    }
    Some((position?, test.into_owned()))
}

fn can_fail(test: &Test) -> bool {
    match test {
        Test::All(tests) | Test::Any(tests) => tests.iter().any(can_fail),
        Test::Not(test) => can_fail(test),
        Test::At(..) => test.has_expression() || test.has_region(),
        Test::Search(_) => true,
        Test::Schema(_) => false,
        Test::Expression(expression) => expression.predicate().can_fail(),
    }
}

/// A test on a field that an operator copies from another one, as a test on that one.
fn renamed(test: &Test, operator: &Operator, model: ValueModel) -> Option<Test> {
    let Test::At(path, condition) = test else { return None };
    let name = path.names().next()?;
    let origin = match operator {
        Operator::Shape(shape) => shape.copied_from(name)?,
        Operator::Group(group) if path.is_id() && is_alike_for_a_group(condition) => group.id_path()?,
        Operator::Window(window) if window.is_partitioned_by(path) && is_alike_for_a_group(condition) => path.clone(),
        _ => return None,
    };
    // A longer path collects the elements of arrays on its way.
    let text = (origin.names().len() == 1).then(|| format!("{origin}{}", &path.text()[name.len()..]))?;
    Some(Test::At(Path::parse(&text, model).ok()?, condition.clone()))
}

/// Whether a condition has one result for all equal values, and for null and a missing field.
fn is_alike_for_a_group(condition: &Condition) -> bool {
    match condition {
        Condition::Equal(_) | Condition::In(_) | Condition::Compare(..) => true,
        Condition::All(parts) => parts.iter().all(is_alike_for_a_group),
        Condition::Not(negated) => is_alike_for_a_group(negated),
        _ => false,
    }
}
