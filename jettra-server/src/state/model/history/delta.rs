//! A byte string as its difference from another.
//!
//! A delta is a sequence of `literal length | literal | offset in the base | length to copy`, with LEB128 numbers. Only the
//! decoding is a format: replicas may encode the same version differently.

/// The length of the piece that is searched in the base after a mismatch.
const NEEDLE: usize = 16;
/// How far a match may have moved, in addition to the difference of the lengths.
const MAX_SHIFT: usize = 48;
/// The search gives up after scanning this many times the length of the base.
const MAX_PASSES: usize = 8;

pub(in crate::state::model) fn push_number(out: &mut Vec<u8>, mut number: u64) {
    while number >= 0x80 {
        out.push(number as u8 | 0x80);
        number >>= 7;
    }
    out.push(number as u8);
}

pub(in crate::state::model) fn take_number(input: &mut &[u8]) -> Option<u64> {
    let mut number = 0;
    for shift in (0..64).step_by(7) {
        let byte = *input.split_off_first()?;
        number |= u64::from(byte & 0x7f) << shift;
        if byte < 0x80 {
            return Some(number);
        }
    }
    None
}

fn common_prefix(a: &[u8], b: &[u8]) -> usize {
    let length = skip_equal::<4096>(a, b, 0);
    let length = skip_equal::<16>(a, b, length);
    skip_equal::<1>(a, b, length)
}

/// The end of the equal blocks from `start` on.
fn skip_equal<const BLOCK: usize>(a: &[u8], b: &[u8], start: usize) -> usize {
    let blocks = a[start..].as_chunks::<BLOCK>().0.iter().zip(b[start..].as_chunks::<BLOCK>().0);
    start + BLOCK * blocks.take_while(|(a, b)| a == b).count()
}

fn find(haystack: &[u8], needle: &[u8; NEEDLE]) -> Option<usize> {
    // A loop without an exit gets vector instructions, and three bytes rule out most unrelated text.
    let samples = haystack.iter().zip(haystack.get(NEEDLE / 2..)?).zip(haystack.get(NEEDLE - 1..)?);
    let may_occur = samples.fold(false, |found, ((first, middle), last)| {
        found | ((*first == needle[0]) & (*middle == needle[NEEDLE / 2]) & (*last == needle[NEEDLE - 1]))
    });
    if may_occur { haystack.windows(NEEDLE).position(|piece| piece == needle) } else { None }
}

/// The offsets at which `target` and `base` agree again. The steps double, so unrelated texts cost few searches.
fn next_match(target: &[u8], base: &[u8], allowance: &mut usize) -> Option<(usize, usize)> {
    let ahead = MAX_SHIFT + NEEDLE + base.len().saturating_sub(target.len());
    let behind = MAX_SHIFT + target.len().saturating_sub(base.len());
    let mut skipped = NEEDLE / 2;
    loop {
        let needle = target.get(skipped..)?.first_chunk::<NEEDLE>()?;
        let found = if base.get(skipped..).and_then(<[u8]>::first_chunk) == Some(needle) {
            Some(skipped)
        } else {
            let start = skipped.saturating_sub(behind);
            let haystack = base.get(start..base.len().min(skipped + ahead))?;
            *allowance = allowance.checked_sub(haystack.len())?;
            find(haystack, needle).map(|at| start + at)
        };
        if let Some(found) = found {
            let pairs = target[..skipped].iter().rev().zip(base[..found].iter().rev());
            let earlier = pairs.take_while(|(a, b)| a == b).count();
            return Some((skipped - earlier, found - earlier));
        }
        skipped *= 2;
    }
}

/// The delta that turns `base` into `target`, if it saves at least a quarter.
pub(in crate::state::model) fn encode(target: &[u8], base: &[u8]) -> Option<Vec<u8>> {
    let max_bytes = target.len() / 4 * 3;
    let mut allowance = MAX_PASSES * base.len();
    let (mut out, mut rest, mut offset) = (Vec::with_capacity(64), target, 0);
    let (mut literal, mut skipped) = (0, 0);
    while !rest.is_empty() {
        if out.len() + literal > max_bytes {
            return None;
        }
        offset += skipped;
        let copied = common_prefix(&rest[literal..], &base[offset..]);
        push_number(&mut out, literal as u64);
        out.extend_from_slice(&rest[..literal]);
        push_number(&mut out, offset as u64);
        push_number(&mut out, copied as u64);
        (rest, offset) = (&rest[literal + copied..], offset + copied);
        (literal, skipped) = next_match(rest, &base[offset..], &mut allowance).unwrap_or((rest.len(), 0));
    }
    Some(out)
}

/// The `length` bytes that `delta` makes of `base`; `None` if the three do not belong together.
pub(in crate::state::model) fn decode(mut delta: &[u8], base: &[u8], length: usize) -> Option<Vec<u8>> {
    let mut out = Vec::with_capacity(length.min(base.len() + delta.len()));
    while !delta.is_empty() && out.len() <= length {
        let literal = take_number(&mut delta)? as usize;
        out.extend_from_slice(delta.split_off(..literal)?);
        let (offset, copied) = (take_number(&mut delta)? as usize, take_number(&mut delta)? as usize);
        out.extend_from_slice(base.get(offset..)?.get(..copied)?);
    }
    (out.len() == length).then_some(out)
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn noise(seed: u8) -> String {
        (0..20).map(|n| blake3::hash(&[seed, n]).to_hex().to_string()).collect()
    }

    #[test]
    fn scattered_changes_take_a_few_bytes_each() {
        let (a, b, c) = (noise(1), noise(2), noise(3));
        let old = format!(r#"{{"n":9,"a":"{a}","list":[1],"b":"{b}","time":17}}"#);
        let new = format!(r#"{{"n":10,"a":"{a}","list":[1,"{c}"],"b":"{b}","time":18}}"#);
        let delta = encode(old.as_bytes(), new.as_bytes()).unwrap();
        assert!(delta.len() < 40, "{}", delta.len());
        assert_eq!(decode(&delta, new.as_bytes(), old.len()).unwrap(), old.as_bytes());
        assert_eq!(decode(&delta, a.as_bytes(), old.len()), None);
        assert_eq!(encode(a.as_bytes(), b.as_bytes()), None);
    }

    proptest! {
        #[test]
        fn the_first_occurrence_is_found(text in prop::collection::vec(0u8..4, 60), at in 0..44_usize, end in 0..60_usize) {
            let needle = text[at..].first_chunk::<NEEDLE>().unwrap();
            prop_assert_eq!(find(&text[..end], needle), text[..end].windows(NEEDLE).position(|piece| piece == needle));
        }

        #[test]
        fn a_delta_restores_its_target(
            base in prop::collection::vec(0u8..3, 0..600),
            edits in prop::collection::vec((0usize..600, 0usize..40, prop::collection::vec(0u8..3, 0..40)), 0..5),
        ) {
            let mut target = base.clone();
            for (at, removed, inserted) in edits {
                target.splice(at.min(target.len())..(at + removed).min(target.len()), inserted);
            }
            if let Some(delta) = encode(&target, &base) {
                prop_assert_eq!(decode(&delta, &base, target.len()), Some(target));
            }
        }
    }
}
