//! The randomness of the clients.

use crate::workload::seed::Seed;

#[test]
fn a_seed_repeats_and_its_forks_do_not_disturb_each_other() {
    let mut one = Seed::new(7);
    let two = Seed::new(7);
    let fork = one.fork("clients").next();
    let drawn: Vec<u64> = (0..3).map(|_| one.next()).collect();
    assert_eq!(two.fork("clients").next(), fork);
    assert_ne!(two.fork("faults").next(), fork);
    let mut again = two.clone();
    assert_eq!((0..3).map(|_| again.next()).collect::<Vec<_>>(), drawn);
}
