//! Finds two edges that cross, in O(n log n) time (Shamos and Hoey, 1976).
//!
//! The sweep line is half a great circle that turns around `AXIS`. Before two edges cross, they are neighbors on it.

use std::f64::consts::PI;

use super::effort::Effort;
use super::outline::Link;
use super::skip_list::SkipList;
use super::sphere::{AXIS_NORMALS, Vector};

/// An edge leaves this angle before its end, and so before the edges enter that begin there within rounding.
const LEAD: f64 = 1e-13;

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Event {
    /// The bits of the angle of the sweep line, which sort as non-negative floats do.
    angle: u64,
    is_start: bool,
    link: u32,
}

/// The first neighbors that `cross`, which is given their positions.
pub fn find_crossing(links: &[Link], effort: &Effort, cross: impl Fn(usize, usize) -> bool) -> Option<[Link; 2]> {
    let mut is_reversed = vec![false; links.len()];
    let mut events = Vec::with_capacity(2 * links.len());
    let mut initial = Vec::new();
    for (link, Link { edge, .. }) in (0_u32..).zip(links) {
        let mut start = angle(edge.from);
        let mut end = angle(edge.to);
        if (end - start).abs() < 2.0 * LEAD || edge.is_point() {
            continue;
        }

        // Such an edge is under the sweep line both at the beginning and at the end of its turn.
        let wraps = (end - start).abs() > PI;
        if (start > end) != wraps {
            std::mem::swap(&mut start, &mut end);
            is_reversed[link as usize] = true;
        }

        let insertion = Event { angle: start.to_bits(), is_start: true, link };
        events.extend([insertion, Event { angle: (end - LEAD).to_bits(), is_start: false, link }]);
        initial.extend(wraps.then_some(insertion));
    }
    initial.sort_unstable();
    events.sort_unstable();

    let directed = |link: u32| {
        let edge = links[link as usize].edge;
        if is_reversed[link as usize] { edge.reversed() } else { edge }
    };
    let crossing = |one: Option<u32>, other: Option<u32>| {
        let pair = [one? as usize, other? as usize];
        cross(pair[0], pair[1]).then(|| pair.map(|position| links[position]))
    };

    let mut active = SkipList::new(links.len() as u32);
    initial.into_iter().chain(events).find_map(|Event { is_start, link, .. }| {
        if !is_start {
            let [previous, next] = active.remove(link);
            return crossing(previous, next);
        }

        let edge = directed(link);
        let [previous, next] = active.insert(link, |other| {
            let other = directed(other);
            effort.spend() && other.has_on_left(if other.touches(edge.from) { edge.to } else { edge.from })
        });
        crossing(previous, Some(link)).or_else(|| crossing(Some(link), next))
    })
}

fn angle(vertex: Vector) -> f64 {
    // The offset keeps all events positive.
    2.0 * PI + libm::atan2(vertex.dot(AXIS_NORMALS[1]), vertex.dot(AXIS_NORMALS[0]))
}
