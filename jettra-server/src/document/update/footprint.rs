//! The fields of a document on which an update in a transaction depends.
//!
//! A *relative* change, such as `$inc` or `$push`, computes a value from the old one at the same path. The commit applies
//! it to the current value, so it is not a dependency. Assigned fields are, because programs assign a field to lock it.

use super::{Action, Change, Changes, Form, Update};
use crate::document::Value;
use crate::document::path::set::PathSet;

impl Update {
    /// The paths that must keep their values for the update of `document` to be applied to a later version.
    pub fn dependencies(&self, document: &[u8]) -> PathSet {
        self.footprint(Some(self.model.value(document)), false)
    }

    /// All paths that it reads or changes.
    pub fn paths(&self) -> PathSet {
        self.footprint(None, true)
    }

    /// Whether a path has the positional operator `$`, which needs the statement's filter.
    pub fn needs_filter(&self) -> bool {
        matches!(&self.form, Form::Changes(changes) if changes.need_filter())
    }

    fn footprint(&self, document: Option<Value<'_>>, includes_relative: bool) -> PathSet {
        let Form::Changes(changes) = &self.form else { return PathSet::All };
        let mut footprint = Footprint { update: self, includes_relative, names: Vec::new(), paths: PathSet::Nothing };
        footprint.add_changes(changes, document);
        footprint.paths
    }
}

impl Changes {
    fn need_filter(&self) -> bool {
        let has_dollar = |change: &Change| matches!(change, Change::Inside(inner) if inner.need_filter());
        self.list.iter().any(|(name, change)| &**name == "$" || has_dollar(change))
    }
}

struct Footprint<'a> {
    update: &'a Update,
    includes_relative: bool,
    /// The path that is being visited.
    names: Vec<&'a str>,
    paths: PathSet,
}

impl<'a> Footprint<'a> {
    fn add_changes(&mut self, changes: &'a Changes, old: Option<Value<'_>>) {
        // A positional operator selects elements by their values.
        if changes.array.is_some() {
            self.add_current_path();
        }

        for (name, change) in &changes.list {
            let old = old.and_then(|old| old.member(name));
            self.names.push(name);
            match change {
                Change::Inside(changes) => self.add_changes(changes, old),
                Change::Here { action, .. } => self.add_action(action, old),
            }
            self.names.pop();
        }
    }

    fn add_action(&mut self, action: &Action, old: Option<Value<'_>>) {
        let is_relative = match action {
            Action::SetOnInsert(_) => return,
            Action::Set(_) | Action::Unset | Action::Now { .. } | Action::MovedAway | Action::MovedFrom(_) => false,
            Action::Computed(position) => self.add_inputs_of_assignment(*position),
            Action::Increase { .. }
            | Action::Multiply { .. }
            | Action::Bits(_)
            | Action::Least(_)
            | Action::Greatest(_)
            | Action::Push(_)
            | Action::AddToSet(_)
            | Action::Pull(_)
            | Action::Pop { .. } => true,
        };

        // A later read may validate one member of an object, but `$max` depends on all of them.
        if !is_relative || self.includes_relative || old.is_some_and(Value::is_object) {
            self.add_current_path();
        }
    }

    /// Returns true, and adds nothing, if the assignment reads only its own target, as `SET n = n + 1` does.
    fn add_inputs_of_assignment(&mut self, position: usize) -> bool {
        let (path, expression) = &self.update.assignments[position];
        let mut target = PathSet::Nothing;
        target.add_path(path);
        let mut inputs = PathSet::Nothing;
        inputs.add_expression(expression);

        if inputs != target {
            self.paths.add(&inputs);
        }
        inputs == target
    }

    fn add_current_path(&mut self) {
        self.paths.add_names(self.names.iter().copied());
    }
}
