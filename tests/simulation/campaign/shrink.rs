//! Shortens the list of faults that a failure needs.

/// Removes ever smaller chunks of `faults` as long as `still_fails` accepts the rest, in at most `max_attempts` calls.
pub fn shrink(
    mut faults: Vec<usize>,
    max_attempts: usize,
    mut still_fails: impl FnMut(&[usize]) -> bool,
) -> Vec<usize> {
    let mut chunk = faults.len().div_ceil(2);
    let mut end = faults.len();

    // Late faults are removed first, because that leaves the timing of the earlier ones unchanged.
    for _ in 0..max_attempts {
        if faults.is_empty() || (end == 0 && chunk == 1) {
            break;
        }
        if end == 0 {
            chunk = chunk.min(faults.len()).div_ceil(2);
            end = faults.len();
        }

        let start = end.saturating_sub(chunk);
        let rest = [&faults[..start], &faults[end..]].concat();
        if still_fails(&rest) {
            faults = rest;
        }
        end = start;
    }
    faults
}

#[test]
fn only_the_necessary_faults_remain() {
    assert_eq!(shrink((0..60).collect(), 40, |rest| rest.contains(&7) && rest.contains(&41)), [7, 41]);
    assert!(shrink((0..60).collect(), 40, |_| true).is_empty());
}

#[test]
fn the_number_of_attempts_is_limited() {
    let mut attempts = 0;
    let faults = shrink((0..60).collect(), 5, |_| {
        attempts += 1;
        false
    });

    assert_eq!(attempts, 5);
    assert_eq!(faults.len(), 60);
}
