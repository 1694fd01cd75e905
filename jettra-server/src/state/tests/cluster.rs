//! Members, users, tokens and entries that halt the node.

use jettra_client::wire::{ErrorCode, Role, Status};

use super::*;

fn member(raft_id: u64, voter: bool) -> MemberInfo {
    let name = NodeName::parse(&format!("node{raft_id}")).unwrap();
    MemberInfo { raft_id, name, url: format!("http://n{raft_id}"), incarnation: format!("i{raft_id}"), voter }
}

#[test]
fn the_members_follow_the_membership_and_the_leaders_commands() {
    let mut replica = Replica::new();
    let follow = |replica: &mut Replica, members: Vec<MemberInfo>| {
        replica.index += 1;
        let payload = Payload::Membership { members, raw: b"raw" };
        replica.state.apply(&[LogEntry { index: replica.index, position: b"p", payload }]).unwrap();
    };
    follow(&mut replica, vec![member(1, true)]);
    assert_eq!(
        replica.body("_system", "_clusternodes", "node1").unwrap(),
        r#"{"_id":"node1","url":"http://n1","role":"LEADER","status":"ACTIVE","voter":true,"raftId":1,"incarnation":"i1"}"#
    );
    assert_eq!(replica.state.applied().membership.unwrap(), "raw");
    let register = |name: &str, url: &str, incarnation: &str| Op::ClusterRegister {
        id: NodeName::parse(name).unwrap(),
        url: url.into(),
        incarnation: incarnation.into(),
        description: Some("rack 2".into()),
        replica: false,
    };
    let answer = replica.run(register("two", "http://n2", "i2"));
    let raft_id = replica.index;
    assert_eq!(answer, Ok(CommandResult::Member { raft_id, existed: false }));
    assert_eq!(replica.run(register("two", "http://n2b", "i2")), Ok(CommandResult::Member { raft_id, existed: true }));
    for (name, url, incarnation) in [("two", "http://n2", "i9"), ("three", "http://n1", "i3")] {
        assert_eq!(replica.run(register(name, url, incarnation)).unwrap_err().code(), ErrorCode::Conflict);
    }
    let two = MemberInfo { raft_id, name: NodeName::parse("two").unwrap(), ..member(2, false) };
    follow(&mut replica, vec![member(1, true), two.clone()]);
    follow(&mut replica, vec![member(1, true), MemberInfo { voter: true, ..two }]);
    let id = || NodeName::parse("two").unwrap();
    let change = NodeChange { role: Some(Role::Leader), ..NodeChange::of(id()) };
    assert_eq!(
        replica.run(Op::ClusterUpdateNode { nodes: vec![change.clone()] }),
        Ok(CommandResult::Done { changed: true })
    );
    assert_eq!(replica.run(Op::ClusterUpdateNode { nodes: vec![change] }), Ok(CommandResult::Done { changed: false }));
    assert_eq!(replica.run(Op::ClusterStop { id: id() }), Ok(CommandResult::Done { changed: true }));
    let members = replica.state.members();
    let two = members.iter().find(|member| member.id == "two").unwrap();
    assert_eq!(
        (two.role, two.status, two.voter, two.url.as_str()),
        (Role::Leader, Status::Inactive, Some(true), "http://n2b")
    );
    let reopened = Replica::on(Arc::clone(replica.state.store()));
    assert_eq!(reopened.state.members(), members);
    follow(&mut replica, vec![member(1, true)]);
    assert_eq!(replica.state.members().len(), 1);
    assert_eq!(replica.run(Op::ClusterDeregister { id: id() }), Ok(CommandResult::Done { changed: false }));
}

#[test]
fn a_command_with_a_revoked_permission_changes_nothing() {
    let mut replica = Replica::new();
    let set = |name: &str| {
        let user = NewUser::new(name.into(), Roles::uniform(UserRole::Admin, vec!["*".into()]), "x".into());
        Op::SetUser { user, only_if_no_admin: false, expected: None }
    };
    let by = |user: &str, rev, token: Option<&str>| AuthContext {
        user: user.into(),
        rev,
        token: token.map(str::to_owned),
        authorization: Default::default(),
    };
    let ask = |replica: &mut Replica, id: &str, by: &AuthContext| {
        let command = Command::new(Op::Write(write("db", "c", save(id, "{}"))));
        let stamped = stamp(&command.encode_unstamped(Some(by)), replica.now_ms).unwrap();
        let allowed = replica.state.may(by).unwrap().is_ok();
        replica.index += 1;
        let entry = LogEntry { index: replica.index, position: b"position", payload: Payload::Command(&stamped) };
        let outcome = replica.state.apply(&[entry]).unwrap().remove(0);
        let written = replica.body("db", "c", id).is_some();
        assert_eq!((allowed, allowed), (written, outcome.result.is_ok()), "{outcome:?}");
        let refused = outcome.result.err();
        assert!(refused.is_none_or(|e| e.code() == ErrorCode::Unauthorized && e.detail("userChanged").is_some()));
        written
    };
    // Protected mode lasts until an administrator of any name exists.
    assert!(ask(&mut replica, "a", &by("admin", 0, None)));
    replica.run(set("root")).unwrap();
    assert!(!ask(&mut replica, "b", &by("admin", 0, None)));
    let rev = replica.state.user("root").unwrap().rev;
    assert!(ask(&mut replica, "b", &by("root", rev, Some("t1"))));
    assert!(!ask(&mut replica, "c", &by("root", rev + 1, None)) && !ask(&mut replica, "c", &by("eve", rev, None)));
    replica.run(set("root")).unwrap();
    assert!(!ask(&mut replica, "c", &by("root", rev, None)), "the password was changed");
    let rev = replica.state.user("root").unwrap().rev;
    assert!(ask(&mut replica, "c", &by("root", rev, Some("t1"))));
    let until_ms = replica.now_ms + 1000;
    replica.run(Op::TokenEnd { id: "t1".into(), user: "root".into(), until_ms }).unwrap();
    assert!(!ask(&mut replica, "d", &by("root", rev, Some("t1"))), "the token was ended");
    assert!(ask(&mut replica, "d", &by("root", rev, Some("t2"))) && ask(&mut replica, "e", &by("root", rev, None)));

    // After a revocation, a retry still receives its outcome, but a new request fails.
    let once = |replica: &mut Replica, key: &str, id: &str| {
        let request = RequestKey::Key { principal: "root".into(), key: key.into(), hash: "h".into() };
        let command = Command { request: Some(request), op: Op::Write(write("db", "c", save(id, "{}"))) };
        let stamped = stamp(&command.encode_unstamped(Some(&by("root", rev, None))), replica.now_ms).unwrap();
        replica.index += 1;
        let entry = LogEntry { index: replica.index, position: b"position", payload: Payload::Command(&stamped) };
        replica.state.apply(&[entry]).unwrap().remove(0)
    };
    let first = once(&mut replica, "k1", "f");
    replica.run(set("root")).unwrap();
    let again = once(&mut replica, "k1", "f");
    assert!(again.replayed && again.result == first.result, "{again:?}");
    assert!(once(&mut replica, "k2", "g").result.is_err() && replica.body("db", "c", "g").is_none());
}

#[test]
fn users_tokens_and_the_cluster_identity_are_hidden() {
    let mut replica = Replica::new();
    let init = |id: &str| Op::ClusterInit {
        cluster_id: id.into(),
        token_key: vec![7; 32],
        settings: Box::<Settings>::default(),
        feature_level: 1,
    };
    assert_eq!(replica.run(init("c1")), Ok(CommandResult::Done { changed: true }));
    assert_eq!(replica.run(init("c1")), Ok(CommandResult::Done { changed: false }));
    assert_eq!(replica.run(init("c2")).unwrap_err().code(), ErrorCode::Conflict);
    let user =
        |name: &str| NewUser::new(name.into(), Roles::uniform(UserRole::Admin, vec!["*".into()]), "$argon2id$x".into());
    let set = |name: &str, only_if_no_admin| Op::SetUser { user: user(name), only_if_no_admin, expected: None };
    assert!(!replica.state.has_admin());
    assert!(replica.run(set("ann", true)).is_ok());
    assert_eq!(replica.run(set("bob", true)).unwrap_err().code(), ErrorCode::Conflict);
    let renew = |id: &str, user: &str, expires_ms| Op::TokenRenew { id: id.into(), user: user.into(), expires_ms };
    let now_ms = replica.now_ms;
    assert_eq!(replica.run(renew("t1", "eve", now_ms)).unwrap_err().code(), ErrorCode::NotFound);
    replica.run(renew("t1", "ann", now_ms + 10)).unwrap();
    let state = replica.state.clone();
    let token = |id: &str| state.token(id).unwrap().map(|token| (token.expires_ms, token.ended));
    assert_eq!(token("t1"), Some((now_ms + 10, false)));
    replica.now_ms += 20;
    replica.run(renew("t2", "ann", now_ms + 1000)).unwrap();
    assert_eq!(token("t1"), None, "it has ended");
    let end = |until_ms| Op::TokenEnd { id: "t3".into(), user: "ann".into(), until_ms };
    replica.run(end(now_ms + 1000)).unwrap();
    assert_eq!(token("t3"), Some((now_ms + 1000, true)));
    assert_eq!(replica.run(renew("t3", "ann", now_ms + 2000)).unwrap_err().code(), ErrorCode::Conflict);
    replica.now_ms += 2000;
    replica.run(renew("t4", "ann", now_ms + 9000)).unwrap();
    assert_eq!(token("t3"), None, "it is kept as long as it could be taken for good");
    let reopened = Replica::on(Arc::clone(replica.state.store())).state;
    assert_eq!((reopened.cluster_id(), reopened.token_key()), (Some("c1".into()), Some(vec![7; 32])));
    assert_eq!(reopened.user("ann"), replica.state.user("ann"));
    let names = reopened.list_collections(&database("_system"));
    assert_eq!(names, [collection("_audit"), collection("_clusternodes")]);
    for hidden in ["_users", "_settings", "_tokens", "_catalog"] {
        assert_eq!(reopened.get(&database("_system"), &collection(hidden), &doc_id("ann")).unwrap(), None);
    }
    let changes = dump(reopened.store()).iter().filter(|(key, _)| key[0] == 4).count();
    assert_eq!(changes, 0, "the watch never sees them");
}

#[test]
fn an_invalid_entry_halts_without_changing_the_state() {
    let mut replica = Replica::new();
    replica.save("db", "c", "x", "{}");
    let before = dump(replica.state.store());
    let fine = Command::new(Op::Write(write("db", "c", save("y", "{}")))).encode(1);
    let unknown = Bytes::from_static(br#"{"v":1,"time":5,"op":"frobnicate"}"#);
    let entry = |index, bytes| LogEntry { index, position: b"p", payload: Payload::Command(bytes) };
    let halt = replica.state.apply(&[entry(2, &fine), entry(3, &unknown)]).unwrap_err();
    assert!(matches!(&halt, Halt::Command { index: 3, what } if what.contains("frobnicate")), "{halt}");
    assert!(matches!(replica.state.apply(&[entry(1, &fine)]), Err(Halt::Misuse { .. })), "an entry twice");
    assert!(matches!(replica.state.apply(&[entry(4, &fine)]), Err(Halt::Misuse { .. })), "a gap");
    assert_eq!(dump(replica.state.store()), before);
}

#[test]
fn an_alias_lasts_until_its_member_moves_or_another_takes_the_url() {
    let mut replica = Replica::new();
    let name = |name: &str| NodeName::parse(name).unwrap();
    let register = |id: &str, url: &str| Op::ClusterRegister {
        id: name(id),
        url: url.into(),
        incarnation: id.into(),
        description: None,
        replica: false,
    };
    let change = |url: &str, keeps_alias: bool| Op::ClusterUpdateNode {
        nodes: vec![NodeChange { url: Some(url.into()), keeps_alias, ..NodeChange::of(name("two")) }],
    };

    for (op, expected) in [
        (register("two", "http://a"), None),
        (change("http://b", true), Some("http://a")),
        (change("http://c", true), Some("http://a")),
        (change("http://d", false), None),
        (change("http://e", true), Some("http://d")),
        (register("three", "http://d"), None),
    ] {
        replica.run(op).unwrap();
        let two = replica.state.members().into_iter().find(|member| member.id == "two").unwrap();
        assert_eq!(two.alias.as_deref(), expected, "{two:?}");
    }
}
