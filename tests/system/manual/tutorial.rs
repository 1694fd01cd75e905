//! Runs the commands of `docs/tutorial.md` and compares their output with the page.

use std::process::Stdio;

use tokio::io::{AsyncBufReadExt as _, BufReader};
use tokio::time::timeout;

use crate::common::{SECOND, free_ports, program};
use crate::common::{process, read_file};

/// A `bash` block, and the `text` block after it if there is one.
struct Step {
    script: String,
    output: String,
}

fn steps(page: &str) -> Vec<Step> {
    let mut steps: Vec<Step> = Vec::new();
    for block in page.split("```").skip(1).step_by(2) {
        match block.split_once('\n').unwrap() {
            ("bash", script) => steps.push(Step { script: script.to_owned(), output: String::new() }),
            ("text", output) => output.clone_into(&mut steps.last_mut().unwrap().output),
            // `tests/mongodb/run`, which installs the driver, runs this block.
            ("python", _) => {}
            (language, _) => panic!("a block of {language:?} would not be checked"),
        }
    }
    steps
}

/// Whether `actual` is `expected`, in which `…` stands for any text. Whitespace is ignored.
fn is_match(expected: &str, actual: &str) -> bool {
    let [expected, actual] = [expected, actual].map(|text| text.split_whitespace().collect::<String>());
    let pattern = expected.split('…').map(regex::escape).collect::<Vec<_>>().join(".*");
    regex::Regex::new(&format!("^{pattern}$")).unwrap().is_match(&actual)
}

#[tokio::test(flavor = "multi_thread")]
async fn the_tutorial_works_as_written() {
    let first_port = free_ports(3);
    let mut page = read_file("docs/tutorial.md");
    for node in 0..3 {
        page = page.replace(&format!("localhost:{}", 8080 + node), &format!("127.0.0.1:{}", first_port + node));
    }
    let steps = steps(&page);
    let (start, steps) = steps.split_first().unwrap();
    assert_eq!(start.script, "jettra-server demo\n");
    assert!(steps.len() >= 10, "only {} steps were found", steps.len());

    let dir = tempfile::tempdir().unwrap();
    let mut demo = process::async_command(program());
    demo.args(["demo", "--port", &first_port.to_string()]).env("TMPDIR", dir.path());
    let mut demo = demo.stdout(Stdio::piped()).spawn().unwrap();
    let mut lines = BufReader::new(demo.stdout.take().unwrap()).lines();
    let started = async { while !lines.next_line().await.unwrap().expect("the demo runs").contains("Ctrl-C") {} };
    timeout(90 * SECOND, started).await.expect("the demo starts");

    for Step { script, output } in steps {
        assert!(!script.contains("localhost"), "this step addresses a server outside the demo: {script}");
        let mut bash = process::async_command("bash");
        bash.args(["-euc", script]).current_dir(dir.path());
        let result = timeout(90 * SECOND, bash.output()).await.expect(script).unwrap();
        let (actual, errors) = (String::from_utf8_lossy(&result.stdout), String::from_utf8_lossy(&result.stderr));
        assert!(result.status.success(), "{script}failed: {errors}");
        assert!(is_match(output, &actual), "{script}printed\n{actual}\ninstead of\n{output}");
    }

    let pid = nix::unistd::Pid::from_raw(demo.id().unwrap().try_into().unwrap());
    nix::sys::signal::kill(pid, nix::sys::signal::SIGTERM).unwrap();
    assert!(timeout(process::EXIT_LIMIT, demo.wait()).await.expect("the demo exits").unwrap().success());
}
