//! A node's network namespace. It has two devices: `peers`, a TUN device whose packets the harness routes to other nodes,
//! and `clients`, a veth device through which the harness reaches the node directly.
//!
//! Both routes lead to the same address, so a node has one URL for clients and peers.

use std::fs::File;
use std::net::Ipv4Addr;
use std::os::fd::AsRawFd as _;

use nix::sched::{CloneFlags, setns, unshare};
use tun_rs::SyncDevice;

use crate::common::process;

/// The maximum packet size in bytes. It is large, so that the harness has fewer packets to forward.
pub const MTU: u16 = 9_000;

/// A handle to a network namespace, which exists as long as the handle or any process in it.
pub struct Space(File);

impl Space {
    /// Creates the namespace of node `place`. Also returns the harness's end of the `peers` device.
    pub fn new(place: usize) -> std::io::Result<(Space, SyncDevice)> {
        let space = on_a_thread(|| {
            unshare(CloneFlags::CLONE_NEWNET)?;
            File::open("/proc/thread-self/ns/net").map(Space)
        })??;
        let peers = space.within(|| open(place))??;
        let device = format!("clients{place}");
        let near = harness_address(place);
        let far = format!("10.78.{place}.2");
        // The device of an earlier run may still exist.
        drop(ip(&["link", "del", &device]));
        ip(&["link", "add", &device, "type", "veth", "peer", "name", "clients", "netns", &space.path()])?;
        ip(&["addr", "add", &format!("{near}/30"), "dev", &device])?;
        ip(&["link", "set", &device, "up"])?;
        space.within(|| {
            ip(&["addr", "add", &format!("{far}/30"), "dev", "clients"])?;
            ip(&["link", "set", "clients", "up"])
        })??;
        ip(&["route", "replace", &format!("{}/32", address(place)), "via", &far])?;
        Ok((space, peers))
    }

    /// Runs `work` on a thread in this namespace. The devices and processes that it creates belong to the namespace too.
    fn within<T: Send>(&self, work: impl FnOnce() -> T + Send) -> std::io::Result<T> {
        on_a_thread(|| {
            setns(&self.0, CloneFlags::CLONE_NEWNET)?;
            Ok(work())
        })?
    }

    /// Returns a path with which other programs can open the namespace.
    pub fn path(&self) -> String {
        format!("/proc/{}/fd/{}", std::process::id(), self.0.as_raw_fd())
    }
}

/// Returns the IP address of node `place`.
pub fn address(place: usize) -> Ipv4Addr {
    Ipv4Addr::new(10, 77, 0, u8::try_from(place + 1).expect("fewer nodes than addresses"))
}

/// The address of the harness, as the node at `place` sees it.
pub fn harness_address(place: usize) -> Ipv4Addr {
    Ipv4Addr::new(10, 78, u8::try_from(place).expect("fewer nodes than addresses"), 1)
}

/// Returns the index of the node with this IP address.
pub fn place_of(address: Ipv4Addr) -> Option<usize> {
    match address.octets() {
        [10, 77, 0, host] => usize::from(host).checked_sub(1),
        _ => None,
    }
}

/// Creates the `peers` device in the network namespace of the calling thread.
fn open(place: usize) -> std::io::Result<SyncDevice> {
    ip(&["link", "set", "lo", "up"])?;
    let device = tun_rs::DeviceBuilder::new().name("peers").build_sync();
    let device = device.map_err(|error| std::io::Error::new(error.kind(), format!("/dev/net/tun: {error}")))?;
    ip(&["addr", "add", &format!("{}/24", address(place)), "dev", "peers"])?;
    ip(&["link", "set", "peers", "mtu", &MTU.to_string(), "up"])?;
    Ok(device)
}

/// Runs `work` on a temporary thread, because entering a namespace changes the calling thread permanently.
fn on_a_thread<T: Send>(work: impl FnOnce() -> T + Send) -> std::io::Result<T> {
    std::thread::scope(|threads| threads.spawn(work).join()).map_err(|_| std::io::Error::other("a thread died"))
}

/// Runs `ip`, and turns a failure into an error with its output.
fn ip(arguments: &[&str]) -> std::io::Result<()> {
    let output = process::command("ip").args(arguments).output()?;
    if output.status.success() {
        return Ok(());
    }
    let said = String::from_utf8_lossy(&output.stderr);
    Err(std::io::Error::other(format!("ip {}: {}", arguments.join(" "), said.trim())))
}
