//! The audit log in the state machine.

use super::*;
use crate::storage::Order;

fn entry(target: String) -> Audit {
    Audit {
        user: "ann".into(),
        address: None,
        node: "node1".into(),
        action: "delete_db".into(),
        target,
        outcome: Audit::OK.into(),
    }
}

#[test]
fn a_flood_of_denials_evicts_only_denials() {
    let mut replica = Replica::at_level(10);
    let event = |kind, target| {
        let entry = entry(target);
        AuditEvent { kind, time: 1, last_time: None, count: 1, entry, protocol: "http".into(), reason: None }
    };
    replica.run(Op::Audit(entry("first".into()))).unwrap();
    let kinds = [AuditKind::Denial, AuditKind::Login, AuditKind::Export];
    replica.run(Op::AuditEvents(kinds.map(|kind| event(kind, "first".into())).into())).unwrap();

    // The statistics stand in for a full collection, which would take too long to write.
    let fill = replica.state.staged(|stage| {
        let stats =
            Stats { count: crate::state::model::access::audit::MAX_ENTRIES, ..stage.stats(system::AUDIT_DENIALS) };
        stage.set_stats(system::AUDIT_DENIALS, stats);
        stage.commit();
        Ok(())
    });
    fill.unwrap();
    replica.run(Op::AuditEvents(vec![event(AuditKind::Denial, "last".into())])).unwrap();

    let scan = AuditScan { kind: None, after: None, order: Order::Ascending, limit: 10 };
    let entries = replica.state.audit_entries(&scan, |_| true).unwrap();
    let found: Vec<_> = entries.iter().map(|entry| format!("{} {}", entry.kind, entry.target)).collect();
    assert_eq!(found, ["change first", "login first", "export first", "denial last"]);
}
