//! Every route has a shell command, and therefore a client method: the commands send requests only through the client.

use serde_json::json;

use crate::common::{Node, Route, declared_routes};
use crate::program::timed_shell;

/// The paths that need no command, by prefix.
const EXEMPT: &[&str] = &[
    // For probes, Prometheus, code generators and the web UI.
    "/livez",
    "/readyz",
    "/leaderz",
    "/metrics",
    "/api/openapi.json",
    "/api/cluster/stream",
    "/ui/",
    // The client discovers the members by itself.
    "/api/federated/config",
    // Only long results use it, as those in `streaming.rs` do.
    "/api/cursor",
    // It overwrites, which `insert` never does. `import` saves many documents.
    "/api/docs",
    // Other names of routes that have a command.
    "/api/explain",
    "/api/federated/raft/",
    "/federated/",
];

/// A command only has to reach its route. Those that would stop the node or never end are made to fail there.
pub const SCRIPT: &str = r#"
whoami; show config; show metrics; federated nodes; federated leader
cluster status; cluster doctor; cluster events; cluster settings; cluster settings maxVersions=9; cluster upgrade
cluster register $URL --dry-run; cluster deregister nobody; cluster promote nobody; cluster demote nobody
cluster stop nobody; cluster safe-to-stop nobody; cluster pause nobody; cluster resume nobody; cluster transfer nobody
cluster report; cluster autopilot; cluster autopilot voters=0; cluster placement nobody zone=a
cluster log-level; cluster log-level info; cluster log-level default
create db old; rename db old shop; show dbs; use shop
create col old; rename col old c; show collections
create col log {capped: true, size: 4096}; alter col c {validator: {}}; show options; natural order id; natural order
create index c n; show indexes c; show usage; drop index c n; check rules
insert c {_id: 'a'}; update c a {n: 1}; patch c a {n: 2}; get c a; insert c [{_id: 'b', name: 'Ada'}]
history c a; show version c a 1_1; revert c a 1_1; delete c a
find c; find c {n: Long('1')}; SELECT * FROM c; describe c
count c {name: 'ADA'} --collation {locale: 'en', strength: 2}
aggregate c [{$match: {name: 'ADA'}}, {$count: 'collated'}] --collation {locale: 'en', strength: 2}
batch {"operations": [{"op": "delete", "db": "shop", "col": "c", "id": "a"}]}
begin; commit; begin; rollback
watch c {$unknown: 1}; tail missing; show changes {$unknown: 1}; show audit kind=all
show operations; kill missing; show slow queries; show contention; show jobs
export c c.json; import c.json copy
backup shop; show backups; schedule backups never; alter backup schedule keep=3; show backup schedule
verify backup missing.zip; fetch backup missing.zip copy.zip; drop backup missing.zip
restore missing.zip other; restore ./c.json other; undo shop missing at=1 as=back; show restores
show storage; show resume point; set retention c versions=1; erase documents shop c a; purge history shop; purge history shop c --clean; show cleanup
drop col c; drop db shop
create user ada admin
login ada first-password
create user app readWrite@a,backup; change user app grant=read@b revoke=backup; format table; show users --roles
change user nobody role=admin; show users; drop user nobody; show tokens; end token missing
logout
"#;

#[tokio::test(flavor = "multi_thread")]
async fn every_route_has_a_command() {
    let (node, folder) = (Node::standalone(json!({})).await, tempfile::tempdir().unwrap());
    let run = |script: &str, environment: &[(&str, &str)]| {
        let mut shell = timed_shell();
        shell.envs(environment.iter().copied()).env("JETTRA_NEW_PASSWORD", "first-password");
        shell.current_dir(&folder).args([&node.url(), "--timeout", "60", "-k", "-c", script]);
        let output = shell.output().unwrap();
        String::from_utf8([output.stdout, output.stderr].concat()).unwrap()
    };
    let mut output = run(&SCRIPT.replace("$URL", &node.url()), &[]);
    output += &run("change password", &[("JETTRA_USER", "ada"), ("JETTRA_PASSWORD", "first-password")]);
    assert!(output.contains(" readWrite@a, read@b") && !output.contains("backup, readWrite"), "{output}");
    assert!(output.contains("\n{\"count\":1}\n{\"collated\":1}\n"), "{output}");

    let metrics = node.get("/metrics").await.body;
    let mut missing = Vec::new();
    for Route { method, path, .. } in declared_routes() {
        let counter = format!("jettra_request_seconds_count{{method=\"{method}\",path=\"{path}\"}} ");
        let is_used = metrics.lines().any(|line| line.strip_prefix(&counter).is_some_and(|count| count != "0"));
        if !is_used && path != "/" && !EXEMPT.iter().any(|prefix| path.starts_with(prefix)) {
            missing.push(format!("{method} {path}"));
        }
    }
    assert!(missing.is_empty(), "no command of the script calls {missing:?}:\n{output}");
}
