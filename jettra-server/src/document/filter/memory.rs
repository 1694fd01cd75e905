//! An estimate of the memory of a parsed filter.

use std::cell::Cell;

use super::{Condition, DateCondition, ElementTest, Filter, Operand, Test};
use crate::limits::PARSED_BYTES_PER_BYTE;

impl Filter {
    /// The approximate size in bytes, including compiled patterns.
    pub fn memory(&self) -> usize {
        of_test(&self.test)
    }
}

impl Test {
    pub fn memory(&self) -> usize {
        of_test(self)
    }

    /// The part of [`Test::memory`] that the regions of `$geoWithin` and `$geoIntersects` take.
    pub fn region_memory(&self) -> usize {
        let bytes = Cell::new(0);
        self.has(&|condition| {
            if let Condition::Within(region) = condition {
                bytes.set(bytes.get() + region.memory());
            }
            false
        });
        bytes.get()
    }
}

fn of_test(test: &Test) -> usize {
    size_of::<Test>()
        + match test {
            Test::All(tests) | Test::Any(tests) => tests.iter().map(of_test).sum(),
            Test::Not(test) => of_test(test),
            Test::At(path, condition) => 2 * path.text().len() + of_condition(condition),
            Test::Search(search) => PARSED_BYTES_PER_BYTE * search.json.len(),
            Test::Expression(expression) => expression.memory(),
            Test::Schema(schema) => schema.memory,
        }
}

fn of_condition(condition: &Condition) -> usize {
    let of_operand = |operand: &Operand| size_of::<Operand>() + operand.bytes().len();
    size_of::<Condition>()
        + match condition {
            Condition::Equal(operand) | Condition::Compare(_, operand) => of_operand(operand),
            Condition::In(operands) => operands.iter().map(of_operand).sum(),
            Condition::Date(DateCondition::In(set)) => set.plain.iter().chain(&set.dated).map(of_operand).sum(),
            Condition::Bits(test) => test.memory(),
            Condition::Regex(pattern) => pattern.bytes,
            Condition::All(conditions) | Condition::Any(conditions) => conditions.iter().map(of_condition).sum(),
            Condition::Within(region) => region.memory(),
            Condition::Not(condition) => of_condition(condition),
            Condition::Element(element) => match &**element {
                ElementTest::Value(condition) => of_condition(condition),
                ElementTest::Object(test) => of_test(test),
            },
            Condition::Date(DateCondition::Compare(..))
            | Condition::Exists(_)
            | Condition::Type(_)
            | Condition::Size(_)
            | Condition::Remainder { .. } => 0,
        }
}
