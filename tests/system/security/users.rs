//! Every route restricts users to their role and their allowed databases.

use std::io::Write as _;

use crate::common::{Answer, Cluster, LIMIT, Node, Route, declared_routes, eventually};
use serde_json::{Value, json};

use crate::requests::basic;

/// Routes that access no database, or only data visible to all users. A new route must be listed here or name a database.
const ROUTES_WITHOUT_DATABASE: [&str; 20] = [
    "DELETE /api/cursor",
    "DELETE /api/operations",
    "GET /api/cluster",
    "GET /api/cluster/doctor",
    "GET /api/cluster/events",
    "GET /api/cluster/stream",
    "GET /api/dbs",
    "GET /api/federated",
    "GET /api/federated/config",
    "GET /api/federated/node-leader",
    "GET /api/restore",
    "GET /api/whoami",
    "GET /federated/node-leader",
    "GET /federated/status",
    "POST /api/change-password",
    "POST /api/cursor",
    "POST /api/logout",
    "POST /api/tx/begin",
    "POST /api/tx/commit",
    "POST /api/tx/rollback",
];

/// Builds a minimal query string and body that direct a route at the database `other`.
fn filled(operation: &Value, path: &str) -> (String, Value) {
    let parameters = operation["parameters"].as_array().unwrap().iter();
    let needed = parameters.filter(|one| {
        one["in"] == "query" && (one["required"] == true || ["db", "col"].iter().any(|name| one["name"] == *name))
    });
    let query: Vec<String> = needed
        .map(|one| match one["name"].as_str().unwrap() {
            name @ ("db" | "database") => format!("{name}=other"),
            "version" => "version=1_1".to_owned(),
            name => format!("{name}=x"),
        })
        // Such a route requires either `field` or `name`.
        .chain(operation["parameters"].to_string().contains("\"field\"").then(|| "name=a".to_owned()))
        .collect();
    let body = match path {
        "/api/cols" => json!({ "database": "other", "collection": "new" }),
        "/api/cols/rename" => json!({ "database": "other", "oldName": "c", "newName": "d" }),
        "/api/index" => json!({ "database": "other", "collection": "c", "field": "a" }),
        "/api/restore-version" => json!({ "db": "other", "col": "c", "id": "x", "version": "1_1" }),
        "/api/undo" => json!({ "db": "other", "col": "c", "at": "0s", "as": "d" }),
        "/api/batch" => json!({ "operations": [{ "op": "delete", "db": "other", "col": "c", "id": "x" }] }),
        "/api/command" => json!({ "command": "SELECT * FROM c" }),
        "/api/parse" => json!({ "text": "1" }),
        "/api/aggregate" => json!([]),
        _ => json!({}),
    };
    (query.join("&"), body)
}

#[tokio::test(flavor = "multi_thread")]
async fn every_route_restricts_every_role_to_its_databases() {
    let mut cluster = Cluster::start(1).await;
    let node = &mut cluster.nodes[0];
    node.post("/api/doc?db=other&col=c", r#"{"_id":"x"}"#).await.ok();
    node.post("/api/doc?db=own&col=c", r#"{"_id":"x"}"#).await.ok();
    node.post("/api/change-password", r#"{"newPassword":"the admins"}"#).await.ok();
    node.authorize(basic("admin", "the admins"));
    let roles = ["reader", "writereader", "owner", "admin"];
    for role in roles {
        let user = json!({ "username": role, "password": "long enough", "role": role, "allowed_dbs": ["own"] });
        if role != "admin" {
            node.post("/api/users", &user).await.ok();
        }
    }
    let document = node.get("/api/openapi.json").await.ok();
    let (mut touched, mut served) = (0, Vec::new());
    for Route { method, path, .. } in &declared_routes() {
        let operation = &document["paths"][path][method.to_lowercase()];
        let Some(wanted) = operation["x-jettra-role"].as_str() else { continue };
        let route = format!("{method} {path}");
        let wanted = roles.iter().position(|role| *role == wanted).unwrap();
        let touches = !operation["x-jettra-database"].is_null();
        let is_for_admins = wanted == 3;
        assert!(
            touches || is_for_admins || ROUTES_WITHOUT_DATABASE.contains(&&*route),
            "{route}: which database does it touch?"
        );
        let (query, body) = filled(operation, path);
        let path = path.replace("{db}", "other");
        for (place, role) in roles[..3].iter().enumerate() {
            if place >= wanted && !touches {
                continue;
            }
            let request = node.anonymous(method, &format!("{path}?{query}"));
            let body = if operation["requestBody"].is_null() { String::new() } else { body.to_string() };
            let answer = node.send(request.header("authorization", basic(role, "long enough")).body(body)).await;
            touched += usize::from(touches);
            if answer.status != 403 {
                served.push(format!("{route} as {role}: {}", answer.summary()));
            }
        }
    }
    assert!(served.is_empty(), "{served:#?}");
    assert!(touched > 60, "{touched}");
    assert_eq!(node.get("/api/count?db=other&col=c").await.ok()["count"], 1);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_forbidden_database_appears_not_to_exist() {
    let mut cluster = Cluster::start(3).await;
    for db in ["own", "other"] {
        cluster.nodes[0].post(&format!("/api/doc?db={db}&col=c"), r#"{"_id":"x"}"#).await.ok();
    }
    cluster.nodes[0].post("/api/change-password", r#"{"newPassword":"the admins"}"#).await.ok();
    for node in &mut cluster.nodes {
        node.authorize(basic("admin", "the admins"));
    }
    cluster.settled().await;
    let admin = &cluster.nodes[1];
    let eva = json!({ "username": "eva", "password": "evas secret", "role": "writereader", "allowed_dbs": ["own"] });
    assert_eq!(admin.post("/api/users", &eva).await.ok(), json!({ "status": "User created" }));
    assert_eq!(admin.post("/api/users", &eva).await.error("conflict")["message"], "User already exists");
    let listed = admin.get("/api/users").await;
    assert!(!listed.body.contains("secret") && !listed.body.contains("argon"), "{}", listed.body);
    assert_eq!(
        listed.ok()[1],
        json!({ "_id": "eva", "username": "eva", "role": "writereader", "allowed_dbs": ["own"] })
    );

    let ask = async |node: &Node, method: &str, path: &str, body: &str| -> Answer {
        let request = node.anonymous(method, path).header("authorization", basic("eva", "evas secret"));
        node.send(request.body(body.to_owned())).await
    };
    for node in &cluster.nodes {
        let names = ask(node, "GET", "/api/dbs", "").await.ok();
        assert_eq!((names.as_array().unwrap().len(), &names[0]["name"]), (1, &json!("own")), "{names}");
        ask(node, "POST", "/api/doc?db=own&col=c", "{}").await.ok();
        for db in ["other", "nothing"] {
            for (method, path, body) in [
                ("GET", format!("/api/doc?db={db}&col=c&id=x"), ""),
                ("POST", format!("/api/doc?db={db}&col=c"), "{}"),
                ("DELETE", format!("/api/doc?db={db}&col=c&id=x"), ""),
                ("POST", format!("/api/docs?db={db}&col=c"), "{}"),
                ("GET", format!("/api/query?db={db}&col=c"), ""),
                ("GET", format!("/api/count?db={db}&col=c"), ""),
                ("POST", format!("/api/aggregate?db={db}&col=c"), "[]"),
                ("POST", format!("/api/command?db={db}"), r#"{"command":"SELECT * FROM c"}"#),
                ("POST", format!("/api/command?db={db}"), r#"{"command":"DELETE FROM c WHERE TRUE"}"#),
                ("GET", format!("/api/versions?db={db}&col=c&id=x"), ""),
                ("GET", format!("/api/index?db={db}&col=c"), ""),
                ("GET", format!("/api/export?db={db}&col=c"), ""),
                ("POST", format!("/api/import?db={db}&col=c"), "{}"),
                ("GET", format!("/api/watch?db={db}"), ""),
                ("GET", format!("/api/dbs/{db}/cols"), ""),
                ("POST", format!("/api/rules/check?db={db}"), ""),
            ] {
                let refused = ask(node, method, &path, body).await.error("forbidden");
                assert!(refused["message"].as_str().unwrap().contains("may not use"), "{method} {path}: {refused}");
            }
            let operations = format!(r#"{{"operations":[{{"op":"delete","db":"{db}","col":"c","id":"x"}}]}}"#);
            ask(node, "POST", "/api/batch", &operations).await.error("forbidden");
        }
        // Permission to write documents does not include changing the rules.
        for (method, path) in [
            ("POST", "/api/doc?db=own&col=_rules"),
            ("DELETE", "/api/doc?db=own&col=_rules&id=x"),
            ("POST", "/api/docs?db=own&col=_rules"),
            ("POST", "/api/import?db=own&col=_rules"),
        ] {
            ask(node, method, path, "{}").await.error("forbidden");
        }
        let delete = r#"{"operations":[{"op":"delete","db":"own","col":"_rules","id":"x"}]}"#;
        ask(node, "POST", "/api/batch", delete).await.error("forbidden");
        for (method, path) in
            [("GET", "/api/users"), ("POST", "/api/backup"), ("GET", "/api/backups"), ("DELETE", "/api/dbs?name=own")]
        {
            ask(node, method, path, "").await.error("forbidden");
        }
    }
    assert_eq!(ask(admin, "GET", "/api/whoami", "").await.ok()["allowed_dbs"], json!(["own"]));

    // A grant follows the database through a rename, and does not pass to a new database with the same name.
    admin.post("/api/dbs/rename", r#"{"oldName":"own","newName":"mine"}"#).await.ok();
    ask(admin, "GET", "/api/doc?db=mine&col=c&id=x", "").await.ok();
    admin.post("/api/doc?db=own&col=c", r#"{"_id":"x"}"#).await.ok();
    ask(admin, "GET", "/api/doc?db=own&col=c&id=x", "").await.error("forbidden");
    admin.delete("/api/dbs?name=mine").await.ok();
    admin.post("/api/doc?db=mine&col=c", r#"{"_id":"x"}"#).await.ok();
    ask(admin, "GET", "/api/doc?db=mine&col=c&id=x", "").await.error("forbidden");

    // Changes to a user apply immediately. The last administrator cannot be demoted or deleted.
    admin.put("/api/users?id=eva", r#"{"allowed_dbs":["*"],"role":"reader"}"#).await.ok();
    cluster.nodes[2].catch_up().await;
    ask(&cluster.nodes[2], "GET", "/api/doc?db=own&col=c&id=x", "").await.ok();
    ask(&cluster.nodes[2], "POST", "/api/doc?db=own&col=c", "{}").await.error("forbidden");
    admin.put("/api/users?id=admin", r#"{"role":"reader"}"#).await.error("conflict");
    admin.delete("/api/users?id=admin").await.error("conflict");
    let own = admin.put("/api/users?id=admin", r#"{"password":"theirs now"}"#).await.error("bad_request");
    assert!(own["message"].as_str().unwrap().contains("oldPassword"), "{own}");
    admin.delete("/api/users?id=eva").await.ok();
    ask(&cluster.nodes[0], "GET", "/api/dbs", "").await.error("unauthorized");
    for (body, code) in [
        (r#"{"username":"a:b","password":"long enough"}"#, "bad_request"),
        (r#"{"username":"a","password":"short"}"#, "bad_request"),
        (r#"{"username":"a","password":"long enough","role":"king"}"#, "bad_request"),
        (r#"{"username":"a","password":"long enough","allowed":[]}"#, "bad_request"),
    ] {
        admin.post("/api/users", body).await.error(code);
    }

    // The read-only audit log records the user, action, origin and outcome of each change.
    let path = "/api/query?db=_system&col=_audit&limit=1000";
    let entry = |user: &str, action: &str, target: &str, outcome: &str| {
        let wanted = [user, action, target, outcome].map(str::to_owned);
        move |entry: &Value| {
            ["user", "action", "target", "outcome"].iter().zip(&wanted).all(|(field, wanted)| entry[field] == **wanted)
        }
    };
    let wanted = [
        entry("admin", "set_user", "eva", "ok"),
        entry("admin", "set_user", "admin", "conflict"),
        entry("admin", "rename_db", "own to mine", "ok"),
        entry("admin", "delete_user", "eva", "ok"),
    ];
    eventually(LIMIT, "all of it is in the audit log", async || {
        let log = cluster.nodes[2].try_get(path).await?.success()?;
        let entries = log.as_array().unwrap();
        assert!(entries.iter().all(|entry| entry["address"] == "127.0.0.1" && entry["time"].is_u64()), "{log}");
        let missing = wanted.iter().position(|is_it| !entries.iter().any(is_it));
        missing.map_or(Ok(()), |n| Err(format!("number {n} is missing: {log}")))
    })
    .await;
    admin.delete("/api/doc?db=_system&col=_audit&id=x").await.error("forbidden");
}

#[tokio::test(flavor = "multi_thread")]
async fn owners_change_their_own_databases_and_make_none() {
    let mut node = Node::standalone(json!({})).await;
    for db in ["own", "other"] {
        node.post(&format!("/api/doc?db={db}&col=c"), r#"{"_id":"x"}"#).await.ok();
    }
    node.post("/api/change-password", r#"{"newPassword":"the admins"}"#).await.ok();
    node.authorize(basic("admin", "the admins"));
    for (name, databases) in [("otto", json!(["own"])), ("olga", json!(["*"]))] {
        let user = json!({ "username": name, "password": "long enough", "role": "owner", "allowed_dbs": databases });
        node.post("/api/users", &user).await.ok();
    }
    let ask = async |name: &str, path: &str, body: &str| -> Answer {
        let request = node.anonymous("POST", path).header("authorization", basic(name, "long enough"));
        node.send(request.body(body.to_owned())).await
    };
    let commands = [r#"{"command":"db.c.drop()"}"#, r#"{"command":"CREATE INDEX ON c (a)"}"#];
    for command in commands {
        ask("otto", "/api/command?db=other", command).await.error("forbidden");
        let tx = ask("otto", "/api/tx/begin", "").await.ok()["txID"].as_str().unwrap().to_owned();
        let within = ask("otto", &format!("/api/command?db=own&tx={tx}"), command).await.error("bad_request");
        assert!(within["message"].as_str().unwrap().contains("leave it out"), "{within}");
    }
    node.get("/api/doc?db=other&col=c&id=x").await.ok();
    ask("otto", "/api/command?db=own", commands[0]).await.ok();
    for (path, body) in [
        ("/api/cols", r#"{"database":"fresh","collection":"c"}"#),
        ("/api/doc?db=fresh&col=c", "{}"),
        ("/api/command?db=fresh", r#"{"command":"INSERT INTO c (a) VALUES (1)"}"#),
    ] {
        let refused = ask("olga", path, body).await.error("not_found");
        assert!(refused["message"].as_str().unwrap().contains("administrators make them"), "{refused}");
    }
    ask("olga", "/api/cols", r#"{"database":"own","collection":"d"}"#).await.ok();
}

/// A reader's unfinished requests and open streams cannot starve other users.
#[tokio::test(flavor = "multi_thread")]
async fn nobody_takes_all_of_a_node() {
    let mut node = Node::standalone(json!({ "MaxInFlightBytes": 16 << 20 })).await;
    node.post("/api/change-password", r#"{"newPassword":"the admins"}"#).await.ok();
    node.authorize(basic("admin", "the admins"));
    for (name, role) in [("eva", "reader"), ("ben", "writereader")] {
        let user = json!({ "username": name, "password": "a long secret", "role": role, "allowed_dbs": ["own"] });
        node.post("/api/users", &user).await.ok();
    }
    node.post("/api/doc?db=own&col=c", r#"{"_id":"a"}"#).await.ok();
    let (eva, ben) = (basic("eva", "a long secret"), basic("ben", "a long secret"));
    // Send all but the last byte of bodies that together exceed `MaxInFlightBytes`.
    let (length, port) = (5 << 20, node.port);
    let held: Vec<_> = (0..4)
        .map(|_| {
            let mut connection = std::net::TcpStream::connect(("127.0.0.1", port)).unwrap();
            let head = format!("POST /api/tx/begin HTTP/1.1\r\nHost: localhost\r\nAuthorization: {eva}\r\n");
            write!(connection, "{head}Content-Length: {length}\r\n\r\n").unwrap();
            connection.write_all(&vec![b' '; length - 1]).unwrap();
            connection
        })
        .collect();
    let text = "x".repeat(1 << 20);
    for n in 0..10 {
        let write = node.anonymous("PUT", &format!("/api/doc?db=own&col=c&id={n}")).header("authorization", &ben);
        let answer = write.body(json!({ "text": text }).to_string()).send().await.unwrap();
        assert_eq!(answer.status(), 200, "{}", answer.text().await.unwrap());
    }
    drop(held);
    // One user cannot take all stream slots.
    let mut streams = Vec::new();
    let refused = loop {
        let stream = node.anonymous("GET", "/api/cluster/stream").header("authorization", &eva).send().await.unwrap();
        if stream.status() != 200 {
            break stream.text().await.unwrap();
        }
        streams.push(stream);
    };
    assert!(refused.contains("limit of 48 concurrent web UI streams"), "{refused}");
    node.request("GET", "/api/cluster/stream").send().await.unwrap().error_for_status().unwrap();
}

/// Reading slowly must not let a client keep access after it is revoked.
#[tokio::test(flavor = "multi_thread")]
async fn an_answer_ends_with_the_right_to_it() {
    let mut node = Node::standalone(json!({})).await;
    let body = format!(r#"{{"text":"{}"}}"#, "x".repeat(1 << 20));
    for _ in 0..60 {
        node.post("/api/doc?db=own&col=c", &body).await.ok();
    }
    node.post("/api/change-password", r#"{"newPassword":"the admins"}"#).await.ok();
    node.authorize(basic("admin", "the admins"));
    let eva = json!({ "username": "eva", "password": "evas secret", "allowed_dbs": ["own"] });
    node.post("/api/users", &eva).await.ok();
    for is_removed in [false, true] {
        let request =
            node.anonymous("GET", "/api/export?db=own&col=c").header("authorization", basic("eva", "evas secret"));
        let mut answer = request.send().await.unwrap();
        let mut read = answer.chunk().await.unwrap().unwrap().len();
        if is_removed {
            node.delete("/api/users?id=eva").await.ok();
        }
        // The node rechecks the permission once a second.
        tokio::time::sleep(std::time::Duration::from_millis(1_100)).await;
        let ended = loop {
            match answer.chunk().await {
                Ok(Some(more)) => read += more.len(),
                end => break end.is_err(),
            }
        };
        assert_eq!((ended, read > 60 << 20), (is_removed, !is_removed), "{read} bytes");
    }
}
