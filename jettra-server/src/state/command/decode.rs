//! Decodes commands from JSON. Documents are slices of the entry.

use std::borrow::Cow;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD as BASE64;
use bytes::Bytes;
use serde::de::DeserializeOwned;
use smallvec::SmallVec;

use super::{
    Action, AuthContext, COMMAND_FORMAT, Command, Condition, Head, IndexBy, NewUser, NodeChange, Op, Reads, RequestKey,
    Search, Version, Write,
};
use super::{DeferredUpdate, Edit, Models, Modify};
use crate::document::ValueModel;
use crate::document::json::{Fields, JsonError, RawField, is_same_key, parse_u64, unquote};
use crate::document::{
    CollectionName, DatabaseName, DocumentId, IdentifiedDocument, IndexDefinition, MergePatch, NodeName,
};
use crate::state::model::{Roles, Staging, UserRole};
use crate::storage::keys::CollectionId;

/// The reason why this version cannot decode an entry.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct CommandError(String);

impl From<JsonError> for CommandError {
    fn from(error: JsonError) -> Self {
        CommandError(error.to_string())
    }
}

impl From<crate::error::Error> for CommandError {
    fn from(error: crate::error::Error) -> Self {
        CommandError(error.message().to_owned())
    }
}

type Result<T, E = CommandError> = std::result::Result<T, E>;

pub(super) fn command(bytes: &Bytes) -> Result<(Command, Head)> {
    let record = Record::read(bytes, bytes)?;
    match record.number("v")? {
        COMMAND_FORMAT => {}
        other => return Err(CommandError(format!("unsupported command format {other}"))),
    }
    let time_ms = record.find("time").map(|_| record.number("time")).transpose()?;
    let request = optional_request_key(&record)?;
    let by = match record.find("by") {
        Some(value) => Some(by(&Record::read(bytes, value)?)?),
        None => None,
    };
    let models = match record.find("models") {
        Some(value) => models(&Record::read(bytes, value)?)?,
        None => Models::default(),
    };
    let bypasses_validation = record.find("bypass_validation") == Some(b"true");
    let audit = record.find("audit").map(|_| record.value("audit")).transpose()?;
    let transaction_tag = record.optional_text("txn")?.map(Into::into);
    let memory = record.find("memory").map(|_| record.value("memory")).transpose()?.unwrap_or_default();

    let head = Head { time_ms, by, models, bypasses_validation, audit, transaction_tag, memory };
    Ok((Command { request, op: op(&record)? }, head))
}

fn index_by(text: &str) -> Result<IndexBy> {
    IndexBy::parse(text).ok_or_else(|| CommandError(format!("unknown index selector {text:?}")))
}

fn search(record: &Record<'_>, since: u64) -> Result<Search> {
    let environment = record.find("environment").map(|_| record.value("environment")).transpose()?;
    Ok(Search { since, filter: record.get("filter")?.to_vec(), environment })
}

fn staging(record: &Record<'_>) -> Result<Staging> {
    if record.find("db").is_none() {
        return Ok(Staging::Database { from: record.database("from")?, to: record.database("to")? });
    }
    let (from, to) = (record.collection("from")?, record.collection("to")?);
    Ok(Staging::Collection { db: record.database("db")?, from, to })
}

fn token_key(record: &Record<'_>) -> Result<Vec<u8>> {
    let key = BASE64.decode(record.text("token_key")?.as_bytes());
    key.map_err(|_| CommandError("its token_key is not base64".to_owned()))
}

fn user_role(text: &str) -> Result<UserRole> {
    UserRole::parse(text).ok_or_else(|| CommandError(format!("unknown role {text:?}")))
}

fn roles(record: &Record<'_>) -> Result<Roles> {
    let grants = if record.find("roles").is_some() { record.value("roles")? } else { Vec::new() };
    Ok(Roles::from_parts(user_role(&record.text("role")?)?, record.value("databases")?, grants))
}

fn by(record: &Record<'_>) -> Result<AuthContext> {
    Ok(AuthContext {
        user: record.text("user")?.into(),
        rev: record.number("rev")?,
        token: record.optional_text("token")?,
        authorization: Default::default(),
    })
}

fn models(record: &Record<'_>) -> Result<Models> {
    let model = |json| ValueModel::parse(&unquote(json).unwrap_or_default());
    let default = record.find("default").map_or(Ok(ValueModel::when_omitted()), model)?;

    let mut models = Models { default, ..Models::default() };
    for field in Fields::of_object(record.get("of")?)? {
        let field = field?;
        models.of.add(&field.key(), model(field.value)?);
    }
    Ok(models)
}

fn op(record: &Record<'_>) -> Result<Op> {
    Ok(match &*record.text("op")? {
        "save" | "rewrite" | "update" | "delete" | "restore_version" => Op::Write(write(record)?),
        "batch" => Op::Batch(record.array("ops", write)?),
        "unordered_batch" => Op::UnorderedBatch(record.array("ops", write)?),
        "insert_slice" => Op::InsertSlice {
            writes: record.array("ops", write)?,
            step_len: record.number("step_len")?,
            skips_rejected: record.value("skips_rejected")?,
            returns_ids: record.value("returns_ids")?,
        },
        "amend" => Op::Amend {
            matched: record.number("matched")?,
            writes: record.array("ops", write)?,
            search: record.optional_number("since")?.map(|since| search(record, since)).transpose()?,
            returned: record.slice("returned").ok(),
        },
        "modify" => Op::Modify(Box::new(modify(record)?)),
        "sequence" => Op::Sequence {
            commands: record.array("commands", |record| {
                Ok(Command { request: optional_request_key(record)?, op: Op::Modify(Box::new(modify(record)?)) })
            })?,
            is_ordered: record.value("ordered")?,
        },
        "set_verifier" => Op::SetVerifier {
            name: record.text("name")?.into_owned(),
            password_hash: record.text("password_hash")?.into_owned(),
            verifier: record.value("verifier")?,
        },
        "commit" => Op::Commit {
            since: record.number("since")?,
            reads: record.array("reads", reads)?,
            writes: record.array("ops", write)?,
        },
        "load" => {
            Op::Load { db: record.database("db")?, col: record.collection("col")?, documents: documents(record)? }
        }
        "create_db" => Op::CreateDatabase {
            name: record.database("name")?,
            engine: record.optional_text("engine")?,
            model: record.model()?,
        },
        "alter_db" => {
            Op::AlterDatabase { name: record.database("name")?, insertion_order: record.value("insertion_order")? }
        }
        "delete_db" => Op::DeleteDatabase { name: record.database("name")? },
        "rename_db" => Op::RenameDatabase {
            from: record.database("from")?,
            to: record.database("to")?,
            replaces: record.find("replace") == Some(b"true"),
        },
        "finish_restore" => Op::FinishRestore {
            staging: staging(record)?,
            fingerprint: record.text("fingerprint")?.into_owned(),
            only_new: record.find("only_new") == Some(b"true"),
        },
        "create_collection" => Op::CreateCollection { db: record.database("db")?, name: record.collection("name")? },
        "delete_collection" => Op::DeleteCollection { db: record.database("db")?, name: record.collection("name")? },
        "collection" => Op::Collection {
            db: record.database("db")?,
            name: record.collection("name")?,
            action: record.value("action")?,
        },
        "rename_collection" => Op::RenameCollection {
            db: record.database("db")?,
            from: record.collection("from")?,
            to: record.collection("to")?,
        },
        "create_index" => Op::CreateIndex {
            db: record.database("db")?,
            col: record.collection("col")?,
            definition: Box::new(IndexDefinition::parse(record.get("index")?)?),
        },
        "delete_index" => Op::DeleteIndex {
            db: record.database("db")?,
            col: record.collection("col")?,
            name: record.text("name")?.into_owned(),
            by: record.optional_text("called")?.as_deref().map(index_by).transpose()?,
        },
        "build_index" => Op::BuildIndex {
            collection: CollectionId(record.number("collection")?),
            index: CollectionId(record.number("index")?),
        },
        "expire" => Op::Expire,
        "build_index_up_to" => Op::BuildIndexUpTo {
            collection: CollectionId(record.number("collection")?),
            index: CollectionId(record.number("index")?),
            documents: record.number("documents")?,
        },
        "expire_up_to" => Op::ExpireUpTo { documents: record.number("documents")? },
        "history" => Op::History(record.value("action")?),
        "cluster_init" => Op::ClusterInit {
            cluster_id: record.text("cluster_id")?.into_owned(),
            token_key: token_key(record)?,
            settings: record.value("settings")?,
            feature_level: record.optional_number("feature_level")?.unwrap_or(1),
        },
        "cluster_register" => Op::ClusterRegister {
            id: record.node("id")?,
            url: record.text("url")?.into_owned(),
            incarnation: record.text("incarnation")?.into_owned(),
            description: record.optional_text("description")?,
            replica: record.find("replica") == Some(b"true"),
        },
        "cluster_deregister" => Op::ClusterDeregister { id: record.node("id")? },
        "cluster_stop" => Op::ClusterStop { id: record.node("id")? },
        "cluster_update_node" => Op::ClusterUpdateNode { nodes: record.array("nodes", node_change)? },
        "set_user" => Op::SetUser {
            user: NewUser {
                name: record.text("name")?.into_owned(),
                roles: roles(record)?.into(),
                password_hash: record.text("password_hash")?.into_owned(),
                keeps_logins: record.find("keeps_logins") == Some(b"true"),
                old_password: record
                    .find("old_password")
                    .map(|_| record.value("old_password"))
                    .transpose()?
                    .unwrap_or_default(),
            },
            only_if_no_admin: record.find("only_if_no_admin") == Some(b"true"),
            expected: record.optional_number("expected")?,
        },
        "note_password_use" => Op::NotePasswordUse {
            name: record.text("name")?.into_owned(),
            password_id: record.text("password_id")?.into_owned(),
        },
        "delete_user" => Op::DeleteUser { name: record.text("name")?.into_owned() },
        "token_issue" => Op::TokenIssue {
            id: record.text("id")?.into_owned(),
            user: record.text("user")?.into_owned(),
            user_rev: record.number("rev")?,
            issued_ms: record.number("issued")?,
            expires_ms: record.number("expires")?,
        },
        "token_renew" => Op::TokenRenew {
            id: record.text("id")?.into_owned(),
            user: record.text("user")?.into_owned(),
            expires_ms: record.number("expires")?,
        },
        "token_end" => Op::TokenEnd {
            id: record.text("id")?.into_owned(),
            user: record.text("user")?.into_owned(),
            until_ms: record.number("until")?,
        },
        "rotate_token_key" => Op::RotateTokenKey { token_key: token_key(record)? },
        "audit" => Op::Audit(record.value("entry")?),
        "audit_events" => Op::AuditEvents(record.value("events")?),
        "cluster_event" => Op::ClusterEvent(record.value("event")?),
        "digest_check" => Op::DigestCheck,
        "set_settings" => Op::SetSettings(record.value("settings")?),
        "raise_feature_level" => Op::RaiseFeatureLevel { level: record.number("level")? },
        unknown => return Err(CommandError(format!("the op {unknown:?} is unknown"))),
    })
}

fn modify(record: &Record<'_>) -> Result<Modify> {
    Ok(Modify {
        db: record.database("db")?,
        col: record.collection("col")?,
        model: record.model()?,
        filter: record.slice("filter")?,
        access: record.value("access")?,
        update: edit(record)?,
        upsert_id: record.optional_text("upsert_id")?.map(|id| DocumentId::parse(&id)).transpose()?,
        returns: record.find("returns").map(|_| record.value("returns")).transpose()?,
        max_bson_bytes: record.find("max_bson_bytes").map(|_| record.value("max_bson_bytes")).transpose()?,
        extension: record.find("extension").map(|_| record.value("extension")).transpose()?,
    })
}

fn edit(record: &Record<'_>) -> Result<Option<Edit>> {
    Ok(match record.find("update") {
        Some(_) => Some(Edit::Update(record.slice("update")?, record.slice("array_filters")?)),
        None if record.find("pipeline").is_some() => Some(Edit::Pipeline(record.slice("pipeline")?)),
        None => record.find("computed").map(|_| record.slice("computed").map(Edit::Computed)).transpose()?,
    })
}

fn deferred_update(record: &Record<'_>) -> Result<DeferredUpdate> {
    Ok(match edit(record)? {
        Some(edit) => DeferredUpdate::Operators(edit, record.value("context")?),
        None => DeferredUpdate::Patch(MergePatch::trusted(record.slice("patch")?)),
    })
}

fn optional_request_key(record: &Record<'_>) -> Result<Option<RequestKey>> {
    record.find("request").map(|value| request_key(&Record::read(record.entry, value)?)).transpose()
}

fn request_key(record: &Record<'_>) -> Result<RequestKey> {
    let principal = record.text("principal")?.into_owned();
    Ok(match record.optional_text("session")? {
        Some(session) => {
            let (sequence, acked) = (record.number("sequence")?, record.number("acked")?);
            let hash = record.optional_text("hash")?.unwrap_or_default();
            match record.optional_text("key")? {
                Some(key) => RequestKey::Step { principal, session, sequence, acked, hash, key },
                None => RequestKey::Session { principal, session, sequence, acked, hash },
            }
        }
        None => RequestKey::Key {
            principal,
            key: record.text("key")?.into_owned(),
            hash: record.text("hash")?.into_owned(),
        },
    })
}

fn reads(record: &Record<'_>) -> Result<Reads> {
    Ok(Reads { db: record.database("db")?, col: record.collection("col")?, seen: record.value("seen")? })
}

fn documents(record: &Record<'_>) -> Result<Vec<IdentifiedDocument>> {
    let documents = Fields::of_object(record.get("docs")?)?.map(|field| {
        let field = field?;
        Ok(IdentifiedDocument { id: DocumentId::parse(&field.key())?, json: record.entry.slice_ref(field.value) })
    });
    documents.collect()
}

fn write(record: &Record<'_>) -> Result<Write> {
    let id = DocumentId::parse(&record.text("id")?)?;
    let action = match &*record.text("op")? {
        "save" => Action::Save(IdentifiedDocument { id, json: record.slice("doc")? }),
        "rewrite" => Action::Rewrite(IdentifiedDocument { id, json: record.slice("doc")? }),
        "update" => Action::Update { id, patch: MergePatch::trusted(record.slice("patch")?) },
        "edit" => Action::Edit { id, updates: record.array("updates", deferred_update)? },
        "delete" => Action::Delete { id },
        "check" => Action::Check { id },
        "restore_version" => Action::RestoreVersion { id, version: record.text("version")?.parse::<Version>()? },
        unknown => return Err(CommandError(format!("the op {unknown:?} in a batch is unknown"))),
    };
    let condition = match record.find("if") {
        None => None,
        Some(value) => {
            let condition = Record::read(record.entry, value)?;
            Some(match condition.find("absent") {
                Some(b"true") => Condition::Absent,
                _ => Condition::Rev(condition.number("rev")?),
            })
        }
    };
    Ok(Write { db: record.database("db")?, col: record.collection("col")?, action, condition })
}

fn node_change(record: &Record<'_>) -> Result<NodeChange> {
    Ok(NodeChange {
        id: record.node("id")?,
        role: record.find("role").map(|_| record.value("role")).transpose()?,
        status: record.find("status").map(|_| record.value("status")).transpose()?,
        paused: record.find("paused").map(|_| record.value("paused")).transpose()?,
        url: record.optional_text("url")?,
        keeps_alias: record.find("keeps_alias") == Some(b"true"),
        description: record.optional_text("description")?,
        replica: record.find("replica").map(|_| record.value("replica")).transpose()?,
        placement: record.find("placement").map(|_| record.value("placement")).transpose()?,
        quarantine: record.find("quarantine").map(|_| record.value("quarantine")).transpose()?,
        entry_capacity: record.find("entry_capacity").map(|_| record.value("entry_capacity")).transpose()?,
        ends_upgrade: record.find("ends_upgrade") == Some(b"true"),
    })
}

/// The fields of a JSON object in a log entry.
struct Record<'a> {
    entry: &'a Bytes,
    /// Names and values. No name in a command needs an escape.
    fields: SmallVec<RawField<'a>, 12>,
}

impl<'a> Record<'a> {
    fn read(entry: &'a Bytes, json: &'a [u8]) -> Result<Self> {
        let mut fields = SmallVec::new();
        let mut walk = Fields::of_object(json)?;
        while let Some(field) = walk.next_raw()? {
            fields.push(field);

            // Documents are nearly all of a command. They come last, so their end is known without a scan.
            for name in ["doc", "docs", "ops"] {
                if let Some(value) = walk.rest_if(name) {
                    fields.push((name.as_bytes(), value));
                }
            }
        }
        Ok(Record { entry, fields })
    }

    #[inline]
    fn find(&self, name: &str) -> Option<&'a [u8]> {
        self.fields.iter().find(|(key, _)| is_same_key(key, name.as_bytes())).map(|(_, value)| *value)
    }

    fn get(&self, name: &str) -> Result<&'a [u8]> {
        self.find(name).ok_or_else(|| CommandError(format!("its field {name:?} is missing")))
    }

    fn text(&self, name: &str) -> Result<Cow<'a, str>> {
        unquote(self.get(name)?).ok_or_else(|| CommandError(format!("its field {name:?} is not a string")))
    }

    fn optional_text(&self, name: &str) -> Result<Option<String>> {
        self.find(name).map(|_| Ok(self.text(name)?.into_owned())).transpose()
    }

    fn number(&self, name: &str) -> Result<u64> {
        parse_u64(self.get(name)?).ok_or_else(|| CommandError(format!("its field {name:?} is not a number")))
    }

    fn optional_number(&self, name: &str) -> Result<Option<u64>> {
        self.find(name).map(|_| self.number(name)).transpose()
    }

    fn value<T: DeserializeOwned>(&self, name: &str) -> Result<T> {
        serde_json::from_slice(self.get(name)?)
            .map_err(|error| CommandError(format!("its field {name:?} cannot be read: {error}")))
    }

    /// The JSON text of a field, which shares the entry's memory.
    fn slice(&self, name: &str) -> Result<Bytes> {
        Ok(self.entry.slice_ref(self.get(name)?))
    }

    fn array<T>(&self, name: &str, read: impl Fn(&Record<'_>) -> Result<T>) -> Result<Vec<T>> {
        Fields::of_array(self.get(name)?)?.map(|item| read(&Record::read(self.entry, item?.value)?)).collect()
    }

    fn model(&self) -> Result<ValueModel> {
        self.find("model").map_or(Ok(ValueModel::when_omitted()), |_| self.value("model"))
    }

    fn database(&self, name: &str) -> Result<DatabaseName> {
        Ok(DatabaseName::of_the_log(&self.text(name)?)?)
    }

    fn collection(&self, name: &str) -> Result<CollectionName> {
        Ok(CollectionName::of_the_log(&self.text(name)?)?)
    }

    fn node(&self, name: &str) -> Result<NodeName> {
        Ok(NodeName::parse(&self.text(name)?)?)
    }
}
