//! The form in which a command carries a filter from [`feature::EXTENDED_MODIFY`] on, with its collation and `$expr`.

use std::cell::OnceCell;

use serde::{Deserialize, Serialize};

use super::{Condition, Filter, MeteredFilter, Test};
use crate::document::expression::Expression;
use crate::document::parse_limits::ParseLimits;
use crate::document::steps::StepBudget;
use crate::document::{Collation, Environment, ValueModel, date_literal, json};
use crate::error::Result;
use crate::feature;

/// Equalities of this length are within all limits of the parser.
const MAX_LOOKUP_BYTES: usize = 2 << 10;

/// A filter in the log.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct LoggedFilter {
    /// The filter as compact JSON.
    pub json: String,
    /// Its collation and time.
    #[serde(default, skip_serializing_if = "Environment::is_default")]
    pub environment: Environment,
}

impl LoggedFilter {
    /// Parses the filter inside `apply`.
    ///
    /// # Errors
    /// As [`MeteredFilter::parse`].
    pub fn parse(&self, level: u64, model: ValueModel, budget: &StepBudget) -> Result<MeteredFilter> {
        MeteredFilter::parse(self.json.as_bytes(), &self.environment, level, model, budget)
    }
}

impl Filter {
    /// The conjuncts that `apply` can evaluate at a feature level, and whether those are all of them. The result
    /// matches every document that this filter matches.
    pub fn logged(&self, level: u64) -> (LoggedFilter, bool) {
        debug_assert!(level >= feature::EXTENDED_MODIFY);

        let collation = self.test.collation();
        let now_ms = self.test.expressions().into_iter().find_map(Expression::now_ms);
        let environment = Environment { now_ms, ..Environment::of(&collation) };

        let is_repeatable = |expression: &Expression| {
            *expression.collation() == collation
                && !expression.has_strict_conversion()
                && expression.now_ms().is_none_or(|own| Some(own) == now_ms)
                && !json::names(expression.json()).any(|name| name == "$rand")
        };
        let encode = |test: &Test| {
            if !test.is_metered() || !test.suits(&collation) || !test.expressions().into_iter().all(is_repeatable) {
                return None;
            }
            if test.has(&reads_as_date) {
                return None;
            }

            let json = test.to_json();
            let is_restored = is_lookup(test, &json, self.model) || is_restored(&json, &environment, level, self.model);
            String::from_utf8(json).ok().filter(|_| is_restored)
        };

        if let Some(json) = encode(&self.test) {
            return (LoggedFilter { json, environment }, true);
        }

        let conjuncts = self.conjuncts().into_iter().take(ParseLimits::STATEMENT.conditions);
        let kept = conjuncts.filter(|test| encode(test).is_some()).cloned().collect();
        let json = encode(&Test::All(kept)).unwrap_or_else(|| "{}".to_owned());
        (LoggedFilter { json, environment }, false)
    }
}

/// The parser knows the operators and limits of the level. It must also restore every operand.
fn is_restored(json: &[u8], environment: &Environment, level: u64, model: ValueModel) -> bool {
    Filter::parse_beside(json, &environment.place(level, model))
        .is_ok_and(|parsed| parsed.test.is_metered() && parsed.to_json() == json)
}

/// Whether a filter only compares fields with strings and small integers, which every level restores.
fn is_lookup(test: &Test, json: &[u8], model: ValueModel) -> bool {
    let is_plain = |test: &Test| {
        let Test::At(path, Condition::Equal(operand)) = test else { return false };
        let is_integer = operand.bytes().len() <= 9 && operand.bytes().iter().all(u8::is_ascii_digit);
        // In a `json` database, the parser converts a number that is compared with `_id`.
        !path.text().contains('$')
            && (operand.bytes().starts_with(b"\"") || (is_integer && (model.is_bson() || !path.is_id())))
    };

    let conditions = if let Test::All(tests) = test { &tests[..] } else { std::slice::from_ref(test) };
    json.len() <= MAX_LOOKUP_BYTES && conditions.iter().all(is_plain)
}

/// Whether an operand is data, such as the key of a join, that would be parsed as a date literal.
fn reads_as_date(condition: &Condition) -> bool {
    matches!(condition, Condition::In(_) | Condition::Compare(..))
        && condition.operands().iter().any(|operand| date_literal::occurs_in(operand.value()))
}

impl Test {
    /// The first collation other than the simple one that an operand or an expression has.
    fn collation(&self) -> Collation {
        let found = OnceCell::new();
        let record = |collation: &Collation| !collation.is_simple() && found.set(collation.clone()).is_ok();

        if !self.expressions().into_iter().any(|expression| record(expression.collation())) {
            self.has(&|condition| condition.operands().iter().any(|operand| record(&operand.collation)));
        }
        found.into_inner().unwrap_or_default()
    }

    /// The expressions outside `$elemMatch`.
    fn expressions(&self) -> Vec<&Expression> {
        match self {
            Test::All(tests) | Test::Any(tests) => tests.iter().flat_map(Test::expressions).collect(),
            Test::Not(test) => test.expressions(),
            Test::Expression(expression) => vec![expression],
            Test::At(..) | Test::Schema(_) | Test::Search(_) => Vec::new(),
        }
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;
    use crate::document::Collate;
    use crate::document::filter::Operand;
    use crate::document::path::Path;

    const MODEL: ValueModel = ValueModel::Json;

    #[test]
    fn local_conjuncts_are_dropped_and_the_others_keep_their_collation() {
        let json = br#"{"a":"X","b":{"$regex":"y"},"$expr":{"$lt":[{"$rand":{}},0]}}"#;
        let mut filter = Filter::parse(json, MODEL).unwrap();
        filter.collate(&Collation::of_text(Some(r#"{"locale":"en","strength":2}"#)).unwrap().unwrap());

        let (logged, is_exact) = filter.logged(feature::LEVEL);
        assert_eq!((logged.json.as_str(), is_exact), (r#"{"a":"X"}"#, false));

        let budget = StepBudget::at_level(feature::LEVEL);
        let parsed = logged.parse(feature::LEVEL, MODEL, &budget).unwrap();
        assert!(parsed.matches(br#"{"a":"x"}"#, &budget).unwrap());
    }

    #[test]
    fn data_that_looks_like_syntax_is_dropped() {
        for data in [r#"{"$date":"2020-01-01T00:00:00Z"}"#, r#"{"$regex":"a"}"#, r#"{"$gt":1}"#] {
            let among = Condition::In([Operand::new(MODEL.value(data.as_bytes()))].into());
            let filter = Filter::new(Test::At(Path::parse("a", MODEL).unwrap(), among), MODEL);

            let (logged, is_exact) = filter.logged(feature::LEVEL);
            assert_eq!((logged.json.as_str(), is_exact), ("{}", false), "{data}");
        }
    }

    proptest! {
        #[test]
        fn the_parser_restores_every_lookup(
            conditions in prop::collection::vec((r"a|a\.0|_id", r#"0|-?[1-9][0-9]{0,11}|"(1|\$a|\\u0061|2020-01-01)""#), 0..4),
            model in prop::sample::select(vec![ValueModel::Json, ValueModel::Bson]),
        ) {
            let equality = |(path, value): &(String, String)| {
                Test::At(Path::parse(path, model).unwrap(), Condition::Equal(Operand::new(model.value(value.as_bytes()))))
            };
            let test = Test::All(conditions.iter().map(equality).collect());
            let json = test.to_json();

            for level in feature::EXTENDED_MODIFY..=feature::LEVEL {
                prop_assert!(!is_lookup(&test, &json, model) || is_restored(&json, &Environment::default(), level, model));
            }
        }
    }
}
