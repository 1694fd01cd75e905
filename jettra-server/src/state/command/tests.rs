use bytes::Bytes;

use super::Edit;
use super::*;
use crate::document::IdentifiedDocument;
use crate::document::ValueModel;
use crate::document::{DatabaseName, Document, DocumentId, Filter, IndexDefinition, MergePatch, NodeName};
use crate::state::model::{
    Audit, AuditEvent, AuditKind, BuiltInRole, NewEvent, RoleGrant, Roles, Settings, Staging, UserRole,
};
use crate::state::{OldPassword, ScramVerifier};
use crate::storage::keys::CollectionId;
use jettra_client::wire::{EventKind, Role, Status};

const GOLDEN: &str = include_str!("../../../tests/golden/commands.ndjson");
const TIME: u64 = 1_700_000_000_123;

fn write(action: Action, condition: Option<Condition>) -> Write {
    Write { db: "shop".parse().unwrap(), col: "users".parse().unwrap(), action, condition }
}

fn id(text: &str) -> DocumentId {
    DocumentId::parse(text).unwrap()
}

fn save(id: &str) -> Action {
    let body = Bytes::from_static(br#"{"name": "Ann \"A\" Smith", "n": 12345678901234567890123, "x": 1.50}"#);
    Action::Save(
        Document::parse(&body, 1000, ValueModel::Json).unwrap().with_id(DocumentId::parse(id).unwrap()).unwrap(),
    )
}

fn patch(id: &str) -> Action {
    let id = DocumentId::parse(id).unwrap();
    let patch = MergePatch::parse(&Bytes::from_static(br#"{ "n": null }"#), &id, ValueModel::Json).unwrap();
    Action::Update { id, patch }
}

fn observed_commit() -> Op {
    use crate::document::filter::LoggedFilter;
    use crate::document::path::set::PathSet;
    use crate::document::update::UpdateTime;
    use crate::document::{Environment, Sort};

    let environment = Environment { collation: Some(r#"{"locale":"en"}"#.into()), ..Environment::default() };
    let filter = LoggedFilter { json: r#"{"t":1}"#.into(), environment: Environment::default() };
    let sort = Sort::parse("t:desc,_id:desc", ValueModel::Json).unwrap();
    let document = ValueModel::Json.value(br#"{"_id":"u1","t":[1,2],"n":3}"#);

    let paths = PathSet::Except([("n".into(), PathSet::Nothing)].into());
    let values = ObservedValues { documents: vec![("u1".into(), paths.digest(document))], paths };
    let query = ObservedQuery {
        filter: filter.clone(),
        paths: PathSet::Only([("t".into(), PathSet::All)].into()),
        last: ScanPosition::of("u1", &document, &sort),
    };
    let model = Some(ValueModel::Json);
    let seen = ReadSet { values: vec![values], queries: vec![query], model, count: Some(4), ..ReadSet::default() };

    let time = UpdateTime::at(TIME, 7, 10);
    let context = StatementContext { time, environment, filter: Some(filter), max_bson_bytes: Some(1_000) };
    let updates = vec![
        DeferredUpdate::Operators(Edit::Update(r#"{"$inc":{"t.$":1}}"#.into(), "[]".into()), Box::new(context)),
        DeferredUpdate::Patch(MergePatch::trusted(r#"{"x":null}"#.into())),
    ];
    let write = write(Action::Edit { id: id("u1"), updates }, None);
    Op::Commit {
        since: 7,
        reads: vec![Reads { db: write.db.clone(), col: write.col.clone(), seen }],
        writes: vec![write],
    }
}

fn erase(step: ErasureStep) -> Op {
    Op::History(HistoryOp::Erase(step))
}

/// One command of each kind, in the order of the golden file.
fn commands() -> Vec<Command> {
    let key = RequestKey::Key { principal: "ann".into(), key: "order-7".into(), hash: "c0ffee".into() };
    let session = RequestKey::Session {
        principal: "ann".into(),
        session: "s1".into(),
        sequence: 9,
        acked: 7,
        hash: String::new(),
    };
    let version = Version { time_ms: 1_699_999_999_000, rev: 12 };
    let db = || DatabaseName::parse("shop").unwrap();
    let node = || NodeName::parse("node2").unwrap();
    let user = NewUser::new(
        "ann".into(),
        Roles::uniform(UserRole::Owner, vec!["shop".into()]),
        "$argon2id$v=19$m=19456,t=2,p=1$c2FsdA$aGFzaA".into(),
    );
    let definition = br#"{"name":"by n","keys":[["n",-1],["a.b",1]],"unique":true,"filter":{"n":{"$gt":1.50}}}"#;
    let definition = IndexDefinition::parse(definition).unwrap();
    let modify = Modify {
        db: db(),
        col: "users".parse().unwrap(),
        model: ValueModel::Json,
        filter: r#"{"_id":"u1"}"#.into(),
        access: Access::Id("u1".into()),
        update: Some(Edit::Update(r#"{"$inc":{"n":1}}"#.into(), "[]".into())),
        upsert_id: Some(id("u1")),
        returns: Some(Image::After),
        max_bson_bytes: None,
        extension: None,
    };
    let mut commands = vec![
        Command { request: Some(key), op: Op::Write(write(save("u1"), Some(Condition::Absent))) },
        Command { request: Some(session), op: Op::Write(write(patch("u\"1"), Some(Condition::Rev(812)))) },
    ];
    commands.extend(
        [
            Op::Write(write(Action::Delete { id: id("u1") }, None)),
            Op::Write(write(Action::RestoreVersion { id: id("u1"), version }, None)),
            Op::Batch(vec![write(save("u2"), None), write(Action::Delete { id: id("ü3") }, Some(Condition::Rev(4)))]),
            Op::CreateDatabase { name: db(), engine: Some("JettraEngineStore".into()), model: ValueModel::Json },
            Op::CreateDatabase { name: db(), engine: None, model: ValueModel::Json },
            Op::DeleteDatabase { name: db() },
            Op::AlterDatabase { name: db(), insertion_order: Some(true) },
            Op::RenameDatabase { from: db(), to: "store".parse().unwrap(), replaces: false },
            Op::CreateCollection { db: db(), name: "users".parse().unwrap() },
            Op::DeleteCollection { db: db(), name: "users".parse().unwrap() },
            Op::RenameCollection { db: db(), from: "users".parse().unwrap(), to: "people".parse().unwrap() },
            Op::ClusterInit {
                cluster_id: "c1".into(),
                token_key: vec![1, 2, 255],
                settings: Box::<Settings>::default(),
                feature_level: 1,
            },
            Op::ClusterRegister {
                id: node(),
                url: "http://localhost:8081".into(),
                incarnation: "i-2".into(),
                description: Some("rack 2".into()),
                replica: false,
            },
            Op::ClusterRegister {
                id: node(),
                url: "http://localhost:8081".into(),
                incarnation: "i-2".into(),
                description: None,
                replica: true,
            },
            Op::ClusterDeregister { id: node() },
            Op::ClusterStop { id: node() },
            Op::ClusterUpdateNode {
                nodes: vec![NodeChange {
                    role: Some(Role::Leader),
                    status: Some(Status::Active),
                    paused: Some(true),
                    ..NodeChange::of(node())
                }],
            },
            Op::ClusterUpdateNode { nodes: vec![NodeChange { replica: Some(false), ..NodeChange::of(node()) }] },
            Op::SetUser { user, only_if_no_admin: true, expected: None },
            Op::TokenIssue {
                id: "t1".into(),
                user: "ann".into(),
                user_rev: 7,
                issued_ms: 1_700_000_000_000,
                expires_ms: 1_700_000_900_000,
            },
            Op::TokenRenew { id: "t1".into(), user: "ann".into(), expires_ms: 1_700_000_900_000 },
            Op::TokenEnd { id: "t1".into(), user: "ann".into(), until_ms: 1_700_000_900_000 },
            Op::ClusterEvent(
                NewEvent::new(EventKind::Elected, "node2 leads")
                    .node("node2")
                    .by("ann")
                    .with("term", 5)
                    .with("reason", "handed_over"),
            ),
            Op::ClusterEvent(NewEvent::new(EventKind::Alarm, "what \"is\" wrong")),
            Op::DigestCheck,
            Op::SetSettings(Settings { max_versions: 5, ..Settings::default() }.to_map()),
            Op::RaiseFeatureLevel { level: 1 },
            Op::Amend {
                returned: None,
                matched: 3,
                writes: vec![write(save("u2"), Some(Condition::Rev(4)))],
                search: None,
            },
            Op::Amend {
                returned: None,
                matched: 3,
                writes: vec![write(Action::Delete { id: id("u1") }, Some(Condition::Rev(4)))],
                search: Some(Search::new(5, &Filter::parse(br#"{"n":{"$gt":1}}"#, ValueModel::Json).unwrap())),
            },
            Op::CreateIndex { db: db(), col: "users".parse().unwrap(), definition: Box::new(definition) },
            Op::DeleteIndex { db: db(), col: "users".parse().unwrap(), name: "by n".into(), by: None },
            Op::DeleteIndex { db: db(), col: "users".parse().unwrap(), name: "n".into(), by: Some(IndexBy::Field) },
            Op::BuildIndex { collection: CollectionId(65_536), index: CollectionId(131_072) },
            Op::Expire,
            Op::BuildIndexUpTo { collection: CollectionId(65_536), index: CollectionId(131_072), documents: 50 },
            Op::ExpireUpTo { documents: 50 },
            Op::History(HistoryOp::Advance),
            Op::History(HistoryOp::Shorten),
            erase(ErasureStep::Begin { db: "shop".into(), col: "users".into(), count: 1 }),
            erase(ErasureStep::Changes { ids: vec!["a".into()], records: vec![(7, 0)] }),
            erase(ErasureStep::Results {
                ids: vec!["a".into()],
                collection: CollectionId(7),
                records: vec!["k".into()],
            }),
            erase(ErasureStep::PurgedResults { revs: vec![5], collection: CollectionId(7), records: vec!["k".into()] }),
            erase(ErasureStep::Versions { ids: vec!["a".into()], collection: CollectionId(65_536), since: 9 }),
            erase(ErasureStep::IndexHistory { index: CollectionId(131_072), oldest: 8 }),
            erase(ErasureStep::IndexFailure { collection: CollectionId(65_536), index: CollectionId(131_072) }),
            erase(ErasureStep::Finish {
                db: "shop".into(),
                col: "users".into(),
                collections: vec![CollectionId(65_536)],
                counts: crate::state::model::ErasureCounts { documents: 1, changes: 2, results: 3 },
            }),
            Op::History(HistoryOp::SetRetention {
                db: "shop".into(),
                col: "users".into(),
                retention: jettra_client::wire::Retention { max_versions: Some(3), max_age_ms: Some(5) },
            }),
            Op::History(HistoryOp::Purge { db: Some("shop".into()), col: None }),
            Op::History(HistoryOp::Clean),
            Op::History(HistoryOp::ReportCleanup {
                raft_id: 2,
                seen: 8,
                progress: crate::state::CleanupProgress {
                    cleaned: 7,
                    confirmed: 5,
                    waiting_for: Some(crate::state::CleanupStep::Log),
                    remains: vec![crate::state::Remnant {
                        kind: "k".into(),
                        location: "l".into(),
                        removal: "r".into(),
                    }],
                },
            }),
            Op::SetUser {
                user: NewUser::new("bob".into(), Roles::uniform(UserRole::Reader, vec![]), "x".into()),
                only_if_no_admin: false,
                expected: Some(0),
            },
            Op::SetUser {
                user: NewUser {
                    name: "bob".into(),
                    roles: Roles::from_grants(vec![RoleGrant::new(BuiltInRole::ReadWrite, "shop")]).into(),
                    password_hash: "x".into(),
                    keeps_logins: true,
                    old_password: OldPassword::Replace,
                },
                only_if_no_admin: false,
                expected: Some(7),
            },
            Op::DeleteUser { name: "bob".into() },
            Op::RenameDatabase { from: db(), to: "store".parse().unwrap(), replaces: true },
            Op::Batch(vec![write(Action::Check { id: id("u1") }, Some(Condition::Absent))]),
            Op::Commit {
                since: 7,
                reads: vec![Reads {
                    db: db(),
                    col: "users".parse().unwrap(),
                    seen: ReadSet {
                        mark: "00ff".into(),
                        documents: vec![("u1".into(), 6), ("u2".into(), 0)],
                        ids: vec![("a".into(), Some("b".into())), (String::new(), None)],
                        keys: vec![(131_072, ("10".into(), None))],
                        ..ReadSet::default()
                    },
                }],
                writes: vec![write(save("u1"), None)],
            },
            observed_commit(),
            Op::Audit(audit_entry()),
            Op::AuditEvents(vec![AuditEvent {
                kind: AuditKind::Denial,
                time: 5,
                last_time: Some(9),
                count: 2,
                entry: audit_entry(),
                protocol: "http".into(),
                reason: Some("no role".into()),
            }]),
            Op::RotateTokenKey { token_key: vec![1, 2, 3] },
            Op::Load {
                db: db(),
                col: "users".parse().unwrap(),
                documents: ["u1", "a\"b", "u1"]
                    .map(|text| {
                        Document::parse(&"{}".into(), 100, ValueModel::Json).unwrap().with_id(id(text)).unwrap()
                    })
                    .into(),
            },
            Op::FinishRestore {
                staging: Staging::Database { from: "staging".parse().unwrap(), to: db() },
                fingerprint: "00ff".into(),
                only_new: false,
            },
            Op::FinishRestore {
                staging: Staging::Collection {
                    db: db(),
                    from: "staging".parse().unwrap(),
                    to: "users".parse().unwrap(),
                },
                fingerprint: "00ff".into(),
                only_new: false,
            },
            Op::CreateDatabase { name: db(), engine: None, model: ValueModel::Bson },
            Op::Amend {
                matched: 1,
                writes: vec![write(
                    Action::Rewrite(IdentifiedDocument { id: id("u1"), json: r#"{"_id":"u1"}"#.into() }),
                    None,
                )],
                search: None,
                returned: Some(r#"{"_id":"u1"}"#.into()),
            },
            Op::Modify(Box::new(modify.clone())),
            Op::Modify(Box::new(Modify {
                model: ValueModel::Bson,
                access: Access::Index {
                    index: 131_072,
                    ranges: vec![("10".into(), None)],
                    is_descending: true,
                    is_multikey: false,
                    arrays_at: None,
                },
                update: None,
                upsert_id: None,
                returns: None,
                ..modify.clone()
            })),
            Op::SetVerifier {
                name: "ann".into(),
                password_hash: "x".into(),
                verifier: ScramVerifier {
                    salt: "c2FsdA==".into(),
                    iterations: 15_000,
                    stored_key: "AQ==".into(),
                    server_key: "Ag==".into(),
                },
            },
            Op::Modify(Box::new(Modify {
                access: Access::EitherId("u1".into(), "u2".into()),
                update: Some(Edit::Computed(r#"[["n",["ARITHMETIC",["+"],["field","n"],["value","1.50"]]]]"#.into())),
                upsert_id: None,
                returns: None,
                ..modify.clone()
            })),
            Op::Modify(Box::new(Modify {
                access: Access::Least { sort: "{}".into(), ordered: Vec::new(), unordered: vec![Access::Scan] },
                update: Some(Edit::Pipeline(r#"[{"$unset":"n"}]"#.into())),
                extension: Some(Box::new(super::Extension {
                    environment: crate::document::Environment {
                        collation: Some(r#"{"locale":"en"}"#.into()),
                        now_ms: Some(7),
                        seed: Some(u64::MAX),
                    },
                    has_own_collation: true,
                    condition: Some(r#"["field","a"]"#.into()),
                    columns: vec![r#"["field","n"]"#.into()],
                    max_bytes: 99,
                })),
                ..modify.clone()
            })),
            Op::Amend {
                matched: 0,
                writes: Vec::new(),
                search: Some(Search::at_level(5, &Filter::parse(br#"{"$expr":"$a"}"#, ValueModel::Json).unwrap(), 10)),
                returned: None,
            },
            Op::Sequence {
                commands: vec![Command {
                    request: Some(RequestKey::Key { principal: "ann".into(), key: "k".into(), hash: "h".into() }),
                    op: Op::Modify(Box::new(Modify {
                        access: Access::Id("u1".into()),
                        update: None,
                        upsert_id: None,
                        returns: None,
                        ..modify
                    })),
                }],
                is_ordered: true,
            },
        ]
        .map(Command::new),
    );
    commands.extend([None, Some(10)].map(|validator_level| {
        let options = r#"{"validator":{"$expr":{"$lt":["$n","$cap"]}}}"#.to_owned();
        let action = super::CollectionAction::Create { options, validator_level };
        Command::new(Op::Collection { db: db(), name: "users".parse().unwrap(), action })
    }));
    commands.push(Command::new(Op::UnorderedBatch(vec![write(save("u1"), Some(Condition::Absent))])));
    let writes = vec![write(save("u1"), Some(Condition::Absent))];
    commands.push(Command::new(Op::InsertSlice { writes, step_len: 9, skips_rejected: true, returns_ids: false }));
    let capacity = NodeChange { entry_capacity: Some(1 << 30), ..NodeChange::of(node()) };
    let alias = NodeChange { url: Some("http://db2:8080".into()), keeps_alias: true, ..NodeChange::of(node()) };
    commands.push(Command::new(Op::ClusterUpdateNode { nodes: vec![capacity, alias] }));
    commands.extend([OldPassword::Retain { for_ms: Some(9) }, OldPassword::Discard].map(|old_password| {
        let user = NewUser::new("bob".into(), Roles::uniform(UserRole::Reader, vec![]), "x".into());
        Command::new(Op::SetUser { user: NewUser { old_password, ..user }, only_if_no_admin: false, expected: Some(7) })
    }));
    commands.push(Command::new(Op::NotePasswordUse { name: "bob".into(), password_id: "rev-7".into() }));
    commands
}

#[test]
fn the_stored_form_of_each_command_is_the_golden_one() {
    let written: Vec<String> =
        commands().iter().map(|command| String::from_utf8(command.encode(TIME).to_vec()).unwrap()).collect();
    let golden: Vec<&str> = GOLDEN.lines().collect();
    for (n, line) in written.iter().enumerate() {
        assert_eq!(Some(line.as_str()), golden.get(n).copied(), "line {}", n + 1);
    }
    assert_eq!(written.len(), golden.len());
}

#[test]
fn every_command_is_read_back_and_each_line_is_json() {
    for (line, command) in GOLDEN.lines().zip(commands()) {
        let bytes = Bytes::copy_from_slice(line.as_bytes());
        let head = Head { time_ms: Some(TIME), ..Head::default() };
        assert_eq!(Command::decode(&bytes).unwrap(), (command.clone(), head), "{line}");
        serde_json::from_str::<serde_json::Value>(line).unwrap();
        let unstamped = command.encode_unstamped(None);
        assert_eq!(Command::decode(&unstamped).unwrap(), (command, Head::default()));
        assert_eq!(stamp(&unstamped, TIME).unwrap(), bytes);
        assert!(stamp(&bytes, TIME).is_err(), "stamped twice");
    }
}

#[test]
fn a_change_of_a_vector_index_keeps_its_encoding() {
    let json =
        r#"{"alter":{"changes":"{}","index":{"name":"v","expire_after":null,"hidden":null,"vector_fields":"[]"}}}"#;
    let action: super::CollectionAction = serde_json::from_str(json).unwrap();
    assert_eq!(serde_json::to_string(&action).unwrap(), json);
}

#[test]
fn collection_commands_keep_their_encoding() {
    use super::{CollectionAction, IndexChange};
    let index = Some(IndexChange { name: "t".into(), expire_after: Some(5), ..IndexChange::default() });
    for (action, json) in [
        (CollectionAction::Create { options: "{}".into(), validator_level: None }, r#"{"create":{"options":"{}"}}"#),
        (
            CollectionAction::Alter { changes: "{}".into(), index },
            r#"{"alter":{"changes":"{}","index":{"name":"t","expire_after":5,"hidden":null}}}"#,
        ),
        (
            CollectionAction::Replace { from: "d".into(), created_at: Some(7) },
            r#"{"replace":{"from":"d","created_at":7}}"#,
        ),
    ] {
        let command = Command::new(Op::Collection { db: "shop".parse().unwrap(), name: "c".parse().unwrap(), action });
        let written = command.encode_with(&Head { bypasses_validation: true, ..Head::default() });
        assert_eq!(
            written,
            format!(r#"{{"v":1,"op":"collection","bypass_validation":true,"db":"shop","name":"c","action":{json}}}"#)
        );
        assert_eq!(
            Command::decode(&written).unwrap(),
            (command, Head { bypasses_validation: true, ..Head::default() })
        );
    }
}

#[test]
fn models_and_the_step_of_a_session_keep_their_encoding() {
    let request = RequestKey::Step {
        principal: "ann".into(),
        session: "s".into(),
        sequence: 2,
        acked: 1,
        key: "k".into(),
        hash: String::new(),
    };
    let op = Op::CreateCollection { db: "shop".parse().unwrap(), name: "c".parse().unwrap() };
    let command = Command { request: Some(request), op };
    let mut models = super::Models { default: ValueModel::Bson, ..super::Models::default() };
    models.of.add("shop", ValueModel::Json);
    let written = command.encode_with(&Head { models: models.clone(), ..Head::default() });
    let line = concat!(
        r#"{"v":1,"op":"create_collection","request":{"principal":"ann","session":"s","sequence":2,"acked":1,"key":"k"},"#,
        r#""models":{"default":"bson","of":{"shop":"json"}},"db":"shop","name":"c"}"#
    );
    assert_eq!(written, line);
    assert_eq!(Command::decode(&written).unwrap(), (command, Head { models, ..Head::default() }));
}

#[test]
fn the_hash_of_a_session_and_the_definitions_of_a_commit_keep_their_encoding() {
    let line = concat!(
        r#"{"v":1,"op":"commit","request":{"principal":"ann","session":"s","sequence":2,"acked":1,"hash":"c0ffee"},"#,
        r#""since":7,"reads":[{"db":"shop","col":"c","seen":{"mark":"0","definitions":"#,
        r#"[["reading",""],["writing","01"],["enforced_indexes","02"],["indexes","03"]]}}],"ops":[]}"#
    );
    let (command, head) = Command::decode(&Bytes::from(line)).unwrap();
    assert_eq!(command.encode_with(&head), line);
}

fn audit_entry() -> Audit {
    Audit {
        user: "ann".into(),
        address: Some("192.0.2.7".into()),
        node: "node2".into(),
        action: "delete_db".into(),
        target: "shop".into(),
        outcome: "ok".into(),
    }
}

#[test]
fn an_audit_entry_and_a_transaction_tag_keep_their_encoding() {
    let command = Command::new(Op::DeleteDatabase { name: "shop".parse().unwrap() });
    let head = Head { audit: Some(audit_entry().into()), transaction_tag: Some("t".into()), ..Head::default() };
    let line = concat!(
        r#"{"v":1,"op":"delete_db","audit":{"user":"ann","address":"192.0.2.7","node":"node2","action":"delete_db","#,
        r#""target":"shop","outcome":"ok"},"txn":"t","name":"shop"}"#
    );

    assert_eq!(command.encode_with(&head), line);
    assert_eq!(Command::decode(&line.into()).unwrap(), (command, head));
}

#[test]
fn who_asks_stands_beside_the_command() {
    let drop = || Command::new(Op::DeleteDatabase { name: "shop".parse().unwrap() });
    for (token, line) in [
        (None, r#"{"v":1,"op":"delete_db","by":{"user":"ann","rev":7},"name":"shop"}"#),
        (Some("t1"), r#"{"v":1,"op":"delete_db","by":{"user":"ann","rev":7,"token":"t1"},"name":"shop"}"#),
    ] {
        let by = AuthContext {
            user: "ann".into(),
            rev: 7,
            token: token.map(str::to_owned),
            authorization: Default::default(),
        };
        let written = drop().encode_unstamped(Some(&by));
        assert_eq!(written, line);
        assert_eq!(Command::decode(&written).unwrap(), (drop(), Head { by: Some(by.clone()), ..Head::default() }));
        let stamped = stamp(&written, TIME).unwrap();
        assert_eq!(
            Command::decode(&stamped).unwrap(),
            (drop(), Head { time_ms: Some(TIME), by: Some(by), ..Head::default() })
        );
    }
}

#[test]
fn what_this_version_does_not_know_is_refused() {
    for (line, want) in [
        (r#"{"v":2,"time":1,"op":"save"}"#, "format 2"),
        (r#"{"v":1,"time":1,"op":"frobnicate"}"#, "\"frobnicate\" is unknown"),
        (r#"{"v":1,"time":1}"#, "\"op\" is missing"),
        (r#"{"v":1,"time":1,"op":"delete_db","name":"a/b"}"#, "is no database name"),
        (r#"{"v":1,"time":1,"op":"delete_db"#, "expected an object"),
        ("", "expected an object"),
    ] {
        let error = Command::decode(&Bytes::from_static(line.as_bytes())).unwrap_err().to_string();
        assert!(error.contains(want), "{line}: {error}");
    }
}
