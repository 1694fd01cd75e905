//! The steps of a benchmark run: prepare the documents, measure, clean up and report.

use std::sync::Arc;

use jettra_client::{Document, JettraClient, Tls};
use reqwest::header::{AUTHORIZATION, HeaderValue};
use reqwest::{Client, Method, Url};
use serde_json::json;
use tokio_rustls::rustls::ClientConfig;

use super::closed_loop::{Mode, Plan, Row, measure};
use super::connection::Connection;
use super::options::{BenchOptions, COLLECTION_PREFIX};
use super::target::{Filling, Target, http, key, send};
use super::workload;
use crate::config::DEFAULT_URL;
use crate::failure::Failure;
use crate::output::{self, Report};
use crate::shell::{credentials, full_url};
use crate::text::counted;

const HEADER: [&str; 9] = ["", "Clients", "ops/s", "p50 ms", "p95", "p99", "p99.9", "max", "Errors"];

/// Runs the benchmark and prints the report. Returns whether all measured requests succeeded.
pub async fn run(options: &BenchOptions) -> Result<bool, Failure> {
    let credentials = credentials(options.user.as_deref(), options.password.given()?)?;
    let tls = options.tls.read()?;
    let client = client(&options.url, credentials.as_ref(), tls.clone())?;
    let tls = Arc::new(tls.client_config().map_err(|error| Failure::Message(error.to_string()))?);
    let http = http(&tls)?;
    let target = target(options, authorization(&http, credentials.as_ref())?, tls)?;
    let collection = client.collection::<Document>(&target.database, &target.collection);
    if let Some(workload) = options.workload {
        let ran = workload::run(options, workload, &http, &target).await;
        if !options.keep {
            collection.drop().await?;
        }
        let (report, failed) = ran?;
        output::print(&report, options.format)?;
        return Ok(failed == 0);
    }
    let prepared = if options.again.is_some() { Ok(()) } else { prepare(&http, &target).await };
    let measured = match prepared {
        Ok(()) => measure_all(options, &target).await,
        Err(failure) => Err(failure),
    };
    // Delete the collection even if the measurement has failed.
    let tidied = match options.keep {
        true => Ok(()),
        false => collection.drop().await,
    };
    let rows = measured?;
    output::print(&result(options, &target, &rows), options.format)?;
    for row in rows.iter().filter(|row| row.tally.errors > 0) {
        let example = row.tally.example.as_deref().unwrap_or_default();
        output::note(&format!("{} with {}: {example}", row.operation, counted(row.clients as u64, "client")));
    }
    tidied?;
    Ok(rows.iter().all(|row| row.tally.errors == 0))
}

async fn measure_all(options: &BenchOptions, target: &Target) -> Result<Vec<Row>, Failure> {
    let modes = options.mode.map_or_else(|| vec![Mode::Put, Mode::Get], |mode| vec![mode]);
    let consistency = &options.consistency;
    let mut rows = Vec::new();
    for mode in modes {
        let what = match mode {
            Mode::Put => "puts".to_owned(),
            Mode::Get => format!("{consistency} gets"),
            Mode::Mixed => format!("puts and {consistency} gets"),
        };
        let plan = Plan { what, mode, keys: options.keys, warm_up: options.warm_up, seconds: options.seconds };
        for &clients in &options.clients {
            let clients = (0..clients.into()).map(|place| Connection::new(target, place, consistency)).collect();
            let measured = measure(&plan, clients).await;
            rows.extend(measured.map_err(|error| Failure::Message(format!("a benchmark client failed: {error}")))?);
        }
    }
    Ok(rows)
}

fn result(options: &BenchOptions, target: &Target, rows: &[Row]) -> Report {
    Report::Table {
        header: &HEADER,
        rows: rows.iter().map(cells).collect(),
        json: json!({
            "urls": options.url,
            "bytes": options.size,
            "collection": options.keep.then_some(&target.collection),
            "keys": options.keys,
            "consistency": options.consistency,
            "warmUpSeconds": options.warm_up,
            "rows": rows.iter().map(Row::json).collect::<Vec<_>>(),
        }),
    }
}

/// The table cells of a row. The table must fit in 80 columns.
fn cells(row: &Row) -> Vec<String> {
    let mut cells = vec![row.operation.to_owned(), row.clients.to_string(), format!("{:.0}", row.per_second())];
    cells.extend([0.5, 0.95, 0.99, 0.999, 1.0].map(|share| three_digits(row.tally.millis(share))));
    cells.push(row.tally.errors.to_string());
    cells
}

/// Formats a latency with three significant digits, such as `0.61`, `12.3` or `345`. Further decimals would be noise.
fn three_digits(millis: f64) -> String {
    let decimals = if millis < 9.995 { 2 } else { usize::from(millis < 99.95) };
    format!("{millis:.decimals$}")
}

/// The regular client, for requests that are not measured.
fn client(urls: &[String], credentials: Option<&(String, String)>, tls: Tls) -> Result<JettraClient, Failure> {
    let mut builder = JettraClient::builder().urls(urls.iter().map(|url| full_url(url))).tls(tls);
    if let Some((user, password)) = credentials {
        builder = builder.credentials(user, password);
    }
    Ok(builder.build()?)
}

/// The Basic `Authorization` header. A token would be shorter, but could expire during the run.
fn authorization(http: &Client, credentials: Option<&(String, String)>) -> Result<Option<HeaderValue>, Failure> {
    let Some((user, password)) = credentials else { return Ok(None) };
    let example = http.get(DEFAULT_URL).basic_auth(user, Some(password)).build();
    let headers = example
        .map_err(|error| Failure::Message(format!("cannot encode the credentials as an HTTP header: {error}")))?;
    Ok(headers.headers().get(AUTHORIZATION).cloned())
}

fn target(
    options: &BenchOptions,
    authorization: Option<HeaderValue>,
    tls: Arc<ClientConfig>,
) -> Result<Target, Failure> {
    let parse = |url: &String| match Url::parse(&full_url(url)) {
        Ok(parsed) if matches!(parsed.scheme(), "http" | "https") => Ok(parsed),
        Ok(_) => Err(Failure::Message(format!("invalid node URL {url:?}: the scheme must be http or https"))),
        Err(error) => Err(Failure::Message(format!("invalid node URL {url:?}: {error}"))),
    };
    let mut target = Target {
        urls: options.url.iter().map(parse).collect::<Result<_, _>>()?,
        database: options.db.clone(),
        collection: options
            .again
            .clone()
            .unwrap_or_else(|| format!("{COLLECTION_PREFIX}{:08x}", uuid::Uuid::new_v4().as_fields().0)),
        keys: options.keys,
        filling: Filling::default(),
        authorization,
        tls,
    };
    let missing = (options.size as usize).saturating_sub(target.document(&key(0)).len());
    target.filling = Filling::new(missing);
    Ok(target)
}

/// Saves each document once, so that reads find it.
async fn prepare(http: &Client, target: &Target) -> Result<(), Failure> {
    let documents = counted(target.keys.into(), "document");
    output::print_progress(&format!("preparing {documents} in {}.{}", target.database, target.collection));
    let url = target.url(0, "/api/docs");
    let mut first = 0;
    while first < target.keys {
        let last = target.keys.min(first + chunk(target));
        let lines: Vec<String> = (first..last).map(|id| target.document(&key(id))).collect();
        let mut request = target.request(Method::POST, url.clone());
        *request.body_mut() = Some(lines.join("\n").into());
        let sent = send(http, request).await;
        sent.map_err(|said| Failure::Message(format!("cannot save the documents: {said}")))?;
        first = last;
    }
    Ok(())
}

/// The number of documents per bulk request: about 1 MiB, and at most 1,000.
fn chunk(target: &Target) -> u32 {
    u32::try_from((1 << 20) / target.document(&key(0)).len()).unwrap_or(u32::MAX).clamp(1, 1000)
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::super::closed_loop::Tally;
    use super::*;

    #[test]
    fn the_table_fits_a_narrow_terminal() {
        let mut tally = Tally::default();
        for millis in [1, 10, 100, 9999] {
            tally.add(Duration::from_millis(millis), Ok(()));
        }
        tally.errors = 10_000;
        let mut cells = cells(&Row { operation: "put", clients: 4096, seconds: 5, tally });
        cells[2] = "123456".into();
        let drawn = output::table(&HEADER, &[cells]);
        assert!(drawn.lines().all(|line| line.chars().count() <= 80), "{drawn}");
    }

    #[test]
    fn times_have_three_digits() {
        let shown = [0.614, 9.99, 9.999, 12.34, 99.96, 1234.4].map(three_digits);
        assert_eq!(shown, ["0.61", "9.99", "10.0", "12.3", "100", "1234"]);
    }
}
