//! Administration of users.

use std::sync::Arc;

use serde::Deserialize;
use serde_json::{Value, json};

use crate::auth::UserChange;
use crate::error::{Error, Result};
use crate::http::app::App;
use crate::http::body_fields::BodyKind;
use crate::http::request::Request;
use crate::http::request::required;
use crate::http::response::Response;
use crate::http::route::{Access, Route, route};
use crate::service::access::{ADMINISTER, READ};
use crate::service::users;

pub(super) const ROUTES: &[Route] = &[
    route!(GET "/api/users", Access::Role(ADMINISTER), Read, [], list),
    route!(POST "/api/users", Access::Role(ADMINISTER), Write, [], create, BodyKind::strict::<Body>()),
    route!(PUT "/api/users", Access::Role(ADMINISTER), Write, ["id"], change, BodyKind::strict::<Body>()),
    route!(DELETE "/api/users", Access::Role(ADMINISTER), Write, ["id"], delete),
    route!(GET "/api/whoami", Access::Role(READ), Plain, [], whoami),
];

async fn list(app: &Arc<App>, request: &Request) -> Result<Response> {
    let (users, index) = users::list(&app.service, &request.context).await?;
    let users = users.iter().map(|user| {
        json!({ "_id": user.name, "username": user.name, "role": user.role.as_str(), "allowed_dbs": user.databases })
    });
    Ok(Response::json(&users.collect::<Vec<_>>())?.index(index))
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
        UserChange { role: self.role, databases: self.allowed_dbs, password: self.password, expected_rev: None }
    }
}

async fn create(app: &Arc<App>, request: &Request) -> Result<Response> {
    let mut body: Body = request.json()?;
    let name = required(body.username.take(), "username")?;
    users::create(&app.service, &request.context, &name, body.change()).await?;
    Response::status_only("User created")
}

async fn change(app: &Arc<App>, request: &Request) -> Result<Response> {
    let (id, body): (_, Body) = (request.query.required("id")?, request.json()?);
    if body.username.as_deref().is_some_and(|name| name != id) {
        return Err(Error::bad_request("username: a user cannot be renamed: create another user"));
    }
    users::update(&app.service, &request.context, id, body.change()).await?;
    Response::status_only("User updated")
}

async fn delete(app: &Arc<App>, request: &Request) -> Result<Response> {
    users::delete(&app.service, &request.context, request.query.required("id")?).await?;
    Response::status_only("User deleted")
}

async fn whoami(app: &Arc<App>, request: &Request) -> Result<Response> {
    let principal = &request.context.principal;
    let databases: Value = principal.databases.as_ref().map_or_else(|| json!(["*"]), |databases| json!(databases));
    let mode = if app.service.auth.is_protected_mode() { "protected" } else { "password" };
    Response::json(&json!({
        "username": principal.name, "role": principal.role.as_str(), "allowed_dbs": databases, "mode": mode,
    }))
}
