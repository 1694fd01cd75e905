//! The source of a request, as far as authentication depends on it.

use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;

use axum::http::HeaderMap;
use tokio::sync::OnceCell;

use super::attempts::Network;
use super::owner_lookups::OwnerLookups;
use super::protected_mode;
use crate::error::{Error, Result};
use crate::sys::platform::socket_owner::{far_ends_are_trusted, try_far_end_is_trusted};

static OWNER_LOOKUPS: OwnerLookups = OwnerLookups::new(2);

/// The other end of a connection. Its owner is looked up once, on demand.
#[derive(Debug)]
pub struct FarEnd {
    far: SocketAddr,
    near: SocketAddr,
    is_trusted: OnceCell<bool>,
}

impl FarEnd {
    /// `far` is the client's address and `near` this node's.
    pub fn new(far: SocketAddr, near: SocketAddr) -> Self {
        FarEnd { far, near, is_trusted: OnceCell::new() }
    }

    async fn is_trusted(&self) -> bool {
        let (far, near) = (self.far, self.near);
        let looked = self.is_trusted.get_or_init(async || {
            // Under overload, clients that reconnect would give up in the queue for a thread.
            if let Some(is_trusted) = try_far_end_is_trusted(far, near) {
                return is_trusted;
            }
            OWNER_LOOKUPS.is_trusted((far, near), far_ends_are_trusted).await
        });
        *looked.await
    }
}

/// The network origin of a request.
#[derive(Debug, Clone)]
pub struct Origin {
    /// The client's address: the connection's peer, or the address that a trusted proxy reported.
    pub address: IpAddr,
    /// Whether a header shows that a proxy forwarded the request.
    is_forwarded: bool,
    /// The error for a `Host` that is not this node's, if it was checked.
    misnamed: Option<Error>,
    /// `None` for the node's own actions.
    far: Option<Arc<FarEnd>>,
}

impl Origin {
    /// The client's network, for limits on unauthenticated clients.
    pub fn network(&self) -> String {
        Network::of(self.address).to_string()
    }

    /// The origin of a request on a connection whose remote end is `far`.
    pub fn of(far: &Arc<FarEnd>, headers: &HeaderMap) -> Self {
        let is_forwarded = headers.keys().any(|name| is_proxy_header(name.as_str()));
        Origin { address: far.far.ip().to_canonical(), is_forwarded, misnamed: None, far: Some(far.clone()) }
    }

    /// The origin of a connection whose protocol has no headers.
    pub fn direct(far: FarEnd) -> Self {
        Origin { address: far.far.ip().to_canonical(), is_forwarded: false, misnamed: None, far: Some(Arc::new(far)) }
    }

    /// Takes the client's address from `X-Forwarded-For` if the connection is from one of the trusted `proxies`.
    #[must_use]
    pub fn through(mut self, proxies: &[IpAddr], headers: &HeaderMap) -> Self {
        if proxies.contains(&self.address) {
            // Only the last entry is the proxy's. The client can forge the others.
            let told = headers.get_all("x-forwarded-for").iter().next_back().and_then(|told| told.to_str().ok());
            let last = told.and_then(|told| told.rsplit(',').next()?.trim().parse().ok());
            self.address = last.map_or(self.address, |ip: IpAddr| ip.to_canonical());
        }
        self
    }

    /// Records the result of the `Host` check.
    #[must_use]
    pub fn with_host(mut self, named: Result<()>) -> Self {
        self.misnamed = named.err();
        self
    }

    /// The error of the `Host` check, if it failed.
    pub fn misnamed(&self) -> Option<&Error> {
        self.misnamed.as_ref()
    }

    /// The node itself.
    pub fn internal() -> Self {
        Origin { address: IpAddr::from([127, 0, 0, 1]), is_forwarded: false, misnamed: None, far: None }
    }

    /// Checks that the request may act without credentials: it comes directly from a local process of the node's user or
    /// root, and has a valid `Host`.
    ///
    /// # Errors
    /// `forbidden`.
    pub async fn check_owner(&self) -> Result<()> {
        if let Some(misnamed) = &self.misnamed {
            return Err(misnamed.clone());
        }
        let is_owner = match &self.far {
            None => true,
            Some(far) => !self.is_forwarded && self.address.is_loopback() && far.is_trusted().await,
        };
        if is_owner { Ok(()) } else { Err(protected_mode()) }
    }
}

/// Whether proxies use a header of this name to identify their client.
fn is_proxy_header(name: &str) -> bool {
    name == "via"
        || name.contains("forwarded")
        || ["-ip", "-ipv6", "clientip", "socketip", "-addr", "-address"].iter().any(|end| name.ends_with(end))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_proxy_is_believed_where_it_is_trusted() {
        let near = "127.0.0.1:8080".parse().unwrap();
        let far = Arc::new(FarEnd::new("10.0.0.5:4000".parse().unwrap(), near));
        let mut headers = HeaderMap::new();
        let seen = |headers: &HeaderMap, proxy: &str| {
            Origin::of(&far, headers).through(&[proxy.parse().unwrap()], headers).address.to_string()
        };
        assert_eq!(seen(&headers, "10.0.0.5"), "10.0.0.5");
        headers.insert("x-forwarded-for", "127.0.0.1, 203.0.113.9".parse().unwrap());
        assert_eq!(seen(&headers, "10.0.0.5"), "203.0.113.9");
        assert_eq!(seen(&headers, "10.0.0.6"), "10.0.0.5");
        headers.append("x-forwarded-for", "unknown".parse().unwrap());
        assert_eq!(seen(&headers, "10.0.0.5"), "10.0.0.5");
    }

    #[tokio::test]
    async fn a_proxy_on_this_machine_is_not_its_owner() {
        let listener = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
        let near = listener.local_addr().unwrap();
        let stream = std::net::TcpStream::connect(near).unwrap();
        let (_accepted, far) = listener.accept().unwrap();
        let far = Arc::new(FarEnd::new(far, near));
        assert!(Origin::of(&far, &HeaderMap::new()).check_owner().await.is_ok());
        for name in [
            "Forwarded",
            "Via",
            "X-Forwarded-For",
            "X-Original-Forwarded-For",
            "X-Real-IP",
            "CF-Connecting-IP",
            "CF-Connecting-IPv6",
            "True-Client-IP",
            "X-Client-IP",
            "X-Cluster-Client-IP",
            "Fastly-Client-IP",
            "X-Azure-ClientIP",
            "X-Envoy-External-Address",
            "CloudFront-Viewer-Address",
            "X-Remote-Addr",
        ] {
            let name: axum::http::HeaderName = name.parse().unwrap();
            let headers = HeaderMap::from_iter([(name.clone(), "127.0.0.1".parse().unwrap())]);
            assert!(Origin::of(&far, &headers).check_owner().await.is_err(), "{name}");
        }
        // The owner is cached per connection. One that closed before the lookup is rejected.
        drop(stream);
        assert!(Origin::of(&far, &HeaderMap::new()).check_owner().await.is_ok());
        let gone = Arc::new(FarEnd::new(far.far, near));
        assert!(Origin::of(&gone, &HeaderMap::new()).check_owner().await.is_err());
        let elsewhere = Arc::new(FarEnd::new("192.0.2.1:80".parse().unwrap(), near));
        assert!(Origin::of(&elsewhere, &HeaderMap::new()).check_owner().await.is_err());
    }
}
