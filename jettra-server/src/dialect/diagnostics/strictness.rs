//! The warnings that reject a statement, and the comments that confirm them.

use std::collections::BTreeSet;

use jettra_client::syntax::{self, Kind, Language};

use crate::error::Error;

/// The warnings of one statement.
pub const MAX_WARNINGS: usize = 8;

const KEYWORD: &str = "confirm";

/// The warnings that are errors.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum Strictness {
    #[default]
    Off,
    /// Those of 0.6.0. Scripts depend on passing these checks, so they never change.
    Basic,
    /// All that the statement does not confirm.
    All,
}

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Warning {
    pub text: String,
    /// The name or the comparison that it is about. `None` if the statement can simply be written in another way.
    subject: Option<String>,
}

/// The subjects of the comments `/* confirm … */` in a statement, without their white space.
#[derive(Debug, Default)]
pub struct Confirmations(BTreeSet<String>);

impl From<String> for Warning {
    fn from(text: String) -> Warning {
        Warning { text, subject: None }
    }
}

impl Warning {
    pub(in crate::dialect) fn about(subject: impl Into<String>, text: String) -> Warning {
        Warning { text, subject: Some(subject.into()) }
    }

    /// Whether both are about the same name or comparison.
    pub fn repeats(&self, other: &Warning) -> bool {
        self.subject.is_some() && self.subject == other.subject
    }

    /// The comment that confirms it. White space keeps a name from ending the comment.
    fn confirmation(&self) -> Option<String> {
        Some(format!("/* {KEYWORD} {} */", self.subject.as_ref()?.replace("*/", "* /").replace("/*", "/ *")))
    }

    /// Its text, and how to confirm it.
    pub fn with_confirmation(self) -> String {
        match self.confirmation() {
            Some(comment) => format!("{} (if it is intended, add {comment})", self.text),
            None => self.text,
        }
    }
}

impl Confirmations {
    pub(in crate::dialect) fn of_statement(text: &str) -> Confirmations {
        if !text.contains("/*") {
            return Confirmations::default();
        }

        let subject = |comment: &str| {
            let words = comment.strip_prefix("/*")?.strip_suffix("*/")?.trim();
            let (first, subject) = words.split_once(char::is_whitespace)?;
            first.eq_ignore_ascii_case(KEYWORD).then(|| without_spaces(subject))
        };
        let comments = syntax::tokens(text, Language::Sql).filter(|token| token.kind == Kind::Comment);
        Confirmations(comments.filter_map(|comment| subject(comment.text)).collect())
    }

    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub fn has(&self, subject: &str) -> bool {
        !self.is_empty() && self.0.contains(&without_spaces(subject))
    }

    pub fn covers(&self, warning: &Warning) -> bool {
        warning.subject.as_deref().is_some_and(|subject| self.has(subject))
    }
}

fn without_spaces(text: &str) -> String {
    text.split_whitespace().collect()
}

/// The error of a statement that has these warnings in strict mode.
pub fn strict_error(all: Vec<Warning>, strictness: Strictness) -> Error {
    debug_assert!(!all.is_empty() && strictness != Strictness::Off);
    let mut warnings: Vec<Warning> = Vec::new();
    for warning in all {
        if warnings.len() < MAX_WARNINGS && !warnings.iter().any(|known| known.text == warning.text) {
            warnings.push(warning);
        }
    }

    let mut remedy = String::new();
    if let (Strictness::Basic, Some(comment)) = (strictness, warnings.iter().find_map(Warning::confirmation)) {
        remedy = format!(" (if it is intended, add {comment} and use strict=all, or --strict-all in the shell)");
    }

    let text =
        |warning: Warning| if strictness == Strictness::All { warning.with_confirmation() } else { warning.text };
    let warnings: Vec<String> = warnings.into_iter().map(text).collect();
    Error::bad_request(format!("strict mode: {}{remedy}", warnings.join(". "))).with("warnings", warnings)
}
