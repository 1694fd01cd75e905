//! Writes and reads through `jettra-client`, which numbers the writes of a session and retries them automatically.

use std::time::Duration;

use jettra_client::{Consistency, Error, JettraClient, ReadOptions, WriteOptions};
use serde_json::{Value, json};

use crate::workload::clients::wire;
use crate::workload::clients::{Client, ClientContext};
use crate::workload::directory::{Directory, Target};
use crate::workload::history::{Key, Name, Op, Outcome, ReadLevel, SendMode};

pub struct Session {
    lane: Option<usize>,
    /// The client, with the node addresses that it was built for. If they change, a new client starts a new session.
    client: Option<(Vec<Target>, JettraClient)>,
}

impl Session {
    pub fn on(lane: usize) -> Self {
        Session { lane: Some(lane), client: None }
    }

    pub fn on_cold() -> Self {
        Session { lane: None, client: None }
    }

    fn client(&mut self, desk: &mut ClientContext) -> Option<JettraClient> {
        let targets = desk.work.directory.targets();
        if targets.is_empty() {
            return None;
        }
        if let Some((known, client)) = &self.client
            && *known == targets
        {
            return Some(client.clone());
        }
        let mut urls: Vec<&str> = targets.iter().map(|target| target.url.as_str()).collect();
        let first = desk.seed.below(urls.len());
        urls.rotate_left(first);
        let client = build(&urls, &desk.work.directory);
        self.client = Some((targets, client.clone()));
        Some(client)
    }
}

fn build(urls: &[&str], directory: &Directory) -> JettraClient {
    let mut builder = JettraClient::builder()
        .urls(urls.iter().copied())
        // Discovery would return the peer URLs, which may lead through links that faults cut.
        .discover(false)
        .attempt_timeout(Duration::from_millis(700))
        .deadline(Duration::from_secs(8));
    if let Some(header) = directory.authorization() {
        builder = match directory.credentials() {
            Some((user, password)) => builder.credentials(user, password),
            None => builder.token(header),
        };
    }
    builder.build().expect("a client")
}

impl Client for Session {
    async fn step(&mut self, desk: &mut ClientContext) {
        let key = desk.document(self.lane);
        let Some(client) = self.client(desk) else { return };
        let op = if desk.seed.chance(20) { desk.read() } else { desk.write(key) };
        // Sometimes make two calls concurrently, so that a session's sequence numbers arrive out of order.
        if desk.seed.chance(30) {
            let (other, second) = (desk.cold(), Op::Save { tag: desk.work.tag() });
            let both = (desk.begin(key, SendMode::Session, op), desk.begin(other, SendMode::Session, second));
            let (name, other_name) = (desk.work.name(key), desk.work.name(other));
            let db = desk.work.options.database.clone();
            let (first, second) =
                tokio::join!(call(&client, &db, key, &name, op), call(&client, &db, other, &other_name, second));
            desk.end(both.0, "any", first);
            desk.end(both.1, "any", second);
        } else {
            let (name, db) = (desk.work.name(key), desk.work.options.database.clone());
            let begun = desk.begin(key, SendMode::Session, op);
            let outcome = call(&client, &db, key, &name, op).await;
            desk.end(begun, "any", outcome);
        }
    }
}

async fn call(client: &JettraClient, db: &str, _key: Key, name: &Name, op: Op) -> Outcome {
    let (col, id) = (&name.collection, &name.id);
    let collection = client.collection::<Value>(db, col);
    let save = async |tag, options: &WriteOptions| {
        let rev = collection.replace(id, &wire::body(id, tag), options).await?;
        Ok(Outcome::Written { rev: Some(rev), index: None })
    };
    let done: Result<Outcome, Error> =
        match op {
            Op::Save { tag } => save(tag, &WriteOptions::new()).await,
            Op::Create { tag } => save(tag, &WriteOptions::new().if_none_match()).await,
            Op::Swap { tag, rev } => save(tag, &WriteOptions::new().if_match(rev)).await,
            Op::Patch { tag } => {
                let patched = collection.patch(id, json!({ "p": tag })).await;
                patched.map(|rev| Outcome::Written { rev: Some(rev), index: None })
            }
            Op::Delete => {
                let deleted = client.delete_document(db, col, id).await;
                deleted.map(|()| Outcome::Written { rev: None, index: None })
            }
            Op::Read { fresh, min_index } => {
                let mut options = ReadOptions::new().consistency(match fresh {
                    ReadLevel::Linearizable => Consistency::Linearizable,
                    ReadLevel::Lease => Consistency::Lease,
                    ReadLevel::Local => Consistency::Local,
                });
                if let Some(index) = min_index {
                    options = options.min_index(index);
                }
                collection.clone().reading(options).get_with_rev(id).await.map(|found| match found {
                    None => Outcome::Seen { content: None, rev: None, index: None },
                    Some((value, rev)) => wire::document(id, &value).map_or_else(Outcome::Wrong, |content| {
                        Outcome::Seen { content: Some(content), rev: Some(rev), index: None }
                    }),
                })
            }
            Op::Version { .. } | Op::Restore { .. } => unreachable!("sessions do not restore"),
        };
    done.unwrap_or_else(|error| failed(&op, &error))
}

fn failed(op: &Op, error: &Error) -> Outcome {
    if error.outcome_unknown() {
        return Outcome::Unknown(error.to_string());
    }
    match error {
        Error::Server { code, details, .. } => wire::refusal(
            op,
            Some(*code),
            details.get("rev").and_then(serde_json::Value::as_u64),
            None,
            error.to_string(),
        ),
        Error::Connect { .. } | Error::Timeout { .. } => Outcome::Refused("out of reach".to_owned()),
        other => Outcome::Wrong(other.to_string()),
    }
}
