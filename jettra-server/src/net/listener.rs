//! Binds a node's port on every address that its `Host` stands for.
//!
//! `localhost` resolves to both 127.0.0.1 and ::1, and a client may use either. If the node bound only one, another
//! process could bind the other and receive the clients' passwords. For a loopback or wildcard `Host`, the node therefore
//! binds both address families if the machine has them, and does not start if either is taken.

use std::io::{Error, ErrorKind, Result};
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::sync::atomic::{AtomicUsize, Ordering};
use std::task::Poll;

use crate::peers::listeners_at;
use crate::sys::environment::{BoxSocket, ListeningSocket, Network};

/// One socket for each address.
type Sockets = Vec<Box<dyn ListeningSocket>>;

/// The number of attempts to find a port that is free in both address families, if port 0 is requested.
const MAX_BIND_ATTEMPTS: usize = 16;

/// The listening sockets of one port.
#[derive(Debug)]
pub struct Listener {
    sockets: Sockets,
    /// The socket to poll first. It rotates, so that a busy socket cannot starve the others.
    first: AtomicUsize,
}

impl Listener {
    /// Listens on `host`:`port`. Port 0 selects any free port.
    ///
    /// # Errors
    /// A one-line message with the address, the cause and a fix.
    pub async fn bind(host: &str, port: u16, network: &dyn Network) -> std::result::Result<Self, String> {
        let addresses = addresses(host, network).await.map_err(|e| {
            format!("cannot listen on {host}:{port}: {e}: give an address of this machine as Host, such as 0.0.0.0")
        })?;
        let mut tries = if port == 0 { MAX_BIND_ATTEMPTS } else { 1 };
        loop {
            tries -= 1;
            match bind_all(&addresses, port, network) {
                Ok(sockets) => return Ok(Listener { sockets, first: AtomicUsize::new(0) }),
                Err(_) if tries > 0 => {}
                Err((address, e)) => return Err(cannot_listen(address, &e)),
            }
        }
    }

    /// The port in use.
    pub fn port(&self) -> u16 {
        self.sockets.first().and_then(|socket| socket.local_addr().ok()).map_or(0, |address| address.port())
    }

    /// Accepts the next connection on any of the addresses.
    ///
    /// # Errors
    /// The operating system's error, for example if no file descriptor is free or the client has already disconnected.
    pub async fn accept(&self) -> Result<(BoxSocket, SocketAddr)> {
        std::future::poll_fn(|context| {
            let first = self.first.fetch_add(1, Ordering::Relaxed);
            for place in 0..self.sockets.len() {
                let socket = &self.sockets[(first.wrapping_add(place)) % self.sockets.len()];
                if let Poll::Ready(accepted) = socket.poll_accept(context) {
                    return Poll::Ready(accepted);
                }
            }
            Poll::Pending
        })
        .await
    }
}

/// Resolves `host`. An address whose flag is true is required; the others are skipped if this machine does not have them.
async fn addresses(host: &str, network: &dyn Network) -> Result<Vec<(IpAddr, bool)>> {
    let both = |v4, v6| Ok(vec![(IpAddr::V4(v4), true), (IpAddr::V6(v6), false)]);
    let literal = host.parse::<IpAddr>().ok();
    if host.eq_ignore_ascii_case("localhost") {
        return both(Ipv4Addr::LOCALHOST, Ipv6Addr::LOCALHOST);
    }
    match literal {
        Some(ip) if ip.is_unspecified() => both(Ipv4Addr::UNSPECIFIED, Ipv6Addr::UNSPECIFIED),
        Some(ip) if ip == IpAddr::V4(Ipv4Addr::LOCALHOST) || ip == IpAddr::V6(Ipv6Addr::LOCALHOST) => {
            both(Ipv4Addr::LOCALHOST, Ipv6Addr::LOCALHOST)
        }
        Some(ip) => Ok(vec![(ip, true)]),
        // A host name may also resolve to several addresses.
        None => {
            let mut found: Vec<_> = network.resolve(host).await?.into_iter().map(|ip| (ip, false)).collect();
            found.sort_unstable();
            found.dedup();
            if let [(_, must)] = &mut found[..] {
                *must = true;
            }
            Ok(found)
        }
    }
}

/// Binds all `addresses`. If one fails, the sockets that are already bound are closed.
fn bind_all(
    addresses: &[(IpAddr, bool)],
    mut port: u16,
    network: &dyn Network,
) -> std::result::Result<Sockets, (SocketAddr, Error)> {
    let mut sockets: Sockets = Vec::new();
    let mut missing = None;
    for (ip, must) in addresses {
        let address = SocketAddr::new(*ip, port);
        match network.listen(address) {
            Ok(socket) => {
                port = socket.local_addr().map_or(port, |bound| bound.port());
                sockets.push(socket);
            }
            // Skipping is safe: no other process can bind an address that the machine does not have.
            Err(e) if !must && is_absent(&e) => {
                tracing::info!(%address, error = %e, "skipping an address that this machine does not have");
                missing = Some((address, e));
            }
            Err(e) => return Err((address, e)),
        }
    }
    match missing {
        Some(missing) if sockets.is_empty() => Err(missing),
        _ => Ok(sockets),
    }
}

/// Whether the machine lacks the address or its whole family.
fn is_absent(e: &Error) -> bool {
    const EAFNOSUPPORT: i32 = nix::errno::Errno::EAFNOSUPPORT as i32;
    e.kind() == ErrorKind::AddrNotAvailable || e.raw_os_error() == Some(EAFNOSUPPORT)
}

fn cannot_listen(address: SocketAddr, e: &Error) -> String {
    let who = if e.kind() == ErrorKind::AddrInUse { describe_listeners(address) } else { String::new() };
    format!("cannot listen on {address}: {e}{who}: stop the program that uses the port, or choose another with --port")
}

/// Describes the processes that listen on `address`, if known. A listener of another user may be intercepting passwords.
fn describe_listeners(address: SocketAddr) -> String {
    let found: Vec<String> = listeners_at(address.port())
        .into_iter()
        .filter(|(at, _)| at.ip() == address.ip() || at.ip().is_unspecified() || address.ip().is_unspecified())
        .map(|(at, uid)| format!("a process of the user with id {uid} listens on {at}"))
        .collect();
    if found.is_empty() { String::new() } else { format!(" ({})", found.join(", ")) }
}

#[cfg(test)]
mod tests {
    use tokio::net::TcpStream;

    use super::*;
    use crate::sys::environment::SystemNetwork;

    /// Whether this machine has the IPv6 loopback address.
    fn has_v6() -> bool {
        std::net::TcpListener::bind("[::1]:0").is_ok()
    }

    #[tokio::test]
    async fn a_loopback_or_wildcard_host_holds_both_families() {
        for host in ["localhost", "127.0.0.1", "::1", "0.0.0.0", "::"] {
            let listener = Listener::bind(host, 0, &SystemNetwork).await.unwrap();
            let port = listener.port();
            assert!(std::net::TcpListener::bind(("127.0.0.1", port)).is_err(), "{host}");
            assert!(std::net::TcpListener::bind(("::1", port)).is_err(), "{host}");
            let mut own = vec![IpAddr::from([127, 0, 0, 1])];
            own.extend(has_v6().then_some(IpAddr::V6(Ipv6Addr::LOCALHOST)));
            for ip in own {
                let client = TcpStream::connect((ip, port)).await.unwrap();
                let (_, peer) = listener.accept().await.unwrap();
                assert_eq!(peer, client.local_addr().unwrap(), "{host}");
            }
        }
    }

    #[tokio::test]
    #[ignore = "needs the IPv6 loopback address"]
    async fn a_port_that_is_taken_in_one_family_is_refused_with_who_has_it() {
        for (squatted, hosts) in
            [("::1", ["127.0.0.1", "localhost", "0.0.0.0"]), ("127.0.0.1", ["::1", "::", "localhost"])]
        {
            let squatter = std::net::TcpListener::bind((squatted, 0)).unwrap();
            let address = squatter.local_addr().unwrap();
            for host in hosts {
                let refused = Listener::bind(host, address.port(), &SystemNetwork).await.unwrap_err();
                let uid = std::os::unix::fs::MetadataExt::uid(&std::fs::metadata("/proc/self").unwrap());
                let who = format!("a process of the user with id {uid} listens on {address}");
                assert!(refused.contains(&who) && refused.contains("--port"), "{host}: {refused}");
            }
        }
    }

    #[tokio::test]
    async fn another_loopback_address_is_only_itself() {
        let listener = Listener::bind("127.0.0.2", 0, &SystemNetwork).await.unwrap();
        assert!(std::net::TcpListener::bind(("127.0.0.1", listener.port())).is_ok());
    }

    #[tokio::test]
    async fn an_address_of_another_machine_is_refused() {
        let refused = Listener::bind("192.0.2.1", 8080, &SystemNetwork).await.unwrap_err();
        assert!(refused.starts_with("cannot listen on 192.0.2.1:8080: "), "{refused}");
    }
}
