//! Whether a query could end after its tokens so far.
//!
//! This is not a parser: the node decides whether a query is valid. It tracks only whether an operand is due, because a line that
//! looks like a command can continue a query only as an operand, as an alias, or as the body of an enclosing statement.

use jettra_client::syntax::{Kind, Language, Token};

use super::query_start::EXPLAIN_OPTIONS;

/// Keywords that follow an operand and need more after them. Elsewhere they may be names: `ORDER BY offset`.
const INFIX: &str = "and or not in is like ilike between escape as from where group order having limit offset join inner left \
    right full cross natural on using set values when then else union intersect except for do key returning doc pipeline";
/// Keywords that may stand where an operand is due, each with the words that it follows.
const COMPOUND: [(&str, &str); 19] = [
    ("by", "group order"),
    ("from", "delete distinct"),
    ("into", "insert merge"),
    ("in", "find aggregate not"),
    ("like", "not"),
    ("ilike", "not"),
    ("between", "not"),
    ("distinct", "select is not union intersect except"),
    ("all", "select union intersect except"),
    ("when", "case"),
    ("join", "inner left right full cross natural outer"),
    ("outer", "left right full"),
    ("unique", "create"),
    ("index", "create drop unique"),
    ("table", "create drop alter truncate"),
    ("view", "create drop"),
    ("on", "index"),
    ("if", "index table"),
    ("exists", "if"),
];

/// What a word after the last token would be an alias of.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Alias {
    Column,
    Collection,
}

/// The state of a query after some of its tokens.
#[derive(Debug, Default)]
pub(super) struct QueryState {
    is_javascript: bool,
    /// The open brackets, the innermost last.
    brackets: Vec<&'static str>,
    /// The first word, not counting `EXPLAIN` and a finished `WITH` clause. Like all words here, it is in lower case.
    verb: String,
    previous: String,
    /// The number of tokens outside of brackets.
    length: usize,
    expects_operand: bool,
    /// Whether `FROM`, `VALUES` or `DOC` has been seen.
    has_source: bool,
    /// Whether that source is JQL's `DOC`.
    has_document: bool,
    /// In the definition of a trigger or function, the number of open blocks. A `;` inside a block does not end the query.
    blocks: Option<usize>,
    alias: Option<Alias>,
}

impl QueryState {
    pub fn new(language: Language) -> QueryState {
        QueryState { is_javascript: language == Language::JavaScript, ..QueryState::default() }
    }

    /// The innermost open bracket or block.
    pub fn open(&self) -> Option<&'static str> {
        self.brackets.last().copied().or(self.blocks.filter(|blocks| *blocks > 0).map(|_| "BEGIN"))
    }

    /// Whether more must follow.
    pub fn is_unfinished(&self) -> bool {
        let lacks_action = match self.verb.as_str() {
            "" | "with" => true,
            "alter" => self.length <= "ALTER TABLE c".split(' ').count(),
            _ => false,
        };
        self.expects_operand || lacks_action || self.open().is_some()
    }

    /// Whether a statement that starts with this word would be the body of the query, as in `INSERT INTO c SELECT …`.
    pub fn takes_as_body(&self, word: &str) -> bool {
        match word {
            "select" | "with" => is_in(&self.verb, "insert replace") && !self.has_source,
            "begin" => self.blocks.is_some(),
            _ => false,
        }
    }

    pub fn has_document(&self) -> bool {
        self.has_document
    }

    pub fn alias(&self) -> Option<Alias> {
        self.alias
    }

    /// Takes the next token that is not blank.
    pub fn take(&mut self, token: &Token<'_>) {
        if let Some(bracket) = ["(", "[", "{"].into_iter().find(|bracket| token.text == *bracket) {
            if self.length == 0 && !self.is_javascript {
                // Only a query can begin with a bracket.
                "select".clone_into(&mut self.verb);
                self.has_source = true;
            }
            return self.brackets.push(bracket);
        }
        let is_closing = matches!(token.text, ")" | "]" | "}");
        if is_closing {
            self.brackets.pop();
        }
        if !self.brackets.is_empty() {
            return;
        }
        let word = token.text.to_lowercase();
        self.length += 1;
        self.count_blocks(&word);
        let is_keyword = match token.kind {
            Kind::Symbol if word == "*" => !self.expects_operand,
            Kind::Symbol => !is_closing && word != "?",
            Kind::Word => self.take_verb(&word) || self.is_keyword(&word),
            _ => false,
        };
        let follows_introducer = self.expects_operand
            && (is_in(&self.previous, "from join update") || (self.previous == "in" && self.length == 3));
        self.has_document |= is_keyword && word == "doc" && self.verb == "insert" && !self.has_source;
        self.has_source |= is_keyword && is_in(&word, "from values doc");
        // The body of an `INSERT` needs no `FROM`.
        self.has_source |= word == "select" && is_in(&self.verb, "insert replace");
        self.alias = match follows_introducer {
            true => Some(Alias::Collection),
            false => (self.verb == "select" && !self.has_source).then_some(Alias::Column),
        };
        self.expects_operand = is_keyword;
        self.previous = word;
    }

    /// Notes the verb. Returns whether the word is the verb or precedes it.
    fn take_verb(&mut self, word: &str) -> bool {
        let is_prefix = self.verb.is_empty() && (word == "explain" || EXPLAIN_OPTIONS.contains(&word));
        let is_verb = self.verb.is_empty() || (self.verb == "with" && is_in(word, "select insert update delete merge"));
        if is_verb && !is_prefix {
            word.clone_into(&mut self.verb);
        }
        is_verb
    }

    fn is_keyword(&self, word: &str) -> bool {
        match word {
            _ if self.is_javascript || self.previous == "." => false,
            "not" | "case" | "select" => true,
            _ if !self.expects_operand => is_in(word, INFIX),
            _ => COMPOUND.iter().any(|(keyword, after)| *keyword == word && is_in(&self.previous, after)),
        }
    }

    fn count_blocks(&mut self, word: &str) {
        let starts_routine = self.verb == "create" && is_in(&self.previous, "create replace temp temporary");
        self.blocks = match (self.blocks, word) {
            (None, "trigger" | "procedure" | "function") if starts_routine => Some(0),
            (Some(blocks), "case") if self.previous == "end" => Some(blocks),
            // `END IF` closes no block that was counted.
            (Some(blocks), "if" | "loop" | "while") if self.previous == "end" => Some(blocks + 1),
            (Some(blocks), "begin" | "case") => Some(blocks + 1),
            (Some(blocks), "end") => Some(blocks.saturating_sub(1)),
            (blocks, _) => blocks,
        };
    }
}

/// Whether a word can only stand in the middle of a query.
pub(super) fn is_inner_keyword(word: &str) -> bool {
    is_in(word, INFIX) || is_in(word, "end asc desc")
}

fn is_in(word: &str, words: &str) -> bool {
    words.split(' ').any(|one| one == word)
}
