//! Conditions on paths that follow from `$expr`, so that indexes can serve it. The expression is still evaluated,
//! unless it is equivalent to conditions that the keys of an index decide.

use crate::document::expression::Predicate;
use crate::document::extended::UNDEFINED;
use crate::document::filter::{Comparison, Condition, Operand, Test, sorted};
use crate::document::path::Path;
use crate::document::value::{Kind, Value};
use crate::document::{Collate, ValueModel};

pub struct Implied<'a> {
    pub model: ValueModel,
    /// Whether no document has an array on a path. An expression compares a whole array, and a filter its elements.
    pub is_scalar: &'a dyn Fn(&Path) -> bool,
}

impl Implied<'_> {
    /// A test without expressions that holds whenever `test` does.
    pub fn by(&self, test: &Test) -> Option<Test> {
        match test {
            Test::Schema(_) => None,
            Test::Expression(expression) => {
                let mut implied = self.by_predicate(expression.predicate())?;
                implied.collate(expression.collation());
                Some(implied)
            }
            Test::All(tests) => all(tests.iter().filter_map(|test| self.by(test))),
            Test::Any(tests) => tests.iter().map(|test| self.by(test)).collect::<Option<_>>().map(Test::Any),
            Test::Search(_) => None,
            Test::At(..) | Test::Not(_) => (!test.has_expression()).then(|| test.clone()),
        }
    }

    /// Whether `test` also holds whenever the [implied](Self::by) test does, for a document without arrays on its paths.
    pub fn is_equivalent(&self, test: &Test) -> bool {
        let Test::Expression(expression) = test else { return false };
        self.model.is_bson() && expression.collation().is_simple() && self.is_exact(&expression.predicate())
    }

    fn is_exact(&self, predicate: &Predicate) -> bool {
        let Predicate::All(parts) = predicate else { return self.equated_path(predicate).is_some() };

        // Prisma follows each comparison with a check that the field exists, which an equality implies.
        let mut equated = None;
        parts.iter().all(|part| match part {
            Predicate::Compare { path, constant: None, accepts: [true, false, true] } => equated == Some(path),
            _ => {
                equated = self.equated_path(part);
                equated.is_some() || self.is_exact(part)
            }
        })
    }

    /// The path of an equality with a value that filters and expressions compare alike.
    fn equated_path<'p>(&self, predicate: &'p Predicate) -> Option<&'p Path> {
        let Predicate::Compare { path, constant: Some(json), accepts: [false, true, false] } = predicate else {
            return None;
        };
        let kind = self.model.value(json).kind();
        let is_plain = matches!(kind, Kind::Number | Kind::String | Kind::ObjectId | Kind::False | Kind::True);
        (is_plain && !path.has_position()).then_some(path)
    }

    fn by_predicate(&self, predicate: Predicate) -> Option<Test> {
        let (condition, path) = match predicate {
            Predicate::Other => return None,
            Predicate::All(parts) => return all(parts.into_iter().filter_map(|part| self.by_predicate(part))),
            Predicate::Any(parts) => {
                return parts.into_iter().map(|part| self.by_predicate(part)).collect::<Option<_>>().map(Test::Any);
            }
            Predicate::In { path, array, is_negated } => {
                (self.among(&path, self.model.value(&array).elements().collect(), is_negated)?, path)
            }
            Predicate::Compare { path, constant: None, accepts } => {
                let is_missing = accepts == [false, true, false] && self.is_whole_value(&path);
                let values = [b"null".as_slice()].into_iter().chain(self.model.is_bson().then_some(UNDEFINED));
                (is_missing.then(|| one_of(values.map(|json| self.model.value(json))))?, path)
            }
            Predicate::Compare { path, constant: Some(json), accepts } => {
                (self.compared(&path, self.model.value(&json), accepts)?, path)
            }
        };
        Some(Test::At(path, condition))
    }

    /// Whether an expression yields the stored value, and not an array that it has collected from several.
    fn is_whole_value(&self, path: &Path) -> bool {
        path.names().len() == 1 || (self.is_scalar)(path)
    }

    fn among(&self, path: &Path, values: Vec<Value<'_>>, is_negated: bool) -> Option<Condition> {
        let is_usable = |value: &Value<'_>| match value.kind() {
            Kind::Undefined => false,
            Kind::Null => !is_negated,
            Kind::Array => self.is_whole_value(path),
            _ => true,
        };
        let condition = values.iter().all(is_usable).then(|| one_of(values.into_iter()))?;
        if is_negated { (self.is_scalar)(path).then(|| Condition::Not(condition.into())) } else { Some(condition) }
    }

    /// An expression orders values of all types, so only the rejected values of the constant's type are excluded.
    fn compared(&self, path: &Path, value: Value<'_>, accepts: [bool; 3]) -> Option<Condition> {
        let rejected = match accepts {
            [false, true, true] => Comparison::Less,
            [false, false, true] => Comparison::LessOrEqual,
            [true, true, false] => Comparison::Greater,
            [true, false, false] => Comparison::GreaterOrEqual,
            [is_negated, ..] => return self.among(path, vec![value], is_negated),
        };
        if value.kind() <= Kind::Null || value.kind() == Kind::MaxKey || !(self.is_scalar)(path) {
            return None;
        }
        let null = rejected.is_below().then(|| Condition::Equal(Operand::new(self.model.value(b"null"))));
        let excluded = null.into_iter().chain([Condition::Compare(rejected, Operand::new(value))]);
        Some(Condition::All(excluded.map(|condition| Condition::Not(condition.into())).collect()))
    }
}

fn one_of<'a>(values: impl Iterator<Item = Value<'a>>) -> Condition {
    Condition::In(sorted(values.map(Operand::new).collect()).into())
}

fn all(tests: impl Iterator<Item = Test>) -> Option<Test> {
    let mut tests: Vec<_> = tests.collect();
    if tests.len() > 1 { Some(Test::All(tests)) } else { tests.pop() }
}
