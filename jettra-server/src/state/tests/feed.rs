//! The change feed wakes only the subscribers of a change, and never lets one skip it.

use futures_util::FutureExt as _;
use jettra_client::wire::Position;

use super::*;

fn subscribe(replica: &Replica, db: &str, col: Option<&str>) -> Subscription {
    let mut subscription = Subscription::default();
    subscription.add(Scope { db: db.to_owned(), col: col.map(str::to_owned) });
    let now = Position::after(replica.index);
    assert_eq!(subscription.unread(replica.state.feed(), now), Unread::Nothing { through: now });
    subscription
}

fn is_woken(subscription: &Subscription) -> bool {
    subscription.changed().now_or_never().is_some()
}

#[test]
fn a_subscriber_skips_the_writes_to_other_collections() {
    let mut replica = Replica::new();
    let start = Position::after(replica.save("db", "c", "a", "{}"));
    let mut own = subscribe(&replica, "db", Some("c"));
    let whole = subscribe(&replica, "db", None);
    let later_name = subscribe(&replica, "renamed", Some("c"));

    let other = Position::after(replica.save("db", "other", "a", "{}"));
    assert_eq!([&own, &whole, &later_name].map(is_woken), [false, true, false]);
    assert_eq!(own.unread(replica.state.feed(), start), Unread::Nothing { through: other });

    replica.save("db", "c", "b", "{}");
    let upto = replica.save("db", "c", "c", "{}");
    replica.save("db", "other", "b", "{}");
    assert!(is_woken(&own));
    assert_eq!(own.unread(replica.state.feed(), start), Unread::Range { after: other, upto });
    let earlier = Position::after(0);
    assert_eq!(own.unread(replica.state.feed(), earlier), Unread::Range { after: earlier, upto });

    replica.run(Op::RenameDatabase { from: database("db"), to: database("renamed"), replaces: false }).unwrap();
    assert_eq!([&own, &later_name].map(is_woken), [true, true]);
}

#[test]
fn a_subscriber_that_was_forgotten_or_whose_state_was_replaced_reads_everything() {
    let mut replica = Replica::new();
    let after = Position::after(replica.save("db", "c", "a", "{}"));
    let mut abandoned = subscribe(&replica, "db", Some("c"));
    let mut idle = subscribe(&replica, "db", Some("idle"));

    for n in 0..1_100 {
        replica.save("db", "c", &n.to_string(), "{}");
    }
    let everything = Unread::Range { after, upto: replica.index };
    assert_eq!(abandoned.unread_if_registered(after), None);
    assert_eq!(abandoned.unread(replica.state.feed(), after), everything);

    let replacement = Replica::on(Arc::clone(replica.state.store()));
    replica.state.feed().close();
    assert!(is_woken(&idle));
    assert_eq!(idle.unread(replacement.state.feed(), after), everything);
}
