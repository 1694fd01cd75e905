//! The form in which a command carries a filter, with its collation and `$expr`.

use std::cell::OnceCell;

use serde::{Deserialize, Serialize};

use super::{Condition, Filter, MeteredFilter, Test};
use crate::document::budget::steps::StepBudget;
use crate::document::date::literal;
use crate::document::expression::Expression;
use crate::document::parsing::limits::ParseLimits;
use crate::document::path::Path;
use crate::document::{Collation, Environment, Value, ValueModel, json, libraries};
use crate::error::Result;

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
    pub fn parse(&self, level: u64, model: ValueModel, budget: &StepBudget) -> Result<MeteredFilter> {
        MeteredFilter::parse(self.json.as_bytes(), &self.environment, level, model, budget)
    }

    /// The operands, if the text is exactly one equality for each of `paths` with a plain string or a small integer.
    ///
    /// If one such filter parses, all do: for the same steps per byte, and with these [`Filter::scalar_equalities`].
    pub(crate) fn lookup_operands(&self, paths: &[Path], model: ValueModel) -> Option<Vec<Value<'_>>> {
        if self.json.len() > MAX_LOOKUP_BYTES || !self.environment.is_default() {
            return None;
        }
        if self.json.bytes().any(|byte| byte < b' ' || byte == b'\\') {
            return None;
        }

        let mut fields = json::Fields::of_object(self.json.as_bytes()).ok().filter(|_| !self.json.ends_with(",}"))?;
        let mut operands = Vec::with_capacity(paths.len());
        for path in paths {
            let (name, operand) = fields.next_raw().ok()??;
            if name != path.text().as_bytes() || !is_plain_equality(path, operand, model) {
                return None;
            }
            operands.push(model.value(operand));
        }
        fields.next_raw().ok()?.is_none().then_some(operands)
    }
}

impl Filter {
    /// The conjuncts that `apply` can evaluate at a feature level, and whether those are all of them. The result
    /// matches every document that this filter matches.
    pub fn logged(&self, level: u64) -> (LoggedFilter, bool) {
        let collation = self.test.collation();
        let now_ms = self.test.expressions().into_iter().find_map(Expression::now_ms);
        let environment = Environment { now_ms, ..Environment::of(&collation) };

        let is_repeatable = |expression: &Expression| {
            *expression.collation() == collation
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
    libraries::is_replicable(|| {
        Filter::parse_in_context(json, &environment.place(level, model))
            .is_ok_and(|parsed| parsed.test.is_metered() && parsed.to_json() == json)
    })
}

/// Whether a filter only compares fields with strings and small integers, which every level restores.
fn is_lookup(test: &Test, json: &[u8], model: ValueModel) -> bool {
    let is_plain = |test: &Test| match test {
        Test::At(path, Condition::Equal(operand)) => is_plain_equality(path, operand.bytes(), model),
        _ => false,
    };

    let conditions = if let Test::All(tests) = test { &tests[..] } else { std::slice::from_ref(test) };
    json.len() <= MAX_LOOKUP_BYTES && conditions.iter().all(is_plain)
}

/// Whether the parser takes `{path: operand}` as it is written.
fn is_plain_equality(path: &Path, operand: &[u8], model: ValueModel) -> bool {
    match operand {
        _ if path.text().contains('$') => false,
        [b'"', ..] => true,
        // In a `json` database, the parser converts a number that is compared with `_id`.
        _ if model.is_json() && path.is_id() => false,
        [b'0'] => true,
        [b'1'..=b'9', rest @ ..] => rest.len() < 9 && rest.iter().all(u8::is_ascii_digit),
        _ => false,
    }
}

/// Whether an operand is data, such as the key of a join, that would be parsed as a date literal.
fn reads_as_date(condition: &Condition) -> bool {
    matches!(condition, Condition::In(_) | Condition::Compare(..))
        && condition.operands().iter().any(|operand| literal::occurs_in(operand.value()))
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
    use crate::feature;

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

            for level in feature::OLDEST_SERVED..=feature::LEVEL {
                prop_assert!(!is_lookup(&test, &json, model) || is_restored(&json, &Environment::default(), level, model));
            }
        }
    }
}
