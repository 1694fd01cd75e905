//! The tree of paths that an update changes. No place may be changed twice.

use super::{Action, Change, Changes};
use crate::document::ValueModel;
use crate::document::model::caused_by;
use crate::error::{Error, Result, ValueFault};

/// Most updates change no more members of one object, and need no map.
pub(super) const FEW_CHANGES: usize = 8;

impl Changes {
    /// The position of the change of a member.
    pub(super) fn position(&self, name: &str) -> Option<usize> {
        let mut first = self.list.iter().take(FEW_CHANGES);
        first.position(|(own, _)| own.as_str() == name).or_else(|| self.places.get(name).copied())
    }

    /// Adds an action at a valid path; `at` is the position of its operator.
    pub(super) fn insert(&mut self, path: &str, at: &str, action: Action, model: ValueModel) -> Result<()> {
        let mut change = Change::Here { at: at.into(), action };
        let mut parent = path;
        let name = loop {
            let Some((above, name)) = parent.rsplit_once('.') else { break parent };
            let mut inside = Changes { array: name.starts_with('$').then(|| above.into()), ..Changes::default() };
            inside.merge(name, change);
            (change, parent) = (Change::Inside(inside), above);
        };
        if self.merge(name, change) {
            return Ok(());
        }
        let message = format!("{path} is changed twice, or overlaps another path of the update: change each path once");
        let cause = if at == "filter" { ValueFault::NotSingleValue } else { ValueFault::ConflictingOperators };
        Err(caused_by(Error::bad_request(message).with_location(at), cause, model))
    }

    /// Adds a change to a member. Returns false if it conflicts with an existing one.
    fn merge(&mut self, name: &str, change: Change) -> bool {
        if let Some((_, known)) = self.position(name).and_then(|place| self.list.get_mut(place)) {
            return known.merge(change);
        }
        // As in MongoDB, an array is updated either by `$[…]` or by position.
        if self.list.first().is_some_and(|(first, _)| first.starts_with("$[") != name.starts_with("$[")) {
            return false;
        }
        if self.list.len() >= FEW_CHANGES {
            self.places.insert(name.into(), self.list.len());
        }
        self.list.push((name.into(), change));
        true
    }
}

impl Change {
    /// Combines two changes of one value. Returns false if they conflict. Recursion is limited by the length of paths.
    pub(super) fn merge(&mut self, other: Change) -> bool {
        let (Change::Inside(own), Change::Inside(other)) = (self, other) else { return false };
        own.array = own.array.take().or(other.array);
        other.list.into_iter().all(|(name, change)| own.merge(&name, change))
    }
}
