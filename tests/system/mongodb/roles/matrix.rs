//! Every role against every route and command. The server lists those, so each new one needs a line in `routes.txt` or
//! `commands.txt`. The expectations follow the manual and use nothing from the server.
//!
//! A line has a group of roles and a request. One with `$DB` runs on the databases `own` and `other`. The roles of the
//! group must get the same status as an administrator, and all others must be denied.

use std::collections::BTreeSet;

use bson::{Bson, doc};
use serde_json::{Value, json};

use super::{create_user, roles};
use crate::common::{Node, Route, declared_routes};
use crate::mongodb::wire::code;
use crate::mongodb::{PASSWORD, connect_as, node_with_password};

const ADMINISTRATORS: [&str; 3] = ["admin", "root", "userAdminAnyDatabase"];
/// The first one supplies the statuses of allowed requests.
const USERS: [&str; 25] = [
    "admin",
    "root",
    "userAdminAnyDatabase",
    "",
    "reader@own",
    "writereader@own",
    "owner@own",
    "owner",
    "read@own",
    "readWrite@own",
    "dbAdmin@own",
    "dbOwner@own",
    "userAdmin@own",
    "enableSharding@own",
    "readAnyDatabase",
    "readWriteAnyDatabase",
    "dbAdminAnyDatabase",
    "clusterMonitor",
    "clusterManager",
    "hostManager",
    "clusterAdmin",
    "backup",
    "restore",
    "dbOwner@own read@other",
    "dbAdmin@own writereader@other clusterMonitor",
];

/// The roles of a group besides the administrators. A role such as `readAnyDatabase` counts as `read`.
fn members(group: &str) -> &'static str {
    match group {
        "inspect" => {
            "reader writereader owner read readWrite dbAdmin dbOwner clusterMonitor clusterAdmin backup restore"
        }
        "read" => "reader writereader owner read readWrite dbOwner backup",
        "insert" => "writereader owner readWrite dbOwner restore",
        "write" => "writereader owner readWrite dbOwner",
        "schema" => "owner readWrite dbAdmin dbOwner restore",
        "own" => "owner readWrite dbOwner",
        "createDb" => "readWrite dbAdmin dbOwner restore",
        "dropDb" => "dbAdmin dbOwner clusterAdmin",
        "users" => "userAdmin dbOwner",
        "delegate" => "dbOwner",
        "monitor" => "clusterMonitor clusterAdmin",
        "manage" => "clusterManager clusterAdmin",
        "stop" => "hostManager clusterAdmin",
        "backups" => "backup restore",
        "backup" => "backup",
        "restore" => "restore",
        "admin" => "",
        _ => panic!("unknown group {group}"),
    }
}

struct Case {
    group: String,
    db: Option<&'static str>,
    request: String,
}

impl Case {
    fn parse_all(file: &str) -> Vec<Case> {
        let path = format!("{}/../tests/system/mongodb/roles/{file}", env!("CARGO_MANIFEST_DIR"));
        let text = std::fs::read_to_string(path).unwrap();

        let mut cases = Vec::new();
        for line in text.lines().filter(|line| !line.is_empty()) {
            let (group, request) = line.split_once(' ').unwrap();
            let databases = if request.contains("$DB") { vec![Some("own"), Some("other")] } else { vec![None] };
            for db in databases {
                let request = request.trim().replace("$DB", db.unwrap_or_default());
                cases.push(Case { group: group.to_owned(), db, request });
            }
        }
        cases
    }

    fn allows(&self, user: &str) -> bool {
        let is_member = |grant: &str| {
            let (role, scope) = grant.split_once('@').unwrap_or((grant, "*"));
            let is_listed =
                members(&self.group).split(' ').any(|member| member == role.trim_end_matches("AnyDatabase"));
            ADMINISTRATORS.contains(&role) || (is_listed && self.db.is_none_or(|db| scope == db || scope == "*"))
        };
        self.group == "all" || user.split_whitespace().any(is_member)
    }
}

/// `send` runs a request as `eva` and returns its status.
async fn check(node: &Node, cases: &[Case], denied: i64, mut send: impl AsyncFnMut(&str) -> i64) {
    let mut reference = Vec::new();
    let mut wrong = Vec::new();
    for user in USERS {
        for db in ["own", "other"] {
            node.delete(&format!("/api/dbs?name={db}")).await.ok();
            node.post("/api/dbs", json!({ "name": db, "model": "bson" })).await.ok();
            for col in ["c", "old"] {
                node.post(&format!("/api/doc?db={db}&col={col}"), r#"{"_id":"x"}"#).await.ok();
            }
            node.put(&format!("/api/users?id={db}_user"), json!({ "roles": roles(&format!("read@{db}")) })).await.ok();
        }
        node.put("/api/users?id=eva", json!({ "roles": roles(user) })).await.ok();

        for (n, case) in cases.iter().enumerate() {
            let status = send(&case.request).await;
            if user == USERS[0] {
                assert_ne!(status, denied, "{}", case.request);
                reference.push(status);
            }

            let expected = if case.allows(user) { reference[n] } else { denied };
            if status != expected {
                wrong.push(format!("{user:?}: {status} instead of {expected}: {}", case.request));
            }
        }
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
}

async fn node_with_users() -> Node {
    let node = node_with_password().await;
    for name in ["eva", "own_user", "other_user"] {
        create_user(&node, name, "").await;
    }
    node
}

#[test]
fn every_route_has_a_line() {
    let route = |case: &Case| case.request.split([' ', '?']).take(2).collect::<Vec<_>>().join(" ");
    let covered: BTreeSet<String> = Case::parse_all("routes.txt").iter().map(route).collect();

    for Route { method, path, .. } in declared_routes() {
        let route = format!("{method} {}", path.replace("{db}", "own").replace("{file}", "api.js"));
        assert!(covered.contains(&route), "add {route} to routes.txt");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn every_role_may_use_exactly_its_routes() {
    let node = node_with_users().await;
    let cases = Case::parse_all("routes.txt");

    check(&node, &cases, 403, async |request: &str| {
        let mut parts = request.splitn(3, ' ');
        let request = node.anonymous(parts.next().unwrap(), parts.next().unwrap());
        let body = parts.next().unwrap_or_default().replace("$URL", &node.url());

        // Without the proxy header, a local client could read the metrics. The body of a stream is not awaited.
        let request = request.basic_auth("eva", Some(PASSWORD)).header("x-forwarded-for", "127.0.0.1").body(body);
        i64::from(request.send().await.unwrap().status().as_u16())
    })
    .await;
}

fn to_bson(json: &Value) -> Bson {
    match json {
        Value::Null => Bson::Null,
        Value::Bool(flag) => Bson::Boolean(*flag),
        Value::Number(number) => Bson::Int64(number.as_i64().unwrap()),
        Value::String(text) => Bson::String(text.clone()),
        Value::Array(elements) => Bson::Array(elements.iter().map(to_bson).collect()),
        Value::Object(fields) => {
            Bson::Document(fields.iter().map(|(name, value)| (name.clone(), to_bson(value))).collect())
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn every_command_and_role_has_a_line() {
    let node = node_with_users().await;
    let mut connection = connect_as(&node, "eva").await;
    let cases = Case::parse_all("commands.txt");

    let covered: BTreeSet<&str> = cases.iter().map(|case| case.request.split('"').nth(1).unwrap()).collect();
    let listed = connection.run("admin", doc! { "listCommands": 1 }).await.ok();
    for name in listed.get_document("commands").unwrap().keys() {
        assert!(covered.contains(name.as_str()), "add {name} to commands.txt");
    }

    let listed = connection.run("admin", doc! { "rolesInfo": 1, "showBuiltinRoles": true }).await.ok();
    for role in listed.get_array("roles").unwrap() {
        let name = role.as_document().unwrap().get_str("role").unwrap();
        assert!(USERS.iter().any(|user| user.trim_end_matches("@own") == name), "add {name} to USERS");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn every_role_may_run_exactly_its_commands() {
    let node = node_with_users().await;
    let cases = Case::parse_all("commands.txt");
    let mut eva = connect_as(&node, "eva").await;

    check(&node, &cases, code::UNAUTHORIZED, async |request: &str| {
        let (db, json) = request.split_once(' ').unwrap();
        let command = to_bson(&serde_json::from_str(json).unwrap());
        let reply = eva.run(db, command.as_document().unwrap().clone()).await;
        if json.contains("logout") {
            eva.login("eva", PASSWORD).await.unwrap().ok();
        }
        reply.code().unwrap_or(0)
    })
    .await;
}
