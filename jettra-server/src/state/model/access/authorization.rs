//! The permissions on which one request relies, so that it can outlast a change of its user's other permissions.
//!
//! `apply` and other nodes accept a request only under the current revision of its user. The node that has authenticated
//! the request may *renew* it for a later revision, if the password is the same and every check so far would pass again.
//! Later checks then use the new roles. The result is that of a request which arrived after the change.

use std::sync::Arc;

use parking_lot::Mutex;
use smol_str::SmolStr;

use crate::state::model::{Permission, Roles, User};

/// A request that has passed more distinct checks than this is not renewed.
const MAX_CHECKS: usize = 64;

/// A record that all steps of a request share. The default records nothing and is never renewed.
#[derive(Clone, Default)]
pub struct Authorization(Option<Arc<Mutex<Record>>>);

struct Record {
    password_id: SmolStr,
    /// The roles at the authentication or the last renewal, and their [`User::changed`].
    roles: Arc<Roles>,
    changed: u64,
    passed: Vec<(Permission, Option<SmolStr>)>,
    is_renewable: bool,
}

fn permits(roles: &Roles, permission: Permission, db: Option<&str>) -> bool {
    db.map_or_else(|| roles.includes(permission), |db| roles.allows(permission, db))
}

impl Authorization {
    /// For a request that a password of `user` has authenticated.
    pub fn of(user: &User, password_id: &str) -> Self {
        Authorization(Some(Arc::new(Mutex::new(Record {
            password_id: password_id.into(),
            roles: Arc::clone(&user.roles),
            changed: user.changed,
            passed: Vec::new(),
            is_renewable: true,
        }))))
    }

    /// Checks and records a permission on `db`, or without one on anything. `initial` are the authenticated roles.
    pub fn check(&self, initial: &Roles, permission: Permission, db: Option<&str>) -> bool {
        let Some(record) = &self.0 else { return permits(initial, permission, db) };
        let mut record = record.lock();
        if !permits(&record.roles, permission, db) {
            return false;
        }

        // Managing users depends on all roles of the caller.
        if permission == Permission::ManageUsers || record.passed.len() == MAX_CHECKS {
            record.is_renewable = false;
        } else if !record.passed.iter().any(|(known, on)| *known == permission && on.as_deref() == db) {
            record.passed.push((permission, db.map(SmolStr::new)));
        }
        true
    }

    /// The roles that checks use, if there is a record.
    pub fn roles(&self) -> Option<Arc<Roles>> {
        self.0.as_ref().map(|record| Arc::clone(&record.lock().roles))
    }

    /// The revision of `user` that the request's password has now, if there is a record and that login has not ended.
    pub fn login_rev(&self, user: &User) -> Option<u64> {
        user.login_rev(&self.0.as_ref()?.lock().password_id)
    }

    /// Moves the request to a later state of its user. Returns false if it must end instead.
    pub fn renew(&self, user: &User) -> bool {
        let Some(record) = &self.0 else { return false };
        let mut record = record.lock();

        // Administrators skip some checks, which are then not recorded.
        let is_permitted = record.is_renewable
            && user.login_rev(&record.password_id).is_some()
            && record.roles.is_admin() == user.roles.is_admin()
            && record.passed.iter().all(|(permission, db)| permits(&user.roles, *permission, db.as_deref()));
        if is_permitted && user.changed > record.changed {
            record.roles = Arc::clone(&user.roles);
            record.changed = user.changed;
        }
        is_permitted
    }
}

/// The record is not part of a caller's identity.
impl PartialEq for Authorization {
    fn eq(&self, _: &Self) -> bool {
        true
    }
}

impl Eq for Authorization {}

impl std::fmt::Debug for Authorization {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Authorization").finish_non_exhaustive()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::state::model::{UserDoc, UserRole};

    fn user(rev: u64, role: UserRole, databases: &str, password: &str) -> User {
        let roles = Roles::uniform(role, databases.split(' ').map(str::to_owned).collect());
        User::from_doc(UserDoc::new("eva", &roles, password), rev)
    }

    #[test]
    fn a_request_is_renewed_only_with_its_password_and_the_permissions_that_it_has_used() {
        let first = user(1, UserRole::Owner, "a b", "one");
        let request = Authorization::of(&first, "one");
        assert!(request.check(&first.roles, Permission::Write, Some("a")));

        assert!(!request.renew(&user(2, UserRole::Owner, "b", "one")));
        assert!(!request.renew(&user(2, UserRole::Reader, "a b", "one")));
        assert!(!request.renew(&user(2, UserRole::Owner, "a b", "two")));
        assert!(request.renew(&user(2, UserRole::WriteReader, "a c", "one")));

        assert!(!request.check(&first.roles, Permission::Read, Some("b")));
        assert!(request.check(&first.roles, Permission::Read, Some("c")));
    }

    #[test]
    fn a_request_with_unrecorded_checks_is_not_renewed() {
        let reader = user(1, UserRole::Reader, "*", "one");
        assert!(!Authorization::of(&user(0, UserRole::Admin, "*", "one"), "one").renew(&reader));

        let request = Authorization::of(&reader, "one");
        assert!((0..=MAX_CHECKS).all(|n| request.check(&reader.roles, Permission::Read, Some(&n.to_string()))));
        assert!(!request.renew(&reader));
    }
}
