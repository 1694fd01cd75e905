//! A column alias in another case.

use serde_json::json;

use super::{DATABASES, assert_rejected, load_large, start};
use crate::requests::{begin, run};

#[tokio::test(flavor = "multi_thread")]
async fn an_alias_in_another_case_gives_the_rows_of_its_own_spelling() {
    let node = start().await;
    for db in DATABASES {
        for statement in [
            "SELECT id, pay * 2 AS Total FROM staff ORDER BY total DESC LIMIT 1",
            "SELECT id, pay AS Total FROM staff ORDER BY -total",
            "SELECT DISTINCT team AS Total FROM staff ORDER BY total DESC",
            "SELECT team + 1 AS Total, COUNT(*) AS N FROM staff GROUP BY total ORDER BY n",
            "SELECT team, SUM(pay) AS Total FROM staff GROUP BY team HAVING total > 20",
            "SELECT id, SUM(pay) OVER (ORDER BY id) AS Total FROM staff QUALIFY total > 10",
            "SELECT s.pay AS Total FROM staff s JOIN teams t ON t.id = s.team ORDER BY total DESC",
            "SELECT id FROM staff WHERE pay IN (SELECT pay AS Total FROM staff ORDER BY total DESC LIMIT 1)",
        ] {
            let expected = run(&node, db, &statement.replace("total", "Total").replace("BY n", "BY N")).await.ok();
            for target in [db, &format!("{db}&strict=false")] {
                assert_eq!(run(&node, target, statement).await.ok(), expected, "{target}: {statement}");
            }
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn one_document_with_the_field_keeps_its_meaning() {
    let node = start().await;
    for db in DATABASES {
        load_large(&node, db, "total").await;
        let highest = "SELECT n AS Total FROM large ORDER BY total DESC LIMIT 1";
        assert_rejected(&node, db, highest, "not as the alias").await;
        assert_eq!(run(&node, &format!("{db}&strict=false"), highest).await.ok(), json!([{ "Total": 500 }]));

        // As an alias, this name would be an error.
        let groups = run(&node, db, "SELECT COUNT(*) AS Team FROM staff GROUP BY team ORDER BY 1").await;
        assert_eq!(groups.ok(), json!([{ "Team": 1 }, { "Team": 2 }]));
        assert_eq!(run(&node, db, "SELECT COUNT(*) AS Team FROM empty GROUP BY team").await.ok(), json!([]));

        let within = format!("{db}&tx={}", begin(&node).await);
        run(&node, &within, "UPDATE staff SET total = 1 WHERE id = 3").await.ok();
        let top = "SELECT pay AS Total FROM staff ORDER BY total DESC LIMIT 1 /* confirm total */";
        assert_eq!(run(&node, &within, top).await.ok()[0]["Total"], 20);
        assert_eq!(run(&node, db, top).await.ok()[0]["Total"], 30);
    }
}
