//! Reads MongoDB's collation document. `apply` parses those of indexes and collections, so this is replicated logic.

use std::sync::Arc;

use icu_collator::options::{AlternateHandling, CaseLevel, CollatorOptions, MaxVariable, Strength};
use icu_collator::preferences::{CollationCaseFirst, CollationNumericOrdering};
use icu_collator::{CollatorBorrowed, CollatorPreferences};

use super::{Collation, Language, locale};
use crate::document::names::quote_truncated;
use crate::document::parsing::context::quoted;
use crate::document::{Value, ValueModel, json};
use crate::error::{Error, Result};

/// An option, and the JSON of each of its values.
struct Setting<T: 'static>(&'static str, &'static [(&'static str, T)]);

const CASE_LEVEL: Setting<CaseLevel> = Setting("caseLevel", &[("false", CaseLevel::Off), ("true", CaseLevel::On)]);
const CASE_FIRST: Setting<CollationCaseFirst> = Setting(
    "caseFirst",
    &[
        (r#""off""#, CollationCaseFirst::False),
        (r#""upper""#, CollationCaseFirst::Upper),
        (r#""lower""#, CollationCaseFirst::Lower),
    ],
);
const STRENGTH: Setting<Strength> = Setting(
    "strength",
    &[
        ("1", Strength::Primary),
        ("2", Strength::Secondary),
        ("3", Strength::Tertiary),
        ("4", Strength::Quaternary),
        ("5", Strength::Identical),
    ],
);
const NUMERIC: Setting<CollationNumericOrdering> =
    Setting("numericOrdering", &[("false", CollationNumericOrdering::False), ("true", CollationNumericOrdering::True)]);
const ALTERNATE: Setting<AlternateHandling> = Setting(
    "alternate",
    &[(r#""non-ignorable""#, AlternateHandling::NonIgnorable), (r#""shifted""#, AlternateHandling::Shifted)],
);
const MAX_VARIABLE: Setting<MaxVariable> =
    Setting("maxVariable", &[(r#""punct""#, MaxVariable::Punctuation), (r#""space""#, MaxVariable::Space)]);
/// Only recorded: ICU4X always normalizes.
const NORMALIZATION: Setting<bool> = Setting("normalization", &[("false", false), ("true", true)]);
const BACKWARDS: Setting<bool> = Setting("backwards", NORMALIZATION.1);

/// A dump of MongoDB has the `version` of its ICU, which does not apply to keys that are computed here.
const NAMES: [&str; 10] = [
    "locale",
    CASE_LEVEL.0,
    CASE_FIRST.0,
    STRENGTH.0,
    NUMERIC.0,
    ALTERNATE.0,
    MAX_VARIABLE.0,
    NORMALIZATION.0,
    BACKWARDS.0,
    "version",
];

fn invalid(message: impl std::fmt::Display) -> Error {
    Error::bad_request(format!("collation: {message}"))
}

impl<T: Copy + PartialEq> Setting<T> {
    fn read(&self, options: Value<'_>) -> Result<Option<T>> {
        let Some(given) = options.member(self.0).filter(|given| !given.is_null()) else { return Ok(None) };
        let whole = given.coerced_integer().map(|number| number.to_string());
        let wanted = whole.as_ref().map_or(given, |number| given.model().value(number.as_bytes()));
        let found = self.1.iter().find(|(json, _)| wanted.equals(given.model().value(json.as_bytes())));
        found.map(|(_, value)| Some(*value)).ok_or_else(|| {
            let choices: Vec<_> = self.1.iter().map(|(json, _)| *json).collect();
            invalid(format_args!("{} takes one of {}, not {}", self.0, choices.join(", "), quoted(given)))
        })
    }

    fn write(&self, value: T) -> String {
        format!(r#""{}":{}"#, self.0, self.1.iter().find(|(_, known)| *known == value).map_or("null", |(json, _)| json))
    }
}

impl Collation {
    /// Parses JSON text, as [`Collation::parse`] does.
    pub fn of_text(text: Option<&str>) -> Result<Option<Collation>> {
        let Some(text) = text else { return Ok(None) };
        let json = json::compact(text.as_bytes(), ValueModel::Bson)
            .map_err(|error| invalid(format_args!(r#"expected JSON such as {{"locale":"en"}}: {error}"#)))?;
        Collation::parse(ValueModel::Bson.value(&json))
    }

    /// Parses an object such as `{"locale":"en","strength":2}`. Null and `{}` leave the choice to the collection.
    ///
    /// # Errors
    /// `bad_request` for an unknown option, value or locale.
    pub fn parse(json: Value<'_>) -> Result<Option<Collation>> {
        if json.is_null() || json == b"{}" {
            return Ok(None);
        }
        if let Some((name, _)) = json.members().find(|(name, _)| !NAMES.contains(&&**name)) {
            return Err(invalid(format_args!(
                "unknown field {}; use one of {}",
                quote_truncated(&name),
                NAMES.join(", ")
            )));
        }
        match &*json.member("locale").map(Value::text).unwrap_or_default() {
            "" => Err(invalid(format_args!(r#"expected an object with a locale such as "en", not {}"#, quoted(json)))),
            "simple" => Ok(Some(Collation::default())),
            name => Ok(Some(Collation(Some(Arc::new(Language::new(name, json)?))))),
        }
    }
}

impl Language {
    fn new(name: &str, json: Value<'_>) -> Result<Language> {
        let mut locale = locale::parse(name).ok_or_else(|| {
            invalid(format_args!(
                "the locale {} is not supported: use one such as en, fr_CA or de@collation=phonebook",
                quote_truncated(name)
            ))
        })?;
        let is_backwards = BACKWARDS.read(json)?.unwrap_or(locale::is_backwards(name));
        if is_backwards != locale::is_backwards(name) {
            locale = locale::with_other_direction(name)
                .ok_or_else(|| invalid(format_args!("backwards is not supported for the locale {name}")))?;
        }
        let (mut preferences, mut options) = (CollatorPreferences::from(&locale), CollatorOptions::default());
        preferences.case_first = CASE_FIRST.read(json)?;
        preferences.numeric_ordering = NUMERIC.read(json)?;
        options.case_level = CASE_LEVEL.read(json)?;
        options.strength = STRENGTH.read(json)?;
        options.alternate_handling = ALTERNATE.read(json)?;
        options.max_variable = MAX_VARIABLE.read(json)?;
        let collator = CollatorBorrowed::try_new(preferences, options).map_err(invalid)?;
        let resolved = collator.resolved_options();
        let members = [
            CASE_LEVEL.write(resolved.case_level),
            CASE_FIRST.write(resolved.case_first),
            STRENGTH.write(resolved.strength),
            NUMERIC.write(resolved.numeric),
            ALTERNATE.write(resolved.alternate_handling),
            MAX_VARIABLE.write(resolved.max_variable),
            NORMALIZATION.write(NORMALIZATION.read(json)?.unwrap_or(false)),
            BACKWARDS.write(is_backwards),
        ];

        let json = format!(r#"{{"locale":"{name}",{}}}"#, members.join(","));
        let identity = json.replace(&NORMALIZATION.write(true), &NORMALIZATION.write(false));
        Ok(Language { collator, json, identity })
    }
}
