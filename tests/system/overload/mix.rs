//! A random mix of requests at the documented limits, through both ports of nodes with a memory total.
//!
//! `PROPTEST_RNG_SEED` chooses the requests, and `JETTRA_MIX_SECONDS` the duration for each total.

use std::collections::BTreeMap;
use std::hash::{DefaultHasher, Hash as _, Hasher as _};
use std::sync::Mutex;
use std::time::{Duration, Instant};

use bson::{Document, doc};
use futures_util::future::join_all;
use serde_json::json;

use super::consensus::term;
use super::requests::{
    LARGE_BYTES, articles, large_constants, large_document, load, stalled_download, stalled_upload, statements,
};
use super::small_cluster::SmallCluster;
use crate::common::{Answer, Http, Node};
use crate::mongodb::helpers::connect;
use crate::mongodb::wire::{Message, Reply, in_transaction, session_id};

const HEAVY_CLIENTS: u64 = 16;
const LIGHT_CLIENTS: u64 = 32;
/// The last client reads streams for the whole run, so that some are on a follower when it falls behind.
const STREAM_CLIENT: u64 = HEAVY_CLIENTS + LIGHT_CLIENTS;
const LARGE_DOCUMENTS: u64 = 6;
const STALL: Duration = Duration::from_secs(4);
/// The clients of a burst. They disconnect if they have no reply after [`PATIENCE`].
const BURST_CLIENTS: usize = 200;
const PATIENCE: Duration = Duration::from_secs(2);
const PRIMARY_STEPPED_DOWN: i64 = 189;

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Kind {
    Light,
    Load,
    LoadTiny,
    Import,
    PutLarge,
    GetLarge,
    FindLarge,
    UpdateLarge,
    FindAndModifyLarge,
    SaveArticles,
    Constants,
    Transaction,
    Report,
    Cursors,
    Stream,
    UpdateMany,
    DeleteMany,
    StalledReader,
    StalledUploader,
    Statements,
    Burst,
    Disconnect,
}

const HEAVY: [Kind; 21] = [
    Kind::Load,
    Kind::LoadTiny,
    Kind::Import,
    Kind::PutLarge,
    Kind::GetLarge,
    Kind::FindLarge,
    Kind::UpdateLarge,
    Kind::FindAndModifyLarge,
    Kind::SaveArticles,
    Kind::Constants,
    Kind::Transaction,
    Kind::Report,
    Kind::Cursors,
    Kind::Stream,
    Kind::UpdateMany,
    Kind::DeleteMany,
    Kind::StalledReader,
    Kind::StalledUploader,
    Kind::Statements,
    Kind::Burst,
    Kind::Disconnect,
];

/// `ok`, or the code of a clear error. Anything else is a failure of the run.
type Outcome = Result<String, String>;

fn of_http(answer: Result<Answer, String>) -> Outcome {
    let answer = answer?;
    if answer.status == 200 {
        return Ok("ok".to_owned());
    }
    let code = answer.error_code();
    if ["busy", "too_large", "timeout", "conflict"].contains(&code.as_str()) { Ok(code) } else { Err(answer.summary()) }
}

fn of_driver(reply: std::io::Result<Reply>) -> Outcome {
    let reply = reply.map_err(|error| error.to_string())?;
    match reply.code() {
        None => Ok("ok".to_owned()),
        Some(50 | 262) => Ok("timeout".to_owned()),
        Some(112) => Ok("conflict".to_owned()),
        Some(365) => Ok("busy".to_owned()),
        Some(10334) => Ok("too_large".to_owned()),
        Some(_) => Err(reply.to_string()),
    }
}

/// Closes the connection if the reply takes longer than `patience`.
async fn impatiently(node: &Node, message: &Message, patience: Duration) -> Outcome {
    let mut connection = connect(node).await;
    let reply = tokio::time::timeout(patience, connection.exchange(message)).await;
    reply.map_or_else(|_| Ok("disconnected".to_owned()), of_driver)
}

/// The leader at the start of a run.
struct Leader<'a> {
    node: &'a Node,
    term: u64,
}

/// A follower that has fallen behind ends its streams, and a driver resumes them on another node. The same error from
/// the leader, or after an election, is a failure.
async fn stream(node: &Node, leader: &Leader<'_>) -> Outcome {
    let mut options = doc! { "fullDocument": "updateLookup" };
    let reply = read_stream(node, &mut options).await;

    let must_resume = reply.as_ref().is_ok_and(|reply| reply.code() == Some(PRIMARY_STEPPED_DOWN));
    if !must_resume || node.port == leader.node.port || term(leader.node).await != leader.term {
        return of_driver(reply);
    }
    of_driver(read_stream(leader.node, &mut options).await).map(|outcome| format!("resumed, {outcome}"))
}

/// Returns the last reply, and leaves the latest resume token in `options`.
async fn read_stream(node: &Node, options: &mut Document) -> std::io::Result<Reply> {
    let mut connection = connect(node).await;
    let open = doc! { "aggregate": 1, "pipeline": [{ "$changeStream": options.clone() }], "cursor": {} };
    let mut reply = connection.try_run("shop", open).await?;

    for _ in 0..4 {
        if !reply.is_ok() {
            break;
        }
        let cursor = reply.body.get_document("cursor").unwrap();
        options.insert("resumeAfter", cursor.get_document("postBatchResumeToken").unwrap());

        let more = doc! { "getMore": reply.batch().0, "collection": "$cmd.aggregate" };
        reply = connection.try_run("shop", more).await?;
        if reply.code() == Some(PRIMARY_STEPPED_DOWN) {
            assert!(reply.has_label("ResumableChangeStreamError"), "{reply}");
        }
    }
    Ok(reply)
}

struct Bodies {
    http: Http,
    load: Message,
    tiny: Message,
    /// Inserts, updates and deletes: of the sizes that clients send in bursts, and of the largest size.
    shapes: Vec<Message>,
    largest: [Message; 2],
    document: String,
    articles: [String; 2],
}

impl Bodies {
    async fn http(&self, node: &Node, method: &str, path: &str, body: &str) -> Outcome {
        let request = self.http.request(method.parse().unwrap(), &format!("{}{path}", node.url()));
        of_http(crate::common::send(request.body(body.to_owned())).await)
    }

    async fn run(&self, kind: Kind, node: &Node, leader: &Leader<'_>, choice: u64) -> Outcome {
        let id = format!("d{}", choice % LARGE_DOCUMENTS);
        let large = format!("/api/doc?db=shop&col=large&id={id}");
        let command = async |command: Document| of_driver(connect(node).await.try_run("shop", command).await);
        let increment = doc! { "$inc": { "n": 1 } };

        match kind {
            Kind::Light => self.http(node, "PUT", &format!("/api/doc?db=other&col=c&id={id}"), "{}").await,
            Kind::Load => of_driver(connect(node).await.exchange(&self.load).await),
            Kind::LoadTiny => of_driver(connect(node).await.exchange(&self.tiny).await),
            Kind::Import => {
                self.http(node, "POST", "/api/import?db=plain&col=c&format=ndjson", &self.articles[0]).await
            }
            Kind::PutLarge => self.http(node, "PUT", &large, &self.document).await,
            Kind::GetLarge => self.http(node, "GET", &large, "").await,
            Kind::FindLarge => command(doc! { "find": "large", "filter": { "n": { "$gte": 0 } }, "limit": 1 }).await,
            Kind::UpdateLarge => {
                command(doc! { "update": "large", "updates": [{ "q": { "_id": id }, "u": increment }] }).await
            }
            Kind::FindAndModifyLarge => {
                command(doc! { "findAndModify": "large", "query": { "_id": id }, "update": increment }).await
            }
            Kind::SaveArticles => {
                self.http(node, "POST", "/api/docs?db=shop&col=articles", &self.articles[choice as usize % 2]).await
            }
            Kind::Constants => {
                let statement = json!({ "command": large_constants([1, 30][choice as usize % 2]) });
                self.http(node, "POST", "/api/command?db=shop", &statement.to_string()).await
            }
            Kind::Transaction => self.transaction(node).await,
            Kind::Report => {
                let stages = vec![
                    doc! { "$limit": 50_000 },
                    doc! { "$sort": { "pad": 1 } },
                    doc! { "$group": { "_id": "$n", "pad": { "$last": "$pad" } } },
                ];
                command(doc! { "aggregate": "loaded", "pipeline": stages, "cursor": {}, "allowDiskUse": true }).await
            }
            Kind::Cursors => {
                join_all((0..30).map(|_| command(doc! { "find": "loaded" }))).await.into_iter().max().unwrap()
            }
            Kind::Stream => stream(node, leader).await,
            Kind::UpdateMany => {
                let update = doc! { "q": { "n": { "$lt": 3_000 } }, "u": { "$inc": { "m": 1 } }, "multi": true };
                command(doc! { "update": "loaded", "updates": [update] }).await
            }
            Kind::DeleteMany => {
                command(doc! { "delete": "loaded", "deletes": [{ "q": { "n": { "$gte": 3_000 } }, "limit": 0 }] }).await
            }
            Kind::Statements => of_driver(connect(node).await.exchange(&self.largest[choice as usize % 2]).await),
            Kind::Burst => {
                let message = &self.shapes[choice as usize % self.shapes.len()];
                join_all((0..BURST_CLIENTS).map(|_| impatiently(node, message, PATIENCE)))
                    .await
                    .into_iter()
                    .max()
                    .unwrap()
            }
            Kind::Disconnect => impatiently(node, &self.load, Duration::from_millis(choice % 1_000)).await,
            Kind::StalledReader => {
                let _connections: Vec<_> = (0..4).map(|_| stalled_download(node, &id)).collect();
                tokio::time::sleep(STALL).await;
                Ok("ok".to_owned())
            }
            Kind::StalledUploader => {
                let port = node.port;
                let document = self.document.clone();
                let connection = tokio::task::spawn_blocking(move || stalled_upload(port, 0, &document)).await.unwrap();
                tokio::time::sleep(STALL).await;
                connection.map(|_| "ok".to_owned()).map_err(|error| error.to_string())
            }
        }
    }

    async fn transaction(&self, node: &Node) -> Outcome {
        let mut connection = connect(node).await;
        let session = session_id();
        for n in 0..14 {
            let insert = doc! { "insert": "committed", "documents": [{ "pad": &self.document[20..1_000_000] }] };
            let outcome = of_driver(connection.try_run("shop", in_transaction(insert, &session, 1, n == 0)).await)?;
            if outcome != "ok" {
                return Ok(outcome);
            }
        }
        of_driver(
            connection.try_run("admin", in_transaction(doc! { "commitTransaction": 1 }, &session, 1, false)).await,
        )
    }
}

fn setting(name: &str, default: u64) -> u64 {
    std::env::var(name).map_or(default, |value| value.parse().unwrap())
}

fn random(parts: [u64; 4]) -> u64 {
    let mut hasher = DefaultHasher::new();
    parts.hash(&mut hasher);
    hasher.finish()
}

async fn run_mix(total_mib: u64) {
    let seed = setting("PROPTEST_RNG_SEED", 1);
    let bodies = Bodies {
        http: Http::new(Duration::from_secs(300)),
        load: load("loaded", 15_000, LARGE_BYTES),
        tiny: load("tiny", 100_000, 100_000),
        shapes: ["insert", "update", "delete"]
            .iter()
            .flat_map(|command| [1, 30, 100, 4_000].map(|count| statements(command, count)))
            .collect(),
        largest: ["update", "delete"].map(|command| statements(command, 100_000)),
        document: large_document(),
        articles: [articles(10_000, 25, 800), articles(2_000, 25, 800)],
    };
    let small = SmallCluster::start(3, total_mib).await;
    let node = small.node(small.cluster.leader().await);
    let leader = Leader { node, term: term(node).await };

    small.index_articles().await;
    for id in 0..LARGE_DOCUMENTS {
        assert_eq!(bodies.run(Kind::PutLarge, small.node(0), &leader, id).await.unwrap(), "ok");
    }

    let end = Instant::now() + Duration::from_secs(setting("JETTRA_MIX_SECONDS", 90));
    let outcomes = Mutex::new(BTreeMap::<_, u64>::new());
    let client = async |client: u64| {
        for step in (0..).take_while(|_| Instant::now() < end && !small.has_lost_a_node()) {
            let draw = |purpose| random([seed, client, step, purpose]);
            let kind = match client {
                ..HEAVY_CLIENTS => HEAVY[draw(0) as usize % HEAVY.len()],
                STREAM_CLIENT => Kind::Stream,
                _ => Kind::Light,
            };
            let outcome = bodies.run(kind, small.node(draw(1) as usize), &leader, draw(2)).await;
            *outcomes.lock().unwrap().entry((kind, outcome)).or_default() += 1;
        }
    };
    join_all((0..=STREAM_CLIENT).map(client)).await;

    let outcomes = outcomes.into_inner().unwrap();
    for ((kind, outcome), count) in &outcomes {
        println!("{kind:?}: {outcome:?}: {count}");
    }
    small.finish().await;
    assert!(outcomes.keys().all(|(_, outcome)| outcome.is_ok()), "seed {seed}: a request had no clear result");
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "takes minutes"]
async fn soak_nodes_of_512_mib_survive_a_mix_at_the_limits() {
    run_mix(512).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "takes minutes"]
async fn soak_nodes_of_1_gib_survive_a_mix_at_the_limits() {
    run_mix(1_024).await;
}
