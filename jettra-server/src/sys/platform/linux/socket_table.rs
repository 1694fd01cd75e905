//! Looks up one socket by its two addresses, with `sock_diag(7)`.
//!
//! `/proc/net/tcp` has the same data, but reading it takes time in proportion to the number of connections.

use std::net::{IpAddr, SocketAddr};
use std::os::fd::AsRawFd as _;

use nix::sys::socket::{AddressFamily, MsgFlags, NetlinkAddr, SockFlag, SockProtocol, SockType, recv, sendto, socket};

/// `SOCK_DIAG_BY_FAMILY`, the message type of both requests and responses.
const BY_FAMILY: u16 = 20;
/// `NLM_F_REQUEST`
const REQUEST: u16 = 1;
/// `NLMSG_ERROR`
const ERROR: u16 = 2;
const TCP: u8 = 6;
/// `-ENOENT`, the error code for a socket that does not exist.
const ABSENT: i32 = -2;
/// The size of a request in bytes: `nlmsghdr` and `inet_diag_req_v2`.
const LENGTH: u32 = 16 + 56;

#[derive(Debug, Clone, Copy)]
pub(super) struct Entry {
    /// The TCP state, numbered as in `/proc/net/tcp`.
    pub state: u8,
    pub uid: u32,
    pub inode: u64,
}

/// Looks up the socket at `near` that is connected to `far`. Returns `Ok(None)` if there is none.
///
/// # Errors
/// The kernel does not support the query.
pub(super) fn find(near: SocketAddr, far: SocketAddr) -> Result<Option<Entry>, ()> {
    let ask = || -> nix::Result<Vec<u8>> {
        let flags = SockFlag::SOCK_CLOEXEC;
        let socket = socket(AddressFamily::Netlink, SockType::Datagram, flags, SockProtocol::NetlinkSockDiag)?;
        sendto(socket.as_raw_fd(), &request(near, far), &NetlinkAddr::new(0, 0), MsgFlags::empty())?;
        // The response is ready when `sendto` returns.
        let mut answer = vec![0; 1024];
        let length = recv(socket.as_raw_fd(), &mut answer, MsgFlags::MSG_DONTWAIT)?;
        answer.truncate(length);
        Ok(answer)
    };
    read(&ask().map_err(drop)?)
}

fn request(near: SocketAddr, far: SocketAddr) -> Vec<u8> {
    let mut out = Vec::with_capacity(LENGTH as usize);
    out.extend(LENGTH.to_ne_bytes());
    out.extend(BY_FAMILY.to_ne_bytes());
    out.extend(REQUEST.to_ne_bytes());
    // The sequence number and the port id, which a single request does not need.
    out.extend([0; 8]);
    let family = if near.is_ipv4() { AddressFamily::Inet } else { AddressFamily::Inet6 };
    out.extend([family as u8, TCP, 0, 0]);
    // In any state.
    out.extend(u32::MAX.to_ne_bytes());
    out.extend(near.port().to_be_bytes());
    out.extend(far.port().to_be_bytes());
    for address in [near, far] {
        let mut bytes = [0; 16];
        match address.ip() {
            IpAddr::V4(ip) => bytes[..4].copy_from_slice(&ip.octets()),
            IpAddr::V6(ip) => bytes = ip.octets(),
        }
        out.extend(bytes);
    }
    // Match any interface and any socket cookie.
    out.extend([0; 4]);
    out.extend([u8::MAX; 8]);
    out
}

/// Parses a response: `nlmsghdr`, followed by either `inet_diag_msg` or an error code.
fn read(answer: &[u8]) -> Result<Option<Entry>, ()> {
    let word =
        |at: usize| answer.get(at..at + 4).and_then(|word| word.try_into().ok()).map(u32::from_ne_bytes).ok_or(());
    let kind = answer.get(4..6).and_then(|kind| kind.try_into().ok()).map(u16::from_ne_bytes).ok_or(())?;
    match kind {
        BY_FAMILY => {
            let state = *answer.get(17).ok_or(())?;
            Ok(Some(Entry { state, uid: word(80)?, inode: word(84)?.into() }))
        }
        ERROR if word(16)? as i32 == ABSENT => Ok(None),
        _ => Err(()),
    }
}

#[cfg(test)]
mod tests {
    use std::net::{TcpListener, TcpStream};

    use super::*;

    #[test]
    fn a_socket_is_found_by_its_addresses() {
        for host in ["127.0.0.1:0", "[::1]:0"] {
            let Ok(listener) = TcpListener::bind(host) else { continue };
            let stream = TcpStream::connect(listener.local_addr().unwrap()).unwrap();
            let (near, far) = (stream.local_addr().unwrap(), stream.peer_addr().unwrap());
            // Without `sock_diag`, the node falls back to `/proc/net/tcp`, so there is nothing to test.
            let Ok(found) = find(near, far) else { continue };
            let own = nix::unistd::geteuid().as_raw();
            assert!(found.is_some_and(|found| found.state == 1 && found.uid == own && found.inode > 0), "{found:?}");
            // A lookup of another connection finds at most a listening socket.
            let other = find(far, SocketAddr::new(near.ip(), 9)).unwrap();
            assert!(other.is_none_or(|other| other.state != 1), "{other:?}");
        }
    }
}
