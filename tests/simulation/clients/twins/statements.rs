//! A grammar of statements on a few small documents. The result of each depends only on the documents of its collection,
//! and not on the plan, so every query has a total order.

use reqwest::Method;
use serde_json::{Value, json};

use crate::workload::clients::retry::DATABASE;
use crate::workload::seed::Seed;

const IDS: [&str; 4] = ["a", "b", "c", "d"];
/// How often a statement names the document that the other statements of its round prefer too.
const FOCUS_PERCENT: usize = 65;

/// Each `<name>` is replaced by one of its alternatives. The field `k` may have an index.
const RULES: &[(&str, &[&str])] = &[
    ("n", &["0", "1", "2"]),
    ("field", &["k", "k", "v", "w"]),
    ("direction", &["1", "-1"]),
    ("fields", &["\"k\": <n>, \"v\": <n>, \"w\": <n>"]),
    ("document", &["{_id: '<id>', <fields>}"]),
    ("one", &["{_id: '<id>'}", "{_id: '<id>'}", "{_id: '<id>', <field>: <n>}"]),
    (
        "filter",
        &[
            "{}",
            "<one>",
            "{_id: {$in: ['<id>', '<id>']}}",
            "{_id: {$gte: '<id>'}}",
            "{_id: {$gte: 'a', $lte: '<id>'}, $expr: {$gte: [{$toString: '$v'}, '1']}}",
            "{_id: /<id>|<id>/}",
            "{<field>: <n>}",
            "{<field>: <n>}",
            "{<field>: {$gte: <n>}}",
            "{k: {$gt: 0, $lt: 2}}",
            "{k: <n>, v: {$ne: <n>}}",
            "{$or: [{k: <n>}, {w: <n>}]}",
        ],
    ),
    ("projection", &["{}", "{_id: 1}", "{<field>: 1}"]),
    ("order", &["{_id: <direction>}", "{<field>: <direction>, _id: 1}"]),
    (
        "update",
        &[
            "{$set: {<field>: <n>}}",
            "{$set: {<field>: <n>}}",
            "{$set: {<field>: <n>}}",
            "{$inc: {<field>: <direction>}}",
            "{$inc: {<field>: <direction>}}",
            "{$max: {<field>: <n>}}",
            "{$unset: {<field>: 1}}",
            "[{$set: {w: '$v'}}]",
        ],
    ),
    (
        "read",
        &[
            "GET <id>",
            "findOne(<one>, <projection>)",
            "find(<filter>, <projection>).sort(<order>)",
            "find(<filter>, <projection>).sort(<order>).limit(1)",
            "find(<filter>, <projection>).sort(<order>).skip(1).limit(1)",
            "countDocuments({})",
            "countDocuments(<filter>)",
            "aggregate([{$match: <filter>}, {$group: {_id: null, total: {$sum: '$<field>'}}}])",
        ],
    ),
    (
        "write",
        &[
            "PUT <id> {<fields>}",
            "PUT <id> {<fields>}",
            "PATCH <id> {\"<field>\": <n>}",
            "DELETE <id>",
            "insertOne(<document>)",
            "insertMany([<document>, <document>])",
            "updateOne(<one>, <update>)",
            "updateOne(<one>, <update>)",
            "updateOne({_id: '<id>'}, <update>, {upsert: true})",
            "updateMany(<filter>, <update>)",
            "findOneAndUpdate(<filter>, <update>, {sort: <order>, projection: <projection>})",
            "replaceOne(<one>, {<fields>})",
            "deleteOne(<one>)",
        ],
    ),
    (
        "rare",
        &[
            "createIndex({k: 1})",
            "createIndex({k: 1})",
            "dropIndex({k: 1})",
            "drop()",
            "deleteMany(<filter>)",
            "PUT <id> {\"k\": [0, 2], \"v\": <n>}",
        ],
    ),
];

/// A method of a collection in mongosh syntax, or a request for a document: its HTTP method, its id and its body.
#[derive(Debug, Clone)]
pub struct Statement(String);

/// The HTTP form of a statement.
pub struct Request {
    pub method: Method,
    pub path: String,
    pub body: Value,
}

/// Draws the statements of one round.
pub struct Grammar {
    seed: Seed,
    focus: &'static str,
}

impl Grammar {
    pub fn new(seed: &mut Seed) -> Self {
        Grammar { focus: IDS[seed.below(IDS.len())], seed: Seed::new(seed.next()) }
    }

    /// The statements of a transaction.
    pub fn transaction(&mut self) -> Vec<Statement> {
        let templates: &[&[&str]] = &[
            &["<read>"],
            &["<write>"],
            &["<write>", "<read>"],
            &["<write>", "<read>"],
            &["<read>", "<write>"],
            &["<write>", "<write>", "<read>"],
            &["<write>", "<read>", "<write>", "<read>"],
        ];
        let templates = *self.seed.pick(templates);
        templates.iter().map(|template| self.expand(template)).collect()
    }

    /// The writes of other clients during a transaction.
    pub fn rivals(&mut self) -> Vec<Statement> {
        let templates: &[&str] = match self.seed.below(10) {
            0 => &["<rare>", "<write>"],
            1 => &["<write>", "<write>"],
            _ => &["<write>"],
        };
        templates.iter().map(|template| self.expand(template)).collect()
    }

    /// The statements that fill a new collection.
    pub fn setup(&mut self) -> Vec<Statement> {
        let documents = "insertMany([{_id: 'a', <fields>}, {_id: 'b', <fields>}, {_id: 'd', <fields>}])";
        let mut statements = vec![self.expand(documents)];
        if self.seed.chance(50) {
            statements.push(self.expand("createIndex({k: 1})"));
        }
        statements
    }

    fn expand(&mut self, template: &str) -> Statement {
        let mut text = template.to_owned();
        while let Some(start) = text.find('<') {
            let end = start + text[start..].find('>').unwrap();
            let replacement = match &text[start + 1..end] {
                "id" if self.seed.chance(FOCUS_PERCENT) => self.focus,
                "id" => *self.seed.pick(&IDS),
                name => *self.seed.pick(RULES.iter().find(|(rule, _)| *rule == name).unwrap().1),
            };
            text.replace_range(start..=end, replacement);
        }
        Statement(text)
    }
}

impl Statement {
    pub fn all_documents() -> Self {
        Statement("find({}).sort({_id: 1})".to_owned())
    }

    /// A write that reads nothing.
    pub fn blind_write() -> Self {
        Statement("PUT a {}".to_owned())
    }

    /// Whether its response has no result. In a transaction, such a write does not look at the old document.
    pub fn is_document_write(&self) -> bool {
        ["PUT ", "PATCH ", "DELETE "].iter().any(|method| self.0.starts_with(method))
    }

    pub fn request(&self, collection: &str) -> Request {
        if !self.0.starts_with(char::is_uppercase) {
            let body = json!({ "command": format!("db.{collection}.{}", self.0) });
            return Request { method: Method::POST, path: format!("/api/command?db={DATABASE}"), body };
        }

        let mut words = self.0.splitn(3, ' ');
        let method = words.next().unwrap().parse().unwrap();
        let path = format!("/api/doc?db={DATABASE}&col={collection}&id={}", words.next().unwrap());
        Request { method, path, body: words.next().map_or(Value::Null, |body| body.parse().unwrap()) }
    }
}
