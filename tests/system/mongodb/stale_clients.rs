//! A client that repeats an outdated password keeps no correct one out, whereas guesses stay limited.

use serde_json::json;

use super::wire::code;
use super::{PASSWORD, add_user, connect, node_with_password};
use crate::common::Node;
use crate::requests::basic;

const NEW: &str = "the second password";
/// Far more than the burst of ten.
const ATTEMPTS: usize = 30;

/// A restarted node, which has not seen the new password of any of these users succeed.
async fn node_after_changes(users: &[&str]) -> Node {
    let mut node = node_with_password().await;
    for user in users {
        add_user(&node, user, "reader", "*").await;
        node.put(&format!("/api/users?id={user}"), json!({ "password": NEW })).await.ok();
    }
    node.restart().await;
    node.catch_up().await;
    node
}

async fn status(node: &Node, user: &str, password: &str) -> u16 {
    node.send(node.anonymous("GET", "/api/dbs").header("authorization", basic(user, password))).await.status
}

async fn failed_login(node: &Node, user: &str, password: &str) -> String {
    connect(node).await.login(user, password).await.unwrap().error(code::AUTHENTICATION_FAILED)
}

#[tokio::test(flavor = "multi_thread")]
async fn stale_clients_keep_no_correct_password_out_of_a_restarted_node() {
    let node = node_after_changes(&["http", "driver"]).await;
    for user in ["http", "driver"] {
        let requests = (0..ATTEMPTS).map(|n| status(&node, user, if n % 2 == 0 { PASSWORD } else { "a typing error" }));
        let statuses = futures_util::future::join_all(requests).await;
        assert!(statuses.contains(&401) && statuses.contains(&429), "{statuses:?}");
        assert!(statuses.iter().all(|status| matches!(status, 401 | 429)), "{statuses:?}");
        for _ in 0..ATTEMPTS {
            failed_login(&node, user, PASSWORD).await;
        }

        if user == "http" {
            assert_eq!(status(&node, user, NEW).await, 200);
        } else {
            connect(&node).await.login(user, NEW).await.unwrap().ok();
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn only_proofs_of_the_passwords_that_have_ended_last_are_exempt() {
    const THIRD: &str = "the third password";
    let node = node_with_password().await;
    let change = async |user: &str, password: &str, retains: bool| {
        let change = json!({ "password": password, "retain_old_password": retains });
        node.put(&format!("/api/users?id={user}"), change).await.ok();
    };
    let passes_after_stale_proofs = async |user: &str, password: &str| {
        for _ in 0..ATTEMPTS {
            failed_login(&node, user, PASSWORD).await;
        }
        connect(&node).await.login(user, password).await.unwrap().is_ok()
    };

    for (user, retains, last) in [("repeated", false, NEW), ("retained", true, THIRD)] {
        add_user(&node, user, "reader", "*").await;
        change(user, NEW, retains).await;
        change(user, last, false).await;
        assert!(passes_after_stale_proofs(user, last).await, "{user}");
    }

    // The allowance may refill just before the correct password.
    for round in 0.. {
        assert!(round < 3, "an older password is exempt");
        let user = format!("older{round}");
        add_user(&node, &user, "reader", "*").await;
        change(&user, NEW, false).await;
        change(&user, THIRD, false).await;
        if !passes_after_stale_proofs(&user, THIRD).await {
            break;
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_stale_client_gets_the_reply_of_a_guess_and_guesses_stay_limited() {
    let node = node_after_changes(&["http", "driver"]).await;
    assert_eq!(failed_login(&node, "driver", PASSWORD).await, failed_login(&node, "driver", "a guess").await);

    // The allowance refills during a round, so the correct password may pass after one. It is then exempt, and changed.
    for (user, is_driver) in [("http", false), ("driver", true)] {
        let mut password = NEW.to_owned();
        for round in 0.. {
            assert!(round < 5, "{user}: guesses are not limited");
            for n in 0..ATTEMPTS / 2 {
                let guess = format!("guess {round} {n}");
                if is_driver {
                    failed_login(&node, user, &guess).await;
                } else {
                    assert_ne!(status(&node, user, &guess).await, 200);
                }
            }

            let reply = connect(&node).await.login(user, &password).await.unwrap();
            if !reply.is_ok() {
                assert!(reply.error(code::AUTHENTICATION_FAILED).contains("too many"), "{reply}");
                break;
            }
            password = format!("the password of round {round}");
            node.put(&format!("/api/users?id={user}"), json!({ "password": password })).await.ok();
        }
    }
}
