//! Identifies the process at the other end of a loopback connection with `lsof`, which is part of macOS.
//!
//! It shows an ordinary user only that user's processes. A process that it does not show is not trusted, even if root owns it.

use std::io::{self, Read as _};
use std::net::SocketAddr;
use std::path::Path;
use std::process::{Command, Stdio};
use std::sync::mpsc;
use std::time::Duration;

use nix::unistd::geteuid;

/// The `PATH` is not searched, because the program decides who is an administrator.
const PROGRAMS: [&str; 2] = ["/usr/sbin/lsof", "/usr/bin/lsof"];
const TIMEOUT: Duration = Duration::from_secs(10);
const ROOT: u32 = 0;
/// The kernel keeps at least this much of a program's name.
const KEPT_NAME_BYTES: usize = 15;

/// A socket, and a process that holds it.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
struct Holder {
    uid: Option<u32>,
    program: String,
    /// `near->far` for a connection, or the address of a listener.
    addresses: String,
}

/// Whether the far end of the loopback connection between `far` and `near` belongs to this process's user. Port forwarders
/// often run as root, so for root it must also belong to this program. Blocks.
pub fn far_end_is_ours(far: SocketAddr, near: SocketAddr) -> bool {
    let own = geteuid().as_raw();
    all_holders(far, near, |holder| holder.uid == Some(own) && (own != ROOT || is_this_program(&holder.program)))
}

/// Whether this process's user or root owns the `far` end of a loopback connection. Blocks.
pub fn far_end_is_trusted(far: SocketAddr, near: SocketAddr) -> bool {
    all_holders(far, near, |holder| holder.uid.is_some_and(|uid| uid == ROOT || uid == geteuid().as_raw()))
}

/// Always `None`, because no lookup is quick enough for an async worker.
pub fn try_far_end_is_trusted(_far: SocketAddr, _near: SocketAddr) -> Option<bool> {
    None
}

/// The address and user id of each listener on `port` that is visible. Blocks.
pub fn listeners_at(port: u16) -> Vec<(SocketAddr, u32)> {
    let listener = |holder: Holder| Some((holder.addresses.replace('*', "0.0.0.0").parse().ok()?, holder.uid?));
    holders_at(port).into_iter().filter_map(listener).collect()
}

/// Whether a process holds the far end, and each one that does is accepted.
fn all_holders(far: SocketAddr, near: SocketAddr, is_accepted: impl Fn(&Holder) -> bool) -> bool {
    let ends = (canonical(far), canonical(near));
    if !ends.0.ip().is_loopback() || !ends.1.ip().is_loopback() {
        return false;
    }

    let mut holders = holders_at(far.port());
    holders.retain(|holder| ends_of(holder) == Some(ends));
    !holders.is_empty() && holders.iter().all(is_accepted)
}

fn ends_of(holder: &Holder) -> Option<(SocketAddr, SocketAddr)> {
    let (own, other) = holder.addresses.split_once("->")?;
    Some((canonical(own.parse().ok()?), canonical(other.parse().ok()?)))
}

fn canonical(address: SocketAddr) -> SocketAddr {
    SocketAddr::new(address.ip().to_canonical(), address.port())
}

/// The holders of the TCP sockets that have this port at either end.
fn holders_at(port: u16) -> Vec<Holder> {
    let program = PROGRAMS.into_iter().find(|path| Path::new(path).exists()).unwrap_or(PROGRAMS[0]);
    // `-b` avoids the calls that can block, and `-n` and `-P` those that look up names.
    let arguments = ["-b", "-w", "-n", "-P", "+c0", "-Fcun", &format!("-iTCP:{port}")];

    match output_within(Command::new(program).args(arguments), TIMEOUT) {
        Ok(output) => parse(&String::from_utf8_lossy(&output)),
        Err(error) => {
            tracing::warn!(%error, "cannot run {program}, so no local process is trusted: install it, or set AdminPassword and ClusterSecret");
            Vec::new()
        }
    }
}

/// The standard output of a program, which is killed if it has not ended in time.
fn output_within(command: &mut Command, timeout: Duration) -> io::Result<Vec<u8>> {
    let mut child = command.stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::null()).spawn()?;
    let mut stdout = child.stdout.take().ok_or(io::ErrorKind::BrokenPipe)?;

    let (sender, receiver) = mpsc::channel();
    let reader = std::thread::Builder::new().spawn(move || {
        let mut output = Vec::new();
        sender.send(stdout.read_to_end(&mut output).map(|_| output)).ok();
    });
    let output = reader.and_then(|_| receiver.recv_timeout(timeout).unwrap_or(Err(io::ErrorKind::TimedOut.into())));

    child.kill()?;
    child.wait()?;
    output
}

/// Each line is one field, named by its first letter. Those of a process come before those of its files.
fn parse(listing: &str) -> Vec<Holder> {
    let mut holders = Vec::new();
    let mut process = Holder::default();
    for (field, value) in listing.lines().filter_map(|line| line.split_at_checked(1)) {
        match field {
            "p" => process = Holder::default(),
            "c" => value.clone_into(&mut process.program),
            "u" => process.uid = value.parse().ok(),
            "n" => holders.push(Holder { addresses: value.to_owned(), ..process.clone() }),
            _ => {}
        }
    }
    holders
}

fn is_this_program(name: &str) -> bool {
    let path = super::running_program();
    let own = path.file_name().unwrap_or_default().to_string_lossy();
    own == name || (name.len() >= KEPT_NAME_BYTES && own.starts_with(name))
}

#[cfg(test)]
mod tests {
    use std::net::{TcpListener, TcpStream};

    use super::*;

    #[test]
    fn a_program_that_hangs_is_killed() {
        let output = output_within(Command::new("sleep").arg("600"), Duration::from_millis(50));
        assert_eq!(output.unwrap_err().kind(), io::ErrorKind::TimedOut);
    }

    #[test]
    fn only_the_ends_of_an_open_connection_are_ours() {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let far = listener.local_addr().unwrap();
        assert_eq!(listeners_at(far.port()), [(far, geteuid().as_raw())]);

        let stream = TcpStream::connect(far).unwrap();
        let (_accepted, near) = listener.accept().unwrap();
        assert!(far_end_is_ours(far, near) && far_end_is_trusted(near, far));

        let other = SocketAddr::new("127.0.0.2".parse().unwrap(), near.port());
        assert!(!far_end_is_trusted(other, far));
        drop(stream);
        assert!(!far_end_is_trusted(near, far));
    }

    #[test]
    fn a_process_does_not_inherit_the_user_of_the_previous_one() {
        let holders = parse("p1\ncssh\nu501\nf3\nn[::1]:5->[::1]:6\np2\ncnc\nf4\nn*:6\n");
        assert_eq!(holders.iter().map(|holder| holder.uid).collect::<Vec<_>>(), [Some(501), None]);
        assert_eq!(ends_of(&holders[0]), Some(("[::1]:5".parse().unwrap(), "[::1]:6".parse().unwrap())));
    }
}
