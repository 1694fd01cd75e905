//! Identifies the process at the other end of a loopback connection with `lsof`, which is part of macOS.
//!
//! It shows an ordinary user only that user's processes. A process that it does not show is not trusted, even if root owns it.

use std::collections::HashMap;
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
    let is_ours = |holder: &Holder| holder.uid == Some(own) && (own != ROOT || is_this_program(&holder.program));
    canonical(far).ip().is_loopback() && Verdicts::of(&holders_at(far.port()), is_ours).accepts(far, near)
}

/// Whether this process's user or root owns the `far` end of a loopback connection. Blocks.
pub fn far_end_is_trusted(far: SocketAddr, near: SocketAddr) -> bool {
    far_ends_are_trusted(vec![(far, near)]).any(|is_trusted| is_trusted)
}

/// [`far_end_is_trusted`] for each pair of `far` and `near`, from one listing. Blocks.
pub fn far_ends_are_trusted(connections: Vec<(SocketAddr, SocketAddr)>) -> impl Iterator<Item = bool> {
    let holders = match connections[..] {
        [] => Vec::new(),
        [(far, _)] => holders_at(far.port()),
        _ => holders_of("-iTCP"),
    };
    let own = geteuid().as_raw();
    let verdicts = Verdicts::of(&holders, |holder| holder.uid.is_some_and(|uid| uid == ROOT || uid == own));
    connections.into_iter().map(move |(far, near)| verdicts.accepts(far, near))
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

/// For each loopback socket of a listing, by its own and its peer's address, whether all of its holders are accepted.
struct Verdicts(HashMap<(SocketAddr, SocketAddr), bool>);

impl Verdicts {
    fn of(holders: &[Holder], is_accepted: impl Fn(&Holder) -> bool) -> Verdicts {
        let mut verdicts = HashMap::new();
        for holder in holders {
            if let Some(ends) =
                ends_of(holder).filter(|(own, other)| own.ip().is_loopback() && other.ip().is_loopback())
            {
                *verdicts.entry(ends).or_insert(true) &= is_accepted(holder);
            }
        }
        Verdicts(verdicts)
    }

    /// Whether a process holds the far end, and each one that does is accepted.
    fn accepts(&self, far: SocketAddr, near: SocketAddr) -> bool {
        self.0.get(&(canonical(far), canonical(near))) == Some(&true)
    }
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
    holders_of(&format!("-iTCP:{port}"))
}

/// The holders of the sockets that an option of `lsof` selects.
fn holders_of(selection: &str) -> Vec<Holder> {
    let program = PROGRAMS.into_iter().find(|path| Path::new(path).exists()).unwrap_or(PROGRAMS[0]);
    // `-b` avoids the calls that can block, and `-n` and `-P` those that look up names.
    let arguments = ["-b", "-w", "-n", "-P", "+c0", "-Fcun", selection];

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
    fn one_listing_judges_connections_to_different_ports() {
        let connect = || {
            let listener = TcpListener::bind("127.0.0.1:0").unwrap();
            let near = listener.local_addr().unwrap();
            let stream = TcpStream::connect(near).unwrap();
            let (accepted, far) = listener.accept().unwrap();
            (stream, accepted, (far, near))
        };
        let [first, closed, last] = [connect(), connect(), connect()];
        drop(closed.0);

        let verdicts: Vec<_> = far_ends_are_trusted(vec![first.2, closed.2, last.2]).collect();
        assert_eq!(verdicts, [true, false, true]);
    }

    #[test]
    fn a_socket_needs_a_loopback_address_and_only_accepted_holders() {
        let listing = "p1\nu2\nn[::1]:5->[::1]:6\np2\nu1\nn[::1]:5->[::1]:6\nn[::1]:7->[::1]:6\nn[::2]:8->[::1]:6\n";
        let verdicts = Verdicts::of(&parse(listing), |holder| holder.uid == Some(1));
        let accepts = |far: &str| verdicts.accepts(far.parse().unwrap(), "[::1]:6".parse().unwrap());
        assert_eq!(["[::1]:5", "[::1]:7", "[::2]:8", "[::1]:9"].map(accepts), [false, true, false, false]);
    }

    #[test]
    fn a_process_does_not_inherit_the_user_of_the_previous_one() {
        let holders = parse("p1\ncssh\nu501\nf3\nn[::1]:5->[::1]:6\np2\ncnc\nf4\nn*:6\n");
        assert_eq!(holders.iter().map(|holder| holder.uid).collect::<Vec<_>>(), [Some(501), None]);
        assert_eq!(ends_of(&holders[0]), Some(("[::1]:5".parse().unwrap(), "[::1]:6".parse().unwrap())));
    }
}
