//! Runs a command that arrived as mongosh text, with the handlers and the access checks of the port.

use std::borrow::Cow;

use bson::{RawBsonRef, RawDocument, RawDocumentBuf};
use futures_util::FutureExt as _;
use jettra_client::wire::Effect;
use serde::{Deserialize, Serialize};

use super::client::{Channel, Client};
use super::commands::{self, Command, Kind};
use super::decode::{self, Target};
use super::dispatch;
use super::encode::Writer;
use super::fields::Fields;
use super::frame::Message;
use super::request::{Reply, Request};
use super::server::Server;
use crate::auth::Origin;
use crate::dialect::DatabaseCommand;
use crate::dialect::command::time_limit;
use crate::document::ValueModel;
use crate::error::{Error, Result};
use crate::service::{Context, statements, stored_results};

/// The field in which a handler passes the effect of a write to [`run_statement`].
const EFFECT: &str = "$effect";

/// The reply to a command in mongosh text.
#[derive(Serialize, Deserialize)]
pub struct StatementReply {
    pub json: String,
    /// The log index of a write.
    pub index: Option<u64>,
    /// It is not part of `json`, which scripts read.
    pub warning: Option<String>,
    /// The effect of a write.
    pub effect: Option<Effect>,
}

impl Reply {
    /// Adds the effect of a write for mongosh text. A driver gets only MongoDB's fields.
    #[must_use]
    pub(super) fn with_effect(mut self, request: &Request<'_>, effect: &Effect) -> Reply {
        if matches!(request.client.channel, Channel::Statement(_)) {
            self.body.string(EFFECT, &effect.to_header());
        }
        self
    }
}

/// Runs a command for the caller in `context`. A transaction must belong to this node.
///
/// # Errors
/// Those of the command; `bad_request` if it needs a driver's connection.
pub async fn run_statement(
    server: &Server,
    context: &Context,
    origin: &Origin,
    command: &DatabaseCommand,
) -> Result<StatementReply> {
    let mut writer = Writer::new();
    writer.members(&command.json, ValueModel::Bson)?;
    writer.string("$db", &command.database);
    let bytes = writer.finish();
    let body = RawDocument::from_bytes(&bytes).map_err(decode::invalid)?;
    let fields = Fields::of(body)?;
    check_supported(server, &fields)?;

    // The command restarts by itself after a change of the value model, so the statement must not run it again.
    context.call.models.make_final();
    let keyless = || Box::new(Context { idempotency_key: Ok(None), ..context.clone() });
    let keyed = || Box::new(context.clone());
    let run = |context: Box<Context>| run_command(server, context, origin, command, (body, &fields)).boxed();

    let known = fields.first().and_then(|(name, _)| commands::find(name));
    match known.map_or(KeyUse::None, KeyUse::of) {
        KeyUse::None => run(keyless()).await,
        KeyUse::ByHandler => run(keyed()).await,
        KeyUse::ForReply => stored_results::once(&server.service, context, run(keyless())).await,
        KeyUse::ForOneEntry { found } => {
            let error = match run(keyed()).await {
                Ok(reply) => return Ok(reply),
                Err(error) => error,
            };
            let Some(rev) = server.service.earlier_rev(context).await? else { return Err(error) };
            let effect = Some(Effect::new(found, 1, Some(rev)));
            Ok(StatementReply { effect, ..render(Reply::empty(), command)? })
        }
    }
}

async fn run_command(
    server: &Server,
    context: Box<Context>,
    origin: &Origin,
    command: &DatabaseCommand,
    (body, fields): (&RawDocument, &Fields<'_>),
) -> Result<StatementReply> {
    let limit = time_limit(fields)?;
    let client = Client::new(0, origin.clone(), Channel::Statement(context));
    let message = Message { body, sequences: Vec::new(), wants_reply: true, allows_stream: false, is_legacy: false };
    let reply = dispatch::run_unframed(server, &client, &message, fields).await;
    render(reply.map_err(|error| statements::name_time_limit(error, limit))?, command)
}

/// How a command uses the idempotency key of its statement. One key covers one log entry.
enum KeyUse {
    /// It changes nothing that is replicated.
    None,
    /// The handler recognizes a retry.
    ByHandler,
    /// The handler proposes one entry, after checks that can fail once that entry is applied. `found` is that of its effect.
    ForOneEntry { found: u64 },
    /// The handler proposes any number of entries, which only create what is missing. The key stores its reply.
    ForReply,
}

impl KeyUse {
    fn of(command: &Command) -> KeyUse {
        match command.name {
            "aggregate"
            | "drop"
            | "dropDatabase"
            | "renameCollection"
            | "dropIndexes"
            | "dropAllUsersFromDatabase"
            | "setDefaultInsertionOrder"
            | "replSetStepDown" => KeyUse::ByHandler,
            "create" | "createUser" => KeyUse::ForOneEntry { found: 0 },
            "collMod"
            | "convertToCapped"
            | "cloneCollectionAsCapped"
            | "updateSearchIndex"
            | "dropSearchIndex"
            | "updateUser"
            | "grantRolesToUser"
            | "revokeRolesFromUser"
            | "dropUser" => KeyUse::ForOneEntry { found: 1 },
            "createIndexes" | "createSearchIndexes" => KeyUse::ForReply,
            _ if command.kind == Kind::Write => KeyUse::ByHandler,
            _ => KeyUse::None,
        }
    }
}

fn check_supported(server: &Server, fields: &Fields<'_>) -> Result<()> {
    let name = fields.first().map_or("", |(name, _)| name).to_ascii_lowercase();
    let first_stage = fields.get("pipeline").and_then(|stages| stages.as_array()?.get_document(0).ok());
    let is_change_stream = first_stage.is_some_and(|stage| matches!(stage.get("$changeStream"), Ok(Some(_))));
    let has_session = fields.names().any(|name| matches!(name, "lsid" | "txnNumber" | "autocommit"));

    let message = if matches!(&*name, "saslstart" | "saslcontinue" | "logout") {
        "a statement cannot log in or out: use `login` or `logout` in jettra-shell"
    } else if has_session {
        "a statement has no driver session: use `begin` in jettra-shell for a transaction"
    } else if is_change_stream || fields.is_set("tailable")? {
        "a statement cannot wait for changes: use `watch` or `tail` in jettra-shell"
    } else if name.starts_with("replset") && server.replica_set.is_none() {
        "this node presents no replica set: use `cluster status` and the other cluster commands of jettra-shell"
    } else {
        return Ok(());
    };
    Err(Error::bad_request(message))
}

fn render(mut reply: Reply, command: &DatabaseCommand) -> Result<StatementReply> {
    reply.body.count("ok", 1);
    let bytes = reply.body.finish();
    let body = RawDocument::from_bytes(&bytes).map_err(decode::invalid)?;
    let (without_effect, effect) = split_field(body, EFFECT)?;
    let effect = effect.and_then(|json| serde_json::from_str(&json).ok());
    let (result, warning) = split_field(&without_effect, "warning")?;
    let whole = RawBsonRef::Document(&result);
    let selected = command.result_path.iter().copied().try_fold(whole, child).unwrap_or(RawBsonRef::Null);

    // A reply may have types that a `json` database lacks, such as timestamps.
    let json =
        decode::to_json(selected, Target::data(command.model)).or_else(|_| decode::to_json(selected, Target::Bson))?;
    let json = String::from_utf8(json).map_err(|error| Error::internal(error.to_string()))?;
    Ok(StatementReply { json, index: Some(reply.index).filter(|index| *index > 0), warning, effect })
}

/// Separates a string field from the rest of a reply.
fn split_field<'a>(reply: &'a RawDocument, wanted: &str) -> Result<(Cow<'a, RawDocument>, Option<String>)> {
    let Ok(text) = reply.get_str(wanted) else { return Ok((Cow::Borrowed(reply), None)) };

    let mut rest = RawDocumentBuf::new();
    for field in reply {
        let (name, value) = field.map_err(decode::invalid)?;
        if name.as_str() != wanted {
            rest.append(name, value);
        }
    }
    Ok((Cow::Owned(rest), Some(text.to_owned())))
}

fn child<'a>(parent: RawBsonRef<'a>, name: &str) -> Option<RawBsonRef<'a>> {
    match parent {
        RawBsonRef::Array(array) => array.get(name.parse().ok()?).ok()?,
        parent => parent.as_document()?.get(name).ok()?,
    }
}
