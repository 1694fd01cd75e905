//! The subset of the HTTP API that a fake node serves.

use serde_json::{Value, json};

use super::call::{Call, Reply};
use super::store::{Member, Store, merge, with_id};
use super::{collections, queries, rejections};
use crate::json::private_keys;
use crate::wire::{ChangeData, ChangeOp, ErrorCode, MemberPlacement, Position, Quorum};

/// Authenticates and serves a request. `place` is the receiving node's position among the members.
pub(super) fn answer(store: &mut Store, place: usize, call: &Call) -> Reply {
    if call.path == "/api/login" {
        return login(store, call);
    }
    if !store.knows(call.authorization.as_deref()) {
        return Reply::error(ErrorCode::Unauthorized, "user or password are wrong; log in");
    }
    let command = crate::json::to_value(&call.body).unwrap_or_default();
    let inputs = [call.body.as_str(), call.param("filter"), command["command"].as_str().unwrap_or_default()];
    if let Some(key) = inputs.into_iter().find_map(|json| private_keys(json.as_bytes()).next()) {
        return Reply::error(ErrorCode::BadRequest, &format!("the reserved key \"{}\" is not allowed", key.name));
    }
    if let Some(rejection) = rejections::of_empty_filter(call) {
        return rejection;
    }
    match call.method.as_str() {
        _ if call.path == "/api/index" => queries::index(store, call),
        "DELETE" if call.path == "/api/operations" => Reply::json(&json!({"status": "not_running"})),
        _ if ["/api/cluster/autopilot", "/api/cluster/placement"].contains(&call.path.as_str()) => {
            store.operations.autopilot(call, &store.leader, store.members.iter().map(placement).collect())
        }
        _ if ["/api/log-level", "/api/cluster/report"].contains(&call.path.as_str()) => about_node(store, place, call),
        "GET" => read(store, place, call),
        "POST" if call.path == "/api/query" => queries::query(store, call).unwrap_or_else(|error| error),
        "POST" if call.path == "/api/aggregate" => queries::aggregate(store, call).unwrap_or_else(|error| error),
        "POST" if call.path == "/api/history/erase" => {
            Reply::json(&json!({"rev": 0, "documents": 0, "changes": 0, "results": 0}))
        }
        "POST" if call.path == "/api/history/purge" => Reply::json(&json!({"rev": 0, "copies": []})),
        "PUT" if ["/api/cluster/settings", "/api/history/retention"].contains(&call.path.as_str()) => {
            Reply::json(&serde_json::from_str::<Value>(&call.body).unwrap_or_default())
        }
        _ if call.path.starts_with("/api/cluster/") => change_members(store, call),
        _ => store.once(call.session.as_deref(), |store| write(store, call)),
    }
}

fn placement(member: &Member) -> MemberPlacement {
    MemberPlacement { id: member.id.clone(), voter: !member.replica, healthy: member.active, ..Default::default() }
}

/// Serves a request about the member that `node` names, or else about the one at `place`.
fn about_node(store: &mut Store, place: usize, call: &Call) -> Reply {
    let own = format!("node{}", place + 1);
    let named = call.params.get("node").unwrap_or(&own);
    let Some(at) = store.members.iter().position(|member| member.id == *named) else { return Reply::not_found("node") };
    if call.path == "/api/log-level" {
        return store.operations.log_level(call, named);
    }

    let status: Value = serde_json::from_str(&cluster(store, at).body).unwrap_or_default();
    Reply::json(&json!({"node": named, "url": store.members[at].url, "errors": {}, "sections": {"status": status}}))
}

fn login(store: &mut Store, call: &Call) -> Reply {
    if call.field("username") != "admin" || call.field("password") != store.password {
        return Reply::error(ErrorCode::Unauthorized, "user or password are wrong");
    }
    let token = format!("Bearer {}", uuid::Uuid::new_v4());
    store.tokens.insert(token.clone());
    Reply::json(&json!({"token": token, "role": "admin", "expires": 4_102_444_800_000_u64}))
}

/// The public id of a token. It is only the first group of the UUID, so it does not reveal the token.
fn id_of(token: &str) -> &str {
    token.strip_prefix("Bearer ").and_then(|token| token.split('-').next()).unwrap_or_default()
}

fn read(store: &Store, place: usize, call: &Call) -> Reply {
    let (db, col, id) = call.place();
    match call.path.as_str() {
        "/api/doc" => match store.document(db, col, id) {
            Some((rev, json)) => Reply::text(json.clone(), Some(*rev)),
            None => Reply::not_found("document"),
        },
        "/api/query" => queries::query(store, call).unwrap_or_else(|error| error),
        "/api/count" => queries::count(store, call).unwrap_or_else(|error| error),
        "/api/watch" => watch(store, call).unwrap_or_else(|error| error),
        "/api/dbs/options" => collections::database_options(store, call),
        "/api/cols/options" => collections::list(store, call),
        "/api/describe" => collections::describe(store, call),
        "/api/tail" => collections::tail(store, call).unwrap_or_else(|error| error),
        "/api/versions" => {
            let names: Vec<String> = store.history(db, col, id).iter().map(|(rev, _)| version_name(*rev)).collect();
            Reply::json(&json!(names))
        }
        "/api/version" => {
            let wanted = call.param("version");
            match store.history(db, col, id).into_iter().find(|(rev, _)| version_name(*rev) == wanted) {
                Some((rev, json)) => Reply::text(json.clone(), Some(*rev)),
                None => Reply::not_found("version"),
            }
        }
        "/api/dbs" => {
            let entry = |(name, engine): (&String, &String)| match store.bson.contains(name) {
                true => json!({"name": name, "engine": engine, "model": "bson"}),
                false => json!({"name": name, "engine": engine}),
            };
            Reply::json(&store.engines.iter().map(entry).collect())
        }
        "/api/tokens" => {
            let login = |token: &String| {
                json!({"id": id_of(token), "user": "admin", "role": "admin", "issued": 1_700_000_000_000_u64,
                       "expires": 4_102_444_800_000_u64, "ends": 4_102_444_800_000_u64,
                       "current": call.authorization.as_ref() == Some(token)})
            };
            Reply::json(&store.tokens.iter().map(login).collect())
        }
        "/api/operations" => Reply::json(&json!({"operations": [], "missingNodes": []})),
        "/api/slow-queries" => Reply::json(&json!({"queries": [], "thresholdMs": 100, "missingNodes": []})),
        "/api/audit" => Reply::json(&json!({"entries": []})),
        "/api/jobs" => Reply::json(&json!({"jobs": [], "missingNodes": []})),
        "/api/contention" => Reply::json(&json!({"queries": [], "missingNodes": []})),
        "/api/history" => Reply::json(&json!({"collections": [], "purging": false})),
        "/api/watch/oldest" => Reply::json(&json!({"position": "0", "time": 0, "exact": true})),
        "/api/history/cleanup" => Reply::json(&json!({"complete": true, "members": [], "remaining": []})),
        "/api/index/usage" => Reply::json(&json!({"indexes": [], "missingNodes": []})),
        "/api/cluster" => cluster(store, place),
        "/api/cluster/settings" => Reply::json(&json!({"maxVersions": 100})),
        "/api/cluster/doctor" => doctor(store),
        "/api/cluster/events" => events(store, call),
        "/api/federated" => federated(store, place),
        "/api/federated/config" => {
            let urls: Vec<&String> = store.members.iter().map(|member| &member.url).collect();
            Reply::json(&json!({"federatedServers": urls}))
        }
        "/api/federated/node-leader" => match store.members.iter().find(|member| member.id == store.leader) {
            Some(leader) => Reply::json(&federated_node(store, leader)),
            None => Reply::not_found("leader"),
        },
        "/api/metrics" => Reply::json(&json!({"availableProcessors": 2, "osName": "Linux"})),
        path => match path.strip_prefix("/api/dbs/").and_then(|rest| rest.strip_suffix("/cols")) {
            Some(database) => Reply::json(&json!(store.collections(database))),
            None => Reply::error(ErrorCode::Unsupported, "there is no such route"),
        },
    }
}

/// Returns the changes so far as a finite event stream. The client reconnects to get later ones.
fn watch(store: &Store, call: &Call) -> queries::HandlerResult {
    let filter = serde_json::from_str(call.param("filter")).unwrap_or_default();
    let matches = queries::matcher(&filter)?;
    let after = call.param("from").parse().unwrap_or(Position::after(store.index));
    let mut events = format!("id: {after}\nevent: progress\ndata: {{\"index\":{}}}\n\n", after.rev);
    let col = call.param("col");
    for change in store.changes(call.param("db"), after).filter(|change| col.is_empty() || change.path.col == col) {
        if change.json.as_ref().is_some_and(|json| !matches(&serde_json::from_str(json).unwrap_or_default())) {
            continue;
        }
        let data = ChangeData {
            op: if change.json.is_some() { ChangeOp::Save } else { ChangeOp::Delete },
            db: change.path.db.clone(),
            col: change.path.col.clone(),
            id: Some(change.id.clone()),
            rev: change.rev,
            to: None,
            by: None,
            doc: change.json.clone().and_then(|json| serde_json::value::RawValue::from_string(json).ok()),
        };
        let data = serde_json::to_string(&data).unwrap_or_default();
        events.push_str(&format!("id: {}.0\ndata: {data}\n\n", change.rev));
    }
    Ok(Reply { content_type: "text/event-stream", ..Reply::text(events, None) })
}

fn write(store: &mut Store, call: &Call) -> Reply {
    if let Some(rejection) = rejections::of_document(store, call) {
        return rejection;
    }

    let (db, col, id) = call.place();
    match (call.method.as_str(), call.path.as_str()) {
        ("POST", "/api/doc") => {
            let Some((id, json)) = with_id(&call.body, uuid::Uuid::now_v7().to_string()) else { return no_object() };
            let rev = store.put((db, col, &id), Some(json), None);
            Reply::json(&json!({"id": id, "rev": rev}))
        }
        ("PUT", "/api/doc") => match with_id(&call.body, id.to_owned()) {
            Some((_, json)) => written(store.put((db, col, id), Some(json), call.condition)),
            None => no_object(),
        },
        ("PATCH", "/api/doc") => {
            let Some((_, json)) = store.document(db, col, id) else { return Reply::not_found("document") };
            let mut document: Value = serde_json::from_str(json).unwrap_or_default();
            let Ok(patch) = serde_json::from_str(&call.body) else { return no_object() };
            merge(&mut document, patch);
            written(store.put((db, col, id), Some(document.to_string()), call.condition))
        }
        ("DELETE", "/api/doc") => match store.put((db, col, id), None, call.condition) {
            Some(_) => Reply::status("deleted"),
            None => mismatch(),
        },
        ("POST", "/api/docs") => bulk(store, call),
        ("POST", "/api/command") => queries::command(store, call).unwrap_or_else(|error| error),
        ("POST", "/api/restore-version") => restore(store, call),
        ("POST", "/api/logout") => match call.authorization.as_ref().filter(|token| store.tokens.remove(*token)) {
            Some(_) => Reply::status("Logged out"),
            None => Reply::error(ErrorCode::BadRequest, "only a token can be ended"),
        },
        ("DELETE", "/api/tokens") => {
            match store.tokens.iter().find(|token| id_of(token) == call.param("id")).cloned() {
                Some(token) => {
                    store.tokens.remove(&token);
                    Reply::status("Logged out")
                }
                None => Reply::not_found("login"),
            }
        }
        ("POST", "/api/change-password") => {
            if call.field("oldPassword") != store.password {
                return Reply::error(ErrorCode::Unauthorized, "the old password is wrong");
            }
            if call.params.keys().any(|name| name.starts_with("retain_") || name.starts_with("discard_")) {
                return Reply::error(ErrorCode::BadRequest, "the in-memory node does not retain passwords");
            }
            store.password = call.field("newPassword");
            store.tokens.clear();
            Reply::status("Password updated")
        }
        _ => write_catalog(store, call),
    }
}

fn write_catalog(store: &mut Store, call: &Call) -> Reply {
    let renamed = |done: bool, what: &str| if done { Reply::status("renamed") } else { Reply::not_found(what) };
    let database = call.field("database");
    match (call.method.as_str(), call.path.as_str()) {
        ("POST", "/api/dbs") => create_database(store, &call.field("name"), &call.field("model")),
        ("DELETE", "/api/dbs") => {
            store.delete_database(call.param("name"));
            Reply::status("deleted")
        }
        ("POST", "/api/dbs/rename") => {
            renamed(store.rename_database(&call.field("oldName"), &call.field("newName")), "database")
        }
        ("POST", "/api/cols") => {
            store.create_collection(&database, &call.field("collection"));
            Reply::status("created")
        }
        ("PUT", "/api/dbs/options") => collections::set_database_options(store, call),
        ("POST" | "PATCH", "/api/cols/options") => collections::set_options(store, call),
        ("POST", "/api/undo") => collections::undo(store, call),
        ("DELETE", "/api/cols") => {
            store.delete_collection(call.param("database"), call.param("collection"));
            Reply::status("deleted")
        }
        ("POST", "/api/cols/rename") => {
            let done = store.rename_collection(&database, &call.field("oldName"), &call.field("newName"));
            renamed(done, "collection")
        }
        _ => Reply::error(ErrorCode::Unsupported, "there is no such route"),
    }
}

fn create_database(store: &mut Store, name: &str, model: &str) -> Reply {
    let is_bson = model == "bson";
    if !model.is_empty() && store.engines.contains_key(name) && store.bson.contains(name) != is_bson {
        return Reply::error(ErrorCode::Conflict, "the database exists with another value model");
    }
    store.create_database(name, "JettraBasicStore");
    store.bson.extend(is_bson.then(|| name.to_owned()));
    Reply::status("created")
}

fn bulk(store: &mut Store, call: &Call) -> Reply {
    let texts: Vec<String> = match serde_json::from_str::<Vec<Box<serde_json::value::RawValue>>>(&call.body) {
        Ok(array) => array.iter().map(|json| json.get().to_owned()).collect(),
        Err(_) => call.body.lines().filter(|line| !line.trim().is_empty()).map(str::to_owned).collect(),
    };
    if let Some(rejection) = texts.iter().find_map(|text| rejections::of_operator(text, false)) {
        return rejection;
    }

    let named: Option<Vec<_>> = texts.iter().map(|text| with_id(text, uuid::Uuid::now_v7().to_string())).collect();
    let Some(named) = named else { return no_object() };
    let ids: Vec<String> = named.iter().map(|(id, _)| id.clone()).collect();
    for (id, json) in named {
        store.put((call.param("db"), call.param("col"), &id), Some(json), None);
    }
    Reply::json(&json!({"count": ids.len(), "ids": ids}))
}

fn restore(store: &mut Store, call: &Call) -> Reply {
    let (db, col, id) = (call.field("db"), call.field("col"), call.field("id"));
    let wanted = call.field("version");
    let state = store.history(&db, &col, &id).into_iter().find(|(rev, _)| version_name(*rev) == wanted);
    let Some((_, json)) = state.cloned() else { return Reply::not_found("version") };
    store.put((&db, &col, &id), Some(json), None);
    Reply::status("restored")
}

fn change_members(store: &mut Store, call: &Call) -> Reply {
    let named = Some(call.field("node")).filter(|node| !node.is_empty()).unwrap_or_else(|| call.field("url"));
    let found = store.members.iter().position(|member| member.id == named || member.url == named);
    if call.path == "/api/cluster/register" {
        let at = found.unwrap_or_else(|| {
            let id = format!("node{}", store.members.len() + 1);
            let body: Value = serde_json::from_str(&call.body).unwrap_or_default();
            store.members.push(Member { id, url: named, active: true, replica: body["voter"] == false });
            store.members.len() - 1
        });
        return Reply::json(&json!({"status": "registered", "node": node(store, &store.members[at])}));
    }
    let Some(at) = found else { return Reply::not_found("node") };
    if call.param("dry_run") == "true" {
        let voters = quorum(store).voters;
        let all = |voters: u64| json!(Quorum::new(voters, voters));
        return Reply::json(&json!({"allowed": voters > 1, "before": all(voters), "after": all(voters.max(2) - 1)}));
    }
    match call.path.as_str() {
        "/api/cluster/deregister" => {
            store.members.remove(at);
            Reply::status("deregistered")
        }
        "/api/cluster/stop" => {
            let was_active = std::mem::replace(&mut store.members[at].active, false);
            Reply::status(if was_active { "stop_sent" } else { "stopped_already" })
        }
        "/api/cluster/promote" => {
            store.members[at].replica = false;
            Reply::status("promoted")
        }
        "/api/cluster/demote" => {
            store.members[at].replica = true;
            Reply::status("demoted")
        }
        "/api/cluster/pause" => Reply::status("paused"),
        "/api/cluster/resume" => Reply::status("resumed"),
        "/api/cluster/transfer" => {
            store.leader = store.members[at].id.clone();
            Reply::json(&json!({"status": "transferred", "leaderId": store.leader}))
        }
        _ => Reply::error(ErrorCode::Unsupported, "there is no such route"),
    }
}

fn quorum(store: &Store) -> Quorum {
    let voters = store.members.iter().filter(|member| !member.replica);
    Quorum::new(voters.clone().count() as u64, voters.filter(|member| member.active).count() as u64)
}

fn cluster(store: &Store, place: usize) -> Reply {
    let quorum = quorum(store);
    let id = format!("node{}", place + 1);
    let nodes: Vec<Value> = store.members.iter().map(|member| node(store, member)).collect();
    let leader_url = store.members.iter().find(|member| member.id == store.leader).map(|member| &member.url);
    Reply::json(&json!({
        "enabled": true, "clusterId": "fake", "nodeId": id, "state": role(store, &id),
        "leaderId": store.leader, "leaderUrl": leader_url, "term": 1,
        "appliedIndex": store.index, "commitIndex": store.index,
        "failureTolerance": quorum.failure_tolerance, "quorum": quorum, "nodes": nodes,
    }))
}

/// Reports stopped members, which are the only problem that a fake cluster can have.
fn doctor(store: &Store) -> Reply {
    let silent = store.members.iter().filter(|member| !member.active);
    let findings: Vec<Value> = silent
        .map(|member| {
            json!({
                "since": 1_767_225_600_000_u64, "what": format!("{}, a voter, at {} is silent", member.id, member.url),
                "works": "writes and reads go on", "at_risk": "one more may not fail", "next": "start it again",
            })
        })
        .collect();
    Reply::json(&json!({"healthy": findings.is_empty(), "findings": findings}))
}

/// Synthesizes an event log: the leader's election, then one `joined` event for each member after the first.
fn events(store: &Store, call: &Call) -> Reply {
    let event = |rev: usize, kind: &str, node: &str, what: &str| json!({"rev": rev, "time": 1_767_225_600_000_u64, "kind": kind, "node": node, "message": format!("{node} {what}")});
    let mut all = vec![event(1, "elected", &store.leader, "leads")];
    let joined = store.members.iter().skip(1).zip(2..);
    all.extend(joined.map(|(member, rev)| event(rev, "joined", &member.id, "joined the cluster")));
    all.retain(|event| event["rev"].as_u64() > Some(call.number("after", 0) as u64));
    if call.param("order") == "desc" {
        all.reverse();
    }
    let limit = Some(call.number("limit", 100)).filter(|limit| *limit > 0).unwrap_or(usize::MAX);
    Reply::json(&all.into_iter().skip(call.number("offset", 0)).take(limit).collect())
}

fn federated(store: &Store, place: usize) -> Reply {
    let id = format!("node{}", place + 1);
    let nodes: Vec<Value> = store.members.iter().map(|member| federated_node(store, member)).collect();
    let url_of = |id: &str| store.members.iter().find(|member| member.id == id).map(|member| member.url.clone());
    let peers: Vec<&String> = store.members.iter().filter(|member| member.id != id).map(|member| &member.url).collect();
    Reply::json(&json!({
        "leaderId": store.leader, "nodes": nodes, "raftState": role(store, &id), "raftTerm": 1,
        "raftLeaderId": store.leader, "raftLeaderUrl": url_of(&store.leader),
        "raftSelfId": id, "raftSelfUrl": url_of(&id).unwrap_or_default(), "raftPeers": peers,
        "raftQuorum": quorum(store).majority, "raftActivePeers": quorum(store).active,
    }))
}

fn node(store: &Store, member: &Member) -> Value {
    json!({
        "_id": member.id, "id": member.id, "url": member.url, "status": status(member),
        "role": if member.replica { "REPLICA" } else { role(store, &member.id) }, "voter": !member.replica, "matchedIndex": store.index, "lagEntries": 0, "lastContactMs": 4,
    })
}

fn federated_node(store: &Store, member: &Member) -> Value {
    json!({
        "id": member.id, "url": member.url, "status": status(member), "role": role(store, &member.id),
        "lastSeen": 1_767_225_600_000_u64, "metrics": {},
    })
}

fn status(member: &Member) -> &'static str {
    if member.active { "ACTIVE" } else { "INACTIVE" }
}

fn role(store: &Store, id: &str) -> &'static str {
    if store.leader == id { "LEADER" } else { "FOLLOWER" }
}

fn version_name(rev: u64) -> String {
    format!("1767225600000_{rev}")
}

fn written(rev: Option<u64>) -> Reply {
    match rev {
        Some(rev) => Reply::json(&json!({"status": "ok", "rev": rev})),
        None => mismatch(),
    }
}

fn mismatch() -> Reply {
    Reply::error(ErrorCode::Conflict, "the document has another revision; read it again")
}

fn no_object() -> Reply {
    Reply::error(ErrorCode::BadRequest, "the body is no JSON object")
}
