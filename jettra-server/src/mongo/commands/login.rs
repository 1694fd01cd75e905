//! Authentication. Users belong to the cluster, so the database of these commands does not matter.

use serde_json::json;

use crate::document::extended::Typed;
use crate::error::{Error, Result};
use crate::mongo::audit;
use crate::mongo::client::Login;
use crate::mongo::failure::{Cause, fail, recast};
use crate::mongo::fields::missing;
use crate::mongo::request::{Reply, Request};

pub const MECHANISM: &str = "SCRAM-SHA-256";

fn payload<'a>(request: &Request<'a>) -> Result<&'a [u8]> {
    request
        .fields
        .get("payload")
        .and_then(|payload| payload.as_binary())
        .map(|binary| binary.bytes)
        .ok_or_else(|| missing("payload"))
}

fn step(is_done: bool, payload: &str) -> Result<Reply> {
    let mut reply = Reply::of(&json!({ "conversationId": 1, "done": is_done }))?;
    reply.body.scalar("payload", Typed::Binary { subtype: 0, bytes: payload.as_bytes().into() });
    Ok(reply)
}

fn failed(error: Error) -> Error {
    match Cause::of(&error) {
        Cause::UNAUTHORIZED => {
            let hint = "a user who is older than the MongoDB listener must first log in once over HTTP";
            fail(Cause::AUTHENTICATION_FAILED, format!("Authentication failed: {} ({hint})", error.message()))
        }
        Cause::BUSY => recast(&error, Cause::AUTHENTICATION_FAILED),
        _ => error,
    }
}

pub async fn start(request: &Request<'_>) -> Result<Reply> {
    if request.fields.text("mechanism")? != Some(MECHANISM) {
        return Err(fail(Cause::MECHANISM_UNAVAILABLE, format!("the only authentication mechanism is {MECHANISM}")));
    }
    let exchange = request.service.auth.scram_start(payload(request)?).await.map_err(failed)?;
    let reply = step(false, &exchange.challenge.message);
    *request.client.login.lock() = Login::Challenged(Box::new(exchange));
    reply
}

/// Checks the proof. Older clients follow it with an empty message.
pub async fn proceed(request: &Request<'_>) -> Result<Reply> {
    let (message, mut login) = (payload(request)?, request.client.login.lock());
    if matches!(*login, Login::Done(_)) && message.is_empty() {
        return step(true, "");
    }
    let Login::Challenged(exchange) = std::mem::take(&mut *login) else {
        return Err(fail(Cause::AUTHENTICATION_FAILED, "saslContinue must follow saslStart"));
    };

    let user = exchange.challenge.user().to_owned();
    let finished = request.service.auth.scram_finish(*exchange, message, &request.client.origin);
    let actor = audit::actor(request.client, &user);
    request.service.cluster.record_access(match &finished {
        Ok(_) => actor.login(),
        Err(error) => actor.failed_login(error),
    });

    let (done, signature) = finished.map_err(failed)?;
    *login = Login::Done(done);
    step(true, &signature)
}

pub async fn logout(request: &Request<'_>) -> Result<Reply> {
    *request.client.login.lock() = Login::None;
    Ok(Reply::empty())
}

pub async fn status(request: &Request<'_>) -> Result<Reply> {
    let principal = request.client.principal(request.service).await.ok();
    let users: Vec<_> = principal.iter().map(|user| json!({ "user": user.name, "db": "admin" })).collect();
    let roles = match &principal {
        Some(user) if user.roles.is_admin() && user.roles.is_uniform() => {
            vec![json!({ "role": "admin", "db": "admin" })]
        }
        Some(user) => super::roles::describe(&user.roles),
        None => Vec::new(),
    };
    let mut reply = json!({ "authInfo": { "authenticatedUsers": users, "authenticatedUserRoles": roles } });

    // `jettra-shell migrate` must not take two nodes of one cluster for a source and a target.
    let cluster = request.service.cluster.state().ok().and_then(|state| state.cluster_id());
    if let Some(id) = cluster.filter(|_| principal.is_some()) {
        reply["jettradbCluster"] = id.into();
    }
    Reply::of(&reply)
}
