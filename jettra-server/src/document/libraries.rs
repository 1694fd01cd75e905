//! Records the use of libraries whose results change between releases.
//!
//! Parsers and matchers report such a use, and [`observe`] collects the reports of a piece of work. A thread-local carries
//! them, so that no operator, validator or cache on the way can omit one. It never affects a result.

use std::cell::Cell;

thread_local! {
    static USES: Cell<Uses> = const { Cell::new(Uses::NONE) };
}

/// The libraries that a piece of work has needed, or will need when it is evaluated.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Uses {
    backtracking: bool,
    zone_rules: bool,
    /// A part of a JSON Schema that the last release evaluates differently.
    schema_change: Option<&'static str>,
}

impl Uses {
    const NONE: Uses = Uses { backtracking: false, zone_rules: false, schema_change: None };

    /// Whether a command may carry a filter or an update with these uses. Otherwise the proposing node evaluates it.
    pub fn is_replicable(self) -> bool {
        !self.backtracking && !self.zone_rules
    }

    /// The construct for which the last release can have another result or step count, if there is one.
    ///
    /// Its time zone rules are those of this release.
    pub fn change(self) -> Option<&'static str> {
        if self.backtracking { Some("a regular expression that needs backtracking") } else { self.schema_change }
    }
}

pub(super) fn note_backtracking() {
    USES.update(|uses| Uses { backtracking: true, ..uses });
}

pub(super) fn note_zone_rules() {
    USES.update(|uses| Uses { zone_rules: true, ..uses });
}

pub(super) fn note_schema_change(change: Option<&'static str>) {
    USES.update(|uses| Uses { schema_change: uses.schema_change.or(change), ..uses });
}

/// Runs `work`, which must stay on this thread, and returns its uses too. They also count for an enclosing call.
pub(crate) fn observe<T>(work: impl FnOnce() -> T) -> (T, Uses) {
    let outer = USES.replace(Uses::NONE);
    let result = work();

    let inner = USES.get();
    USES.set(Uses {
        backtracking: outer.backtracking || inner.backtracking,
        zone_rules: outer.zone_rules || inner.zone_rules,
        schema_change: outer.schema_change.or(inner.schema_change),
    });
    (result, inner)
}

/// Whether `check` succeeds with only the libraries that a command may use.
pub(crate) fn is_replicable(check: impl FnOnce() -> bool) -> bool {
    let (is_valid, uses) = observe(check);
    is_valid && uses.is_replicable()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::document::{Filter, ValueModel};
    use crate::feature;

    #[test]
    fn a_command_carries_no_condition_with_backtracking_or_zone_rules() {
        for (expression, is_carried) in [
            (r#"{"$regexMatch":{"input":"$s","regex":"^a+$"}}"#, true),
            (r#"{"$regexMatch":{"input":"$s","regex":"(?=a)"}}"#, false),
            (r#"{"$regexFind":{"input":"$s","regex":"(a)\\1"}}"#, false),
            (r#"{"$hour":"$t"}"#, true),
            (r#"{"$hour":{"date":"$t","timezone":"UTC"}}"#, true),
            (r#"{"$hour":{"date":"$t","timezone":"+02:00"}}"#, true),
            (r#"{"$hour":{"date":"$t","timezone":"Europe/Berlin"}}"#, false),
            (r#"{"$hour":["$t","Europe/Berlin"]}"#, false),
            (r#"{"$dateTrunc":{"date":"$t","unit":"day","timezone":"$zone"}}"#, false),
        ] {
            let json = format!(r#"{{"a":1,"$expr":{expression}}}"#);
            let (logged, is_exact) = Filter::parse(json.as_bytes(), ValueModel::Bson).unwrap().logged(feature::LEVEL);
            assert_eq!((is_exact, logged.json.contains("$expr")), (is_carried, is_carried), "{expression}");
        }
    }

    #[test]
    fn a_use_counts_for_the_calls_that_enclose_it() {
        note_backtracking();
        let ((_, inner), outer) = observe(|| observe(note_zone_rules));
        assert_eq!([inner, outer], [Uses { zone_rules: true, ..Uses::NONE }; 2]);
    }
}
