//! The limits on the size of one statement, and its parameters.

use super::input::Input;
use crate::dialect::parameters::Parameters;
use crate::dialect::scalar::Scalar;
use crate::error::Result;

/// Expressions inside each other. This limits the recursion of every pass.
const MAX_DEPTH: usize = 64;
/// The `SELECT`s of one statement, counting those in `WITH` at each use.
const MAX_SELECTS: usize = 1_000;
/// Queries inside each other, including those that are reached through `WITH`.
const MAX_LEVELS: usize = 64;
/// Subqueries in expressions, at any depth.
const MAX_SUBQUERIES: usize = 256;
/// Each regular expression retains its compiled form.
const MAX_PATTERNS: usize = 32;
/// The recursive steps that are bound a second time. Steps inside each other would otherwise take exponential time.
const MAX_REPETITIONS: usize = 64;

pub(super) struct Counters<'a> {
    input: &'a Input<'a>,
    parameters: Parameters<'a>,
    depth: usize,
    expressions: usize,
    repetitions: usize,
    size: Size,
}

/// The parts of a statement so far that count against its limits.
#[derive(Clone, Copy, Default)]
pub(super) struct Size {
    patterns: usize,
    subqueries: usize,
    queries: QuerySize,
}

#[derive(Clone, Copy, Default)]
pub(super) struct QuerySize {
    pub selects: usize,
    /// The level of the innermost query.
    pub levels: usize,
}

impl<'a> Counters<'a> {
    pub fn new(input: &'a Input<'a>, parameters: &'a [Vec<u8>]) -> Self {
        Counters {
            input,
            parameters: Parameters::new(parameters),
            depth: 0,
            expressions: 0,
            repetitions: 0,
            size: Size::default(),
        }
    }

    /// The value of a parameter such as `$1`.
    pub fn parameter(&mut self, name: &str) -> Result<Scalar> {
        let value = self.parameters.get(name).map_err(|message| self.input.error(message))?;
        Ok(Scalar::literal(value.to_vec()))
    }

    pub fn check_parameters_used(&self) -> Result<()> {
        self.parameters.finish().map_err(|message| self.input.error(message))
    }

    /// Counts bytes that are repeated in place of a name.
    pub fn add_copy(&mut self, bytes: usize) -> Result<()> {
        self.parameters.copied(bytes).map_err(|message| self.input.error(message))
    }

    pub fn enter_expression(&mut self) -> Result<()> {
        if self.depth == MAX_DEPTH {
            return Err(self.input.error(format!("the expression nests deeper than {MAX_DEPTH} levels")));
        }
        self.expressions += 1;
        self.depth += 1;
        Ok(())
    }

    pub fn leave_expression(&mut self) {
        self.depth -= 1;
    }

    /// The number of open expressions, including those of enclosing queries.
    pub fn depth(&self) -> usize {
        self.depth
    }

    /// The number of expressions so far.
    pub fn expressions(&self) -> usize {
        self.expressions
    }

    pub fn add_pattern(&mut self) -> Result<()> {
        self.size.patterns += 1;
        if self.size.patterns > MAX_PATTERNS {
            let message = format!("the statement has more than {MAX_PATTERNS} regular expressions: join them with |");
            return Err(self.input.error(message));
        }
        Ok(())
    }

    pub fn add_subquery(&mut self) -> Result<()> {
        self.size.subqueries += 1;
        if self.size.subqueries > MAX_SUBQUERIES {
            return Err(self.input.error(format!("the statement has more than {MAX_SUBQUERIES} subqueries")));
        }
        Ok(())
    }

    pub fn add_queries(&mut self, added: QuerySize) -> Result<()> {
        self.size.queries.selects += added.selects;
        self.size.queries.levels = self.size.queries.levels.max(added.levels);

        if self.size.queries.selects > MAX_SELECTS {
            let message =
                format!("the statement has more than {MAX_SELECTS} SELECTs, counting those in WITH at each use");
            return Err(self.input.error(message));
        }
        if self.size.queries.levels > MAX_LEVELS {
            let message = format!("queries nest deeper than {MAX_LEVELS} levels, counting those in WITH");
            return Err(self.input.error(message));
        }
        Ok(())
    }

    pub fn size(&self) -> Size {
        self.size
    }

    /// Returns to an earlier size, before a part of the statement is bound again.
    pub fn repeat_from(&mut self, size: Size) -> Result<()> {
        self.repetitions += 1;
        if self.repetitions > MAX_REPETITIONS {
            return Err(self.input.error("the statement has too many recursive tables"));
        }
        self.size = size;
        Ok(())
    }

    pub fn selects(&self) -> usize {
        self.size.queries.selects
    }

    /// Replaces the size of the statement, so that a table of `WITH` can be measured by itself.
    pub fn replace_queries(&mut self, size: QuerySize) -> QuerySize {
        std::mem::replace(&mut self.size.queries, size)
    }
}
