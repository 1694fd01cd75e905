//! Compares transactions with their serial execution, for any kind of statement.
//!
//! A client owns two collections with the same documents. It runs a transaction on the first one, and meanwhile makes
//! *rival* writes to both. If the transaction commits, it must be equivalent to running at that moment. The client therefore
//! repeats its statements on the *twin*, without a transaction, and requires the same results and the same documents.

mod statements;

use reqwest::Method;
use serde_json::Value;

use self::statements::{Grammar, Request, Statement};
use super::stale_reads::recent_leader;
use crate::workload::clients::ClientContext;
use crate::workload::clients::wire::LIMIT;
use crate::world::World;

/// The result of a statement without its revisions, or the code of an error that the documents have caused.
type Response = Result<Value, String>;

pub struct Client {
    world: World,
    /// The first collection and its twin. They are abandoned after a write with an unknown outcome.
    collections: Option<[String; 2]>,
}

impl Client {
    pub fn new(world: &World) -> Self {
        Client { world: world.clone(), collections: None }
    }

    /// Plays one round. Returns `None` if a fault has interrupted it.
    pub async fn step(&mut self, desk: &mut ClientContext) -> Option<()> {
        let node = if desk.seed.chance(80) { recent_leader(&self.world, desk) } else { desk.node() }?;
        let mut grammar = Grammar::new(&mut desk.seed);
        let statements = grammar.transaction();
        let rivals = grammar.rivals();
        let session = Session { desk, url: node.url };

        if self.collections.is_none() {
            let collections = ["first", "twin"].map(|name| format!("{name}{}", desk.work.tag()));
            session.write_both(&collections, &grammar.setup()).await?;
            self.collections = Some(collections);
        }
        let transaction = session.begin().await?;
        let collections = self.collections.take()?;

        let (results, written) = tokio::join!(
            session.transact(&transaction, &collections[0], &statements),
            session.write_both(&collections, &rivals)
        );
        written?;
        if let Some(results) = results
            && session.commit(&transaction).await?
        {
            let [found, expected] = session.replay(&collections, &statements, results).await?;
            if found != expected {
                let message = format!("{statements:?} committed after {rivals:?} with {found:?}, not {expected:?}");
                self.world.fail("a transaction equals its serial execution", message);
            }
            self.world.trace().count("transaction-replayed");
        }
        self.collections = Some(collections);
        Some(())
    }
}

/// The requests of one round. Each returns `None` if its outcome is unknown, or is an error that a fault has caused.
struct Session<'a> {
    desk: &'a ClientContext,
    url: String,
}

impl Session<'_> {
    async fn begin(&self) -> Option<String> {
        let begun = self.desk.submit(&self.url, &format!("/api/tx/begin?{LIMIT}"), Value::Null).await?;
        Some(begun["txID"].as_str().unwrap().to_owned())
    }

    async fn transact(&self, transaction: &str, collection: &str, statements: &[Statement]) -> Option<Vec<Response>> {
        let mut results = Vec::new();
        for statement in statements {
            results.push(self.run(statement, collection, Some(transaction)).await?);
        }

        // Without a write, it would be serialized at its snapshot.
        self.run(&Statement::blind_write(), "marks", Some(transaction)).await?.ok()?;
        Some(results)
    }

    /// Returns whether the transaction has committed.
    async fn commit(&self, transaction: &str) -> Option<bool> {
        let path = format!("/api/tx/commit?txID={transaction}&{LIMIT}");
        let answer = self.desk.request(Method::POST, &self.url, &path, Value::Null).await?;
        (answer.status == 200 || answer.error_code() == "conflict").then_some(answer.status == 200)
    }

    async fn write_both(&self, [first, twin]: &[String; 2], statements: &[Statement]) -> Option<()> {
        for statement in statements {
            let (one, other) = tokio::join!(self.run(statement, first, None), self.run(statement, twin, None));
            if one?.is_ok() != other?.is_ok() {
                return None;
            }
        }
        Some(())
    }

    /// Returns the `results` of the transaction and those of the twin, each followed by the documents.
    async fn replay(
        &self,
        [first, twin]: &[String; 2],
        statements: &[Statement],
        mut results: Vec<Response>,
    ) -> Option<[Vec<Response>; 2]> {
        let mut expected = Vec::new();
        for statement in statements {
            expected.push(self.run(statement, twin, None).await?);
        }

        let all = Statement::all_documents();
        let (documents, twin_documents) = tokio::join!(self.run(&all, first, None), self.run(&all, twin, None));
        results.push(documents?);
        expected.push(twin_documents?);
        Some([results, expected])
    }

    async fn run(&self, statement: &Statement, collection: &str, transaction: Option<&str>) -> Option<Response> {
        let Request { method, path, body } = statement.request(collection);
        let transaction = transaction.map(|id| format!("&tx={id}")).unwrap_or_default();
        let answer = self.desk.request(method, &self.url, &format!("{path}&{LIMIT}{transaction}"), body).await?;

        if let Ok(mut result) = answer.success() {
            remove_revisions(&mut result);
            return Some(Ok(if statement.is_document_write() { Value::Null } else { result }));
        }
        let code = answer.error_code();
        let is_caused_by_documents = match code.as_str() {
            "conflict" => answer.body.contains("exists already"),
            "not_found" => !answer.body.contains("there is no transaction"),
            code => code == "bad_request",
        };
        is_caused_by_documents.then_some(Err(code))
    }
}

fn remove_revisions(value: &mut Value) {
    match value {
        Value::Object(fields) => {
            fields.retain(|name, _| name != "rev" && name != "revs");
            fields.values_mut().for_each(remove_revisions);
        }
        Value::Array(items) => items.iter_mut().for_each(remove_revisions),
        _ => {}
    }
}
