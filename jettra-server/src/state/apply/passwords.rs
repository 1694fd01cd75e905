//! The effect of a change of a user on their passwords, logins and SCRAM verifiers.
//!
//! The logins of each password form a [`LoginGroup`]. Every command carries the revision of its group, so the end of a
//! retained password is immediate, also through a lagging node, and does not disturb the clients of the current one.

use std::sync::Arc;

use super::json;
use crate::replay;
use crate::state::command::NewUser;
use crate::state::model::{
    ApplyError, CommandResult, Envelope, Halt, LoginGroup, OldPassword, RetainedPassword, ScramKeys, ScramVerifier,
    ScramVerifiers, User, UserDoc, password_salt, system,
};
use crate::state::stage::Stage;

/// The number of ended passwords whose logins can be kept. Beyond it, the oldest logins end.
const MAX_KEPT_GROUPS: usize = 8;

/// Fills in the passwords and logins of `doc`, which replaces `known` at the revision `rev`.
pub(super) fn carry_over(doc: &mut UserDoc, known: &User, user: &NewUser, rev: u64, now_ms: u64) {
    let is_new_password = known.password_hash != user.password_hash;
    let mut current = LoginGroup { password_id: known.password_id().to_owned(), rev: known.rev };
    let mut retained = known.retained.clone();
    let mut kept = known.kept_logins.clone();

    let mut ended = retained.take_if(|_| is_new_password || user.old_password == OldPassword::Discard);
    if user.keeps_logins {
        // The logins of an expired password have ended already, even if the leader has not discarded it yet.
        kept.extend(ended.take_if(|ended| !ended.has_expired(now_ms)).map(|ended| ended.logins));
        kept.drain(..kept.len().saturating_sub(MAX_KEPT_GROUPS));
    }

    if let OldPassword::Retain { for_ms } = user.old_password {
        if is_new_password {
            // A return to the retained password keeps its logins. Both hashes share a salt, so it cannot identify them.
            let resumed = ended.take_if(|ended| ended.password_hash == user.password_hash);
            let other = resumed.map_or(LoginGroup { password_id: format!("rev-{rev}"), rev }, |resumed| resumed.logins);
            let logins = if user.keeps_logins { other } else { std::mem::replace(&mut current, other) };
            let password_hash = known.password_hash.clone();
            retained = Some(RetainedPassword {
                password_hash,
                logins,
                since_ms: now_ms,
                expires_ms: None,
                last_used_ms: None,
            });
        }
        // Repeating the change only moves the expiry, so a retry does not displace the old password.
        if let Some(retained) = retained.as_mut().filter(|retained| !retained.has_expired(now_ms)) {
            retained.expires_ms = for_ms.map(|for_ms| now_ms.saturating_add(for_ms));
        }
    } else if is_new_password && !user.keeps_logins {
        current.password_id = password_salt(&user.password_hash).to_owned();
        kept.clear();
    }

    // A revocation of all groups gives them one revision. If one of them ends later, the others must leave that too.
    let is_rotation_step = known.roles == user.roles
        && match user.old_password {
            OldPassword::Replace => false,
            OldPassword::Retain { .. } => true,
            OldPassword::Discard => !is_new_password,
        };
    let revokes_all = !user.keeps_logins && !is_rotation_step;
    let ended_rev = ended.map(|ended| ended.logins.rev);
    for group in kept.iter_mut().chain([&mut current]).chain(retained.as_mut().map(|retained| &mut retained.logins)) {
        if revokes_all || Some(group.rev) == ended_rev {
            group.rev = rev;
        }
    }

    doc.login_rev = (user.keeps_logins || current.rev != rev).then_some(current.rev);
    doc.first_password_id = Some(current.password_id).filter(|id| id != password_salt(&user.password_hash));
    doc.retained = retained;
    doc.kept_logins = kept;
}

/// Records the present as the last use of the retained password that has `password_id`.
pub(super) fn note_use(stage: &mut Stage<'_>, name: &str, password_id: &str) -> Result<CommandResult, ApplyError> {
    let now_ms = stage.present_ms();
    let known = Arc::make_mut(&mut stage.core.users).get_mut(name);
    let retained = known.and_then(|known| known.retained.as_mut());
    let Some(retained) = retained.filter(|retained| retained.logins.password_id == password_id) else {
        return Ok(CommandResult::Done { changed: false });
    };

    retained.last_used_ms = Some(now_ms);
    super::users::store_unchanged(stage, name)
}

fn verifiers(stage: &Stage<'_>, name: &str) -> Result<Option<ScramVerifiers>, Halt> {
    let body = stage.live(system::VERIFIERS, name)?.and_then(Envelope::into_body);
    body.map(|body| system::parse(&body, "a SCRAM verifier")).transpose()
}

/// Moves the SCRAM keys along with their passwords, after the user `name` has been changed from `before`.
pub(super) fn move_verifiers(stage: &mut Stage<'_>, name: &str, before: &User) -> Result<(), ApplyError> {
    let users = Arc::clone(&stage.core.users);
    let Some(after) = users.get(name).filter(|after| !after.password_hashes().eq(before.password_hashes())) else {
        return Ok(());
    };
    if !stage.core.has(replay::RETAINED_PASSWORDS) {
        stage.remove(system::VERIFIERS, name)?;
        return Ok(());
    }
    let Some(mut doc) = verifiers(stage, name)? else { return Ok(()) };

    let held = [(before.retained_hash(), doc.retained.take()), (Some(&*before.password_hash), doc.current.take())];
    let mut ended = Vec::new();
    for (hash, keys) in held {
        let Some((hash, keys)) = hash.zip(keys) else { continue };
        match after.scram_keys_mut(hash, &mut doc) {
            Some(slot) => *slot = Some(keys),
            None => ended.push(keys.stored_key),
        }
    }

    if !ended.is_empty() {
        let former = std::mem::replace(&mut doc.previous, ended);
        doc.displaced = if doc.current.is_none() { former } else { Vec::new() };
    }
    stage.save(system::VERIFIERS, name, json(&doc)?)?;
    Ok(())
}

/// A verifier is stored apart from its user, so that adding one does not revoke the user's tokens.
pub(super) fn set_verifier(
    stage: &mut Stage<'_>,
    name: &str,
    password_hash: &str,
    verifier: &ScramVerifier,
) -> Result<CommandResult, ApplyError> {
    let unchanged = Ok(CommandResult::Done { changed: false });
    let users = Arc::clone(&stage.core.users);
    let Some(user) = users.get(name).filter(|_| stage.core.settings.scram_verifiers != 0) else { return unchanged };

    let ScramVerifier { salt, iterations, stored_key, server_key } = verifier.clone();
    let is_shared = stage.core.has(replay::RETAINED_PASSWORDS);
    let stored = if is_shared { verifiers(stage, name)? } else { None };
    let mut doc = match stored {
        Some(doc) if doc.salt == salt && doc.iterations == iterations => doc,
        // Another node has chosen the salt meanwhile, and clients may depend on its keys.
        Some(doc) if doc.current.is_some() || doc.retained.is_some() => return unchanged,
        _ => ScramVerifiers::new(salt, iterations),
    };

    // A password that is set again has not ended, so the one before it stays the previous one.
    doc.previous.retain(|previous| *previous != stored_key);
    let displaced = std::mem::take(&mut doc.displaced);
    if doc.previous.is_empty() {
        doc.previous = displaced;
    }

    let Some(slot) = user.scram_keys_mut(password_hash, &mut doc) else { return unchanged };
    *slot = Some(ScramKeys { stored_key, server_key });
    stage.save(system::VERIFIERS, name, json(&doc)?)?;
    Ok(CommandResult::Done { changed: true })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::state::model::{Roles, UserRole};

    const RETAIN: OldPassword = OldPassword::Retain { for_ms: None };

    /// A user at revision 1 whose password is `a`.
    fn first() -> User {
        User::from_doc(UserDoc::new("eva", &Roles::uniform(UserRole::Reader, Vec::new()), "salt$a"), 1)
    }

    fn change(known: &User, password_hash: &str, old_password: OldPassword, keeps_logins: bool) -> User {
        let plain = NewUser::new("eva".to_owned(), known.roles.clone(), password_hash.to_owned());
        let mut doc = UserDoc::new("eva", &known.roles, password_hash);
        let rev = known.changed + 1;
        carry_over(&mut doc, known, &NewUser { keeps_logins, old_password, ..plain }, rev, 1_000);
        User::from_doc(doc, rev)
    }

    #[test]
    fn a_discard_ends_only_the_logins_of_the_old_password() {
        let both = change(&first(), "salt$b", RETAIN, false);
        assert_eq!((both.login_rev("salt"), both.rev), (Some(1), 2));

        let discarded = change(&both, "salt$b", OldPassword::Discard, false);
        assert_eq!((discarded.login_rev("salt"), discarded.login_rev(both.password_id())), (None, Some(2)));
        assert!(!discarded.accepts_rev(1) && discarded.retained.is_none());
    }

    #[test]
    fn kept_logins_outlast_their_password_until_a_plain_change() {
        let adopted = change(&first(), "salt$b", RETAIN, true);
        assert_eq!(change(&adopted, "salt$b", OldPassword::Discard, false).login_rev("salt"), Some(1));

        let both = change(&first(), "salt$b", RETAIN, false);
        let third = change(&both, "other$c", OldPassword::Replace, true);
        assert!(third.retained.is_none() && third.accepts_rev(1) && third.accepts_rev(2));

        let fourth = change(&third, "more$d", OldPassword::Replace, false);
        assert_eq!((fourth.login_rev("salt"), fourth.login_rev(third.password_id())), (None, None));
        assert!((1..4).all(|rev| !fourth.accepts_rev(rev)));
    }

    #[test]
    fn keeping_connections_revives_no_login_of_an_expired_password() {
        let mut both = change(&first(), "salt$b", RETAIN, false);
        both.retained.as_mut().unwrap().expires_ms = Some(1_000);

        let third = change(&both, "other$c", OldPassword::Replace, true);
        assert_eq!((third.login_rev("salt"), third.login_rev(both.password_id())), (None, Some(2)));
    }

    #[test]
    fn a_retry_and_a_return_to_the_old_password_end_nothing() {
        let both = change(&first(), "salt$b", RETAIN, false);
        let retried = change(&both, "salt$b", OldPassword::Retain { for_ms: Some(5) }, false);
        assert_eq!(retried.retained_hash(), Some("salt$a"));
        assert_eq!(retried.retained.as_ref().unwrap().expires_ms, Some(1_005));

        let back = change(&retried, "salt$a", RETAIN, false);
        assert_eq!((back.password_id(), back.rev, back.retained_hash()), ("salt", 1, Some("salt$b")));
        assert_eq!(back.login_rev(both.password_id()), Some(2));
    }

    #[test]
    fn a_revision_that_both_passwords_share_ends_with_the_old_one() {
        let both = change(&first(), "salt$b", RETAIN, false);
        let revoked = change(&both, "salt$b", OldPassword::Replace, false);
        assert_eq!((revoked.login_rev("salt"), revoked.rev), (Some(3), 3));
        assert!(!revoked.accepts_rev(1) && !revoked.accepts_rev(2));

        assert!(!change(&revoked, "salt$b", OldPassword::Discard, false).accepts_rev(3));
        assert!(!change(&revoked, "salt$c", RETAIN, false).accepts_rev(3));
    }
}
