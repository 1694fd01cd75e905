//! The forms of a write, and the effects that each outcome allows.

use serde_json::{Value, json};

use crate::workload::clients::ClientContext;
use crate::workload::updates::Reply;

pub const TALLIES: usize = 4;
/// The names of a count and of its list. Writes of different pairs need not conflict.
pub const FIELDS: [(&str, &str); 2] = [("count", "tags"), ("otherCount", "otherTags")];
/// The id of a document that exists before the first insert.
pub const TAKEN_ID: &str = "taken";
const MAX_INSERTS: usize = 12;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Form {
    BulkInsert,
    BulkUpdate,
    InsertMany,
    UpdateById,
    UpdateMany,
    /// An update of one document that `apply` cannot search for, and that therefore runs like a transaction.
    UpdateByPattern,
    Transaction,
}

impl Form {
    /// Each form appears as often as its weight.
    pub const ALL: [Form; 11] = [
        Form::BulkInsert,
        Form::BulkInsert,
        Form::BulkUpdate,
        Form::InsertMany,
        Form::UpdateById,
        Form::UpdateMany,
        Form::UpdateByPattern,
        Form::Transaction,
        Form::Transaction,
        Form::Transaction,
        Form::Transaction,
    ];

    pub fn is_atomic(self) -> bool {
        !matches!(self, Form::BulkInsert | Form::BulkUpdate)
    }

    pub fn inserts(self) -> bool {
        matches!(self, Form::BulkInsert | Form::InsertMany)
    }
}

#[derive(Debug, Clone)]
pub struct Write {
    pub tag: u64,
    pub form: Form,
    pub slots: Vec<usize>,
    pub fields: (&'static str, &'static str),
    is_ordered: bool,
    /// Whether the filter excludes the tallies that have the tag, so that a retry matches nothing.
    excludes_own_effect: bool,
    /// The operation of a bulk insert that must fail, because its id is taken.
    pub duplicate: Option<usize>,
}

pub fn id(slot: usize) -> String {
    format!("tally-{slot}")
}

impl Write {
    pub fn draw(desk: &mut ClientContext, form: Form) -> Write {
        let first = desk.seed.below(TALLIES - 1);
        let slots = match form {
            Form::BulkInsert | Form::InsertMany => 0..2 + desk.seed.below(MAX_INSERTS - 1),
            Form::BulkUpdate | Form::UpdateMany => first..TALLIES,
            Form::UpdateById | Form::UpdateByPattern => first..first + 1,
            Form::Transaction => first..first + 2,
        };
        let has_duplicate = form == Form::BulkInsert && desk.seed.chance(35);

        Write {
            tag: desk.work.tag(),
            form,
            duplicate: has_duplicate.then(|| desk.seed.below(slots.len())),
            slots: slots.collect(),
            fields: *desk.seed.pick(&FIELDS),
            is_ordered: desk.seed.chance(50),
            excludes_own_effect: desk.seed.chance(50),
        }
    }

    /// The write in mongosh syntax, unless it is a transaction.
    pub fn statement(&self) -> Option<String> {
        let each = |item: &dyn Fn(usize) -> Value| Value::from_iter(self.slots.iter().copied().map(item));
        let options = json!({ "ordered": self.is_ordered });
        let update = self.increment();
        let first = self.slots[0];
        let guard = match self.excludes_own_effect {
            true => format!(", {}: {{$ne: {}}}", self.fields.1, self.tag),
            false => String::new(),
        };

        Some(match self.form {
            Form::BulkInsert => {
                let inserts = each(&|slot| json!({ "insertOne": { "document": self.document(slot) } }));
                format!("db.inserts.bulkWrite({inserts}, {options})")
            }
            Form::BulkUpdate => {
                let updates = each(&|slot| json!({ "updateOne": { "filter": { "_id": id(slot) }, "update": update } }));
                format!("db.tallies.bulkWrite({updates}, {options})")
            }
            Form::InsertMany => format!("db.inserts.insertMany({})", each(&|slot| self.document(slot))),
            Form::UpdateById => format!("db.tallies.updateOne({}, {update})", json!({ "_id": id(first) })),
            Form::UpdateMany => {
                format!("db.tallies.updateMany({{name: {{$gte: '{}'}}{guard}}}, {update})", id(first))
            }
            Form::UpdateByPattern => format!("db.tallies.updateOne({{name: /{first}$/{guard}}}, {update})"),
            Form::Transaction => return None,
        })
    }

    /// Without an id, a repeated insert succeeds.
    fn document(&self, slot: usize) -> Value {
        let mut document = json!({ "tag": self.tag, "slot": slot });
        if self.duplicate == Some(slot) {
            document["_id"] = TAKEN_ID.into();
        }
        document
    }

    pub fn increment(&self) -> Value {
        let (count, list) = self.fields;
        json!({ "$inc": { count: 1 }, "$push": { list: self.tag } })
    }

    /// The slots that the complete write changes.
    pub fn changed_slots(&self) -> Vec<usize> {
        let is_changed = |slot: &usize| match self.duplicate {
            Some(duplicate) if self.is_ordered => *slot < duplicate,
            duplicate => Some(*slot) != duplicate,
        };
        self.slots.iter().copied().filter(is_changed).collect()
    }

    /// Whether the `response` to the complete statement counts the right number of documents.
    pub fn is_counted_by(&self, response: &Value) -> bool {
        let count = match self.form {
            Form::BulkInsert => &response["result"]["insertedCount"],
            Form::BulkUpdate => &response["result"]["modifiedCount"],
            Form::InsertMany => &response["count"],
            _ => &response["modified"],
        };
        *count == self.changed_slots().len()
    }

    /// Whether this write may have left its tag in exactly these sorted `slots`.
    pub fn allows(&self, reply: &Reply<()>, slots: &[usize]) -> bool {
        let all = self.changed_slots();
        match reply {
            Reply::Done(()) => slots == all,
            Reply::Rejected(_) => slots.is_empty(),
            Reply::Unknown(_) if self.form.is_atomic() => slots.is_empty() || slots == all,
            Reply::Unknown(_) => slots.is_sorted_by(|a, b| a < b) && slots.iter().all(|slot| all.contains(slot)),
            Reply::Invalid(_) => false,
        }
    }
}
