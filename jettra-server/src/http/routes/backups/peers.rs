//! Backup files on other nodes, reached through the proxy.

#![allow(clippy::disallowed_methods, reason = "backups are not simulated")]

use std::sync::Arc;
use std::time::Duration;

use axum::http::HeaderValue;
use axum::http::header::RANGE;
use bytes::Bytes;
use futures_util::stream::FuturesOrdered;
use futures_util::{Stream, StreamExt as _};
use jettra_client::wire::ErrorCode;
use serde_json::Value;
use tokio::runtime::Handle;

use super::range::ByteRange;
use crate::document::names::quote_truncated;
use crate::error::{Error, Result};
use crate::http::proxy::client as proxy;
use crate::http::request::Request;
use crate::http::response::Response;
use crate::service::Service;
use crate::service::backups::LocalBackup;
use crate::service::stream::{Sink, StreamError};
use crate::state::MemberDoc;

/// How long another node may take to list its backups.
const LIST_TIMEOUT: Duration = Duration::from_secs(5);
/// How long another node may take to verify, delete or restore a backup.
const OPERATION_TIMEOUT: Duration = Duration::from_secs(12 * 60 * 60);
/// A download from another node is fetched in chunks of this size.
const CHUNK_BYTES: u64 = 8 << 20;
const CHUNK_TIMEOUT: Duration = Duration::from_secs(60);
/// How often a download retries while the other node is busy, and the delay between attempts.
const MAX_RETRIES: u32 = 300;
const RETRY_DELAY: Duration = Duration::from_millis(100);

/// The node that has a backup.
pub(super) enum Location {
    Local(LocalBackup),
    Remote(Box<MemberDoc>),
}

/// Lists the backups of all other members concurrently, in the order of their names.
pub fn list_all<'a>(
    service: &'a Service,
    request: &'a Request,
    detail: bool,
) -> Result<impl Stream<Item = (MemberDoc, Result<Vec<Value>>)> + Unpin + Send + 'a> {
    let consensus = service.cluster.consensus()?;
    let others = consensus.state().members().into_iter().filter(|member| member.raft_id != consensus.id());
    let listings = others.map(|member| async move {
        let files = list(service, request, &member, detail).await;
        (member, files)
    });
    Ok(listings.collect::<FuturesOrdered<_>>())
}

/// Another member's response to `GET /api/backups`.
async fn list(service: &Service, request: &Request, member: &MemberDoc, detail: bool) -> Result<Vec<Value>> {
    let listing = request.subrequest("/api/backups", &[("detail", &detail.to_string())]);
    let response = proxy::to_member(service, member, &listing, LIST_TIMEOUT).await?;
    Ok(response.whole().and_then(|body| serde_json::from_slice(body).ok()).unwrap_or_default())
}

/// Finds a backup on this node or, unless the request has `here=true`, on another one.
pub(super) async fn locate(service: &Service, request: &Request, name: &str) -> Result<Location> {
    if let Some(backup) = LocalBackup::find(service, &request.context, name).await? {
        return Ok(Location::Local(backup));
    }
    let mut error =
        Error::not_found(format!("there is no backup {}; GET /api/backups lists them", quote_truncated(name)));
    if request.query.flag("here")? {
        return Err(error);
    }
    let mut listings = list_all(service, request, false)?;
    while let Some((member, names)) = listings.next().await {
        match names {
            Ok(names) if names.iter().any(|listed| listed == name) => return Ok(Location::Remote(Box::new(member))),
            Ok(_) => {}
            // A member that does not respond may have it.
            Err(unreachable) => error = unreachable,
        }
    }
    Err(error)
}

/// Like [`locate`], but fetches a backup from the bucket if no reachable node has it.
pub(super) async fn locate_or_fetch(service: &Service, request: &Request, name: &str) -> Result<Location> {
    use ErrorCode::{BadRequest, Forbidden, Unauthorized};
    match locate(service, request, name).await {
        Err(error)
            if !matches!(error.code(), BadRequest | Forbidden | Unauthorized) && !request.query.flag("here")? =>
        {
            LocalBackup::fetch(service, &request.context, name).await?.map(Location::Local).ok_or(error)
        }
        located => located,
    }
}

/// Forwards a request to the member that has its backup.
pub(super) async fn forward(service: &Service, member: &MemberDoc, request: &Request) -> Result<Response> {
    proxy::to_member(service, member, request, OPERATION_TIMEOUT).await
}

/// Downloads a backup from another member, chunk by chunk.
pub(super) async fn download(
    service: &Arc<Service>,
    member: MemberDoc,
    request: Request,
    name: String,
) -> Result<Response> {
    let header = request.header("range")?.map(str::to_owned);
    let mut file = RemoteFile { service: service.clone(), member, request, name: name.clone(), retries: 0 };
    // The head is the range that is sent, if the file has it, and the length of the file.
    let copy = move |sink: &mut Sink<(Option<ByteRange>, u64)>| {
        let (mut position, mut end) = (0, u64::MAX);
        if header.is_some() {
            // Some ranges are relative to the length of the file.
            let (_, length) = file.fetch(0, 1)?;
            let Some(range) = ByteRange::of(header.as_deref(), length) else {
                sink.start((None, length));
                return Ok(());
            };
            (position, end) = (range.from, range.end);
        }
        while position < end {
            let (bytes, length) = file.fetch(position, end.min(position + CHUNK_BYTES))?;
            end = end.min(length);
            sink.start((ByteRange::of(header.as_deref(), length), length));
            sink.write(|out| out.extend_from_slice(&bytes))?;
            position += bytes.len() as u64;
        }
        Ok(())
    };
    match service.stream(crate::limits::SCAN_TURN, copy).await? {
        ((Some(range), length), output) => Ok(range.head(Response::output(output), length, &name)),
        ((None, length), _) => ByteRange::missing(length),
    }
}

struct RemoteFile {
    service: Arc<Service>,
    member: MemberDoc,
    request: Request,
    name: String,
    retries: u32,
}

impl RemoteFile {
    /// Fetches the bytes from `from` up to `end`, and the length of the file. Blocks.
    fn fetch(&mut self, from: u64, end: u64) -> Result<(Bytes, u64), StreamError> {
        let mut request = self.request.subrequest("/api/backup/download", &[("file", &self.name)]);
        let range = HeaderValue::try_from(format!("bytes={from}-{}", end - 1));
        request.headers.extend(range.ok().map(|range| (RANGE, range)));
        let response = loop {
            match Handle::current().block_on(proxy::to_member(&self.service, &self.member, &request, CHUNK_TIMEOUT)) {
                Err(error) if error.code() == ErrorCode::Busy && self.retries < MAX_RETRIES => {
                    self.retries += 1;
                    std::thread::sleep(RETRY_DELAY);
                }
                response => break response.map_err(|error| StreamError::Failed(error.message().to_owned()))?,
            }
        };
        let content_range = response.headers.iter().find(|(name, _)| *name == "content-range");
        let length = content_range.and_then(|(_, range)| range.rsplit('/').next()?.parse().ok());
        let bytes = response.whole().filter(|bytes| !bytes.is_empty()).cloned();
        bytes.zip(length).ok_or_else(|| StreamError::Failed(format!("{} did not send {}", self.member.id, self.name)))
    }
}
