//! Users, as administrators keep them.

use std::sync::Arc;

use serde::Deserialize;
use serde_json::{Value, json};

use super::answer::Answer;
use super::request::Request;
use super::{Access, App, Route, route};
use crate::auth::{Role, UserChange};
use crate::error::{Error, Result};

pub(super) const ROUTES: &[Route] = &[
    route!(GET "/api/users", Access::Role(Role::Admin), Read, [], "the users, never their passwords", list),
    route!(POST "/api/users", Access::Role(Role::Admin), Write, [], "makes a user: {\"username\",\"password\",\"role\"?,\"allowed_dbs\"?}", create),
    route!(PUT "/api/users", Access::Role(Role::Admin), Write, ["id"], "changes a user: {\"role\"?,\"allowed_dbs\"?,\"password\"?}", change),
    route!(DELETE "/api/users", Access::Role(Role::Admin), Write, ["id"], "removes a user; tokens and streams end", delete),
    route!(GET "/api/whoami", Access::Role(Role::Reader), Plain, [], "who asks, and what for", whoami),
];

async fn list(app: &Arc<App>, request: Request) -> Result<Answer> {
    let index = request.ready_to_read(app).await?;
    let users = app.cluster.state()?.users();
    let shown = users.iter().map(|(name, user)| {
        json!({ "_id": name, "username": name, "role": user.role.as_str(), "allowed_dbs": user.databases })
    });
    Ok(Answer::json(&shown.collect::<Vec<_>>())?.index(index))
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Body {
    #[serde(alias = "_id")]
    username: Option<String>,
    password: Option<String>,
    role: Option<String>,
    allowed_dbs: Option<Vec<String>>,
}

impl Body {
    fn change(self) -> UserChange {
        UserChange { role: self.role, databases: self.allowed_dbs, password: self.password }
    }
}

async fn create(app: &Arc<App>, request: Request) -> Result<Answer> {
    let mut body: Body = request.json()?;
    let name = body.username.take().ok_or_else(|| Error::bad_request("username is missing from the body"))?;
    if !request.is_done(app).await? {
        app.auth.create_user((&request.call, request.key()?), &name, body.change()).await?;
    }
    Answer::json(&json!({ "status": "User created" }))
}

async fn change(app: &Arc<App>, request: Request) -> Result<Answer> {
    let (id, body): (_, Body) = (request.query.required("id")?, request.json()?);
    if body.username.as_deref().is_some_and(|name| name != id) {
        return Err(Error::bad_request("username: a user's name never changes: make another user"));
    }
    if id == request.principal.name && body.password.is_some() && !app.auth.is_protected_mode() {
        return Err(Error::bad_request(
            "password: your own needs the old one: POST /api/change-password with oldPassword and newPassword",
        ));
    }
    if !request.is_done(app).await? {
        app.auth.change_user((&request.call, request.key()?), id, body.change()).await?;
    }
    Answer::json(&json!({ "status": "User updated" }))
}

async fn delete(app: &Arc<App>, request: Request) -> Result<Answer> {
    let id = request.query.required("id")?;
    if !request.is_done(app).await? {
        app.auth.delete_user((&request.call, request.key()?), id).await?;
    }
    Answer::json(&json!({ "status": "User deleted" }))
}

async fn whoami(app: &Arc<App>, request: Request) -> Result<Answer> {
    let principal = &request.principal;
    let databases: Value = principal.databases.as_ref().map_or_else(|| json!(["*"]), |databases| json!(databases));
    let mode = if app.auth.is_protected_mode() { "protected" } else { "password" };
    Answer::json(&json!({
        "username": principal.name, "role": principal.role.as_str(), "allowed_dbs": databases, "mode": mode,
    }))
}
