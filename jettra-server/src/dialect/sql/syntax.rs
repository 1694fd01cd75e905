//! Parses text into the syntax tree of `sqlparser`.
//!
//! The tokens are checked before anything recurses over the tree: a chain of `n` operators produces a tree of depth `n`,
//! which could overflow the stack.

use sqlparser::ast::Statement;
use sqlparser::dialect::{Dialect, Precedence};
use sqlparser::keywords::Keyword;
use sqlparser::parser::{Parser, ParserError};
use sqlparser::tokenizer::{Location, Token, TokenWithSpan, Tokenizer};

use super::tokens::{join_digit_groups, words_after_numbers};
use crate::dialect::checks::Finding;
use crate::dialect::text::{SourcePosition, without_comments};
use crate::error::{Error, Result};

/// The maximum number of tokens between commas, including those in brackets. It allows about 1,000 conditions.
const MAX_RUN_TOKENS: usize = 4_000;
/// The maximum nesting depth of brackets, functions and operators.
const MAX_DEPTH: usize = 50;
/// The parser grows the stack when less than this is left. Unoptimized, one subquery takes more than its default.
const STACK_MARGIN_BYTES: usize = 512 << 10;

/// JettraDB's SQL dialect. It also parses some unsupported syntax, so that the error can name the construct.
#[derive(Debug)]
struct Sql {
    /// Whether a keyword that begins an invalid expression is an error instead of a name.
    reserves_keywords: bool,
}

const SQL: Sql = Sql { reserves_keywords: false };

impl Dialect for Sql {
    fn is_identifier_start(&self, c: char) -> bool {
        c.is_alphabetic() || c == '_'
    }

    fn is_identifier_part(&self, c: char) -> bool {
        c.is_alphanumeric() || matches!(c, '_' | '$')
    }

    fn is_reserved_for_identifier(&self, keyword: Keyword) -> bool {
        self.reserves_keywords || keyword == Keyword::EXISTS
    }

    /// Gives `||` a lower precedence than `+`, so that `price + tax || ' EUR'` computes the sum first.
    fn get_next_precedence(&self, parser: &Parser<'_>) -> Option<Result<u8, ParserError>> {
        let is_joined = parser.peek_token_ref().token == Token::StringConcat;
        is_joined.then(|| Ok(self.prec_value(Precedence::Pipe)))
    }

    fn supports_create_index_with_clause(&self) -> bool {
        true
    }

    /// `lines.0.sku`
    fn supports_tuple_element_access(&self) -> bool {
        true
    }

    fn supports_dollar_placeholder(&self) -> bool {
        true
    }

    fn supports_limit_comma(&self) -> bool {
        true
    }

    fn supports_group_by_expr(&self) -> bool {
        true
    }

    fn supports_filter_during_aggregation(&self) -> bool {
        true
    }
}

/// The grammar with which a statement is parsed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(in crate::dialect) enum Grammar {
    Sql,
    /// JQL's `FIND IN c …`, which is parsed as `SELECT * FROM c …`.
    Find,
}

/// A parsed statement.
pub(super) struct Syntax {
    pub tree: Statement,
    /// The words that the parser probably misreads.
    pub findings: Vec<Finding>,
}

/// Parses one statement.
///
/// # Errors
/// `bad_request` with `line` and `column`.
pub(super) fn parse(text: &str, way: Grammar) -> Result<Syntax> {
    let mut tokens = tokens(text)?;
    check(&tokens)?;
    let findings = words_after_numbers(&tokens);
    if way == Grammar::Find {
        turn_into_select(text, &mut tokens)?;
    }
    expand_replace(&mut tokens);
    let end = SourcePosition::after(text.trim_end());
    let tree = parse_tokens(tokens.clone(), end).map_err(|error| {
        // At its recursion limit the parser retries keywords such as NOT and CASE as names, and then reports a syntax error.
        match parser(&Sql { reserves_keywords: true }, tokens).parse_statement() {
            Err(limit @ ParserError::RecursionLimitExceeded) => convert_parser_error(limit, end),
            _ => error,
        }
    })?;
    Ok(Syntax { tree, findings })
}

fn parser(dialect: &Sql, tokens: Vec<TokenWithSpan>) -> Parser<'_> {
    // The margin belongs to the process, and a program that embeds a node may need a larger one.
    recursive::set_minimum_stack_size(STACK_MARGIN_BYTES.max(recursive::get_minimum_stack_size()));
    Parser::new(dialect).with_recursion_limit(MAX_DEPTH).with_tokens_with_locations(tokens)
}

fn parse_tokens(tokens: Vec<TokenWithSpan>, end: SourcePosition) -> Result<Statement> {
    let mut parser = parser(&SQL, tokens);
    let statement = parser.parse_statement().map_err(|error| convert_parser_error(error, end))?;
    let has_ended = parser.consume_token(&Token::SemiColon);
    let next = parser.peek_token_ref();
    let place = SourcePosition::of(next.span.start).unwrap_or(end);
    match &next.token {
        Token::EOF => Ok(statement),
        _ if has_ended => Err(place.error("one statement at a time: remove the text after the semicolon")),
        token => Err(place.error(format!("expected the end of the statement, found {}", cut(&token.to_string())))),
    }
}

/// The position of the first occurrence of a keyword.
pub(super) fn place_of(text: &str, keyword: &str) -> Option<SourcePosition> {
    let is_it =
        |token: &TokenWithSpan| matches!(&token.token, Token::Word(word) if word.value.eq_ignore_ascii_case(keyword));
    tokens(text).ok()?.iter().find(|token| is_it(token)).and_then(|token| SourcePosition::of(token.span.start))
}

/// Whether the keyword `AS` precedes the token at a location.
pub(super) fn follows_as(text: &str, location: Location) -> bool {
    let tokens = tokens(text).unwrap_or_default();
    let earlier = tokens.iter().take_while(|token| token.span.start < location).map(|token| &token.token);
    let previous = earlier.filter(|token| !matches!(token, Token::Whitespace(_))).last();
    matches!(previous, Some(Token::Word(word)) if word.keyword == Keyword::AS)
}

/// Tokenizes a statement. The `?` placeholders become `$1`, `$2` and so on, and numbers in paths become identifiers.
fn tokens(text: &str) -> Result<Vec<TokenWithSpan>> {
    let tokenized = Tokenizer::new(&SQL, &without_comments(text)?).tokenize_with_location();
    let tokens = tokenized.map_err(|error| {
        SourcePosition::of(error.location).unwrap_or(SourcePosition::START).error(restyle_message(&error.message))
    })?;
    let mut tokens = join_digit_groups(tokens);

    let mut parameters = 0;
    let mut is_after_point = false;
    for token in &mut tokens {
        match &token.token {
            Token::Placeholder(name) if name == "?" => {
                parameters += 1;
                token.token = Token::Placeholder(format!("${parameters}"));
            }
            Token::Number(digits, false) if is_after_point => token.token = Token::make_word(digits, None),
            _ => {}
        }
        is_after_point = token.token == Token::Period;
    }
    unreserve_keywords(&mut tokens);
    Ok(tokens)
}

/// Makes `interval`, `top` and `member` usable as names. They stay keywords only if the next token fits the keyword.
fn unreserve_keywords(tokens: &mut [TokenWithSpan]) {
    let mut has_constant = false;
    let mut precedes_of = false;
    for TokenWithSpan { token, span: _ } in tokens.iter_mut().rev() {
        match token {
            Token::Whitespace(_) => continue,
            // The parser would take the alias `member` for the start of `MEMBER OF`.
            Token::Word(word) if word.keyword == Keyword::MEMBER && !precedes_of => word.keyword = Keyword::NoKeyword,
            Token::Word(word) if matches!(word.keyword, Keyword::INTERVAL | Keyword::TOP) && !has_constant => {
                word.keyword = Keyword::NoKeyword;
            }
            _ => {}
        }
        precedes_of = matches!(token, Token::Word(word) if word.keyword == Keyword::OF);
        has_constant =
            matches!(token, Token::Number(..) | Token::SingleQuotedString(_) | Token::Placeholder(_) | Token::LParen);
    }
}

/// Within one pair of brackets: the number of tokens since the last comma, and the longest earlier such run.
#[derive(Default)]
struct Run {
    length: usize,
    longest: usize,
}

fn check(tokens: &[TokenWithSpan]) -> Result<()> {
    let mut open = Vec::new();
    let mut run = Run::default();
    for token in tokens {
        match &token.token {
            Token::Whitespace(_) => continue,
            Token::LParen | Token::LBracket | Token::LBrace => open.push(std::mem::take(&mut run)),
            Token::RParen | Token::RBracket | Token::RBrace => {
                let inside = run.length.max(run.longest);
                run = open.pop().unwrap_or_default();
                run.length += inside + 1;
            }
            Token::Comma => run = Run { length: 0, longest: run.length.max(run.longest) },
            _ => run.length += 1,
        }
        if run.length > MAX_RUN_TOKENS {
            let place = SourcePosition::of(token.span.start).unwrap_or(SourcePosition::START);
            return Err(
                place.error(format!("more than {MAX_RUN_TOKENS} tokens in one expression: use IN (…) or parameters"))
            );
        }
    }
    Ok(())
}

/// A leading `REPLACE` becomes `INSERT OR REPLACE`. The parser accepts the short form only in its own dialects.
fn expand_replace(tokens: &mut Vec<TokenWithSpan>) {
    let first = tokens.iter().find(|token| !matches!(token.token, Token::Whitespace(_)));
    if let Some(TokenWithSpan { token: Token::Word(word), span }) = first
        && word.keyword == Keyword::REPLACE
    {
        let prefix = ["INSERT", "OR"].map(|word| TokenWithSpan::new(Token::make_keyword(word), *span));
        tokens.splice(..0, prefix);
    }
}

/// Rewrites `FIND IN` as `SELECT * FROM`. The new tokens have the position of `IN`, for error messages.
fn turn_into_select(text: &str, tokens: &mut Vec<TokenWithSpan>) -> Result<()> {
    let mut words =
        tokens.iter().enumerate().filter(|(_, token)| !matches!(token.token, Token::Whitespace(_))).map(|(at, _)| at);
    let (find, within) = (words.next(), words.next());
    let is_in = |token: &TokenWithSpan| matches!(&token.token, Token::Word(word) if word.keyword == Keyword::IN);
    let (Some(find), Some(within)) = (find, within.filter(|at| tokens.get(*at).is_some_and(is_in))) else {
        let place = within.and_then(|at| SourcePosition::of(tokens.get(at)?.span.start));
        return Err(place.unwrap_or(SourcePosition::after(text)).error("FIND takes a collection: FIND IN c WHERE …"));
    };
    let Some(span) = tokens.get(within).map(|token| token.span) else { return Ok(()) };
    let made = ["SELECT", "FROM"].map(|word| TokenWithSpan::new(Token::make_keyword(word), span));
    let [select, from] = made;
    tokens.splice(find..=within, [select, TokenWithSpan::new(Token::Mul, span), from]);
    Ok(())
}

fn convert_parser_error(error: ParserError, end: SourcePosition) -> Error {
    let text = match error {
        ParserError::TokenizerError(text) | ParserError::ParserError(text) => text,
        ParserError::RecursionLimitExceeded => {
            let limit = format!("the limit is {MAX_DEPTH} levels of brackets, functions and operators such as NOT");
            return end.error(format!("the statement nests too deeply: {limit}"));
        }
    };
    let (message, place) = text.rsplit_once(" at Line: ").unwrap_or((&text, ""));
    SourcePosition::parse(place).unwrap_or(end).error(restyle_message(message))
}

/// Restyles a parser message: `Expected: an expression, found: EOF` becomes `expected an expression, found the end`.
fn restyle_message(message: &str) -> String {
    let message = message
        .replacen("Expected:", "expected", 1)
        .replacen("found: EOF", "found the end", 1)
        .replacen("found:", "found", 1);
    let mut characters = message.chars();
    let first = characters.next().into_iter().flat_map(char::to_lowercase);
    cut(&first.chain(characters).collect::<String>())
}

fn cut(text: &str) -> String {
    const MAX_MESSAGE_CHARS: usize = 200;
    if text.chars().count() <= MAX_MESSAGE_CHARS {
        text.to_owned()
    } else {
        text.chars().take(MAX_MESSAGE_CHARS).chain(['…']).collect()
    }
}
