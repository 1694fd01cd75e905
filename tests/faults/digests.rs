//! The comparison of the nodes' digests at the end of a run.

use std::time::{Duration, Instant};

use reqwest::Method;
use serde_json::json;

use crate::workload::clients::{Http, Sent, send};
use crate::workload::directory::{Directory, Target};

/// How long the comparison may take.
const PATIENCE: Duration = Duration::from_secs(60);

/// Triggers a digest comparison in the cluster and waits for the result. Returns `None` if there are fewer than two nodes.
pub async fn compare(directory: &Directory) -> Option<Result<(), String>> {
    let http = &Http::new(directory);
    let targets = directory.targets();
    if targets.len() < 2 {
        return None;
    }
    let metrics = async || {
        let mut texts = Vec::new();
        for target in &targets {
            let url = format!("{}/metrics", target.url);
            if let Sent::Answer(answer) = send(http.request(directory, Method::GET, &url)).await {
                texts.push((target.name.clone(), answer.body));
            }
        }
        texts
    };
    let highest = |texts: &[(String, String)], name: &str| {
        let values = texts
            .iter()
            .filter_map(|(_, text)| text.lines().find_map(|line| line.strip_prefix(name)?.trim().parse::<f64>().ok()));
        values.fold(0.0, f64::max)
    };
    let before = highest(&metrics().await, "jettra_digest_check_index ");
    set_pace(http, directory, &targets, 1_000).await;
    let end = Instant::now() + PATIENCE;
    let mut seen = Err("no digests were compared in time".to_owned());
    while Instant::now() < end {
        let texts = metrics().await;
        let differs = texts.iter().find_map(|(node, text)| {
            let line = text.lines().find(|line| line.starts_with("jettra_digest_mismatch{") && line.ends_with(" 1"))?;
            Some(format!("{node} says {line}"))
        });
        if let Some(differs) = differs {
            return Some(Err(format!("DIFFERENT: {differs}")));
        }
        let compared = highest(&texts, "jettra_digest_compared_nodes ");
        if highest(&texts, "jettra_digest_check_index ") > before && compared >= targets.len() as f64 {
            seen = Ok(());
            break;
        }
        seen = Err(format!("digests of {compared} of {} nodes were compared", targets.len()));
        tokio::time::sleep(Duration::from_millis(200)).await;
    }
    set_pace(http, directory, &targets, 300_000).await;
    Some(seen)
}

async fn set_pace(http: &Http, directory: &Directory, targets: &[Target], ms: u64) {
    for target in targets {
        let url = format!("{}/api/cluster/settings", target.url);
        let request = http.request(directory, Method::PUT, &url).body(json!({ "digestCheckMs": ms }).to_string());
        if let Sent::Answer(answer) = send(request).await
            && answer.status == 200
        {
            return;
        }
    }
}
