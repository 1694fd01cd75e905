//! Whether some tests of a write's condition decide that it changes a document.

use bytes::Bytes;

use super::origin::example;
use crate::dialect::scalar::{Relation, Scalar, Test};
use crate::document::expression::Expression;
use crate::document::{Collate, Collation, ValueModel};

/// One of the tests that `AND`, `OR` and `NOT` combine.
pub(super) struct Leaf<'s> {
    pub test: &'s Scalar,
    /// Whether the condition requires it to be true.
    is_required: bool,
}

impl Leaf<'_> {
    /// Whether it limits the whole condition to the document with a constant id.
    pub fn requires_one_id(&self) -> bool {
        let Scalar::Test(test, operands) = self.test else { return false };
        let path = match (test, &operands[..]) {
            (Test::Compare(Relation::Equal), [Scalar::Field { path, .. }, Scalar::Literal(_)]) => path,
            (Test::Compare(Relation::Equal), [Scalar::Literal(_), Scalar::Field { path, .. }]) => path,
            (Test::In(constants), [Scalar::Field { path, .. }]) if constants.values.len() == 1 => path,
            _ => return false,
        };
        self.is_required && path.is_id()
    }

    /// Whether the whole condition fails for a document whose value the test cannot compare.
    pub fn rejects_mismatch(&self, model: ValueModel) -> bool {
        let is_plain = |operand: &Scalar| matches!(operand, Scalar::Field { .. } | Scalar::Literal(_));
        let Scalar::Test(test, operands) = self.test else { return self.is_required && is_plain(self.test) };

        let is_positive = match test {
            Test::Compare(relation) => *relation != Relation::NotEqual,
            Test::Between | Test::Like(_) => true,
            Test::In(constants) => constants.values.len() == 1 && operands.len() == 1,
            _ => false,
        };
        let has_time = operands.iter().filter_map(|operand| operand.constant(model)).any(super::has_time_order);
        self.is_required && is_positive && !has_time && operands.iter().all(is_plain)
    }
}

/// The tests of a condition, from left to right.
pub(super) fn leaves(condition: &Scalar) -> Vec<Leaf<'_>> {
    let mut leaves = Vec::new();
    let mut pending = vec![Leaf { test: condition, is_required: true }];
    while let Some(leaf) = pending.pop() {
        let Scalar::Test(test @ (Test::And | Test::Or | Test::Not), operands) = leaf.test else {
            leaves.push(leaf);
            continue;
        };
        let is_required = leaf.is_required && *test == Test::And;
        pending.extend(operands.iter().rev().map(|test| Leaf { test, is_required }));
    }
    leaves
}

/// A condition with the most and the least favourable results in place of its doubtful tests.
pub(super) struct Decision {
    at_best: Expression,
    at_worst: Expression,
}

impl Decision {
    /// `doubtful` has numbers of [`leaves`]. A test with a subquery counts as doubtful too, so that it need not run.
    pub fn new(condition: &Scalar, doubtful: &[usize], collation: &Collation, model: ValueModel) -> Decision {
        let bound = |is_favourable| {
            let mut bound = condition.clone();
            assume(&mut bound, is_favourable, doubtful, &mut 0);

            let mut expression = bound.lower(model);
            expression.collate(collation);
            expression
        };
        Decision { at_best: bound(true), at_worst: bound(false) }
    }

    pub fn depends_on_doubtful_tests(&self, document: &Bytes) -> bool {
        let holds = |bound: &Expression| bound.holds_for_row(std::slice::from_ref(document)).ok();
        holds(&self.at_best) != Some(false) && holds(&self.at_worst) != Some(true)
    }
}

/// `next` is the number of the next leaf. Recursion is limited by the depth of expressions, which the binder checks.
fn assume(scalar: &mut Scalar, result: bool, doubtful: &[usize], next: &mut usize) {
    if let Scalar::Test(test @ (Test::And | Test::Or | Test::Not), operands) = scalar {
        let result = result != (*test == Test::Not);
        return operands.iter_mut().for_each(|operand| assume(operand, result, doubtful, next));
    }

    if doubtful.contains(next) || scalar.has(&|part| matches!(part, Scalar::Test(Test::Subquery(..), _))) {
        *scalar = example(&result.to_string());
    }
    *next += 1;
}
