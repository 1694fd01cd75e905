//! The linearizability checker for one document: searches for a sequential order of the calls that explains every response.
//!
//! The algorithm is the backtracking search of Wing and Gong ("Testing and verifying concurrent objects", 1993), with the
//! just-in-time linearization and memoization of Lowe ("Testing for linearizability", 2017). It extends an order one call
//! at a time. A call may come next only if no other remaining call ended before it started, and if the sequential model
//! (`State`) accepts it. Each configuration, a set of linearized calls with the resulting state, is explored once.
//!
//! Every save and patch has a unique tag, and most responses carry a revision, which is a Raft log index. This allows
//! four shortcuts:
//!
//! - Writes with known revisions are tried only in revision order, because the model rejects every other order.
//! - A read that matches the current state is linearized without branching. It changes nothing, so delaying it cannot help.
//! - A write with an unknown outcome must have taken effect if a read returned its tag.
//! - Any other write with an unknown outcome is tried only where it could explain a response. An order that contains such a
//!   write anywhere else is also valid without it.
//!
//! The search returns [`Answer::Linearizable`] only after it has built a complete order, so a mistake in pruning would
//! cause a false alarm rather than hide a violation.

use std::collections::{HashMap, HashSet};

use crate::workload::history::Content;
use crate::workload::seed::Seed;

/// The maximum number of configurations to explore before the search gives up.
pub const BUDGET: usize = 100_000;

/// The effect of a write or the observation of a read. The numbers in the writes are tags.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Act {
    Save(u64),
    Create(u64),
    Swap {
        tag: u64,
        rev: u64,
    },
    Patch(u64),
    Delete,
    Restore(Content),
    /// A read. `content` is `None` if the document was absent, and `rev` is its revision if the response reported one.
    See {
        content: Option<Content>,
        rev: Option<u64>,
    },
    /// A failed condition, or a patch of an absent document. It acts as a read of the revision, where 0 means absent.
    Refused {
        rev: u64,
    },
    /// A response that is invalid in every state.
    Never,
}

/// A call on one document, with the real-time interval in which it must take effect.
#[derive(Debug, Clone, Copy)]
pub struct Step {
    pub start: u64,
    /// `u64::MAX` if the outcome is unknown: the call may take effect at any time after its start, or never.
    pub end: u64,
    pub act: Act,
    /// The revision of a write, if it is known exactly.
    pub place: Option<u64>,
    /// For a read, a log index that the response reflects at least. For a write without `place`, an upper bound on its
    /// revision.
    pub index: Option<u64>,
    /// Whether a read returns the state at exactly `index`.
    pub exact: bool,
}

impl Step {
    fn is_sure(&self) -> bool {
        self.end != u64::MAX
    }

    pub fn is_read(&self) -> bool {
        matches!(self.act, Act::See { .. } | Act::Refused { .. } | Act::Never)
    }

    /// The document revision that a read observed.
    fn rev(&self) -> Option<u64> {
        match self.act {
            Act::See { rev, .. } => rev,
            Act::Refused { rev } => Some(rev),
            _ => None,
        }
    }

    /// The tag that a write stores. Deletes and restores have none.
    pub fn tag(&self) -> Option<u64> {
        match self.act {
            Act::Save(tag) | Act::Create(tag) | Act::Swap { tag, .. } | Act::Patch(tag) => Some(tag),
            _ => None,
        }
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Answer {
    Linearizable,
    Not,
    /// The search exceeded its budget.
    Unknown,
}

/// The sequential model: the content of the document, and what is known about its revision.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
struct State {
    content: Option<Content>,
    /// The exact revision if `is_known`, otherwise an exclusive lower bound.
    rev: u64,
    is_known: bool,
}

impl State {
    fn at(content: Option<Content>, rev: u64) -> State {
        State { content, rev, is_known: true }
    }

    fn after(content: Option<Content>, rev: u64) -> State {
        State { content, rev, is_known: false }
    }

    /// Whether the document exists and may have revision `rev`.
    fn has(&self, rev: u64) -> bool {
        self.content.is_some() && if self.is_known { self.rev == rev } else { rev > self.rev }
    }

    /// Returns the state after `step`, or `None` if the step is impossible in this state.
    fn step(&self, step: &Step) -> Option<State> {
        match step.act {
            Act::See { content, rev } => {
                if content != self.content || (step.exact && step.index.is_some_and(|index| index < self.rev)) {
                    return None;
                }
                match rev {
                    Some(rev) => self.has(rev).then(|| State::at(content, rev)),
                    None => Some(*self),
                }
            }
            Act::Refused { rev: 0 } => self.content.is_none().then_some(*self),
            Act::Refused { rev } => self.has(rev).then(|| State::at(self.content, rev)),
            Act::Never => None,
            _ => self.write(step),
        }
    }

    fn write(&self, step: &Step) -> Option<State> {
        // Revisions strictly increase.
        if step.place.or(step.index).is_some_and(|rev| rev <= self.rev) {
            return None;
        }
        let new = |saved| Some(Content { saved, patched: 0 });
        let content = match (step.act, self.content) {
            (Act::Save(tag), _) | (Act::Create(tag), None) => new(tag),
            (Act::Swap { tag, rev }, Some(_)) if self.has(rev) => new(tag),
            (Act::Patch(tag), Some(content)) => Some(Content { patched: tag, ..content }),
            (Act::Delete, Some(_)) => None,
            // Deleting an absent document changes nothing, but later writes must still have higher revisions.
            (Act::Delete, None) => return Some(State::after(None, self.rev.max(step.place.unwrap_or(0)))),
            (Act::Restore(content), _) => Some(content),
            _ => return None,
        };
        Some(match step.place {
            Some(rev) => State::at(content, rev),
            None => State::after(content, self.rev),
        })
    }
}

/// The calls on one document, and the progress of the search through them.
struct Search {
    /// The calls that are known to have taken effect, sorted by start. An order must contain all of them.
    sure: Vec<Step>,
    /// The writes with an unknown outcome that no read is known to have observed, sorted by start. An order may omit them.
    maybe: Vec<Step>,
    /// The indices in `sure` of the writes with a known revision, sorted by revision.
    placed: Vec<usize>,
    /// The revisions that clients observed but that no write is known to have produced, sorted.
    odd: Vec<u64>,
    /// For the tag of each save, the highest revision at which a read returned it.
    newest: HashMap<u64, u64>,
    done: Vec<bool>,
    done_maybe: Vec<bool>,
    /// All calls in `sure` before this index are linearized.
    low: usize,
    /// All writes in `placed` before this index are linearized.
    next_placed: usize,
    /// A Zobrist hash of the set of linearized calls: the XOR of a random number for each. With 128 bits, collisions are
    /// negligible.
    set: u128,
    /// The configurations already explored, as `set`, `Frame::state` and `Frame::before`.
    memo: HashSet<(u128, State, Option<State>)>,
}

#[derive(Clone, Copy)]
enum Choice {
    Sure(usize),
    Maybe(usize),
}

/// An entry of the backtracking stack.
struct Frame {
    state: State,
    /// If the order currently ends with optional writes (from `maybe`), the state before the first of them.
    before: Option<State>,
    /// The calls that were linearized on entering this frame. Backtracking undoes them.
    taken: Vec<Choice>,
    /// The candidates for the next call that have not been tried yet.
    choices: Vec<Choice>,
    low: usize,
    next_placed: usize,
}

/// Decides whether `steps` are linearizable, starting from an absent document. Explores about `budget` configurations at
/// most.
pub fn search(steps: &[Step], budget: usize) -> Answer {
    let mut sure: Vec<Step> = steps.iter().filter(|step| step.is_sure()).copied().collect();
    let maybe = steps.iter().filter(|step| !step.is_sure() && !step.is_read());
    let seen = ReadEvidence::of(steps);
    // A write whose tag was read took effect, even though its client never learned the outcome.
    let (happened, mut maybe): (Vec<Step>, Vec<Step>) = maybe.copied().partition(|step| seen.has(step));
    sure.extend(happened.into_iter().map(|step| seen.placed(step)));
    sure.sort_by_key(|step| step.start);
    maybe.sort_by_key(|step| step.start);
    let mut placed: Vec<usize> = (0..sure.len()).filter(|i| !sure[*i].is_read() && sure[*i].place.is_some()).collect();
    placed.sort_by_key(|i| sure[*i].place);
    let known: HashSet<u64> = sure.iter().filter_map(|step| step.place).collect();
    let told = sure.iter().filter_map(|step| match step.act {
        Act::Refused { rev } | Act::Swap { rev, .. } | Act::See { rev: Some(rev), .. } => Some(rev),
        _ => None,
    });
    let mut odd: Vec<u64> = told.filter(|rev| *rev > 0 && !known.contains(rev)).collect();
    odd.sort_unstable();
    let newest = seen.newest;
    let (done, done_maybe) = (vec![false; sure.len()], vec![false; maybe.len()]);
    let memo = HashSet::new();
    Search { sure, maybe, placed, odd, newest, done, done_maybe, low: 0, next_placed: 0, set: 0, memo }.run(budget)
}

/// The evidence that reads give about writes. `u64::MAX` stands for an unknown revision.
struct ReadEvidence {
    /// For each tag, the lowest revision or exact index at which a read returned it.
    by: HashMap<u64, u64>,
    /// For the tag of each save, the highest revision or exact index at which a read returned it.
    newest: HashMap<u64, u64>,
    /// The revision at which each content was written, for reads that reported one.
    own: HashMap<Content, u64>,
}

impl ReadEvidence {
    fn of(steps: &[Step]) -> ReadEvidence {
        let mut seen = ReadEvidence { by: HashMap::new(), newest: HashMap::new(), own: HashMap::new() };
        let mut restored = HashSet::new();
        for step in steps {
            match step.act {
                Act::See { content: Some(content), rev } => {
                    let at = rev.or(step.index.filter(|_| step.exact)).unwrap_or(u64::MAX);
                    for tag in [content.saved, content.patched] {
                        let lowest = seen.by.entry(tag).or_insert(at);
                        *lowest = at.min(*lowest);
                    }
                    let highest = seen.newest.entry(content.saved).or_insert(at);
                    *highest = at.max(*highest);
                    rev.map(|rev| seen.own.insert(content, rev));
                }
                Act::Restore(content) => drop(restored.insert(content)),
                _ => {}
            }
        }
        // A restore writes the same content at another revision, so such a read does not identify the original write's.
        seen.own.retain(|content, _| !restored.contains(content));
        seen
    }

    fn has(&self, step: &Step) -> bool {
        match step.act {
            Act::Restore(_) | Act::Delete => false,
            _ => step.tag().is_some_and(|tag| self.by.contains_key(&tag)),
        }
    }

    /// Adds to a write the exact revision and the upper bound on it that the reads imply, if any.
    fn placed(&self, step: Step) -> Step {
        let Some(tag) = step.tag() else { return step };
        let own = match step.act {
            Act::Patch(_) => self.own.iter().find(|(content, _)| content.patched == tag).map(|(_, rev)| *rev),
            _ => self.own.get(&Content { saved: tag, patched: 0 }).copied(),
        };
        Step { place: own, index: self.by.get(&tag).copied().filter(|at| *at < u64::MAX), ..step }
    }
}

impl Search {
    fn run(mut self, budget: usize) -> Answer {
        let Some(first) = self.enter(State::after(None, 0), None, Vec::new()) else { return Answer::Linearizable };
        let mut frames = vec![first];
        while let Some(frame) = frames.last_mut() {
            let Some(choice) = frame.choices.pop() else {
                let frame = frames.pop();
                for taken in frame.into_iter().flat_map(|frame| frame.taken) {
                    self.mark(taken, false);
                }
                if let Some(frame) = frames.last() {
                    (self.low, self.next_placed) = (frame.low, frame.next_placed);
                }
                continue;
            };
            let step = match choice {
                Choice::Sure(i) => &self.sure[i],
                Choice::Maybe(i) => &self.maybe[i],
            };
            let Some(state) = frame.state.step(step) else { continue };
            let before = match choice {
                Choice::Sure(_) => None,
                Choice::Maybe(_) => frame.before.or(Some(frame.state)),
            };
            self.mark(choice, true);
            let Some(next) = self.enter(state, before, vec![choice]) else { return Answer::Linearizable };
            if self.memo.len() > budget {
                return Answer::Unknown;
            }
            frames.push(next);
        }
        Answer::Not
    }

    fn mark(&mut self, choice: Choice, done: bool) {
        match choice {
            Choice::Sure(i) => self.done[i] = done,
            Choice::Maybe(i) => self.done_maybe[i] = done,
        }
        let mut number = Seed::new(match choice {
            Choice::Sure(i) => 2 * i as u64,
            Choice::Maybe(i) => 2 * i as u64 + 1,
        });
        self.set ^= u128::from(number.next()) << 64 | u128::from(number.next());
    }

    /// Linearizes every read that matches `state`, then collects the candidates for the next call. Returns `None` if the
    /// order is complete.
    fn enter(&mut self, state: State, mut before: Option<State>, mut taken: Vec<Choice>) -> Option<Frame> {
        let mut choices = Vec::new();
        loop {
            while self.low < self.sure.len() && self.done[self.low] {
                self.low += 1;
            }
            while self.next_placed < self.placed.len() && self.done[self.placed[self.next_placed]] {
                self.next_placed += 1;
            }
            if self.low == self.sure.len() {
                return None;
            }
            let next_place = self.placed.get(self.next_placed).and_then(|i| self.sure[*i].place);
            let next_place = next_place.unwrap_or(u64::MAX);
            // Real-time order: a call cannot come next if it started after another remaining call ended.
            let mut first_end = u64::MAX;
            let mut read = None;
            choices.clear();
            for i in self.low..self.sure.len() {
                let step = &self.sure[i];
                if step.start > first_end {
                    break;
                }
                if self.done[i] {
                    continue;
                }
                first_end = first_end.min(step.end);
                if !step.is_read() {
                    // Of the writes with known revisions, only the lowest can come next.
                    if step.place.is_none_or(|place| place == next_place) {
                        choices.push(Choice::Sure(i));
                    }
                } else if step.index.max(step.rev()).is_none_or(|rev| rev < next_place)
                    && let Some(next) = state.step(step)
                {
                    // A read that fixes a previously unknown revision changes the state, so it needs a branch.
                    if next == state {
                        read.get_or_insert(i);
                    } else {
                        choices.push(Choice::Sure(i));
                    }
                }
            }
            match read {
                Some(i) => {
                    self.mark(Choice::Sure(i), true);
                    before = None;
                    taken.push(Choice::Sure(i));
                }
                None => {
                    self.useful(&state, first_end, next_place, &mut choices);
                    break;
                }
            }
        }
        // An optional write is needed only if it enables the next call, or if a patch preserves content from it that is
        // read later. Drop the other writes that were possible without it: another branch tries them.
        if let Some(before) = before {
            let is_shown = state.content.is_some_and(|content| self.is_seen_after(content.saved, state.rev));
            choices.retain(|choice| {
                let step = match choice {
                    Choice::Sure(i) => &self.sure[*i],
                    Choice::Maybe(i) => &self.maybe[*i],
                };
                let is_patch = matches!(step.act, Act::Patch(_)) && is_shown;
                step.is_read() || is_patch || before.step(step).is_none()
            });
        }
        // Choices are popped from the end. Try reads first, then writes with known revisions, then the other certain
        // writes, then optional ones.
        choices.sort_by_key(|choice| match choice {
            Choice::Maybe(i) => (0, usize::MAX - i),
            Choice::Sure(i) if self.sure[*i].is_read() => (3, usize::MAX - i),
            Choice::Sure(i) if self.sure[*i].place.is_some() => (2, usize::MAX - i),
            Choice::Sure(i) => (1, usize::MAX - i),
        });
        // This configuration was explored before and did not lead to a complete order.
        if !self.memo.insert((self.set, state, before)) {
            choices.clear();
        }
        Some(Frame { state, before, taken, choices, low: self.low, next_placed: self.next_placed })
    }

    /// Whether a read returned the content saved with `tag` at a revision above `rev`.
    fn is_seen_after(&self, tag: u64, rev: u64) -> bool {
        self.newest.get(&tag).is_some_and(|newest| *newest > rev)
    }

    /// Adds to `choices` the optional writes that could explain a later response: that the document exists, that
    /// it is absent, or that it has a revision that no known write produced.
    fn useful(&self, state: &State, first_end: u64, next_place: u64, choices: &mut Vec<Choice>) {
        let next_odd = self.odd.get(self.odd.partition_point(|rev| *rev <= state.rev));
        let is_odd = next_odd.is_some_and(|rev| *rev < next_place);
        // Unobserved writes of the same kind are interchangeable, so the first one suffices.
        let mut kinds = HashSet::new();
        for (i, step) in self.maybe.iter().enumerate() {
            if step.start > first_end {
                break;
            }
            if self.done_maybe[i] || state.step(step).is_none() {
                continue;
            }
            let kind = std::mem::discriminant(&step.act);
            let is_useful = match step.act {
                Act::Delete => state.content.is_some() && kinds.insert(kind),
                // The restore could explain a later read of its content, whether patched or not.
                Act::Restore(content) if self.is_seen_after(content.saved, state.rev) => true,
                Act::Swap { .. } => is_odd,
                _ => (is_odd || state.content.is_none()) && kinds.insert(kind),
            };
            if is_useful {
                choices.push(Choice::Maybe(i));
            }
        }
    }
}
