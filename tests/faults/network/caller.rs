//! Finds the node that opened a local TCP connection. `sock_diag(7)` gives the inode of the connecting socket, and
//! `/proc/<pid>/fd` shows which process owns it.

use std::io::Read as _;
use std::net::{Ipv4Addr, SocketAddr, SocketAddrV4, TcpListener, TcpStream};

use socket2::{Domain, Protocol, Socket, Type};

use crate::common::{LIMIT, eventually};

const AF_NETLINK: i32 = 16;
const NETLINK_SOCK_DIAG: i32 = 4;
const SOCK_DIAG_BY_FAMILY: u16 = 20;

/// The process that opened a connection.
#[derive(Debug, PartialEq, Eq)]
pub enum Caller {
    /// The node with this index.
    Node(usize),
    /// Another process.
    Other,
    /// The process has closed the socket or exited.
    Gone,
}

impl Caller {
    /// Identifies the owner of the connection from `far` to `near`. `pids` has each node's index and process id.
    /// This blocks.
    pub fn of(far: SocketAddr, near: SocketAddr, pids: &[(usize, u32)]) -> Caller {
        let Some(inode) = socket(far, near) else { return Caller::Gone };
        match pids.iter().find(|(_, pid)| has(*pid, inode)) {
            Some((place, _)) => Caller::Node(*place),
            // Look up the socket again, because its owner may be a node that died after the first lookup.
            None if socket(far, near) == Some(inode) => Caller::Other,
            None => Caller::Gone,
        }
    }

    /// Checks that this system can attribute connections to processes.
    pub fn is_told() -> std::io::Result<()> {
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0))?;
        let stream = TcpStream::connect(listener.local_addr()?)?;
        match Caller::of(stream.local_addr()?, stream.peer_addr()?, &[(0, std::process::id())]) {
            Caller::Node(0) => Ok(()),
            _ => Err(std::io::Error::other("this system does not tell whose connections are whose")),
        }
    }
}

/// Returns the inode of the socket at `far` that is connected to `near`, if a process still has it open. `/proc/net/tcp` has
/// the same information, but takes milliseconds to read.
fn socket(far: SocketAddr, near: SocketAddr) -> Option<u32> {
    let (SocketAddr::V4(far), SocketAddr::V4(near)) = (far, near) else { return None };
    let address = |of: SocketAddrV4| [of.ip().octets(), [0; 4], [0; 4], [0; 4]].concat();
    let question = [
        // struct nlmsghdr: the total length, the type, NLM_F_REQUEST, and no sequence number or port.
        &72_u32.to_ne_bytes()[..],
        &SOCK_DIAG_BY_FAMILY.to_ne_bytes(),
        &1_u16.to_ne_bytes(),
        &[0; 8],
        // struct inet_diag_req_v2: IPv4, TCP, any state.
        &[2, 6, 0, 0],
        &[0xff; 4],
        // struct inet_diag_sockid: the ports and addresses, any interface, no cookie.
        &far.port().to_be_bytes(),
        &near.port().to_be_bytes(),
        &address(far),
        &address(near),
        &[0; 4],
        &[0xff; 8],
    ];
    let mut system =
        Socket::new(Domain::from(AF_NETLINK), Type::DGRAM, Some(Protocol::from(NETLINK_SOCK_DIAG))).ok()?;
    system.send(&question.concat()).ok()?;
    let mut answer = [0; 512];
    let length = system.read(&mut answer).ok()?;
    let is_found = answer[4..6] == SOCK_DIAG_BY_FAMILY.to_ne_bytes();
    // The inode is the last field of struct inet_diag_msg, which follows the 16-byte nlmsghdr.
    let inode = u32::from_ne_bytes(answer[..length].get(84..88)?.try_into().ok()?);
    (is_found && inode != 0).then_some(inode)
}

fn has(pid: u32, inode: u32) -> bool {
    let wanted = format!("socket:[{inode}]");
    let files = std::fs::read_dir(format!("/proc/{pid}/fd")).into_iter().flatten().flatten();
    files.map(|file| std::fs::read_link(file.path())).any(|to| to.is_ok_and(|to| to.as_os_str() == &*wanted))
}

#[tokio::test]
async fn a_caller_is_told_while_it_is_there() {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let stream = TcpStream::connect(listener.local_addr().unwrap()).unwrap();
    let (far, near) = (stream.local_addr().unwrap(), stream.peer_addr().unwrap());
    let own = std::process::id();
    assert_eq!(Caller::of(far, near, &[(0, 0), (1, own)]), Caller::Node(1));
    assert_eq!(Caller::of(far, near, &[(0, 0)]), Caller::Other);

    // A child that another test is starting has a copy of the socket until it executes its program.
    drop(stream);
    eventually(LIMIT, "the caller is gone", async || match Caller::of(far, near, &[(1, own)]) {
        Caller::Gone => Ok(()),
        caller => Err(format!("{caller:?}")),
    })
    .await;
}
