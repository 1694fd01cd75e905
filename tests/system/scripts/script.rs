//! The format of a script.

use super::call::Call;

pub const SEPARATOR: &str = "\n---\n";

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum EntryPoint {
    Text,
    Http,
    Driver,
    Sql,
}

#[derive(Default, Clone, Copy)]
pub struct Options {
    pub bson_only: bool,
    pub models_differ: bool,
    pub no_plans: bool,
    pub only: Option<EntryPoint>,
}

/// The text between two empty lines. A block without a statement sets the options of all later blocks.
#[derive(Default)]
pub struct Block {
    pub line: usize,
    /// The text before the separator.
    pub input: String,
    pub expected: String,
    pub options: Options,
    pub call: Option<Call>,
    pub sql: Option<String>,
}

impl Block {
    pub fn is_case(&self) -> bool {
        self.call.is_some() || self.sql.is_some()
    }

    pub fn writes(&self) -> bool {
        self.call.as_ref().is_some_and(Call::writes) || self.sql.as_ref().is_some_and(|sql| !sql.starts_with("SELECT"))
    }

    fn read(&mut self, line: &str) {
        match line {
            "[bson only]" => self.options.bson_only = true,
            "[models differ]" => self.options.models_differ = true,
            "[no plans]" => self.options.no_plans = true,
            "[text only]" => self.options.only = Some(EntryPoint::Text),
            "[driver only]" => self.options.only = Some(EntryPoint::Driver),
            _ if line.starts_with('#') => {}
            _ if line.starts_with("db.") && self.call.is_none() => self.call = Some(Call::parse(line)),
            _ if line.starts_with(char::is_uppercase) && self.sql.is_none() => self.sql = Some(line.to_owned()),
            _ => panic!("unexpected in the block at line {}: {line}", self.line),
        }
    }
}

pub fn parse(script: &str) -> Vec<Block> {
    let mut blocks = Vec::new();
    let mut options = Options::default();
    let mut line = 1;
    for text in script.trim_end().split("\n\n") {
        let (input, expected) = text.split_once(SEPARATOR).unwrap_or((text, ""));
        let mut block = Block { line, input: input.into(), expected: expected.into(), options, ..Block::default() };
        input.replace("\n  ", " ").lines().for_each(|line| block.read(line));
        if !block.is_case() {
            options = block.options;
        }
        line += text.lines().count() + 1;
        blocks.push(block);
    }
    blocks
}
