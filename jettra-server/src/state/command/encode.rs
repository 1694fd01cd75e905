//! Encodes commands as JSON.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD as BASE64;
use bytes::Bytes;
use serde::Serialize;

use super::{Action, Command, Condition, Head, NodeChange, Op, RequestKey, Write};
use super::{DeferredUpdate, Edit, Models, Modify};
use crate::document::ValueModel;
use crate::document::json::push_string;
use crate::error::{Error, Result};
use crate::state::model::{OldPassword, Staging};

/// The prefix of every command. The time follows it directly.
const HEAD: &[u8] = b"{\"v\":1,";

/// Inserts the time into an unstamped command without parsing it. Fails with `bad_request` if the prefix is wrong.
pub fn stamp(unstamped: &[u8], time_ms: u64) -> Result<Bytes> {
    let rest = unstamped
        .strip_prefix(HEAD)
        .filter(|rest| rest.starts_with(b"\"op\":"))
        .ok_or_else(|| Error::bad_request("the forwarded command is not of format 1"))?;
    let mut out = Vec::with_capacity(unstamped.len() + 24);
    push_head(&mut out, Some(time_ms));
    out.extend_from_slice(rest);
    Ok(out.into())
}

fn push_head(out: &mut Vec<u8>, time_ms: Option<u64>) {
    out.extend_from_slice(HEAD);
    if let Some(time_ms) = time_ms {
        out.extend_from_slice(b"\"time\":");
        push_json(out, &time_ms);
        out.push(b',');
    }
}

pub(super) fn command(command: &Command, head: &Head) -> Bytes {
    let Head { time_ms, by, models, bypasses_validation, audit, transaction_tag, memory } = head;
    let mut out = Vec::with_capacity(512 + documents_bytes(&command.op));
    push_head(&mut out, *time_ms);
    // `push_head` has opened the object and ended with a comma, so the next field needs none.
    let mut object = Object { out: &mut out, empty: true };
    object.text("op", op_name(&command.op));
    if let Some(by) = by {
        object.object("by", |object| {
            object.text("user", &by.user);
            object.number("rev", by.rev);
            object.optional_text("token", by.token.as_deref());
        });
    }
    if let Some(request) = &command.request {
        object.object("request", |object| request_key(request, object));
    }
    if *models != Models::default() {
        object.value("models", models);
    }
    if *bypasses_validation {
        object.raw("bypass_validation", b"true");
    }
    if let Some(audit) = audit {
        object.value("audit", audit);
    }
    object.optional_text("txn", transaction_tag.as_deref());
    if *memory != super::Allowance::Ordinary {
        object.value("memory", memory);
    }
    op_fields(&command.op, &mut object);
    out.push(b'}');
    out.into()
}

fn documents_bytes(op: &Op) -> usize {
    let bytes = |write: &Write| match &write.action {
        Action::Save(document) | Action::Rewrite(document) => document.json.len() + 100,
        Action::Update { patch, .. } => patch.json().len() + 100,
        Action::Edit { updates, .. } => updates.iter().map(|update| update.bytes() + 200).sum(),
        _ => 100,
    };
    match op {
        Op::Write(write) => bytes(write),
        Op::Batch(writes)
        | Op::UnorderedBatch(writes)
        | Op::InsertSlice { writes, .. }
        | Op::Amend { writes, .. }
        | Op::Commit { writes, .. } => writes.iter().map(bytes).sum(),
        Op::Load { documents, .. } => documents.iter().map(|one| one.id.as_str().len() + one.json.len() + 4).sum(),
        _ => 0,
    }
}

fn op_name(op: &Op) -> &'static str {
    match op {
        Op::Write(write) => action_name(&write.action),
        Op::Batch(_) => "batch",
        Op::UnorderedBatch(_) => "unordered_batch",
        Op::InsertSlice { .. } => "insert_slice",
        Op::Amend { .. } => "amend",
        Op::Modify(_) => "modify",
        Op::Sequence { .. } => "sequence",
        Op::SetVerifier { .. } => "set_verifier",
        Op::Commit { .. } => "commit",
        Op::Load { .. } => "load",
        Op::CreateDatabase { .. } => "create_db",
        Op::AlterDatabase { .. } => "alter_db",
        Op::DeleteDatabase { .. } => "delete_db",
        Op::RenameDatabase { .. } => "rename_db",
        Op::FinishRestore { .. } => "finish_restore",
        Op::CreateCollection { .. } => "create_collection",
        Op::DeleteCollection { .. } => "delete_collection",
        Op::Collection { .. } => "collection",
        Op::RenameCollection { .. } => "rename_collection",
        Op::CreateIndex { .. } => "create_index",
        Op::DeleteIndex { .. } => "delete_index",
        Op::BuildIndex { .. } => "build_index",
        Op::Expire => "expire",
        Op::BuildIndexUpTo { .. } => "build_index_up_to",
        Op::ExpireUpTo { .. } => "expire_up_to",
        Op::History(_) => "history",
        Op::ClusterInit { .. } => "cluster_init",
        Op::ClusterRegister { .. } => "cluster_register",
        Op::ClusterDeregister { .. } => "cluster_deregister",
        Op::ClusterStop { .. } => "cluster_stop",
        Op::ClusterUpdateNode { .. } => "cluster_update_node",
        Op::SetUser { .. } => "set_user",
        Op::NotePasswordUse { .. } => "note_password_use",
        Op::DeleteUser { .. } => "delete_user",
        Op::TokenIssue { .. } => "token_issue",
        Op::TokenRenew { .. } => "token_renew",
        Op::TokenEnd { .. } => "token_end",
        Op::RotateTokenKey { .. } => "rotate_token_key",
        Op::Audit(_) => "audit",
        Op::AuditEvents(_) => "audit_events",
        Op::ClusterEvent(_) => "cluster_event",
        Op::DigestCheck => "digest_check",
        Op::SetSettings(_) => "set_settings",
        Op::RaiseFeatureLevel { .. } => "raise_feature_level",
    }
}

fn action_name(action: &Action) -> &'static str {
    match action {
        Action::Save(_) => "save",
        Action::Rewrite(_) => "rewrite",
        Action::Update { .. } => "update",
        Action::Edit { .. } => "edit",
        Action::Delete { .. } => "delete",
        Action::Check { .. } => "check",
        Action::RestoreVersion { .. } => "restore_version",
    }
}

fn request_key(request: &RequestKey, object: &mut Object<'_>) {
    match request {
        RequestKey::Key { principal, key, hash } => {
            object.text("principal", principal);
            object.text("key", key);
            object.text("hash", hash);
        }
        RequestKey::Session { principal, session, sequence, acked, hash }
        | RequestKey::Step { principal, session, sequence, acked, hash, .. } => {
            object.text("principal", principal);
            object.text("session", session);
            object.number("sequence", *sequence);
            object.number("acked", *acked);
            if !hash.is_empty() {
                object.text("hash", hash);
            }
        }
    }
    if let RequestKey::Step { key, .. } = request {
        object.text("key", key);
    }
}

fn op_fields(op: &Op, object: &mut Object<'_>) {
    match op {
        Op::Write(write) => write_fields(write, object),
        Op::Batch(writes) | Op::UnorderedBatch(writes) => batch(writes, object),
        Op::InsertSlice { writes, step_len, skips_rejected, returns_ids } => {
            object.number("step_len", *step_len);
            object.value("skips_rejected", skips_rejected);
            object.value("returns_ids", returns_ids);
            batch(writes, object);
        }
        Op::Modify(modify) => modify_fields(modify, object),
        Op::Sequence { commands, is_ordered } => {
            object.value("ordered", is_ordered);
            object.array("commands", commands, |command, object| {
                if let Some(request) = &command.request {
                    object.object("request", |object| request_key(request, object));
                }
                op_fields(&command.op, object);
            });
        }
        Op::SetVerifier { name, password_hash, verifier } => {
            object.text("name", name);
            object.text("password_hash", password_hash);
            object.value("verifier", verifier);
        }
        Op::Amend { matched, writes, search, returned } => {
            object.number("matched", *matched);
            returned.iter().for_each(|document| object.raw("returned", document));
            if let Some(search) = search {
                object.number("since", search.since);
                object.raw("filter", &search.filter);
                search.environment.iter().for_each(|environment| object.value("environment", environment));
            }
            batch(writes, object);
        }
        Op::Commit { since, reads, writes } => {
            object.number("since", *since);
            object.array("reads", reads, |reads, object| {
                object.text("db", reads.db.as_str());
                object.text("col", reads.col.as_str());
                object.value("seen", &reads.seen);
            });
            batch(writes, object);
        }
        Op::Load { db, col, documents } => {
            object.text("db", db.as_str());
            object.text("col", col.as_str());
            // Keyed by id, which may repeat. `decode` relies on this being the last field.
            object.object("docs", |object| documents.iter().for_each(|one| object.raw(one.id.as_str(), &one.json)));
        }
        Op::CreateDatabase { name, engine, model } => {
            object.model(*model);
            object.text("name", name.as_str());
            object.optional_text("engine", engine.as_deref());
        }
        Op::AlterDatabase { name, insertion_order } => {
            object.text("name", name.as_str());
            object.value("insertion_order", insertion_order);
        }
        Op::DeleteDatabase { name } => object.text("name", name.as_str()),
        Op::RenameDatabase { from, to, replaces } => {
            object.text("from", from.as_str());
            object.text("to", to.as_str());
            if *replaces {
                object.raw("replace", b"true");
            }
        }
        Op::FinishRestore { staging, fingerprint, only_new } => {
            let (db, from, to) = match staging {
                Staging::Database { from, to } => (None, from.as_str(), to.as_str()),
                Staging::Collection { db, from, to } => (Some(db.as_str()), from.as_str(), to.as_str()),
            };
            object.optional_text("db", db);
            object.text("from", from);
            object.text("to", to);
            object.text("fingerprint", fingerprint);
            if *only_new {
                object.raw("only_new", b"true");
            }
        }
        Op::CreateCollection { db, name } | Op::DeleteCollection { db, name } => {
            object.text("db", db.as_str());
            object.text("name", name.as_str());
        }
        Op::Collection { db, name, action } => {
            object.text("db", db.as_str());
            object.text("name", name.as_str());
            object.value("action", action);
        }
        Op::RenameCollection { db, from, to } => {
            object.text("db", db.as_str());
            object.text("from", from.as_str());
            object.text("to", to.as_str());
        }
        Op::ClusterInit { cluster_id, token_key, settings, feature_level } => {
            object.text("cluster_id", cluster_id);
            object.text("token_key", &BASE64.encode(token_key));
            object.value("settings", settings);
            // Level 1 is omitted, because a missing field means level 1.
            if *feature_level > 1 {
                object.number("feature_level", *feature_level);
            }
        }
        Op::ClusterRegister { id, url, incarnation, description, replica } => {
            object.text("id", id.as_str());
            object.text("url", url);
            object.text("incarnation", incarnation);
            object.optional_text("description", description.as_deref());
            if *replica {
                object.raw("replica", b"true");
            }
        }
        Op::ClusterDeregister { id } | Op::ClusterStop { id } => object.text("id", id.as_str()),
        Op::ClusterUpdateNode { nodes } => object.array("nodes", nodes, node_change),
        Op::SetUser { user, only_if_no_admin, expected } => {
            object.text("name", &user.name);
            object.text("role", user.roles.role().as_str());
            object.text("password_hash", &user.password_hash);
            object.value("databases", &user.roles.databases());
            if !user.roles.is_uniform() {
                object.value("roles", &user.roles.grants());
            }
            if user.keeps_logins {
                object.raw("keeps_logins", b"true");
            }
            if user.old_password != OldPassword::Replace {
                object.value("old_password", &user.old_password);
            }
            if *only_if_no_admin {
                object.raw("only_if_no_admin", b"true");
            }
            if let Some(rev) = expected {
                object.number("expected", *rev);
            }
        }
        Op::NotePasswordUse { name, password_id } => {
            object.text("name", name);
            object.text("password_id", password_id);
        }
        Op::DeleteUser { name } => object.text("name", name),
        Op::TokenIssue { id, user, user_rev, issued_ms, expires_ms } => {
            object.text("id", id);
            object.text("user", user);
            object.number("rev", *user_rev);
            object.number("issued", *issued_ms);
            object.number("expires", *expires_ms);
        }
        Op::TokenRenew { id, user, expires_ms } => {
            object.text("id", id);
            object.text("user", user);
            object.number("expires", *expires_ms);
        }
        Op::RotateTokenKey { token_key } => object.text("token_key", &BASE64.encode(token_key)),
        Op::TokenEnd { id, user, until_ms } => {
            object.text("id", id);
            object.text("user", user);
            object.number("until", *until_ms);
        }
        Op::Audit(entry) => object.value("entry", entry),
        Op::AuditEvents(events) => object.value("events", events),
        Op::ClusterEvent(event) => object.value("event", event),
        Op::CreateIndex { db, col, definition } => {
            object.text("db", db.as_str());
            object.text("col", col.as_str());
            object.raw("index", &definition.to_json());
        }
        Op::DeleteIndex { db, col, name, by } => {
            object.text("db", db.as_str());
            object.text("col", col.as_str());
            object.text("name", name);
            if let Some(by) = by {
                object.text("called", by.as_str());
            }
        }
        Op::BuildIndex { collection, index } => {
            object.number("collection", collection.0);
            object.number("index", index.0);
        }
        Op::BuildIndexUpTo { collection, index, documents } => {
            object.number("collection", collection.0);
            object.number("index", index.0);
            object.number("documents", *documents);
        }
        Op::ExpireUpTo { documents } => {
            object.number("documents", *documents);
        }
        Op::DigestCheck | Op::Expire => {}
        Op::History(action) => object.value("action", action),
        Op::SetSettings(settings) => object.value("settings", settings),
        Op::RaiseFeatureLevel { level } => object.number("level", *level),
    }
}

fn modify_fields(modify: &Modify, object: &mut Object<'_>) {
    object.text("db", modify.db.as_str());
    object.text("col", modify.col.as_str());
    object.model(modify.model);
    object.raw("filter", &modify.filter);
    object.value("access", &modify.access);
    modify.update.iter().for_each(|edit| edit_fields(edit, object));
    object.optional_text("upsert_id", modify.upsert_id.as_ref().map(|id| id.as_str()));
    modify.returns.iter().for_each(|image| object.value("returns", image));
    modify.max_bson_bytes.iter().for_each(|bytes| object.value("max_bson_bytes", bytes));
    modify.extension.iter().for_each(|extension| object.value("extension", extension));
}

fn edit_fields(edit: &Edit, object: &mut Object<'_>) {
    match edit {
        Edit::Update(update, array_filters) => {
            object.raw("update", update);
            object.raw("array_filters", array_filters);
        }
        Edit::Computed(assignments) => object.raw("computed", assignments),
        Edit::Pipeline(stages) => object.raw("pipeline", stages),
    }
}

fn deferred_update(update: &DeferredUpdate, object: &mut Object<'_>) {
    match update {
        DeferredUpdate::Patch(patch) => object.raw("patch", patch.json()),
        DeferredUpdate::Operators(edit, context) => {
            edit_fields(edit, object);
            object.value("context", context);
        }
    }
}

fn batch(writes: &[Write], object: &mut Object<'_>) {
    // `decode` relies on this being the last field, as it is in every release.
    object.array("ops", writes, |write, object| {
        object.text("op", action_name(&write.action));
        write_fields(write, object);
    });
}

fn write_fields(write: &Write, object: &mut Object<'_>) {
    object.text("db", write.db.as_str());
    object.text("col", write.col.as_str());
    object.text("id", write.action.id().as_str());
    match write.condition {
        Some(Condition::Rev(rev)) => object.object("if", |object| object.number("rev", rev)),
        Some(Condition::Absent) => object.object("if", |object| object.raw("absent", b"true")),
        None => {}
    }
    match &write.action {
        // `decode` relies on this being the last field.
        Action::Save(document) | Action::Rewrite(document) => object.raw("doc", &document.json),
        Action::Update { patch, .. } => object.raw("patch", patch.json()),
        Action::Edit { updates, .. } => object.array("updates", updates, deferred_update),
        Action::Delete { .. } | Action::Check { .. } => {}
        Action::RestoreVersion { version, .. } => object.text("version", &version.to_string()),
    }
}

fn node_change(change: &NodeChange, object: &mut Object<'_>) {
    object.text("id", change.id.as_str());
    object.optional_text("role", change.role.map(|role| role.as_str()));
    object.optional_text("status", change.status.map(|status| status.as_str()));
    if let Some(paused) = change.paused {
        object.raw("paused", if paused { b"true" } else { b"false" });
    }
    object.optional_text("url", change.url.as_deref());
    object.optional_text("description", change.description.as_deref());
    if let Some(replica) = change.replica {
        object.raw("replica", if replica { b"true" } else { b"false" });
    }
    if let Some(placement) = &change.placement {
        object.value("placement", placement);
    }
    if let Some(quarantine) = &change.quarantine {
        object.value("quarantine", quarantine);
    }
    if let Some(bytes) = &change.entry_capacity {
        object.value("entry_capacity", bytes);
    }
    if change.keeps_alias {
        object.raw("keeps_alias", b"true");
    }
    if change.ends_upgrade {
        object.raw("ends_upgrade", b"true");
    }
}

fn push_json(out: &mut Vec<u8>, value: &impl Serialize) {
    let start = out.len();
    // Numbers, settings, events and lists of names always have a JSON form.
    if serde_json::to_writer(&mut *out, value).is_err() {
        out.truncate(start);
        out.extend_from_slice(b"null");
    }
}

/// Writes the fields of a JSON object.
struct Object<'a> {
    out: &'a mut Vec<u8>,
    empty: bool,
}

impl Object<'_> {
    fn key(&mut self, key: &str) {
        if !std::mem::take(&mut self.empty) {
            self.out.push(b',');
        }
        push_string(self.out, key);
        self.out.push(b':');
    }

    fn text(&mut self, key: &str, text: &str) {
        self.key(key);
        push_string(self.out, text);
    }

    fn optional_text(&mut self, key: &str, text: Option<&str>) {
        if let Some(text) = text {
            self.text(key, text);
        }
    }

    fn model(&mut self, model: ValueModel) {
        self.optional_text("model", (!model.is_json()).then(|| model.as_str()));
    }

    fn number(&mut self, key: &str, number: u64) {
        self.value(key, &number);
    }

    fn raw(&mut self, key: &str, json: &[u8]) {
        self.key(key);
        self.out.extend_from_slice(json);
    }

    fn value(&mut self, key: &str, value: &impl Serialize) {
        self.key(key);
        push_json(self.out, value);
    }

    fn object(&mut self, key: &str, fields: impl FnOnce(&mut Object<'_>)) {
        self.key(key);
        self.nested(fields);
    }

    fn array<T>(&mut self, key: &str, items: &[T], fields: impl Fn(&T, &mut Object<'_>)) {
        self.key(key);
        self.out.push(b'[');
        for (n, item) in items.iter().enumerate() {
            if n > 0 {
                self.out.push(b',');
            }
            self.nested(|object| fields(item, object));
        }
        self.out.push(b']');
    }

    fn nested(&mut self, fields: impl FnOnce(&mut Object<'_>)) {
        self.out.push(b'{');
        fields(&mut Object { out: self.out, empty: true });
        self.out.push(b'}');
    }
}
