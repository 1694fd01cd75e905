//! The application of `docs/guide/embedding.md`.

use std::io::{BufRead as _, BufReader};

use nix::sys::signal::Signal;

use crate::common::{TimedChild, read_file, signal};
use crate::isolation::{child_command, is_child};
use crate::{PASSWORD, SECRET, founder_urls};

#[path = "../../jettra-server/examples/clustered_app.rs"]
mod example;

#[test]
fn the_guide_shows_the_example() {
    let guide = read_file("docs/guide/embedding.md");
    let source = read_file("jettra-server/examples/clustered_app.rs");
    let (_, code) = source.split_once("\n\n").unwrap();
    assert!(guide.contains(&format!("```rust\n{code}```")), "the guide differs from the example");
}

#[test]
fn three_instances_of_the_example_form_a_cluster() {
    if is_child() {
        return example::main().unwrap();
    }

    let dir = tempfile::tempdir().unwrap();
    let urls = founder_urls();
    let mut instances = [0, 1, 2].map(|number| {
        let mut command = child_command();
        command.env("DATA_DIR", dir.path().join(number.to_string()));
        command.env("NODE_URL", &urls[number]).env("FOUNDERS", urls.join(","));
        command.env("CLUSTER_SECRET", SECRET).env("ADMIN_PASSWORD", PASSWORD);
        TimedChild::spawn(&mut command)
    });

    // The last instance to save its document sees those of the others.
    let counts = instances.each_mut().map(printed_count);
    assert_eq!(counts.iter().max(), Some(&3), "{counts:?}");

    instances.iter().for_each(|instance| signal(instance.id(), Signal::SIGTERM));
    for instance in instances {
        let output = instance.output();
        assert!(output.status.success() && output.stderr.is_empty(), "{output:?}");
    }
}

fn printed_count(instance: &mut TimedChild) -> u64 {
    let mut lines = BufReader::new(instance.stdout.as_mut().unwrap()).lines().map(Result::unwrap);
    lines.find_map(|line| line.strip_prefix("instances so far: ")?.parse().ok()).expect("a count")
}
