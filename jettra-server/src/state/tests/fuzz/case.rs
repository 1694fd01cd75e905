//! The commands of one case. Input that a node would reject before it proposes a command is skipped.

use serde_json::{Map, Value, json};

use super::values::FIELDS;
use super::*;
use crate::document::{Environment, IndexDefinition, json::compact};

const WRITES: usize = 10;

pub struct Case<'a> {
    random: Random,
    subject: &'a mut Subject,
    model: ValueModel,
    level: u64,
    /// The fields that the definitions and updates so far expect.
    template: Map<String, Value>,
}

impl Case<'_> {
    pub fn run(mut random: Random, subject: &mut Subject) {
        let model = random.pick(&[ValueModel::Json, ValueModel::Json, ValueModel::Bson]);
        let level = random.pick(&[feature::LEVEL - 1, feature::LEVEL]);
        let is_raised = level == feature::LEVEL || !random.one_in(3);
        let template = FIELDS.into_iter().map(|name| (name.to_owned(), json!("a"))).collect();
        let mut case = Case { random, subject, model, level, template };

        case.subject.replica.run(Op::RaiseFeatureLevel { level }).unwrap();
        case.subject.replica.run(Op::CreateDatabase { name: database("db"), engine: None, model }).unwrap();
        for _ in 0..=case.random.below(3) {
            case.define(is_raised);
        }

        if is_raised {
            case.level = feature::LEVEL;
            case.subject.replica.run(Op::RaiseFeatureLevel { level: case.level }).unwrap();
        }
        for _ in 0..WRITES {
            case.write();
        }
    }

    fn send(&mut self, op: Option<Op>) {
        let Some(op) = op else { return };
        // Earlier levels do not price long runs of marks, which take minutes to collate.
        let has_marks =
            || String::from_utf8_lossy(&Command::new(op.clone()).encode(0)).matches('\u{f71}').count() > 500;
        if self.level == feature::LEVEL || !has_marks() {
            self.subject.run(op, false);
        }
    }

    fn checked(&self, value: &Value) -> Option<Bytes> {
        compact(value.to_string().as_bytes(), self.model).ok().map(|json| Bytes::copy_from_slice(&json))
    }

    /// The source of a sample, whose fields the next documents have.
    fn sample(&mut self, kind: &str) -> Value {
        let sample = self.random.sample(kind);
        self.template.extend(
            sample.document.as_object().into_iter().flatten().map(|(name, value)| (name.clone(), value.clone())),
        );
        sample.source
    }

    /// Earlier levels must compile a stored schema whatever it costs, so only a case that `is_raised` gets explosive ones.
    fn define(&mut self, is_raised: bool) {
        match self.random.below(if self.model.is_json() { 4 } else { 2 }) {
            0 => {
                let op = self.options();
                self.send(op);
            }
            1 => self.create_index(),
            _ => {
                let rule = match self.random.below(8) {
                    0 => self.sample("rule"),
                    1 => json!({ self.random.field(): { "type": "regex", "value": self.random.pattern() } }),
                    _ => json!({ ".": { "type": "schema", "value": self.random.schema(is_raised) } }),
                };
                let id = self.random.field();
                let Some(action) = self.save(json!({ "_id": id, "c": [rule] })) else { return };
                // A restore brings schemas that a client could not write.
                self.subject.run(Op::Write(write("db", "_rules", action)), !self.random.one_in(4));
            }
        }
    }

    fn options(&mut self) -> Option<Op> {
        let mut options = match self.random.below(4) {
            0 => json!({ "validator": { "$expr": { "$or": [self.sample("expression"), true] } } }),
            1 => json!({ "validator": { self.random.field(): { "$not": { "$regex": self.random.pattern() } } } }),
            _ => self.sample("options"),
        };
        if self.random.one_in(4) {
            options["collation"] = self.random.collation();
        }
        let options = String::from_utf8(self.checked(&options)?.into()).unwrap();
        let action = CollectionAction::Create { options, validator_level: Some(self.level) };
        Some(Op::Collection { db: database("db"), name: collection("c"), action })
    }

    fn create_index(&mut self) {
        let field = self.random.field();
        let language = self.random.pick(&["english", "finnish", "turkish", "russian", "none"]);
        let definition = match self.random.below(9) {
            0 => json!({ "keys": [[self.random.pick(&[field, "$**"]), "text"]], "default_language": language }),
            1 => json!({ "keys": [[field, self.random.pick(&["2dsphere", "2d", "hashed"])]] }),
            2 => json!({ "keys": [["$**", 1]] }),
            3 | 4 => json!({ "keys": [[field, 1]], "collation": self.random.collation() }),
            5 => json!({ "keys": [[field, 1]], "filter": self.sample("filter") }),
            6 => json!({ "keys": [[field, 1]], "expireAfterSeconds": self.random.number() }),
            7 => json!({ "keys": [[field, "2dsphere"]] }),
            _ => {
                json!({ "keys": [["a.a", 1], [self.random.pick(&["b", "a.b"]), -1]], "unique": self.random.one_in(2) })
            }
        };
        let Some(json) = self.checked(&definition) else { return };
        let Ok(Some(definition)) = IndexDefinition::asked(self.model.value(&json)) else { return };
        let create = |definition| Op::CreateIndex { db: database("db"), col: collection("c"), definition };
        self.send(definition.settled().ok().map(Box::new).map(create));

        for (collection, index) in self.subject.replica.state.builds() {
            self.send(Some(Op::BuildIndex { collection, index }));
        }
    }

    fn document(&mut self, id: &str) -> Value {
        let mut document = self.template.clone();
        let names = Vec::from_iter(document.keys().cloned());
        for name in [self.random.field().to_owned(), self.random.pick(&names)] {
            document[&name] = self.random.exaggerate(&self.template[&name]);
        }
        document.insert("_id".to_owned(), id.into());
        document.into()
    }

    fn save(&self, document: Value) -> Option<Action> {
        let document = Document::parse(&document.to_string().into(), 16 << 20, self.model).ok()?;
        document.with_own_id(|_| unreachable!()).ok().map(Action::Save)
    }

    fn write(&mut self) {
        let id = self.random.pick(&["x", "y"]);
        let kind = self.random.below(16);
        let modify = if kind < 8 { self.modify() } else { None };

        // The document comes first, so that it has the fields of the update.
        let document = self.document(id);
        let Some(save) = self.save(document) else { return };
        let id = save.id().clone();
        self.send(Some(Op::Write(write("db", "c", save))));

        match kind {
            8 => self.create_index(),
            9 => {
                let patch = json!({ self.random.field(): self.random.value() }).to_string();
                let patch = MergePatch::parse(&patch.into(), &id, self.model).ok();
                self.send(patch.map(|patch| Op::Write(write("db", "c", Action::Update { id, patch }))));
            }
            10 => self.send(Some(Op::Write(write("db", "c", Action::Delete { id })))),
            11 => self.send(Some(Op::Expire)),
            _ => {
                let access = Access::Id(id.to_string());
                self.send(modify.map(|modify| Op::Modify(Box::new(Modify { access, upsert_id: Some(id), ..modify }))));
            }
        }
    }

    fn modify(&mut self) -> Option<Modify> {
        let edit = match self.random.below(8) {
            0 | 1 => {
                let source = self.sample("update");
                let array_filters = self.checked(source.get(2).unwrap_or(&json!([])))?;
                Edit::Update(self.checked(&source[0])?, array_filters)
            }
            2 => Edit::Computed(self.sample("sql").to_string().into()),
            _ => {
                let stages = json!([{ "$set": { "r": self.sample("expression") } }]);
                Edit::Pipeline(self.checked(&stages)?)
            }
        };
        let filter = if self.random.one_in(4) { self.sample("filter") } else { json!({}) };
        let collation = self.random.one_in(5).then(|| self.random.collation().to_string());
        let environment = Environment { collation, now_ms: Some(1), seed: Some(1) };

        Some(Modify {
            db: database("db"),
            col: collection("c"),
            model: self.model,
            filter: self.checked(&filter)?,
            access: Access::Scan,
            update: Some(edit),
            upsert_id: None,
            returns: None,
            max_bson_bytes: None,
            extension: Some(Box::new(Extension {
                environment,
                has_own_collation: true,
                max_bytes: 16 << 20,
                ..Extension::default()
            })),
        })
    }
}
