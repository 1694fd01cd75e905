//! The data of the scenarios, and pairs of a write and a read that it changes.

use serde_json::json;

use self::Request::{Http, Statement};
use crate::network::HttpRequest;
use crate::scenarios::harness::{Answer, Cluster, Node, send};

/// A request in which `@db` stands for the database, and `@new` for a text that no other case writes.
#[derive(Debug, Clone, Copy)]
pub enum Request {
    /// A method, a path and a body.
    Http(&'static str, &'static str, &'static str),
    Statement(&'static str),
}

/// The values of a request's placeholders.
pub struct Names {
    pub db: String,
    pub new: String,
}

impl Names {
    pub fn fill(&self, template: &str) -> String {
        template.replace("@db", &self.db).replace("@new", &self.new)
    }
}

impl Request {
    /// The request to a node, with further query `parameters` that each begin with `&`.
    pub fn to(self, node: &Node, names: &Names, parameters: &str) -> HttpRequest {
        let (method, path, body) = match self {
            Http(method, path, body) => (method, path, body.to_owned()),
            Statement(text) => ("POST", "/api/command?db=@db", json!({ "command": text }).to_string()),
        };
        node.request(method, &(names.fill(path) + parameters)).body(names.fill(&body))
    }

    /// Sends the request, which must succeed.
    pub async fn run(self, node: &Node, names: &Names) -> Answer {
        let answer = send(self.to(node, names, "")).await.unwrap();
        assert!(answer.status < 300, "{self:?}: {}", answer.summary());
        answer
    }
}

const SCHEMA: [Request; 10] = [
    UNRELATED_WRITE,
    Statement("db.a.insertMany([{_id: 'x', k: 1}, {_id: 'y', k: 2}])"),
    Statement("db.b.insertOne({_id: 'x', k: 1})"),
    Statement("db.c.insertOne({_id: 'x', k: 1})"),
    Statement("db.dropped.insertOne({_id: 'x'})"),
    Statement("db.createCollection('capped', {capped: true, size: 4096, max: 1})"),
    Statement("db.capped.insertOne({_id: 'x'})"),
    Statement("db.expiring.createIndex({at: 1}, {expireAfterSeconds: 1})"),
    Statement("db.createView('joined', 'b', [{$lookup: {from: 'a', localField: 'k', foreignField: 'k', as: 'a'}}])"),
    Statement("db.createView('nested', 'joined', [{$match: {k: 1}}])"),
];

/// Creates the database, and waits until all nodes have it.
pub async fn create(cluster: &Cluster, names: &Names, model: &str) {
    cluster.nodes[0].post("/api/dbs", json!({ "name": names.db, "model": model })).await.ok();
    for request in SCHEMA {
        request.run(&cluster.nodes[0], names).await;
    }
    catch_up(cluster).await;
}

/// Ends all delays of `apply`, and waits until every node has applied every acknowledged write.
pub async fn catch_up(cluster: &Cluster) {
    cluster.nodes.iter().for_each(|node| node.machine.disk().set_apply_delay(None));
    futures_util::future::join_all(cluster.nodes.iter().map(Node::catch_up)).await;
}

pub const UNRELATED_WRITE: Request = Http("PUT", "/api/doc?db=other&col=a&id=x", "{}");
pub const GET: Request = Http("GET", "/api/doc?db=@db&col=a&id=x", "");
pub const PUT: Request = Http("PUT", "/api/doc?db=@db&col=a&id=x", r#"{"k":1,"v":"@new"}"#);

/// Reads that show the document of [`PUT`], each by another route.
pub const READS: [Request; 12] = [
    GET,
    Http("GET", "/api/query?db=@db&col=a&consistency=lease", ""),
    Http("GET", "/api/doc?db=@db&col=nested&id=x", ""),
    Statement("db.a.distinct('v')"),
    Statement("db.b.aggregate([{$lookup: {from: 'a', localField: 'k', foreignField: 'k', as: 'a'}}])"),
    Statement("db.b.aggregate([{$facet: {f: [{$lookup: {from: 'c', pipeline: [{$unionWith: 'a'}], as: 'a'}}]}}])"),
    Statement(
        "db.b.aggregate([{$graphLookup: {from: 'a', startWith: 1, connectFromField: 'k', connectToField: 'k', as: 'a'}}])",
    ),
    Statement("SELECT a.v FROM b JOIN a ON a.k = b.k"),
    Statement("SELECT v FROM b JOIN a ON a.k = b.k"),
    Statement("SELECT (SELECT MAX(a.v) FROM a WHERE a.k = b.k) AS v FROM b"),
    Statement("WITH t AS (SELECT v FROM a) SELECT _id FROM b UNION ALL SELECT v FROM t"),
    Statement("SELECT * FROM nested"),
];

/// Further commands that change the document of [`GET`]. An import needs a thread, so a unit test covers it.
const WRITES: [Request; 5] = [
    Http(
        "POST",
        "/api/batch",
        r#"{"operations": [{"op": "save", "db": "other", "col": "a", "doc": {"_id": "y"}},
            {"op": "save", "db": "@db", "col": "a", "doc": {"_id": "x", "k": 1, "v": "@new"}}]}"#,
    ),
    Statement(
        "db.a.bulkWrite([{updateOne: {filter: {_id: 'y'}, update: {$inc: {n: 1}}}}, \
         {updateOne: {filter: {_id: 'x'}, update: {$set: {v: '@new'}}}}])",
    ),
    Statement("db.a.updateOne({_id: 'x'}, {$set: {v: '@new'}})"),
    Statement("db.a.updateOne({k: 1}, {$set: {v: '@new'}})"),
    Statement("db.a.updateMany({}, {$set: {v: '@new'}})"),
];

/// The event that changes the result of a read.
#[derive(Debug, Clone, Copy)]
pub enum Change {
    Write(Request),
    /// The last node receives the write late, but gets its read index in time.
    LateWrite(Request),
    Transaction(Request),
    /// The document `x` of `expiring` expires.
    Expiry,
    /// The reading user is deleted.
    Revocation,
    /// The token of the readers is revoked.
    Logout,
}

#[derive(Debug, Clone, Copy)]
pub struct Case {
    pub change: Change,
    pub read: Request,
    /// The text that the response or its warning contains after the change, and not before.
    pub sign: &'static str,
}

impl Case {
    fn of_write(write: Request, read: Request, sign: &'static str) -> Case {
        Case { change: Change::Write(write), read, sign }
    }
}

/// The cases for a database of the value model.
pub fn all(model: &str) -> Vec<Case> {
    let get = |path| Http("GET", path, "");
    let of_statement = |text, read, sign| Case::of_write(Statement(text), read, sign);

    let mut cases = Vec::from(READS.map(|read| Case::of_write(PUT, read, "@new")));
    cases.extend(WRITES.map(|write| Case::of_write(write, GET, "@new")));
    cases.extend([
        Case { change: Change::LateWrite(PUT), read: GET, sign: "@new" },
        Case { change: Change::Transaction(PUT), read: GET, sign: "@new" },
        of_statement("db.a.insertOne({_id: 'z'})", get("/api/count?db=@db&col=a"), "3"),
        of_statement(
            "db.a.updateOne({_id: {$in: ['p', 'q']}}, {$setOnInsert: {_id: 'r', v: '@new'}}, {upsert: true})",
            get("/api/doc?db=@db&col=a&id=r"),
            "@new",
        ),
        of_statement("db.capped.insertOne({_id: 'y'})", get("/api/doc?db=@db&col=capped&id=x"), "not_found"),
        of_statement("db.dropped.drop()", get("/api/doc?db=@db&col=dropped&id=x"), "not_found"),
        of_statement("db.created.insertOne({})", Statement("SELECT * FROM Created"), "did you mean"),
        Case { change: Change::Expiry, read: get("/api/doc?db=@db&col=expiring&id=x"), sign: "not_found" },
        Case { change: Change::Revocation, read: GET, sign: "unauthorized" },
        Case { change: Change::Logout, read: GET, sign: "unauthorized" },
    ]);

    if model == "json" {
        // The rule creates its index and collection. Outside a transaction, an earlier entry would do that.
        let rule = Http(
            "POST",
            "/api/doc?db=@db&col=_rules",
            r#"{"_id": "people", "people": [{"email": {"type": "unique"}}]}"#,
        );
        cases.push(Case {
            change: Change::Transaction(rule),
            read: Statement("SELECT * FROM People"),
            sign: "did you mean",
        });
    }
    cases
}
