//! Login, logout, tokens and passwords.

use std::sync::Arc;

use crate::auth::{OldPasswordOptions, PasswordChange};
use crate::error::Result;
use crate::http::app::App;
use crate::http::body_fields::BodyKind;
use crate::http::request::Request;
use crate::http::request_bodies::{ChangePasswordRequest, LoginRequest, LogoutRequest};
use crate::http::response::Response;
use crate::http::route::{Access, Route, route};
use crate::service::access::{ADMINISTER, READ};
use crate::service::admin::users;

pub(super) const ROUTES: &[Route] = &[
    route!(POST "/api/login", Access::Public, Plain, [], login, LOGIN),
    route!(POST "/api/logout", Access::Role(READ), Plain, [], logout, BodyKind::optional::<LogoutRequest>()),
    route!(GET "/api/tokens", Access::Role(ADMINISTER), Read, ["limit?"], logins),
    route!(DELETE "/api/tokens", Access::Role(ADMINISTER), Write, ["id"], end_login),
    route!(POST "/api/change-password", Access::Role(READ), Plain, ["retain_old_password?", "retain_for_ms?", "discard_old_password?"], change_password, BodyKind::strict::<ChangePasswordRequest>()),
];

pub(super) const LOGIN: BodyKind = BodyKind::strict::<LoginRequest>();

pub(super) async fn login(app: &Arc<App>, request: &Request) -> Result<Response> {
    let body: LoginRequest = request.json()?;
    Response::json(&app.service.auth.login(&body.username, &body.password, &request.origin).await?)
}

async fn logout(app: &Arc<App>, request: &Request) -> Result<Response> {
    let body: LogoutRequest = if request.body.is_empty() { LogoutRequest::default() } else { request.json()? };
    let call = (&request.context.call, request.context.key()?);
    let effect = if body.everywhere {
        app.service.auth.logout_everywhere(&request.context.principal, call).await?
    } else {
        app.service.auth.logout(&request.context.principal, call).await?
    };
    Ok(Response::status_only("Logged out")?.effect(&effect))
}

async fn logins(app: &Arc<App>, request: &Request) -> Result<Response> {
    let limit = request.query.parsed::<i64>("limit", "a number")?;
    let limit = limit.and_then(|limit| usize::try_from(limit).ok()).filter(|limit| *limit > 0);
    let (logins, index) = users::logins(&app.service, &request.context, limit).await?;
    Ok(Response::json(&logins)?.index(index))
}

async fn end_login(app: &Arc<App>, request: &Request) -> Result<Response> {
    let effect = match request.query.required("id")? {
        "all" => users::revoke_all_logins(&app.service, &request.context).await?,
        id => users::revoke_login(&app.service, &request.context, id).await?,
    };
    Ok(Response::status_only("Logged out")?.effect(&effect))
}

async fn change_password(app: &Arc<App>, request: &Request) -> Result<Response> {
    let body: ChangePasswordRequest = request.json()?;
    let change = PasswordChange {
        user: body.username.as_deref(),
        old: body.old_password.as_deref(),
        new: body.new_password.as_deref(),
        keeps_connections: body.keep_connections == Some(true),
        old_password: OldPasswordOptions {
            retain: request.query.parsed("retain_old_password", "true or false")?,
            retain_for_ms: request.query.parsed("retain_for_ms", "a number of milliseconds")?,
            discard: request.query.parsed("discard_old_password", "true or false")?,
        },
    };

    let effect = users::change_password(&app.service, &request.context, change, &request.origin).await?;
    Ok(Response::status_only("Password updated")?.effect(&effect))
}
