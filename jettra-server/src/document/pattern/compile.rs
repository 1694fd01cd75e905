//! Chooses and builds the matcher of a pattern. An error is the reason that the pattern is rejected.

use std::sync::Arc;

use regex::RegexBuilder;

use super::alphabet::Alphabet;
use super::backtracking::Backtracking;
use super::linear::Linear;
use super::parser::Parsed;
use super::syntax::{self, Tree};
use super::translate::Translation;
use super::{Matcher, cache_bytes};
use crate::document::parsing::context::ParseContext;
use crate::document::unicode;
use crate::replay;

const MAX_NESTING: u32 = 64;
/// A larger anchored pattern is reduced even if it would fit.
const MAX_PLAIN_BYTES: usize = 256 << 10;

pub(super) struct Compiled {
    pub matcher: Matcher,
    pub bytes: usize,
    pub alphabet: Option<Alphabet>,
}

/// Compiles a pattern of the `regex` crate. Returns its prefix too.
pub(super) fn native(text: &str, options: &str, at: &ParseContext) -> Parsed<(Compiled, String)> {
    let has = |option| options.contains(option);
    let build = |builder: &mut RegexBuilder, sizes: &[usize]| {
        smallest(sizes, |bytes| {
            builder.size_limit(bytes).dfa_size_limit(cache_bytes(bytes)).build().map(Matcher::Native)
        })
    };

    let plain = |sizes: &[usize]| {
        let mut builder = RegexBuilder::new(text);
        builder.case_insensitive(has('i')).multi_line(has('m'));
        builder.dot_matches_new_line(has('s')).ignore_whitespace(has('x'));
        build(builder.nest_limit(MAX_NESTING), sizes)
    };
    let reduced = |sizes: &[usize]| {
        let mut parser = regex_syntax::ParserBuilder::new();
        parser.case_insensitive(has('i')).multi_line(has('m'));
        parser.dot_matches_new_line(has('s')).ignore_whitespace(has('x'));
        let (alphabet, source) = Alphabet::reduce_native(&parser.nest_limit(MAX_NESTING).build().parse(text).ok()?)?;
        Some(Compiled { alphabet: Some(alphabet), ..build(&mut RegexBuilder::new(&source), sizes).ok()? })
    };
    Ok((plain_or_reduced(text, options, at, plain, reduced)?, native_prefix(text, options)))
}

fn native_prefix(text: &str, options: &str) -> String {
    let plain = |c: &char| unicode::is_alphanumeric(*c) || matches!(c, ' ' | '_' | '-' | '@' | ':' | '/' | ',');
    let Some(rest) = text.strip_prefix('^').filter(|rest| options.is_empty() && !rest.contains('|')) else {
        return String::new();
    };
    let mut prefix: String = rest.chars().take_while(plain).collect();
    // A quantifier can make the last character optional.
    if rest[prefix.len()..].trim_start_matches('+').starts_with(['*', '?', '{']) {
        prefix.pop();
    }
    prefix
}

/// Compiles a PCRE pattern. Returns its prefix too.
pub(super) fn pcre(text: &str, options: &str, at: &ParseContext) -> Parsed<(Compiled, String)> {
    let has_extensions = at.semantics.has(replay::PATTERN_EXTENSIONS);
    let tree = match syntax::parse(text, options, has_extensions) {
        Ok(tree) => tree,
        // Version 0.2 gave every pattern the meaning of `json`. One that has no meaning in PCRE keeps it.
        Err(rejection) if has_extensions && !rejection.is_unsupported => {
            return native(text, options, at).map_err(|_| rejection.reason);
        }
        Err(rejection) => return Err(rejection.reason),
    };

    let reduced = |sizes: &[usize]| {
        let mut tree = syntax::parse(text, options, has_extensions).ok()?;
        let alphabet = Alphabet::reduce_pcre(&mut tree)?;
        Some(Compiled { alphabet: Some(alphabet), ..of_tree(&tree, sizes, at).ok()? })
    };
    Ok((plain_or_reduced(text, options, at, |sizes| of_tree(&tree, sizes, at), reduced)?, tree.prefix()))
}

fn of_tree(tree: &Tree, sizes: &[usize], at: &ParseContext) -> Parsed<Compiled> {
    let Translation { source, backtracks, needs, size, .. } = Translation::of(tree)?;
    if !backtracks {
        return smallest(sizes, |bytes| Linear::new(&source, needs, bytes).map(Matcher::Linear));
    }

    // The crate limits each part of a pattern, but not their sum.
    let bytes = size.saturating_mul(256).saturating_add(64 << 10);
    let limit = sizes.last().filter(|limit| bytes <= **limit).ok_or("it is too large")?;
    let matcher = Matcher::Backtracking(Arc::new(Backtracking::new(&source, *limit, !at.limits.has_local_patterns)?));
    Ok(Compiled { matcher, bytes, alphabet: None })
}

/// Each search of a reduced pattern converts the whole text, so that is the last resort if it can match many times.
fn plain_or_reduced(
    text: &str,
    options: &str,
    at: &ParseContext,
    plain: impl Fn(&[usize]) -> Parsed<Compiled>,
    reduced: impl Fn(&[usize]) -> Option<Compiled>,
) -> Parsed<Compiled> {
    let sizes = at.limits.compiled_pattern_bytes;
    if !at.semantics.has(replay::LARGE_PATTERNS) || at.limits.reduced_pattern_bytes.is_empty() {
        return plain(sizes);
    }

    let is_anchored = text.starts_with('^') && !options.contains('m');
    let (first, last) = sizes.split_at(sizes.partition_point(|bytes| !is_anchored || *bytes <= MAX_PLAIN_BYTES));
    plain(first).or_else(|reason| match reduced(at.limits.reduced_pattern_bytes) {
        Some(compiled) => Ok(compiled),
        None if last.is_empty() => Err(reason),
        None => plain(last),
    })
}

/// Builds a matcher with the smallest size limit that suffices.
fn smallest(sizes: &[usize], mut build: impl FnMut(usize) -> Result<Matcher, regex::Error>) -> Parsed<Compiled> {
    let mut reason = String::new();
    for &bytes in sizes {
        match build(bytes) {
            Ok(matcher) => return Ok(Compiled { matcher, bytes, alphabet: None }),
            Err(error) => reason = error.to_string(),
        }
    }
    Err(reason.lines().last().unwrap_or_default().trim_start_matches("error: ").to_owned())
}
