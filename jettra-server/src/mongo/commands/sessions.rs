//! Starts, lists and ends logical sessions.

use std::collections::HashSet;

use bson::RawBsonRef;
use bytes::Bytes;
use sha2::{Digest as _, Sha256};

use super::report_rows::run_later_stages;
use crate::document::extended::Typed;
use crate::document::json::push_string;
use crate::document::value::compose::ObjectWriter;
use crate::error::Result;
use crate::mongo::failure::{Cause, fail};
use crate::mongo::fields::{Fields, missing};
use crate::mongo::recent_sessions::SESSION_MINUTES;
use crate::mongo::request::{Reply, Request};
use crate::mongo::sessions::session_id;
use crate::service::Context;
use crate::service::activity::reports;
use crate::service::sessions::{SessionSet, SessionUse};

/// Drivers end at most this many sessions with one command. It also limits a list of users.
const MAX_ENDED_SESSIONS: usize = 10_000;

/// A session needs no state until it is used.
pub async fn start(_: &Request<'_>) -> Result<Reply> {
    let mut reply = Reply::of(&serde_json::json!({ "timeoutMinutes": SESSION_MINUTES }))?;
    reply.body.document("id");
    reply.body.scalar("id", Typed::Binary { subtype: 4, bytes: uuid::Uuid::new_v4().as_bytes().to_vec().into() });
    reply.body.end();
    Ok(reply)
}

/// A client that has not logged in has no sessions.
pub async fn end(request: &Request<'_>) -> Result<Reply> {
    if let Ok(principal) = request.client.principal(request.service).await {
        let mut context = Context { principal, ..request.context.clone() };
        context.call.by = context.principal.by();
        let name = request.fields.first().map_or("", |(name, _)| name);
        let lsids = request.fields.array(name, MAX_ENDED_SESSIONS)?.into_iter().flatten();
        let mut sessions = HashSet::new();
        for lsid in lsids.filter_map(RawBsonRef::as_document) {
            request.server.sessions.remove(&context.principal.name, lsid);
            sessions.insert(session_id(lsid));
        }

        request.server.close_cursors(&SessionSet::of_user(&context.principal.name, Some(sessions.clone())));
        for session in sessions {
            request.server.transactions.end(request.service, &context, session).await;
        }
    }
    Ok(Reply::empty())
}

/// An empty list stands for all sessions of the user.
pub async fn kill(request: &Request<'_>) -> Result<Reply> {
    let name = request.fields.first().map_or("", |(name, _)| name);
    let mut ids = HashSet::new();
    let list = request.fields.array(name, MAX_ENDED_SESSIONS)?.ok_or_else(|| missing("killSessions"))?;
    for lsid in list.iter().filter(|lsid| lsid.as_null().is_none()) {
        let Some(lsid) = lsid.as_document().filter(|lsid| lsid.get_binary("id").is_ok()) else {
            return Err(fail(Cause::TYPE_MISMATCH, "killSessions takes documents of the form {id: UUID(…)}"));
        };
        Fields::of(lsid)?.check_known("killSessions", |name| name == "id")?;
        ids.insert(session_id(lsid));
    }

    let ids = (!list.is_empty()).then_some(ids);
    kill_everywhere(request, SessionSet::of_user(&request.context.principal.name, ids)).await
}

/// An empty list stands for all users.
pub async fn kill_all(request: &Request<'_>) -> Result<Reply> {
    let name = request.fields.first().map_or("", |(name, _)| name);
    request.fields.get(name).ok_or_else(|| missing("killAllSessions"))?;
    kill_everywhere(request, SessionSet { users: user_names(request.fields, name)?, ids: None }).await
}

async fn kill_everywhere(request: &Request<'_>, sessions: SessionSet) -> Result<Reply> {
    let missing_nodes = reports::kill_sessions(request.service, &request.context, sessions).await?;
    if missing_nodes.is_empty() {
        return Ok(Reply::empty());
    }
    Reply::of(&serde_json::json!({ "missingNodes": missing_nodes }))
}

/// The names in a list of `{user, db}`; `None` if it is absent or empty. A name is unique across databases.
fn user_names(fields: &Fields<'_>, name: &str) -> Result<Option<HashSet<String>>> {
    let Some(list) = fields.array(name, MAX_ENDED_SESSIONS)?.filter(|list| !list.is_empty()) else { return Ok(None) };

    let mut names = HashSet::new();
    for user in list.into_iter().filter(|user| user.as_null().is_none()) {
        let invalid = || fail(Cause::TYPE_MISMATCH, format!("{name} takes documents of the form {{user, db}}"));
        let user = Fields::of(user.as_document().ok_or_else(invalid)?)?;
        user.check_known(name, |field| matches!(field, "user" | "db"))?;
        user.text("db")?.ok_or_else(invalid)?;
        names.insert(user.text("user")?.ok_or_else(invalid)?.to_owned());
    }
    Ok(Some(names))
}

/// A pipeline that begins with `stage`, which is `$listLocalSessions` or `$listSessions`.
pub async fn list(request: &Request<'_>, stage: &str, options: &Fields<'_>, stages: &[u8]) -> Result<Reply> {
    let is_local = stage == "$listLocalSessions";
    let collection = if is_local { "$cmd.aggregate".to_owned() } else { request.namespace()?.1.to_string() };
    let namespace = format!("{}.{collection}", request.database()?);
    if !is_local && namespace != "config.system.sessions" {
        return Err(fail(Cause::INVALID_NAMESPACE, "$listSessions must run on config.system.sessions"));
    }

    options.check_known(stage, |name| matches!(name, "users" | "allUsers"))?;
    let principal = &request.context.principal;
    let own = HashSet::from([principal.name.clone()]);
    let named = user_names(options, "users")?.filter(|names| !names.is_empty());
    let users = match (named, options.is_set("allUsers")?) {
        (Some(_), true) => return Err(fail(Cause::INVALID_OPTIONS, "give users or allUsers, not both")),
        (None, true) => None,
        (named, false) => Some(named.unwrap_or(own)),
    };

    let sessions = reports::sessions(request.service, &request.context, users, is_local).await?;
    let rows: Vec<_> = sessions.iter().map(|session| describe(session, is_local)).collect();
    run_later_stages(request, &namespace, &rows, stages).await
}

fn describe(session: &SessionUse, is_local: bool) -> Bytes {
    let user = format!("{}@admin", session.user);
    let mut out = Vec::new();
    let mut row = ObjectWriter::new(&mut out);

    let mut id = ObjectWriter::new(row.key("_id"));
    Typed::Binary { subtype: 4, bytes: session.id.to_vec().into() }.write(id.key("id"));
    Typed::Binary { subtype: 0, bytes: Sha256::digest(&user).to_vec().into() }.write(id.key("uid"));
    id.end();

    Typed::Date(session.used_ms as i64).write(row.key("lastUse"));
    if is_local {
        push_string(row.key("user"), &user);
    } else {
        row.key("user").extend(serde_json::json!({ "name": user }).to_string().bytes());
    }
    row.end();
    out.into()
}
