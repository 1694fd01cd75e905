//! Words in a statement whose meaning depends on the documents.
//!
//! A collection has no schema, so the parser cannot tell whether a word names a field. It picks the usual reading and
//! records the word. Before the statement runs, the documents are checked, and the statement is rejected if they show
//! that the other reading was probably meant.

use super::diagnostics::sampled_spelling;
use super::scalar::Scalar;
use super::text::SourcePosition;
use crate::document::filter::{Condition, Filter, Operand, Test};
use crate::document::names::quote_truncated;
use crate::document::path::Path;
use crate::error::Result;
use crate::query::exec::Executor;

/// Documents examined for a [`Usage::QuotedOperand`]. The check must not turn an indexed query into a full scan.
const MAX_SAMPLE: usize = 10_000;

/// A word that has two readings.
#[derive(Debug, Clone)]
pub(super) struct Ambiguity {
    pub word: Path,
    pub usage: Usage,
    pub place: SourcePosition,
}

/// Where an ambiguous word appears.
#[derive(Debug, Clone, PartialEq)]
pub(super) enum Usage {
    /// `"a" = "word"` or `"word" = a`, read as text.
    QuotedOperand,
    /// `SET a = "word"`, read as text.
    QuotedValue,
    /// `a = word`, read as a field. The path is `a`.
    BareOperand(Path),
    /// `SET a = word`, read as a field.
    BareValue,
    /// `SELECT … AS word … WHERE word > 1`, read as a field.
    Alias,
}

impl Ambiguity {
    /// Fails if the documents contradict the chosen reading. `scope` matches the documents that the statement can affect.
    pub fn check(&self, collection: &str, scope: &Filter, executor: &Executor) -> Result<()> {
        let exists = |filter: &Filter, sample| executor.exists(collection, filter, sample);
        let word = &self.word;
        let has_field = Filter::new(Test::At(word.clone(), Condition::Exists(true)), scope.model());
        let within_scope =
            |filter: &Filter| Filter::new(Test::All(vec![scope.test.clone(), filter.test.clone()]), scope.model());
        let is_unknown = |evidence: &Filter| -> Result<bool> {
            Ok(!exists(&within_scope(&has_field), None)? && exists(evidence, None)? && !exists(&has_field, None)?)
        };
        let is_misread = match &self.usage {
            Usage::QuotedOperand => exists(&has_field, Some(MAX_SAMPLE))?,
            Usage::QuotedValue => exists(&within_scope(&has_field), None)?,
            Usage::BareOperand(field) => match Scalar::text(word.text()) {
                Scalar::Literal(Some(text)) => is_unknown(&within_scope(&Filter::new(
                    Test::At(field.clone(), Condition::Equal(Operand::new(scope.model().value(&text)))),
                    scope.model(),
                )))?,
                _ => false,
            },
            Usage::BareValue => is_unknown(scope)?,
            Usage::Alias => is_unknown(&Filter::all(scope.model()))?,
        };
        if !is_misread {
            return Ok(());
        }
        Err(self.place.error(match self.usage {
            Usage::QuotedOperand | Usage::QuotedValue => format!(
                "\"{word}\" is ambiguous because {collection} has a field of that name: write '{word}' for the text, or \
                 `{word}` for the field"
            ),
            Usage::BareOperand(_) | Usage::BareValue => {
                let stored = sampled_spelling(word, collection, scope, executor)?;
let hint = stored.map(|stored| format!("; did you mean the field {}?", quote_truncated(&stored))).unwrap_or_default();
format!("no document in {collection} has a field {word}: write '{word}' if it is text{hint}")
            }
            Usage::Alias => format!(
                "{word} is a column alias, and no document in {collection} has such a field: an alias is visible only in \
                 GROUP BY, HAVING, QUALIFY and the last ORDER BY, so repeat its expression here"
            ),
        }))
    }
}
