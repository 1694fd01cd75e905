//! Random writes: with one type changed, and correct ones on sparse and mixed data.

use std::hash::{DefaultHasher, Hasher as _};
use std::ops::Range;

use serde_json::{Value, json};

use super::DATABASES;
use crate::common::{Answer, Node};
use crate::requests::begin;

const WRITES: usize = 150;
const USERS: usize = 12;

/// `#n`, `#s`, `#b` and `#t` are constants of the types of those fields. `@` stands for the suffix of the collections.
const TESTS: [&str; 38] = [
    "u.n = #n",
    "u.n <> #n",
    "#n < u.n",
    "u.n BETWEEN #n AND #n",
    "u.n NOT IN (#n, #n)",
    "u.n IN (#n, u.m)",
    "u.n = ANY(ARRAY[#n, #n])",
    "u.n <> u.m",
    "u.m + 1 > #n",
    "COALESCE(u.n, #n) <> #n",
    "GREATEST(u.n, #n) <> u.m",
    "NULLIF(u.n, #n) IS NULL",
    "u.inner.n >= #n",
    "u.s <> #s",
    "u.s IS DISTINCT FROM #s",
    "u.s IN (#s, #s)",
    "u.s LIKE 'w2%'",
    "CASE u.s WHEN #s THEN TRUE ELSE FALSE END",
    "u.b",
    "u.b IS NOT TRUE",
    "u.b <> #b",
    "IIF(u.b, #n, #n) = u.m",
    "#s = ANY(u.tags)",
    "u.t < #t",
    "u.t >= #t",
    "u.t > CAST('2024-06-15' AS TIMESTAMP)",
    "DAY(u.t) - 10 <> #n",
    "u._id IN (SELECT o.owner FROM orders@ o)",
    "u.n NOT IN (SELECT o.q FROM orders@ o WHERE o.q > #n)",
    "u.n > ALL (SELECT o.q FROM orders@ o WHERE o.paid = #b)",
    "u.n >= (SELECT MAX(o.q) FROM orders@ o)",
    "EXISTS (SELECT 1 FROM orders@ o WHERE o.owner = u._id AND o.q <> #n)",
    "(SELECT COUNT(*) + 1 FROM orders@ o WHERE o.q = u.m) < #n",
    "u.m IN (WITH w AS (SELECT o.q AS v FROM orders@ o UNION SELECT #n) SELECT w.v FROM w)",
    "u.m IN (SELECT o.q FROM orders@ o GROUP BY o.q HAVING MIN(o.q) <> #n)",
    "u.m IN (SELECT v.m FROM users@ v EXCEPT SELECT o.q FROM orders@ o)",
    "(u.n, u.b) IN (SELECT o.q, o.paid FROM orders@ o)",
    "EXISTS (SELECT 1 FROM UNNEST(u.tags) AS e WHERE e = #s)",
];

/// The fields whose type is changed.
const FIELDS: [&str; 10] = ["n", "m", "s", "b", "t", "tags", "inner", "owner", "q", "paid"];

/// The same numbers in every run.
#[derive(Default)]
struct Random(DefaultHasher);

impl Random {
    fn within(&mut self, range: Range<usize>) -> usize {
        self.0.write_u8(1);
        range.start + (self.0.finish() % range.len() as u64) as usize
    }

    fn is_heads(&mut self) -> bool {
        self.within(0..2) == 0
    }

    fn fraction(&mut self) -> f64 {
        self.within(0..1_000) as f64 / 1_000.0
    }
}

struct Generator {
    random: Random,
    db: &'static str,
}

/// A write with `#` in place of each constant.
struct Write {
    text: String,
    constants: Vec<Value>,
}

/// The same value in another type or form. There are two `variant`s.
fn retyped(value: &Value, variant: usize) -> Value {
    let time = value["$date"].as_str().or(value.as_str().filter(|text| text.starts_with("2024-")));
    match (value, variant, time) {
        (_, 0, Some(time)) => json!(time.replace("-06-", "-6-")),
        (_, _, Some(_)) => json!(1_718_000_000),
        (Value::Bool(truth), 0, _) => json!(u8::from(*truth)),
        (Value::Bool(_) | Value::Number(_), 1, _) => json!(value.to_string()),
        (Value::String(text), 0, _) if text.starts_with('w') => json!(text[1..].parse::<u8>().unwrap()),
        (Value::Array(elements), 0, _) => elements[0].clone(),
        (Value::Array(elements), _, _) => elements.iter().map(|element| retyped(element, 0)).collect(),
        (Value::Object(members), 0, _) => match members.get("$oid") {
            Some(hex) => hex.clone(),
            None => json!({ "n": retyped(&value["n"], 1) }),
        },
        _ => json!([value]),
    }
}

impl Generator {
    fn constant(&mut self, kind: char) -> Value {
        match kind {
            'n' => json!(self.random.within(2..8)),
            's' => json!(format!("w{}", self.random.within(2..6))),
            'b' => json!(self.random.is_heads()),
            _ => json!(format!("2024-06-{}T10:00:00.000Z", self.random.within(12..18))),
        }
    }

    /// The users and the orders.
    fn documents(&mut self, users: usize) -> [Vec<Value>; 2] {
        let is_bson = self.db == "bson";
        let id = |k: usize| if is_bson { json!({ "$oid": format!("65a{k:021}") }) } else { json!(format!("u{k:03}")) };
        let mut documents = [Vec::new(), Vec::new()];
        for k in 0..users {
            let time = self.constant('t');
            documents[0].push(json!({
                "_id": id(k), "k": k, "n": self.constant('n'), "m": self.constant('n'), "s": self.constant('s'),
                "b": self.constant('b'), "t": if is_bson { json!({ "$date": time }) } else { time },
                "tags": [self.constant('s'), self.constant('s')], "inner": { "n": self.constant('n') },
            }));
            if k % 3 == 0 {
                documents[1].push(json!({ "owner": id(k), "q": self.constant('n'), "paid": self.constant('b') }));
            }
        }
        documents
    }

    fn condition(&mut self, depth: usize) -> String {
        match self.random.within(0..if depth == 0 { 1 } else { 5 }) {
            0 | 1 => TESTS[self.random.within(0..TESTS.len())].to_owned(),
            2 => format!("NOT ({})", self.condition(depth - 1)),
            3 => format!("({} AND {})", self.condition(depth - 1), self.condition(depth - 1)),
            _ => format!("({} OR {})", self.condition(depth - 1), self.condition(depth - 1)),
        }
    }

    /// A write that returns its effect.
    fn write(&mut self) -> Write {
        let condition = self.condition(2);
        let text = match self.random.within(0..4) {
            0 => format!("UPDATE users@ u SET k = k + 1000 WHERE {condition} RETURNING k"),
            1 => format!("INSERT INTO chosen (k) SELECT u.k FROM users@ u WHERE {condition} RETURNING k"),
            2 if !condition.contains("SELECT") => {
                format!("UPDATE users@ u SET k = CASE WHEN {condition} THEN -1 ELSE -2 END WHERE TRUE RETURNING k")
            }
            _ => format!("DELETE FROM users@ u WHERE {condition} RETURNING k"),
        };
        let constants = text.split('#').skip(1).map(|rest| self.constant(rest.chars().next().unwrap())).collect();
        Write { text, constants }
    }
}

async fn store(node: &Node, db: &str, suffix: &str, documents: &[Vec<Value>; 2]) {
    for (name, documents) in ["users", "orders"].into_iter().zip(documents) {
        node.post(&format!("/api/docs?db={db}&col={name}{suffix}"), json!(documents)).await.ok();
    }
}

impl Write {
    fn command(&self, suffix: &str) -> Value {
        let text =
            ["#n", "#s", "#b", "#t"].iter().fold(self.text.replace('@', suffix), |text, one| text.replace(one, "?"));
        json!({ "command": text, "params": self.constants })
    }

    /// Runs it in a transaction that is rolled back.
    async fn rehearse(&self, node: &Node, db: &str, suffix: &str, options: &str) -> Answer {
        let tx = begin(node).await;
        let response = node.post(&format!("/api/command?db={db}&tx={tx}{options}"), self.command(suffix)).await;
        node.post(&format!("/api/tx/rollback?txID={tx}"), json!({})).await.ok();
        response
    }
}

async fn start(db: &'static str) -> (Node, Generator) {
    let node = Node::standalone(json!({})).await;
    node.post("/api/dbs", json!({ "name": db, "model": db })).await.ok();
    (node, Generator { random: Random::default(), db })
}

async fn check_changed_types(db: &'static str) {
    let (node, mut generator) = start(db).await;
    let documents = generator.documents(USERS);
    store(&node, db, "", &documents).await;
    for (field, variant) in FIELDS.into_iter().flat_map(|field| [(field, 0), (field, 1)]) {
        let mut changed = documents.clone();
        for value in changed.iter_mut().flatten().filter_map(|document| document.get_mut(field)) {
            *value = retyped(value, variant);
        }
        store(&node, db, &format!("_{field}{variant}"), &changed).await;
    }

    let mut wrong = Vec::new();
    let mut stopped = 0;
    for _ in 0..WRITES {
        let mut write = generator.write();
        let intended = write.rehearse(&node, db, "", "").await.ok();

        let variant = generator.random.within(0..2);
        let mut suffix = String::new();
        if !write.constants.is_empty() && generator.random.is_heads() {
            let position = generator.random.within(0..write.constants.len());
            write.constants[position] = retyped(&write.constants[position], variant);
        } else {
            let read: Vec<_> = FIELDS.into_iter().filter(|field| write.text.contains(&format!(".{field}"))).collect();
            suffix = format!("_{}{variant}", read[generator.random.within(0..read.len())]);
        }

        let is_harmless =
            |response: &Answer| response.status == 400 || [&intended, &json!([])].contains(&&response.ok());
        if !is_harmless(&write.rehearse(&node, db, &suffix, "").await) {
            wrong.push(write.command(&suffix).to_string());
        } else if !is_harmless(&write.rehearse(&node, db, &suffix, "&strict=false").await) {
            stopped += 1;
        }
    }

    println!("{db}: without the checks, {stopped} of {WRITES} writes have a wrong effect");
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
    assert!(stopped > WRITES / 10, "the changes are too harmless: {stopped}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_write_with_one_wrong_type_has_its_intended_effect_or_none_in_json() {
    check_changed_types(DATABASES[0]).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_write_with_one_wrong_type_has_its_intended_effect_or_none_in_bson() {
    check_changed_types(DATABASES[1]).await;
}

/// `absent` and `changed` are the fractions of the values that are missing or null, and that have another type.
async fn check_correct_writes(absent: f64, changed: f64) {
    for db in DATABASES {
        let (node, mut generator) = start(db).await;
        let mut documents = generator.documents(4 * USERS);
        for document in documents.iter_mut().flatten().map(|document| document.as_object_mut().unwrap()) {
            for field in FIELDS {
                let Some(value) = document.remove(field) else { continue };
                let value = match generator.random.fraction() {
                    draw if draw < absent / 2.0 => continue,
                    draw if draw < absent => Value::Null,
                    // Times in two forms are compared wrongly by any statement.
                    draw if draw < absent + changed => {
                        retyped(&value, usize::from(field == "t" || draw < absent + changed / 2.0))
                    }
                    _ => value,
                };
                document.insert(field.to_owned(), value);
            }
        }
        store(&node, db, "", &documents).await;

        let mut succeeded = 0;
        let mut rejected = Vec::new();
        for _ in 0..WRITES {
            // Arithmetic fails on a value of another type.
            let write = generator.write();
            let response = write.rehearse(&node, db, "", "").await;
            succeeded += usize::from(response.status == 200);
            if response.body.contains("/* confirm") {
                rejected.push(format!("{}: {}", write.command(""), response.body));
            }
        }

        println!("{db}: {} of {WRITES} correct writes are rejected", rejected.len());
        assert!(succeeded > 2 * WRITES / 3, "{succeeded}");
        assert!(100 * rejected.len() < succeeded, "{}", rejected.join("\n"));
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn correct_writes_are_accepted() {
    check_correct_writes(0.0, 0.0).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn correct_writes_on_sparse_data_are_accepted() {
    check_correct_writes(0.85, 0.0).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn correct_writes_on_mixed_data_are_accepted() {
    check_correct_writes(0.2, 0.4).await;
}
