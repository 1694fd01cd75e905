//! Identifies the process at the other end of a loopback connection.
//!
//! A generated secret goes only to nodes that the same user runs on the same machine. The owner of a socket comes from
//! `socket_table`, or else from `/proc/net/tcp` and `tcp6`. If neither works, the secret is not shared.
//!
//! Two user ids prove too little. Port forwarders often run as root, and in a user namespace all foreign users appear as the
//! overflow user. If this process runs as either, the other process must also run the same program.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr, TcpListener, TcpStream};
use std::path::Path;
use std::sync::OnceLock;

use super::socket_table;

const ESTABLISHED: &str = "01";
/// The TCP states in which a process may still own the socket: established, `FIN_WAIT1`, `FIN_WAIT2` and `CLOSE_WAIT`.
const OPEN_STATES: [&str; 4] = [ESTABLISHED, "04", "05", "08"];
const LISTEN: &str = "0A";
const ROOT: u32 = 0;
/// The default of `kernel.overflowuid`.
const OVERFLOW: u32 = 65534;

/// Whether this process's user owns the `far` end of a loopback connection. If that user is root or the overflow user, the
/// owning process must also run this program. Blocks.
pub fn far_end_is_ours(far: SocketAddr, near: SocketAddr) -> bool {
    let Some(owner) = owner(far, near, &[ESTABLISHED]) else { return false };
    Some(owner.uid) == own_uid() && (!is_shared(owner.uid) || is_this_program(owner.inode))
}

/// The user that owns the `far` end of a loopback connection, if known. Blocks.
pub fn far_end_uid(far: SocketAddr, near: SocketAddr) -> Option<u32> {
    owner(far, near, &OPEN_STATES).map(|owner| owner.uid)
}

/// Whether this process's user or root owns the `far` end of a loopback connection. If the system reveals no owners at all,
/// every local process is trusted. Blocks.
pub fn far_end_is_trusted(far: SocketAddr, near: SocketAddr) -> bool {
    match far_end_uid(far, near) {
        Some(uid) => is_trusted(uid),
        None => !can_identify_owners(),
    }
}

/// [`far_end_is_trusted`] for each pair of `far` and `near`. The iterator blocks.
pub fn far_ends_are_trusted(connections: Vec<(SocketAddr, SocketAddr)>) -> impl Iterator<Item = bool> {
    connections.into_iter().map(|(far, near)| far_end_is_trusted(far, near))
}

/// Like [`far_end_is_trusted`], if the kernel can tell at once. Does not block.
pub fn try_far_end_is_trusted(far: SocketAddr, near: SocketAddr) -> Option<bool> {
    let owner = indexed_owner(canonical(far), canonical(near), &OPEN_STATES).ok()??;
    Some(is_trusted(owner.uid))
}

fn is_trusted(uid: u32) -> bool {
    uid == ROOT || (Some(uid) == own_uid() && !is_overflow(uid))
}

/// Tests once, on a connection to this process, whether the system reveals the owners of sockets. Blocks.
fn can_identify_owners() -> bool {
    static IS_SUPPORTED: OnceLock<bool> = OnceLock::new();
    let try_it = || -> std::io::Result<bool> {
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0))?;
        let stream = TcpStream::connect(listener.local_addr()?)?;
        let (_accepted, far) = listener.accept()?;
        let uid = far_end_uid(far, stream.peer_addr()?);
        Ok(uid.is_some() && uid == own_uid())
    };
    *IS_SUPPORTED.get_or_init(|| {
        let tells = try_it().unwrap_or(false);
        if !tells {
            tracing::warn!(
                "cannot identify the owners of local connections: until a password is set, every process on this \
                 machine can act as administrator"
            );
        }
        tells
    })
}

/// Whether unrelated processes may appear under `uid`.
fn is_shared(uid: u32) -> bool {
    uid == ROOT || is_overflow(uid)
}

/// Whether `uid` stands for all foreign users in a user namespace.
fn is_overflow(uid: u32) -> bool {
    let overflow = std::fs::read_to_string("/proc/sys/kernel/overflowuid").ok();
    let overflow = overflow.and_then(|text| text.trim().parse().ok());
    uid == OVERFLOW || Some(uid) == overflow
}

/// The address and user id of each listener on `port`; empty if the system does not reveal them. Blocks.
pub fn listeners_at(port: u16) -> Vec<(SocketAddr, u32)> {
    let listener = |line: &str| {
        let fields: Vec<&str> = line.split_whitespace().take(8).collect();
        let [_, local, _, state, _, _, _, uid] = fields[..] else { return None };
        let at = address(local).filter(|at| state == LISTEN && at.port() == port)?;
        Some((at, uid.parse().ok()?))
    };
    let tables =
        ["/proc/net/tcp", "/proc/net/tcp6"].into_iter().filter_map(|table| std::fs::read_to_string(table).ok());
    tables.flat_map(|text| text.lines().skip(1).filter_map(listener).collect::<Vec<_>>()).collect()
}

/// The effective user id of this process.
fn own_uid() -> Option<u32> {
    let uids = super::process_status("Uid:")?;
    uids.split_whitespace().nth(1)?.parse().ok()
}

#[derive(Debug, Clone, Copy)]
struct Owner {
    uid: u32,
    inode: u64,
}

/// The owner of the socket at `far` that is connected to `near`, if it is in one of `states`.
fn owner(far: SocketAddr, near: SocketAddr, states: &[&str]) -> Option<Owner> {
    let (far, near) = (canonical(far), canonical(near));
    if let Ok(found) = indexed_owner(far, near, states) {
        return found;
    }
    ["/proc/net/tcp", "/proc/net/tcp6"].into_iter().find_map(|table| {
        let text = std::fs::read_to_string(table).ok()?;
        // A socket that is not accepted yet, or already closed, appears as root's and has no inode.
        text.lines().skip(1).find_map(|line| owner_in(line, far, near, states)).filter(|owner| owner.inode != 0)
    })
}

/// Like [`owner`], for canonical addresses. Fails if the kernel does not support the lookup of one socket.
fn indexed_owner(far: SocketAddr, near: SocketAddr, states: &[&str]) -> Result<Option<Owner>, ()> {
    if !far.ip().is_loopback() || !near.ip().is_loopback() {
        return Ok(None);
    }
    let found = socket_table::find(far, near)?;
    let found = found.filter(|found| states.contains(&format!("{:02X}", found.state).as_str()) && found.inode != 0);
    Ok(found.map(|found| Owner { uid: found.uid, inode: found.inode }))
}

/// Parses a line of `/proc/net/tcp` and returns its owner if it describes the wanted socket. The columns are
/// `sl local remote state tx:rx tr:when retransmits uid timeout inode …`.
fn owner_in(line: &str, far: SocketAddr, near: SocketAddr, states: &[&str]) -> Option<Owner> {
    let fields: Vec<&str> = line.split_whitespace().take(10).collect();
    let [_, local, remote, state, _, _, _, uid, _, inode] = fields[..] else { return None };
    let is_it = states.contains(&state) && address(local)? == far && address(remote)? == near;
    is_it.then_some(())?;
    Some(Owner { uid: uid.parse().ok()?, inode: inode.parse().ok()? })
}

/// Parses `0100007F:1F90` as 127.0.0.1:8080. Each group of eight digits is a 32-bit word in native byte order.
fn address(text: &str) -> Option<SocketAddr> {
    let (ip, port) = text.split_once(':')?;
    let port = u16::from_str_radix(port, 16).ok()?;
    let mut bytes = Vec::with_capacity(16);
    for at in (0..ip.len()).step_by(8) {
        bytes.extend(u32::from_str_radix(ip.get(at..at + 8)?, 16).ok()?.to_ne_bytes());
    }
    let ip = match bytes.len() {
        4 => IpAddr::V4(Ipv4Addr::from(<[u8; 4]>::try_from(bytes).ok()?)),
        16 => IpAddr::V6(Ipv6Addr::from(<[u8; 16]>::try_from(bytes).ok()?)),
        _ => return None,
    };
    Some(canonical(SocketAddr::new(ip, port)))
}

fn canonical(address: SocketAddr) -> SocketAddr {
    SocketAddr::new(address.ip().to_canonical(), address.port())
}

/// Whether at least one process has the socket `inode` open, and all such processes run this program.
fn is_this_program(inode: u64) -> bool {
    let Some(own) = program(Path::new("/proc/self")) else { return false };
    let wanted = format!("socket:[{inode}]");
    let Ok(processes) = std::fs::read_dir("/proc") else { return false };
    let processes = processes.flatten().map(|entry| entry.path());
    let numbered = |path: &Path| path.file_name().is_some_and(|name| name.as_encoded_bytes()[0].is_ascii_digit());
    let holds = |process: &Path| {
        let Ok(files) = std::fs::read_dir(process.join("fd")) else { return false };
        files.flatten().any(|file| std::fs::read_link(file.path()).is_ok_and(|to| to.as_os_str() == wanted.as_str()))
    };
    let mut holders = processes.filter(|process| numbered(process) && holds(process)).peekable();
    holders.peek().is_some() && holders.all(|process| program(&process).as_ref() == Some(&own))
}

/// The file name of a process's executable, which an upgrade does not change.
fn program(process: &Path) -> Option<String> {
    let path = std::fs::read_link(process.join("exe")).ok()?;
    let name = path.file_name()?.to_str()?;
    Some(name.strip_suffix(" (deleted)").unwrap_or(name).to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn both_ends_of_our_own_connection_are_ours() {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let stream = TcpStream::connect(listener.local_addr().unwrap()).unwrap();
        let (near, far) = (stream.local_addr().unwrap(), stream.peer_addr().unwrap());
        assert!(!far_end_is_ours(far, near), "nobody has accepted it yet");
        let (accepted, _) = listener.accept().unwrap();
        assert!(far_end_is_ours(far, near));
        assert!(far_end_is_ours(near, far), "and from the other side");
        assert_eq!(far_end_uid(far, near), own_uid());
        assert!(far_end_is_trusted(near, far) && can_identify_owners());
        // The IP address must match as well as the port.
        let other = SocketAddr::new("127.0.0.2".parse().unwrap(), far.port());
        assert!(!far_end_is_ours(other, near) && !far_end_is_ours(near, other));
        // A half-closed socket still has an owner; a closed one does not.
        stream.shutdown(std::net::Shutdown::Write).unwrap();
        assert_eq!(far_end_uid(near, far), own_uid());
        drop(stream);
        assert!(!far_end_is_trusted(near, far), "nobody is there");
        drop(accepted);
    }

    #[test]
    fn a_listener_a_foreign_address_and_an_ended_connection_are_not_ours() {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let there = listener.local_addr().unwrap();
        assert!(!far_end_is_ours(there, "127.0.0.1:9".parse().unwrap()));
        assert!(!far_end_is_ours("192.0.2.1:80".parse().unwrap(), there));
        let stream = TcpStream::connect(there).unwrap();
        let (accepted, near) = listener.accept().unwrap();
        drop(accepted);
        assert!(!far_end_is_ours(there, near));
        drop(stream);
    }

    #[test]
    fn root_and_the_overflow_user_are_shared_by_others() {
        assert!(is_shared(0) && is_shared(65534));
        assert!(!is_shared(1000));
    }
}
