//! The changes that a stream receives: those in its scope that its user may read.

use std::collections::BTreeMap;

use jettra_client::wire::Position;

use crate::auth::Principal;
use crate::document::{CollectionName, DatabaseName};
use crate::service::access::{ALL_DATABASES, READ};
use crate::service::frame::Documents;
use crate::state::{Change, ChangeAccess, Changed, Changes, ChangesLimit, Halt, Scope, User};

pub(in crate::service) type Users = BTreeMap<String, User>;

/// The scope of a stream. An absent name stands for all.
pub(in crate::service) fn scope(db: Option<&DatabaseName>, col: Option<&CollectionName>) -> Scope {
    Scope { db: db.map_or(ALL_DATABASES, DatabaseName::as_str).to_owned(), col: col.map(ToString::to_string) }
}

/// A scope and its reader. Roles come from the state, because a grant does not end a stream. The caller must check after
/// each read that the user's login is still valid.
pub(in crate::service) struct Selection {
    pub scope: Scope,
    user: String,
    /// In protected mode, the administrator is not a stored user.
    is_admin: bool,
}

impl Selection {
    pub fn new(scope: Scope, principal: &Principal) -> Self {
        Selection { scope, user: principal.name.clone(), is_admin: principal.roles.is_admin() }
    }

    /// The next changes after `after`, up to revision `upto`. Blocks.
    pub fn read(&self, state: &Documents, after: Position, upto: u64, limit: ChangesLimit) -> Result<Changes, Halt> {
        let mut read = self.read_all(state, after, upto, limit)?;
        if let Changes::Run { changes, .. } = &mut read {
            changes.retain(|changed| changed.change != Change::Defined);
        }
        Ok(read)
    }

    /// Like [`Self::read`], including [`Change::Defined`].
    pub fn read_all(
        &self,
        state: &Documents,
        after: Position,
        upto: u64,
        limit: ChangesLimit,
    ) -> Result<Changes, Halt> {
        let wanted = |db: &str, col: &str| self.scope.covers(db, col);
        let users = state.users();
        if self.may_read(&users, ALL_DATABASES) {
            return state.all_changes(after, upto, wanted, limit);
        }

        let may_read = |db: &str| self.scope.covers_database(db) && self.may_read(&users, db);
        let since = users.get(&self.user).map_or(0, |user| user.changed);
        state.changes_within(&ChangeAccess { may_read: &may_read, since }, after, upto, wanted, limit)
    }

    /// Whether the user may read a change in the scope that has just been committed.
    pub fn permits(&self, users: &Users, changed: &Changed) -> bool {
        self.scope.db != ALL_DATABASES || changed.names().any(|(db, _)| self.may_read(users, db))
    }

    /// Whether a collection is in the scope, and the user may read it.
    pub fn includes(&self, users: &Users, db: &str, col: &str) -> bool {
        self.scope.covers(db, col) && self.may_read(users, db)
    }

    fn may_read(&self, users: &Users, db: &str) -> bool {
        self.is_admin || users.get(&self.user).is_some_and(|user| user.roles.allows(READ, db))
    }
}
