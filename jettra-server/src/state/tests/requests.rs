//! Idempotent requests and their stored outcomes.

use jettra_client::wire::ErrorCode;

use super::*;

fn key(key: &str, hash: &str) -> Option<RequestKey> {
    Some(RequestKey::Key { principal: "ann".into(), key: key.into(), hash: hash.into() })
}

#[test]
fn a_request_with_a_key_is_applied_once() {
    let mut replica = Replica::new();
    let op = Op::Write(write_if(Condition::Absent, write("db", "c", save("x", "{}"))));
    let command = Command { request: key("k", "h"), op };
    let first = replica.apply(&command);
    let repeat = replica.apply(&command);
    assert_eq!(repeat, Outcome { replayed: true, ..first.clone() });
    assert_eq!(first.rev, 1);
    let other = replica.apply(&Command { request: key("k", "h2"), ..command.clone() });
    assert_eq!(other.result.unwrap_err().code(), ErrorCode::Conflict);
    // Errors are stored too, so the retry of a failed request fails even if it could succeed by then.
    let failing = Command { request: key("k3", "h"), ..command.clone() };
    let failed = replica.apply(&failing);
    assert_eq!(failed.result.clone().unwrap_err().code(), ErrorCode::Conflict);
    replica.run(Op::Write(write("db", "c", delete("x")))).unwrap();
    assert_eq!(replica.apply(&failing), Outcome { replayed: true, ..failed });
    // After the retention period, the key counts as new and the expired outcomes are evicted.
    replica.now_ms += Settings::default().request_ms;
    assert!(!replica.apply(&command).replayed);
    assert!(replica.body("db", "c", "x").is_some());
    let kept = replica.state.digests().iter().find(|of| of.collection == system::REQUESTS).unwrap().stats.count;
    assert_eq!(kept, 1);
}

#[test]
fn the_oldest_requests_are_evicted_beyond_the_limit() {
    let mut replica = Replica::new();
    replica.run(Op::SetSettings(Settings { max_requests: 3, ..Settings::default() }.to_map())).unwrap();
    let command =
        |n: u32| Command { request: key(&format!("k{n}"), "h"), op: Op::Write(write("db", "c", save("x", "{}"))) };
    for n in 0..5 {
        assert!(!replica.apply(&command(n)).replayed);
    }
    assert_eq!([4, 3, 2].map(|n| replica.apply(&command(n)).replayed), [true; 3]);
    assert!(!replica.apply(&command(1)).replayed);
}

#[test]
fn a_lowered_limit_is_reached_in_steps() {
    let mut replica = Replica::new();
    replica.run(Op::RaiseFeatureLevel { level: crate::feature::LEVEL }).unwrap();
    let save =
        |n: u32| Command { request: key(&format!("k{n}"), "h"), op: Op::Write(write("db", "c", save("x", "{}"))) };
    replica.apply_all(&(0..1_000).map(save).collect::<Vec<_>>());
    replica.run(Op::SetSettings(Settings { max_requests: 10, ..Settings::default() }.to_map())).unwrap();
    let mut kept = Vec::new();
    for n in 1_000..1_010 {
        replica.apply(&save(n));
        kept.push(replica.state.digests().iter().find(|of| of.collection == system::REQUESTS).unwrap().stats.count);
    }
    assert!(kept[0] > 700 && kept[1] < kept[0], "{kept:?}");
    assert_eq!(kept.last(), Some(&10), "{kept:?}");
}

#[test]
fn a_recreated_user_does_not_inherit_stored_outcomes() {
    let mut replica = Replica::new();
    replica.run(Op::RaiseFeatureLevel { level: crate::feature::LEVEL }).unwrap();
    let user = |name: &str, role| {
        let user = NewUser::new(name.into(), Roles::uniform(role, Vec::new()), String::new());
        Op::SetUser { user, only_if_no_admin: false, expected: None }
    };
    replica.run(user("root", UserRole::Admin)).unwrap();
    let command = Command { request: key("k", "h"), op: Op::Write(write("db", "c", save("x", "{}"))) };
    replica.run(user("ann", UserRole::Reader)).unwrap();
    replica.apply(&command);
    replica.run(user("ann", UserRole::Owner)).unwrap();
    assert!(replica.apply(&command).replayed, "it is the same user");
    replica.run(Op::DeleteUser { name: "ann".into() }).unwrap();
    replica.run(user("ann", UserRole::Reader)).unwrap();
    assert!(!replica.apply(&command).replayed);
    let on = Replica::on(Arc::clone(replica.state.store()));
    assert_eq!(on.state.user("ann"), replica.state.user("ann"));
}

#[test]
fn a_session_that_acknowledges_nothing_is_bounded_in_bytes() {
    let mut replica = Replica::new();
    replica.run(Op::RaiseFeatureLevel { level: crate::feature::LEVEL }).unwrap();
    let command = |sequence, acked| {
        let writes = (0..10_000).map(|n| write("db", "c", delete(&format!("{n:0200}"))));
        let request =
            RequestKey::Session { principal: "ann".into(), session: "s".into(), sequence, acked, hash: String::new() };
        Command { request: Some(request), op: Op::Batch(writes.collect()) }
    };
    let full = (1..100).find(|n| replica.apply(&command(*n, 0)).result.is_err()).unwrap();
    assert!((4..20).contains(&full), "{full}");
    replica.apply(&command(full, full - 1)).result.unwrap();
}

#[test]
fn a_session_costs_one_record() {
    let mut replica = Replica::new();
    let command = |sequence, acked| Command {
        request: Some(RequestKey::Session {
            principal: "ann".into(),
            session: "s".into(),
            sequence,
            acked,
            hash: String::new(),
        }),
        op: Op::Write(write("db", "c", save(&format!("d{sequence}"), "{}"))),
    };
    let first = replica.apply(&command(1, 0));
    // Requests may arrive out of order and more than once.
    let third = replica.apply(&command(3, 0));
    let second = replica.apply(&command(2, 0));
    assert_eq!(replica.apply(&command(1, 0)), Outcome { replayed: true, ..first });
    assert_eq!(replica.apply(&command(3, 0)), Outcome { replayed: true, ..third });
    assert_eq!(replica.apply(&command(2, 1)), Outcome { replayed: true, ..second });
    assert!(replica.apply(&command(4, 3)).result.is_ok());
    assert_eq!(replica.apply(&command(2, 1)).result.unwrap_err().code(), ErrorCode::BadRequest);
    assert_eq!(replica.apply(&command(5, 5)).result.unwrap_err().code(), ErrorCode::BadRequest);
    for n in 5..260 {
        assert!(replica.apply(&command(n, 3)).result.is_ok(), "{n}");
    }
    assert_eq!(replica.apply(&command(260, 3)).result.unwrap_err().code(), ErrorCode::BadRequest);
    assert!(replica.apply(&command(261, 100)).result.is_ok());
    let digests = replica.state.digests();
    let count = |id| digests.iter().find(|of| of.collection == id).unwrap().stats.count;
    assert_eq!((count(system::SESSIONS), count(system::SESSION_ORDER)), (1, 1));
}

#[test]
fn a_replica_that_keeps_restarting_evicts_the_same_records() {
    let mut running = Replica::at_level(feature::LEVEL);
    let mut restarted = Replica::at_level(feature::LEVEL);
    let sessions = |replica: &Replica| replica.state.view().stats.get(system::SESSIONS).count;
    let mut counts = Vec::new();

    for sequence in 1..200_u64 {
        // One session stays in use, and the others expire. The limits change while the front of each queue is known.
        let session = if sequence % 3 == 0 { "busy".to_owned() } else { sequence.to_string() };
        let numbered =
            RequestKey::Session { principal: "ann".into(), session, sequence, acked: sequence - 1, hash: "h".into() };
        let save = Op::Write(write("db", "c", save("x", "{}")));
        let limits = |session_ms, max_sessions| {
            let settings = Settings { session_ms, request_ms: session_ms, max_sessions, ..Settings::default() };
            Command::new(Op::SetSettings(settings.to_map()))
        };
        let command = match sequence {
            1 => limits(3_600_000, 1_000),
            80 => limits(600_000, 1_000),
            140 => limits(3_600_000, 5),
            _ if sequence % 5 == 0 => Command { request: key(&sequence.to_string(), "h"), op: save },
            _ => Command { request: Some(numbered), op: save },
        };

        running.now_ms += 60_000;
        restarted = Replica { now_ms: running.now_ms, ..Replica::on(restarted.state.store().clone()) };
        for replica in [&mut running, &mut restarted] {
            replica.apply(&command).result.unwrap();
        }
        assert_eq!(running.state.view().stats.total(), restarted.state.view().stats.total(), "{sequence}");
        counts.push(sessions(&running));
    }
    assert!((30..36).contains(&counts[78]) && counts[138] < 10 && counts[198] == 5, "{counts:?}");
    running.state.verify().unwrap();
}

#[test]
fn outcomes_travel_as_json() {
    let mut replica = Replica::new();
    let saved = replica.apply(&Command::new(Op::Write(write("db", "c", save("x", "{}")))));
    let text = serde_json::to_string(&saved).unwrap();
    assert_eq!(text, r#"{"rev":1,"result":{"Ok":{"written":[{"id":"x","rev":1,"existed":false}]}}}"#);
    let failed = replica.apply(&Command::new(Op::Write(write("db", "c", update("y", "{}")))));
    for outcome in [saved, failed] {
        let text = serde_json::to_string(&outcome).unwrap();
        assert_eq!(serde_json::from_str::<Outcome>(&text).unwrap(), outcome, "{text}");
    }
}
