//! Evaluates the condition of a join, and adds the rows without a match.

use std::sync::Arc;

use bytes::{Buf, Bytes};

use super::candidates::Candidates;
use super::{reduce, search};
use crate::error::Result;
use crate::query::exec::context::{Executor, StartPlan};
use crate::query::exec::row::{self, Row, Rows};
use crate::query::exec::subquery::Evaluator;
use crate::query::logical::{Join, JoinKind, JoinMode, Plan};
use crate::query::memory::{Reservation, unpack};
use crate::query::source::Items;

pub(in crate::query::exec) fn run(
    join: Arc<Join<Plan>>,
    mut input: Rows,
    executor: &Executor,
    start: StartPlan,
    memory: Reservation,
) -> Result<Rows> {
    let mut candidates = Candidates::new(join.clone(), executor.clone(), start, memory.sibling())?;
    if matches!(join.mode, JoinMode::Exhaustive) && join.kind != JoinKind::Full {
        input = reduce::prepare(&mut candidates, input)?;
    }

    let evaluators = join.extensions.iter().map(|_| Evaluator::new(executor, start, memory.sibling())).collect();
    let mut pairs = Pairs {
        join,
        input,
        candidates,
        evaluators,
        phase: Phase::NextRow,
        columns: Vec::new(),
        matched: Vec::new(),
        memory,
    };
    Ok(row::from_fn(move || pairs.next_row()))
}

struct Pairs {
    join: Arc<Join<Plan>>,
    input: Rows,
    candidates: Candidates,
    evaluators: Vec<Evaluator>,
    phase: Phase,
    /// The current input row, followed by its latest candidate.
    columns: Vec<Bytes>,
    /// For a full join, a bit for each foreign row that has had a match.
    matched: Vec<u8>,
    /// Covers `matched`.
    memory: Reservation,
}

enum Phase {
    NextRow,
    Matching {
        candidates: Items<Bytes>,
        has_match: bool,
    },
    /// The input of a full join has ended, and these foreign rows remain to be checked.
    Unmatched(Items<Bytes>),
    Ended,
}

impl Pairs {
    fn next_row(&mut self) -> Result<Option<Row>> {
        loop {
            match std::mem::replace(&mut self.phase, Phase::Ended) {
                Phase::NextRow => self.phase = self.advance()?,
                Phase::Matching { mut candidates, has_match } => {
                    if self.find_match(&mut candidates)? {
                        self.phase = Phase::Matching { candidates, has_match: true };
                        return Ok(Some(self.row()));
                    }

                    self.phase = Phase::NextRow;
                    if !has_match && self.join.kind != JoinKind::Inner {
                        self.columns.truncate(self.join.input_width);
                        return Ok(Some(self.row()));
                    }
                }
                Phase::Unmatched(mut rows) => {
                    let Some(foreign) = rows.next().transpose()? else { return Ok(None) };
                    self.phase = Phase::Unmatched(rows);

                    let number = self.attach(foreign)?;
                    if self.matched.get(number / 8).is_none_or(|bits| bits & (1 << (number % 8)) == 0) {
                        return Ok(Some(self.row()));
                    }
                }
                Phase::Ended => return Ok(None),
            }
        }
    }

    fn advance(&mut self) -> Result<Phase> {
        self.columns.clear();
        match self.input.next().transpose()? {
            Some(Row::Document(document)) => self.columns.push(document),
            Some(Row::Columns(columns)) => self.columns.extend(columns),
            None if self.join.kind == JoinKind::Full => return Ok(Phase::Unmatched(self.candidates.all()?)),
            None => return Ok(Phase::Ended),
        }

        debug_assert_eq!(self.columns.len(), self.join.input_width);
        Ok(Phase::Matching {
            candidates: search::candidates_of(&mut self.candidates, &self.columns)?,
            has_match: false,
        })
    }

    /// Leaves the next matching pair in `columns`, if there is one.
    fn find_match(&mut self, candidates: &mut Items<Bytes>) -> Result<bool> {
        for candidate in candidates {
            let number = self.attach(candidate?)?;
            for (extension, evaluator) in self.join.extensions.iter().zip(&mut self.evaluators) {
                self.columns.push(evaluator.value(extension, &self.columns)?);
            }
            if !self.join.condition.holds_for_row(&self.columns)? {
                continue;
            }

            if self.join.kind == JoinKind::Full {
                self.matched.resize(self.matched.len().max(number / 8 + 1), 0);
                self.memory.grow_to(self.matched.capacity())?;
                self.matched[number / 8] |= 1 << (number % 8);
            }
            return Ok(true);
        }
        Ok(false)
    }

    /// Puts a candidate behind the input row. Returns its number, which only a full join has.
    fn attach(&mut self, mut candidate: Bytes) -> Result<usize> {
        self.memory.budget().step()?;
        let number = if self.join.kind == JoinKind::Full { candidate.get_u64() as usize } else { 0 };

        self.columns.resize(self.join.input_width, Bytes::new());
        if self.join.foreign_width == 1 {
            self.columns.push(candidate);
        } else {
            self.columns.extend(unpack(&candidate).map(|column| candidate.slice_ref(column)));
        }
        Ok(number)
    }

    /// The current pair, with NULL for a missing foreign row.
    fn row(&mut self) -> Row {
        self.columns.resize(self.join.input_width + self.join.foreign_width, Bytes::new());
        Row::Columns(self.columns.clone())
    }
}
