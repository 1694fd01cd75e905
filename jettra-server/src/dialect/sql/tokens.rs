//! Numbers that the tokenizer splits. It ends a number at a letter or an underscore, and the parser takes the rest for an
//! alias.

use sqlparser::tokenizer::{Token, TokenWithSpan};

use crate::dialect::checks::Finding;
use crate::document::names::quote_truncated;

/// The most tokens of one number, as in `1_000.000_1e-3`.
const MAX_PARTS: usize = 8;

/// Makes one token of a number with underscores between its digits.
pub(super) fn join_digit_groups(tokens: Vec<TokenWithSpan>) -> Vec<TokenWithSpan> {
    if !tokens.windows(2).any(|pair| word_after_number(pair).is_some_and(|word| word.starts_with('_'))) {
        return tokens;
    }

    let mut joined: Vec<TokenWithSpan> = Vec::with_capacity(tokens.len());
    let mut rest = &tokens[..];
    while let Some(first) = rest.first() {
        let is_in_path = joined.last().is_some_and(|previous| previous.token == Token::Period);
        let lengths = (2..=MAX_PARTS.min(rest.len())).rev().filter(|_| !is_in_path);
        let number = lengths.into_iter().find_map(|length| Some((length, grouped_number(&rest[..length])?)));

        let (length, token) = match number {
            Some((length, digits)) => (length, TokenWithSpan::new(Token::Number(digits, false), first.span)),
            None => (1, first.clone()),
        };
        joined.push(token);
        rest = &rest[length..];
    }
    joined
}

/// The digits of a number, if the tokens are exactly one with underscores.
fn grouped_number(tokens: &[TokenWithSpan]) -> Option<String> {
    let Token::Number(_, false) = tokens.first()?.token else { return None };
    let text: String = tokens.iter().map(|token| token.token.to_string()).collect();

    let groups: Vec<&str> = text.split('_').collect();
    let is_digit = |c: char| c.is_ascii_digit();
    let has_groups =
        groups.len() > 1 && groups.iter().all(|group| group.starts_with(is_digit) && group.ends_with(is_digit));
    Some(groups.concat()).filter(|digits| has_groups && digits.parse::<f64>().is_ok())
}

/// The findings about words that follow a number without a space, as in `10k`.
pub(super) fn words_after_numbers(tokens: &[TokenWithSpan]) -> Vec<Finding> {
    let finding = |pair: &[TokenWithSpan]| {
        let word = word_after_number(pair)?;
        let text = format!(
            "{} is not part of the number {}, and is read as an alias: put AS before it",
            quote_truncated(word),
            pair[0].token
        );
        Some(Finding::new(word, text))
    };
    let is_alias = |pair: &&[TokenWithSpan]| !matches!(&pair[1].token, Token::Word(word) if is_reserved(&word.value));
    tokens.windows(2).filter(is_alias).filter_map(finding).collect()
}

/// Whether a word continues a statement, as in `1AND`.
fn is_reserved(word: &str) -> bool {
    const WORDS: &str = "AS AND OR NOT IS IN BETWEEN LIKE WHEN THEN ELSE END FROM WHERE GROUP HAVING ORDER LIMIT OFFSET ASC \
                         DESC UNION EXCEPT INTERSECT JOIN LEFT ON PRECEDING FOLLOWING RETURNING";
    WORDS.split(' ').any(|reserved| reserved.eq_ignore_ascii_case(word))
}

fn word_after_number(pair: &[TokenWithSpan]) -> Option<&str> {
    match (&pair[0].token, &pair[1].token) {
        (Token::Number(..), Token::Word(word)) if word.quote_style.is_none() => Some(&word.value),
        _ => None,
    }
}
