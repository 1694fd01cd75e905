use std::cmp::Reverse;
use std::collections::BinaryHeap;
use std::io::ErrorKind;
use std::net::Ipv4Addr;
use std::sync::{Arc, Condvar, Mutex};
use std::thread::JoinHandle;
use std::time::Instant;

use tun_rs::{InterruptEvent, SyncDevice};

use super::links::{Fate, Links, Quality};
use super::space::{MTU, Space, place_of};
use crate::common::process;
use crate::workload::seed::Seed;

/// Routes IP packets between the nodes' namespaces. It has one thread per node, and one that delivers delayed packets.
pub struct Hub {
    spaces: Vec<Space>,
    ends: Vec<Arc<InterruptEvent>>,
    late: Arc<DelayQueue>,
    threads: Vec<JoinHandle<()>>,
}

/// The queue of delayed packets.
#[derive(Default)]
struct DelayQueue {
    state: Mutex<Queue>,
    changed: Condvar,
}

#[derive(Default)]
struct Queue {
    packets: BinaryHeap<Reverse<Packet>>,
    count: u64,
    ended: bool,
}

#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Packet {
    at: Instant,
    /// A sequence number that keeps packets with the same delivery time in order.
    number: u64,
    to: usize,
    bytes: Vec<u8>,
}

type Devices = Arc<Vec<SyncDevice>>;

impl Hub {
    pub fn start(places: usize, links: Links, seed: &Seed) -> std::io::Result<Hub> {
        let made = (0..places).map(Space::new).collect::<std::io::Result<Vec<_>>>()?;
        let (spaces, devices): (Vec<Space>, Vec<SyncDevice>) = made.into_iter().unzip();
        let devices: Devices = Arc::new(devices);
        let late = Arc::<DelayQueue>::default();
        let mut hub = Hub { spaces, ends: Vec::new(), late: late.clone(), threads: Vec::new() };
        for from in 0..devices.len() {
            let end = Arc::new(InterruptEvent::new()?);
            hub.ends.push(end.clone());
            let (devices, links, late) = (devices.clone(), links.clone(), late.clone());
            let chance = seed.fork(&format!("packets from {from}"));
            hub.threads.push(std::thread::spawn(move || pass_on(from, &devices, &links, &late, &end, chance)));
        }
        hub.threads.push(std::thread::spawn(move || late.pass_on(&devices)));
        Ok(hub)
    }

    /// Returns the command prefix that runs a program in the network namespace of node `place`.
    pub fn runner(&self, place: usize) -> Vec<String> {
        vec!["nsenter".to_owned(), format!("--net={}", self.spaces[place].path()), "--".to_owned()]
    }
}

impl Drop for Hub {
    fn drop(&mut self) {
        for end in &self.ends {
            end.trigger().ok();
        }
        self.late.state.lock().unwrap().ended = true;
        self.late.changed.notify_all();
        for thread in self.threads.drain(..) {
            thread.join().ok();
        }
    }
}

/// Forwards the packets that node `from` sends, until `end` is triggered.
fn pass_on(from: usize, devices: &Devices, links: &Links, late: &DelayQueue, end: &InterruptEvent, mut chance: Seed) {
    let mut packet = vec![0; usize::from(MTU) + 64];
    loop {
        let bytes = match devices[from].recv_intr(&mut packet, end) {
            Ok(length) => &packet[..length],
            Err(error) if error.kind() == ErrorKind::Interrupted && end.is_trigger() => return,
            // The device is briefly down, or a signal interrupted the call.
            Err(_) if !end.is_trigger() => continue,
            Err(_) => return,
        };
        let Some(to) = receiver(bytes) else { continue };
        match links.fate((from, to), bytes.len(), &mut chance) {
            Fate::Lost => {}
            Fate::Now => send(devices, to, bytes),
            Fate::At(at) => late.add(at, to, bytes.to_vec()),
        }
    }
}

/// Delivers a packet. An error counts as packet loss.
fn send(devices: &Devices, to: usize, bytes: &[u8]) {
    devices[to].send(bytes).ok();
}

/// Returns the index of the node to which an IPv4 packet is addressed.
fn receiver(packet: &[u8]) -> Option<usize> {
    let address: [u8; 4] = packet.get(16..20)?.try_into().ok()?;
    if packet[0] >> 4 != 4 {
        return None;
    }
    place_of(Ipv4Addr::from(address))
}

impl DelayQueue {
    fn add(&self, at: Instant, to: usize, bytes: Vec<u8>) {
        let mut queue = self.state.lock().unwrap();
        queue.count += 1;
        let number = queue.count;
        queue.packets.push(Reverse(Packet { at, number, to, bytes }));
        self.changed.notify_all();
    }

    fn pass_on(&self, devices: &Devices) {
        let mut queue = self.state.lock().unwrap();
        while !queue.ended {
            let now = Instant::now();
            match queue.packets.peek().map(|Reverse(packet)| packet.at) {
                None => queue = self.changed.wait(queue).unwrap(),
                Some(at) if at > now => queue = self.changed.wait_timeout(queue, at - now).unwrap().0,
                Some(_) => {
                    if let Some(Reverse(packet)) = queue.packets.pop() {
                        send(devices, packet.to, &packet.bytes);
                    }
                }
            }
        }
    }
}

#[test]
#[ignore = "needs root and /dev/net/tun"]
fn packets_are_cut_and_late() {
    crate::apart::run("network::hub::packets_are_cut_and_late", async || {
        let links = Links::new(3);
        let hub = Hub::start(3, links.clone(), &Seed::new(1)).unwrap();
        let pings = |from: usize, to: usize| {
            let runner = hub.runner(from);
            let mut command = process::command(&runner[0]);
            let to = super::space::address(to);
            let began = Instant::now();
            let connects = format!("exec 3<>/dev/tcp/{to}/9");
            let output = command.args(&runner[1..]).args(["timeout", "1", "bash", "-c", &connects]).output().unwrap();
            // Nothing listens on the port, so "connection refused" proves a round trip.
            let refused = String::from_utf8_lossy(&output.stderr).contains("refused");
            refused.then(|| began.elapsed())
        };
        // Retry, because a brief stall of the test machine looks like a cut link.
        let reaches = |from: usize, to: usize| (0..5).any(|_| pings(from, to).is_some());
        assert!(reaches(0, 1) && reaches(1, 0) && reaches(2, 0));
        let held = links.cut(&[(0, 1)]);
        assert!(pings(0, 1).is_none() && pings(1, 0).is_none(), "one way is cut: nothing comes back");
        assert!(reaches(0, 2) && reaches(2, 1));
        let both = links.cut(&[(0, 1), (2, 1)]);
        drop(held);
        assert!(pings(0, 1).is_none() && pings(2, 1).is_none());
        drop(both);
        assert!(reaches(0, 1) && reaches(2, 1));
        let delay = std::time::Duration::from_millis(200);
        let held = links.impair(&[(0, 1)], Quality { delay, ..Quality::default() });
        let fastest = || (0..5).filter_map(|_| pings(0, 1)).min().unwrap();
        assert!(fastest() >= delay);
        drop(held);
        assert!(fastest() < delay);
        let _lossy = links.impair(&[(0, 1)], Quality { loss_percent: 100, ..Quality::default() });
        assert!(pings(0, 1).is_none());
    });
}
