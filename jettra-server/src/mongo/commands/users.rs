//! The commands for users. A user belongs to the cluster, so a name means the same in every database.

use bson::RawBsonRef;
use jettra_client::wire::Effect;
use serde_json::{Value, json};

use super::login::MECHANISM;
use super::roles;
use crate::auth::{ALL_DATABASES, BuiltInRole, OldPasswordOptions, RoleChange, RoleGrant, UserChange, parse_grant};
use crate::document::parsing::context::cut;
use crate::document::{DatabaseName, ValueModel};
use crate::error::Result;
use crate::mongo::failure::{Cause, fail, unsupported};
use crate::mongo::fields::{self, missing};
use crate::mongo::request::{Reply, Request, long};
use crate::service::access::{MANAGE_USERS, WRITE};
use crate::service::admin::users::{self, UserSummary};
use crate::service::stored_results;

/// The elements of a list of users, roles or mechanisms.
const MAX_NAMES: usize = 1_000;

/// The name in the command's first field, and whether there is such a user.
async fn lookup<'a>(request: &Request<'a>) -> Result<(&'a str, bool)> {
    request.context.principal.require(MANAGE_USERS)?;
    let name = request.fields.first().and_then(|(_, name)| name.as_str());
    let name = name.ok_or_else(|| fail(Cause::TYPE_MISMATCH, "the name of the user must be a string"))?;
    Ok((name, users::exists(request.service, &request.context, name).await?))
}

async fn existing<'a>(request: &Request<'a>) -> Result<&'a str> {
    let (name, exists) = lookup(request).await?;
    let db = request.database()?;
    if exists { Ok(name) } else { Err(fail(Cause::USER_NOT_FOUND, format!("User '{}@{db}' not found", cut(name)))) }
}

/// The roles and the password of `createUser` or `updateUser`.
fn parse_change(request: &Request<'_>) -> Result<UserChange> {
    let fields = request.fields;
    if fields.flag("digestPassword")? == Some(false) {
        return Err(unsupported("a password that the client has digested"));
    }
    if fields.array("mechanisms", MAX_NAMES)?.is_some_and(|names| !names.contains(&RawBsonRef::String(MECHANISM))) {
        return Err(unsupported(format_args!("a user without the mechanism {MECHANISM}")));
    }

    let roles = if fields.get("roles").is_some() { Some(roles::listed(fields)?) } else { None };
    Ok(UserChange {
        roles: RoleChange { roles, ..RoleChange::default() },
        password: fields.text("pwd")?.map(str::to_owned),
        keeps_connections: fields.is_set("keepConnections")?,
        old_password: OldPasswordOptions {
            retain: fields.flag("retainOldPassword")?,
            retain_for_ms: fields.count("retainForMs")?.map(|ms| ms as u64),
            discard: fields.flag("discardOldPassword")?,
        },
    })
}

/// Creates the databases that the user will write to, so that they have the `bson` model on both ports.
async fn create_databases(request: &Request<'_>, change: &RoleChange) -> Result<()> {
    let grants = change.roles.iter().flatten().chain(&change.grant);
    let writable: Vec<&RoleGrant> = grants.filter(|grant| grant.role.has(WRITE)).collect();
    if writable.iter().any(|grant| grant.db == ALL_DATABASES) {
        return Ok(());
    }

    for grant in writable {
        request.ensure_database(&DatabaseName::parse(&grant.db)?).await?;
    }
    Ok(())
}

pub async fn create(request: &Request<'_>) -> Result<Reply> {
    let (name, exists) = lookup(request).await?;
    if exists {
        return Err(fail(Cause::USER_EXISTS, format!("User \"{name}@{}\" already exists", request.database()?)));
    }
    request.fields.get("roles").ok_or_else(|| missing("roles"))?;

    let change = parse_change(request)?;
    change.check_new(name)?;
    create_databases(request, &change.roles).await?;
    users::create(request.service, &request.context, name, change)
        .await
        .map(|effect| Reply::empty().with_effect(request, &effect))
}

async fn apply(request: &Request<'_>, name: &str, change: UserChange) -> Result<Reply> {
    create_databases(request, &change.roles).await?;
    users::update(request.service, &request.context, name, change)
        .await
        .map(|effect| Reply::empty().with_effect(request, &effect))
}

pub async fn update(request: &Request<'_>) -> Result<Reply> {
    apply(request, existing(request).await?, parse_change(request)?).await
}

pub async fn grant(request: &Request<'_>) -> Result<Reply> {
    let name = existing(request).await?;
    let roles = RoleChange { grant: roles::listed(request.fields)?, ..RoleChange::default() };
    apply(request, name, UserChange { roles, ..UserChange::default() }).await
}

pub async fn revoke(request: &Request<'_>) -> Result<Reply> {
    let name = existing(request).await?;
    let roles = RoleChange { revoke: roles::listed(request.fields)?, ..RoleChange::default() };
    apply(request, name, UserChange { roles, ..UserChange::default() }).await
}

pub async fn drop(request: &Request<'_>) -> Result<Reply> {
    users::delete(request.service, &request.context, existing(request).await?)
        .await
        .map(|effect| Reply::empty().with_effect(request, &effect))
}

pub async fn drop_all(request: &Request<'_>) -> Result<Reply> {
    let db = request.database()?;
    let caller = &request.context.principal;
    caller.check(MANAGE_USERS, db.as_str())?;

    let (mut all, _) = users::list(request.service, &request.context).await?;
    all.retain(|user| {
        let grants = user.roles.list();
        user.name != caller.name && !grants.is_empty() && grants.iter().all(|grant| grant.db == db.as_str())
    });
    let names: Vec<String> = all.into_iter().map(|user| user.name).collect();
    let names = stored_results::first_plan(request.service, &request.context, Ok(names)).await?;

    let mut effect = Effect::unchanged(0, format!("no user belongs only to {db}, so nothing was deleted"));
    for (n, name) in names.iter().enumerate() {
        let context = request.context.step(request.service, &format!("user {n}"));
        effect.include(&users::delete(request.service, &context, name).await?);
    }
    Ok(Reply::of(&json!({ "n": effect.changed }))?.with_effect(request, &effect))
}

/// The users or roles that the command's first field names; `None` for the number that stands for all.
fn selected<'a>(request: &Request<'a>, field: &str, db: &'a str) -> Result<Option<Vec<(&'a str, &'a str)>>> {
    let values = match request.fields.first() {
        Some((name, RawBsonRef::Array(_))) => request.fields.array(name, MAX_NAMES)?.unwrap_or_default(),
        Some((_, value)) if fields::integer(value).is_none() => vec![value],
        _ => return Ok(None),
    };
    values.into_iter().map(|value| roles::qualified(value, field, db)).collect::<Result<_>>().map(Some)
}

/// The users that `usersInfo` selects. Every user may ask for their own account.
async fn selected_users(request: &Request<'_>, db: &str) -> Result<Vec<UserSummary>> {
    let selector = request.fields.first().and_then(|(_, selector)| selector.as_document());
    let wants_all = selector.is_some_and(|selector| selector.get_bool("forAllDBs").unwrap_or(false));
    let names = if wants_all { None } else { selected(request, "user", db)? };
    if matches!(names.as_deref(), Some([(name, _)]) if *name == request.context.principal.name) {
        return Ok(vec![users::own(request.service, &request.context)]);
    }
    let (mut all, _) = users::list(request.service, &request.context).await?;
    all.retain(|user| match &names {
        Some(names) => names.iter().any(|(name, _)| *name == user.name),
        None => {
            wants_all
                || db == "admin"
                || user.roles.databases().iter().any(|own| own == db)
                || user.roles.grants().iter().any(|grant| grant.db == db)
        }
    });
    Ok(all)
}

pub async fn info(request: &Request<'_>) -> Result<Reply> {
    let db = request.database()?;
    let (db, all) = (db.as_str(), selected_users(request, db.as_str()).await?);
    let entry = |user: &UserSummary| {
        let name = &user.name;
        let roles = roles::describe(&user.roles);
        let mut entry =
            json!({ "_id": format!("{db}.{name}"), "user": name, "db": db, "roles": roles, "mechanisms": [MECHANISM] });
        if let Some(retained) = &user.retained_password {
            let date = |ms: Option<u64>| ms.map(|ms| json!({ "$date": long(ms) }));
            entry["retainedPassword"] = json!({
                "since": date(Some(retained.since)),
                "expires": date(retained.expires),
                "lastUsed": date(retained.last_used),
            });
        }
        entry
    };
    let (mut reply, rows) = (Reply::empty(), super::catalog::filtered(request, all.iter().map(entry))?);
    reply.body.json("users", format!("[{}]", rows.join(",")).as_bytes(), ValueModel::Bson)?;
    Ok(reply)
}

pub async fn roles_info(request: &Request<'_>) -> Result<Reply> {
    let db = request.database()?;
    let mut wanted = match selected(request, "role", db.as_str())? {
        Some(names) => names,
        None if request.fields.is_set("showBuiltinRoles")? => {
            BuiltInRole::ALL.map(|role| (role.as_str(), db.as_str())).to_vec()
        }
        None => Vec::new(),
    };
    wanted.retain(|(name, db)| parse_grant(name, Some(db)).is_ok());
    let entry = |(role, db)| json!({ "role": role, "db": db, "isBuiltin": true, "roles": [], "inheritedRoles": [] });
    Reply::of(&json!({ "roles": wanted.into_iter().map(entry).collect::<Value>() }))
}
