//! Users and their tokens.

use std::collections::BTreeMap;
use std::sync::Arc;

use super::{json, passwords};
use crate::document::DocumentId;
use crate::document::names::quote_truncated;
use crate::error::{Cause, Error};
use crate::replay;
use crate::state::command::{AuthContext, NewUser};
use crate::state::model::{
    ApplyError, BackupUser, CommandResult, Envelope, Halt, Issued, OldPassword, Permission, Roles, TokenDoc, User,
    UserDoc, system,
};
use crate::state::stage::{Queue, Stage};

/// Checks that the user and the token are unchanged since the request was authenticated. The error has the cause
/// `UserChanged`.
pub(in crate::state) fn check_caller(
    users: &BTreeMap<String, User>,
    by: &AuthContext,
    token: impl Fn(&str) -> Result<Option<Envelope>, Halt>,
) -> Result<Result<(), Error>, Halt> {
    let is_same = match users.get(by.user.as_str()) {
        Some(user) => user.accepts_rev(by.rev),
        // Revision 0 stands for protected mode, which ends as soon as any administrator exists.
        None => by.rev == 0 && users.values().all(|user| !user.roles.is_admin()),
    };
    let changed = |what: String| Ok(Err(Error::unauthorized(what).because(Cause::UserChanged, true)));
    if !is_same {
        return changed(format!("the user {} was changed meanwhile; log in again", quote_truncated(&by.user)));
    }
    if let Some(id) = &by.token
        && let Some(envelope) = token(id)?
        && token_doc(&envelope).is_some_and(|doc| doc.ended)
    {
        return changed("the token has ended; log in again".to_owned());
    }
    Ok(Ok(()))
}

/// The value of [`Stage::caller`].
pub(super) fn restricted_roles(stage: &Stage<'_>, by: Option<&AuthContext>) -> Option<Arc<Roles>> {
    let user = stage.core.users.get(by?.user.as_str())?;
    let is_restricted = stage.core.has(replay::USERS) && !user.roles.is_admin();
    is_restricted.then(|| Arc::clone(&user.roles))
}

/// Whether the caller has a permission that only the state shows to be necessary.
pub(super) fn is_allowed(stage: &Stage<'_>, permission: Permission, db: &str) -> bool {
    stage.caller.as_ref().is_none_or(|roles| roles.allows(permission, db))
}

fn token_doc(envelope: &Envelope) -> Option<TokenDoc> {
    envelope.body().and_then(|body| serde_json::from_slice(body).ok())
}

pub(super) fn set_user(
    stage: &mut Stage<'_>,
    user: &NewUser,
    only_if_no_admin: bool,
    expected: Option<u64>,
) -> Result<CommandResult, ApplyError> {
    DocumentId::parse(&user.name)?;
    if let Some(expected) = expected {
        match stage.core.users.get(&user.name).map_or(0, |known| known.changed) {
            now if now == expected => {}
            0 => return Err(Error::not_found(format!("there is no user {}", quote_truncated(&user.name))).into()),
            _ if expected == 0 => return Err(Error::conflict("User already exists").into()),
            now if stage.core.has(replay::DATABASE_ROLES) => {
                let error = Error::conflict("the user was changed concurrently: try again");
                return Err(error.because(Cause::RevisionMismatch, now).into());
            }
            _ => return Err(Error::conflict("the user was changed by others meanwhile: look again").into()),
        }
        if !user.roles.is_admin() {
            keep_one_admin(stage, &user.name)?;
        }
    }
    if only_if_no_admin && stage.core.users.values().any(|user| user.roles.is_admin()) {
        return Err(Error::conflict("an administrator exists already; log in as that one").into());
    }
    let before = stage.core.users.get(&user.name).cloned();

    // Granting roles that the user has already confirms that they are still intended.
    if let Some(known) = Arc::make_mut(&mut stage.core.users).get_mut(&user.name)
        && user.keeps_logins
        && user.old_password == OldPassword::Replace
        && known.roles == user.roles
        && known.password_hash == user.password_hash
    {
        known.outlasted.clear();
    }
    let stored = store_user(stage, user, None)?;
    if let Some(before) = &before {
        passwords::move_verifiers(stage, &user.name, before)?;
    }
    Ok(stored)
}

/// Writes the document of a user whose record in [`Stage::core`] has been annotated. This does not count as a change of the
/// user, which would make their streams skip events.
pub(super) fn store_unchanged(stage: &mut Stage<'_>, name: &str) -> Result<CommandResult, ApplyError> {
    let Some(known) = stage.core.users.get(name) else { return Ok(CommandResult::Done { changed: false }) };
    let changed = known.changed;
    let user = NewUser::new(name.to_owned(), Arc::clone(&known.roles), known.password_hash.clone());
    store_user(stage, &NewUser { keeps_logins: true, ..user }, Some(changed))
}

/// Writes a user's document, with the past that [`Stage::core`] has of that user. See [`UserDoc::changed_rev`].
fn store_user(stage: &mut Stage<'_>, user: &NewUser, changed_rev: Option<u64>) -> Result<CommandResult, ApplyError> {
    let mut doc = UserDoc { changed_rev, ..UserDoc::new(&user.name, &user.roles, &user.password_hash) };
    if let Some(known) = stage.core.users.get(&user.name) {
        doc.created = known.created;
        doc.revoked.clone_from(&known.revoked);
        doc.outlasted =
            user.roles.bound_names().filter(|db| known.outlasted.contains(*db)).map(str::to_owned).collect();
        passwords::carry_over(&mut doc, known, user, stage.rev, stage.present_ms());
    } else if stage.core.has(replay::REQUESTS) {
        doc.created = Some(stage.rev);
    }

    stage.save(system::USERS, &user.name, json(&doc)?)?;
    Arc::make_mut(&mut stage.core.users).insert(user.name.clone(), User::from_doc(doc, stage.rev));
    Ok(CommandResult::Done { changed: true })
}

/// Deletes all verifiers if the settings no longer allow them.
pub(super) fn drop_unwanted_verifiers(stage: &mut Stage<'_>) -> Result<(), Halt> {
    if stage.core.settings.scram_verifiers == 0 && stage.stats(system::VERIFIERS).count > 0 {
        for name in Arc::clone(&stage.core.users).keys() {
            stage.remove(system::VERIFIERS, name)?;
        }
    }
    Ok(())
}

/// Creates or replaces the users that a backup contains.
pub(in crate::state) fn take_users(stage: &mut Stage<'_>, users: Vec<BackupUser>) -> Result<(), Halt> {
    for saved in users {
        match take_user(stage, saved) {
            Ok(()) => {}
            Err(ApplyError::Answer(error)) => return Err(Halt::Misuse { what: error.to_string() }),
            Err(ApplyError::Halt(halt)) => return Err(halt),
        }
    }
    Ok(())
}

fn take_user(stage: &mut Stage<'_>, saved: BackupUser) -> Result<(), ApplyError> {
    let BackupUser { user: UserDoc { name, role, password_hash, databases, roles, outlasted, .. }, scram } = saved;
    let user = NewUser::new(name, Roles::from_parts(role, databases, roles), password_hash);
    set_user(stage, &user, false, None)?;

    // Nothing else shows that a role is older than the database that now has its name.
    if !outlasted.is_empty()
        && stage.core.has(replay::ROLES_AFTER_DROPS)
        && let Some(known) = Arc::make_mut(&mut stage.core.users).get_mut(&user.name)
    {
        known.outlasted = outlasted;
        store_user(stage, &user, None)?;
    }

    if let Some(verifier) = &scram {
        passwords::set_verifier(stage, &user.name, &user.password_hash, verifier)?;
    }
    Ok(())
}

/// Fails if `name` is the last administrator.
fn keep_one_admin(stage: &Stage<'_>, name: &str) -> Result<(), ApplyError> {
    let mut admins = stage.core.users.iter().filter(|(_, user)| user.roles.is_admin());
    match (admins.next(), admins.next()) {
        (Some((only, _)), None) if only == name => {
            let message = format!("{} is the last administrator: make another one first", quote_truncated(name));
            Err(Error::conflict(message).into())
        }
        _ => Ok(()),
    }
}

pub(super) fn delete_user(stage: &mut Stage<'_>, name: &str) -> Result<CommandResult, ApplyError> {
    // The user may have received more roles since the node checked this.
    if let Some((caller, user)) = stage.caller.as_ref().zip(stage.core.users.get(name))
        && !caller.may_manage(&user.roles)
    {
        return Err(
            Error::forbidden(format!("only an administrator can delete the user {}", quote_truncated(name))).into()
        );
    }
    keep_one_admin(stage, name)?;

    let changed = stage.remove(system::USERS, name)?;
    stage.remove(system::VERIFIERS, name)?;
    Arc::make_mut(&mut stage.core.users).remove(name);
    Ok(CommandResult::Done { changed })
}

/// The dropped databases that are recorded for each user.
const MAX_REVOKED: usize = 256;

/// Revokes the access to a dropped database, and records that so that an undo can name the users.
pub(super) fn revoke_database(stage: &mut Stage<'_>, name: &str, id: u64) -> Result<(), ApplyError> {
    let revokes_all = stage.core.settings.drop_revokes_roles != 0;
    if stage.core.has(replay::REVOKED_ACCESS) {
        let users = Arc::make_mut(&mut stage.core.users).values_mut();
        for user in users.filter(|user| user.roles.after_drop(name, revokes_all).is_some()) {
            if user.revoked.len() >= MAX_REVOKED {
                user.revoked.remove(0);
            }
            user.revoked.push(id);
        }
    }

    // This stores exactly the users that were changed above.
    change_roles(stage, |roles| roles.after_drop(name, revokes_all))?;
    if stage.core.has(replay::ROLES_AFTER_DROPS) {
        record_remaining_roles(stage, name)?;
    }
    Ok(())
}

/// Marks the users who keep a role on a dropped database, so that they are still known once its name is used again.
fn record_remaining_roles(stage: &mut Stage<'_>, db: &str) -> Result<(), ApplyError> {
    let mut marked = Vec::new();
    for (name, user) in Arc::make_mut(&mut stage.core.users) {
        if user.roles.bound_names().any(|own| own == db) && user.outlasted.insert(db.to_owned()) {
            marked.push(name.clone());
        }
    }
    marked.iter().try_for_each(|name| store_unchanged(stage, name).map(drop))
}

/// Stores the users for whom `change` returns new roles.
pub(super) fn change_roles(stage: &mut Stage<'_>, change: impl Fn(&Roles) -> Option<Roles>) -> Result<(), ApplyError> {
    if !stage.core.has(replay::USERS) {
        return Ok(());
    }

    for (name, user) in Arc::clone(&stage.core.users).iter() {
        if let Some(roles) = change(&user.roles) {
            set_user(stage, &NewUser::new(name.clone(), roles, user.password_hash.clone()), false, None)?;
        }
    }
    Ok(())
}

/// Gives every user a new revision, which invalidates streams and requests that were authenticated earlier.
pub(super) fn rewrite_all(stage: &mut Stage<'_>) -> Result<(), ApplyError> {
    for (name, User { roles, password_hash, .. }) in BTreeMap::clone(&stage.core.users) {
        set_user(stage, &NewUser::new(name, roles, password_hash), false, None)?;
    }
    Ok(())
}

/// Logins leave a tenth of the records free, so that tokens can always be renewed and revoked.
const RESERVE_DIVISOR: u64 = 10;

/// Records a login, unless there are too many. That is not an error, because an error would also discard the eviction
/// of expired records, and space would never be freed.
pub(super) fn issue_token(
    stage: &mut Stage<'_>,
    id: &str,
    user: &str,
    issued: Issued,
    expires_ms: u64,
) -> Result<CommandResult, ApplyError> {
    let known = stage.live(system::TOKENS, id)?.as_ref().and_then(token_doc);
    if known.as_ref().is_some_and(|doc| doc.ended || doc.issued.is_some()) {
        return Ok(CommandResult::Done { changed: false });
    }
    // Records younger than the lifetime of a token cannot have expired. Their age is unknown while cluster time stands still.
    let is_age_known = stage.present_ms() == stage.now_ms();
    let queue = token_queue(stage, if is_age_known { expires_ms.saturating_sub(issued.at_ms) } else { 0 });
    stage.sweep(&queue, has_token_expired)?;
    if known.is_none() && stage.stats(system::TOKENS).count >= queue.max_count - queue.max_count / RESERVE_DIVISOR {
        return Ok(CommandResult::Done { changed: false });
    }
    let expires = known.map_or(expires_ms, |doc| doc.expires.max(expires_ms));
    let doc = TokenDoc { id: id.to_owned(), user: user.to_owned(), expires, ended: false, issued: Some(issued) };
    store_token(stage, doc, &queue)
}

pub(super) fn renew_token(
    stage: &mut Stage<'_>,
    id: &str,
    user: &str,
    expires_ms: u64,
) -> Result<CommandResult, ApplyError> {
    let known = stage.live(system::TOKENS, id)?.as_ref().and_then(token_doc);
    if known.as_ref().is_some_and(|doc| doc.ended) {
        return Err(Error::conflict("the token has ended; log in again").into());
    }
    let issued = known.and_then(|doc| doc.issued);
    let doc = TokenDoc { id: id.to_owned(), user: user.to_owned(), expires: expires_ms, ended: false, issued };
    store_token(stage, doc, &token_queue(stage, 0))
}

pub(super) fn end_token(
    stage: &mut Stage<'_>,
    id: &str,
    user: &str,
    until_ms: u64,
) -> Result<CommandResult, ApplyError> {
    let doc = TokenDoc { id: id.to_owned(), user: user.to_owned(), expires: until_ms, ended: true, issued: None };
    store_token(stage, doc, &token_queue(stage, 0))
}

/// The eviction queue of tokens. See [`Queue::at_least_ms`].
fn token_queue(stage: &Stage<'_>, at_least_ms: u64) -> Queue {
    Queue {
        records: system::TOKENS,
        order: system::TOKEN_ORDER,
        at_least_ms,
        max_count: stage.core.settings.max_sessions,
        max_bytes: u64::MAX,
    }
}

fn has_token_expired(token: &Envelope, now_ms: u64) -> bool {
    token_doc(token).is_none_or(|doc| doc.expires <= now_ms)
}

fn store_token(stage: &mut Stage<'_>, doc: TokenDoc, queue: &Queue) -> Result<CommandResult, ApplyError> {
    DocumentId::parse(&doc.id)?;
    if !stage.core.users.contains_key(&doc.user) {
        return Err(Error::not_found(format!("there is no user {}", quote_truncated(&doc.user))).into());
    }
    let is_new = stage.live(system::TOKENS, &doc.id)?.is_none();
    stage.save(system::TOKENS, &doc.id, json(&doc)?)?;
    if is_new {
        stage.enqueue(queue, &doc.id)?;
    }
    stage.sweep(queue, has_token_expired)?;
    Ok(CommandResult::Done { changed: true })
}
