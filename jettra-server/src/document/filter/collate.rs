//! Filters under a collation. Each operand with a string carries it, so any part of a filter can stand alone.

use super::{Condition, DateCondition, ElementTest, Filter, Operand, Test, sorted};
use crate::document::{Collate, Collation};

impl Collate for Filter {
    fn collate(&mut self, collation: &Collation) {
        self.test.collate(collation);
    }
}

impl Collate for Test {
    fn collate(&mut self, collation: &Collation) {
        match self {
            Test::All(tests) | Test::Any(tests) => tests.collate(collation),
            Test::Not(test) => test.collate(collation),
            Test::At(_, condition) => condition.collate(collation),
            Test::Expression(expression) => expression.collate(collation),
            _ => {}
        }
    }
}

impl Collate for Condition {
    fn collate(&mut self, collation: &Collation) {
        let sorted_again = |mut operands: Vec<Operand>| {
            operands.collate(collation);
            sorted(operands)
        };
        match self {
            Condition::Equal(operand) | Condition::Compare(_, operand) => operand.collate(collation),
            Condition::In(operands) if !operands.iter().all(|operand| operand.suits(collation)) => {
                *operands = sorted_again(operands.to_vec()).into();
            }
            Condition::Date(DateCondition::In(set)) => set.plain = sorted_again(std::mem::take(&mut set.plain)),
            Condition::Element(test) => test.collate(collation),
            Condition::All(conditions) | Condition::Any(conditions) => conditions.collate(collation),
            Condition::Not(condition) => condition.collate(collation),
            _ => {}
        }
    }
}

impl Collate for ElementTest {
    fn collate(&mut self, collation: &Collation) {
        match self {
            ElementTest::Value(condition) => condition.collate(collation),
            ElementTest::Object(test) => test.collate(collation),
        }
    }
}

impl Collate for Operand {
    fn collate(&mut self, collation: &Collation) {
        if !self.is_binary && self.value().has_string() {
            self.collation = collation.clone();
        }
    }
}

impl Operand {
    /// Whether it compares with every value as it would under `collation`.
    fn suits(&self, collation: &Collation) -> bool {
        self.collation == *collation || !self.value().has_string()
    }
}

impl Condition {
    /// The values that it compares with, without those of nested conditions.
    pub(super) fn operands(&self) -> &[Operand] {
        match self {
            Condition::Equal(operand) | Condition::Compare(_, operand) => std::slice::from_ref(operand),
            Condition::In(operands) => operands,
            Condition::Date(DateCondition::In(set)) => &set.plain,
            _ => &[],
        }
    }

    /// Whether keys that were computed under `collation` are in the order of its own operands.
    pub fn suits(&self, collation: &Collation) -> bool {
        self.operands().iter().all(|operand| operand.suits(collation))
    }
}

impl Test {
    /// Whether all of its conditions [suit](Condition::suits) a collation.
    pub fn suits(&self, collation: &Collation) -> bool {
        !self.has(&|condition| !condition.suits(collation))
    }

    /// Whether a collation can change the result of a condition outside `$expr`.
    pub fn compares_strings(&self) -> bool {
        self.has(&|condition| condition.operands().iter().any(|operand| operand.value().has_string()))
    }
}
