//! The properties of a command that decide its admission.

use smol_str::SmolStr;
use xxhash_rust::xxh3::xxh3_64_with_seed;

use crate::document::{CollectionName, DatabaseName};
use crate::state::{Access, Action, Edit, Modify, Op, Write};

/// The bytes of an update that are searched for its first operator and field.
const UPDATE_PREFIX_BYTES: usize = 64;

/// A command's request for write capacity.
pub struct Demand {
    pub(super) user: SmolStr,
    pub(super) db: DatabaseName,
    pub(super) profile: Profile,
}

/// Hashes that group commands. A collision only makes two groups share an estimate.
#[derive(Debug, Clone, Copy)]
pub(super) struct Profile {
    /// The user and the database.
    pub tenant: u64,
    /// The tenant, the collection, the kind of command and its approximate size.
    pub shape: u64,
    /// The shape and the id, if the command names a single document.
    pub document: Option<u64>,
    pub bytes: usize,
}

impl Demand {
    /// The demand of a command of `bytes`. Commit fences, background steps and administrative commands have none, and
    /// never wait.
    pub fn of(user: &str, op: &Op, bytes: usize) -> Option<Demand> {
        let target = Target::of(op)?;
        let tenant = tenant(user, target.db);
        let size_class = u64::from(bytes.max(1).ilog2());
        let shape = hash(tenant ^ size_class, &[target.col.as_str().as_bytes(), target.kind.as_bytes(), target.update]);
        let document = target.id.map(|id| hash(shape, &[id.as_bytes()]));

        Some(Demand { user: user.into(), db: target.db.clone(), profile: Profile { tenant, shape, document, bytes } })
    }
}

fn tenant(user: &str, db: &DatabaseName) -> u64 {
    hash(0, &[user.as_bytes(), db.as_str().as_bytes()])
}

/// The first write of a command, which stands for all of them.
struct Target<'a> {
    db: &'a DatabaseName,
    col: &'a CollectionName,
    kind: &'static str,
    update: &'a [u8],
    id: Option<&'a str>,
}

impl<'a> Target<'a> {
    fn of(op: &'a Op) -> Option<Self> {
        match op {
            Op::Modify(modify) => Some(Target::of_modify(modify)),
            Op::Sequence { commands, .. } => Some(Target { id: None, ..Target::of(&commands.first()?.op)? }),
            Op::Load { db, col, .. } => Some(Target { db, col, kind: "load", update: &[], id: None }),
            _ => Target::of_writes(op.writes()),
        }
    }

    fn of_writes(writes: &'a [Write]) -> Option<Self> {
        let Write { db, col, action, .. } = writes.first()?;
        let kind = match action {
            Action::Save(_) => "save",
            Action::Delete { .. } => "delete",
            _ => "update",
        };
        let id = (writes.len() == 1).then(|| action.id().as_str());
        Some(Target { db, col, kind, update: &[], id })
    }

    fn of_modify(modify: &'a Modify) -> Self {
        let (kind, id) = match &modify.access {
            Access::Id(id) | Access::EitherId(id, _) | Access::Found { id, .. } => ("lookup", Some(id.as_str())),
            Access::Index { .. } | Access::Walk(_) => ("index", None),
            Access::Scan => ("scan", None),
            Access::Least { .. } => ("sort", None),
        };
        let update: &[u8] = match &modify.update {
            Some(Edit::Update(json, _)) if json.starts_with(b"{\"$") => first_operator(json),
            Some(_) => b"other",
            None => b"delete",
        };
        Target { db: &modify.db, col: &modify.col, kind, update, id }
    }
}

/// The start of an update up to its first value, such as `{"$push":{"items`. Positions and subfields often vary, and are
/// left out.
fn first_operator(update: &[u8]) -> &[u8] {
    let mut quotes = 0;
    let prefix = update.iter().take(UPDATE_PREFIX_BYTES).take_while(|byte| {
        quotes += usize::from(**byte == b'"');
        quotes < 4 && **byte != b'.' && !byte.is_ascii_digit()
    });
    &update[..prefix.count()]
}

fn hash(seed: u64, parts: &[&[u8]]) -> u64 {
    parts.iter().fold(seed, |seed, part| xxh3_64_with_seed(part, seed))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_shape_of_an_update_has_no_values() {
        assert_eq!(first_operator(br#"{"$push":{"items":"x"}}"#), br#"{"$push":{"items"#);
        assert_eq!(first_operator(br#"{"$inc":{"votes.ann":1}}"#), br#"{"$inc":{"votes"#);
        assert_eq!(first_operator(br#"{"$set":{"day17":1}}"#), br#"{"$set":{"day"#);
    }

    #[test]
    fn fences_and_administrative_commands_have_no_demand() {
        for op in [Op::Batch(Vec::new()), Op::DigestCheck, Op::Expire, Op::RaiseFeatureLevel { level: 2 }] {
            assert!(Demand::of("ann", &op, 100).is_none(), "{op:?}");
        }
    }
}
