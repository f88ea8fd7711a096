//! Ends the process when a task or a thread panics.
//!
//! Tokio ends only the task that panicked, which would leave a node that runs without one of its
//! parts. Work for a single connection is exempt (`gofka_core::containment`), so that a malformed
//! request cannot stop the node. Installed by `run.rs`.

use gofka_core::{containment, user_messages};

/// The exit status of a Rust program whose main thread panics.
const EXIT_STATUS: i32 = 101;

/// Installs the panic hook. The logs are not closed, so the next start recovers them.
pub(super) fn exit_on_panic() {
    let print = std::panic::take_hook();
    std::panic::set_hook(Box::new(move |panic| {
        print(panic);
        if !containment::is_contained() {
            user_messages::say(
                "gofka: the node is stopping because of the internal error above. Restart the \
                 node, and report the error",
            );
            std::process::exit(EXIT_STATUS);
        }
    }));
}

#[cfg(test)]
mod tests {
    use std::process::Command;

    use gofka_node::tasks::blocking;

    use super::*;

    const CASE: &str = "PANIC_CASE";

    async fn panic_in(case: &str) {
        let task = match case {
            "task" => tokio::spawn(async { panic!("deliberate") }),
            "blocking thread" => tokio::spawn(blocking(|| panic!("deliberate"))),
            "connection" => tokio::spawn(containment::contain_future(async {
                tokio::task::yield_now().await;
                panic!("deliberate");
            })),
            _ => tokio::spawn(containment::contain_future(blocking(|| panic!("deliberate")))),
        };
        assert!(task.await.unwrap_err().is_panic());
        assert!(!containment::is_contained());
    }

    /// Each case runs in a child process, which is this test again.
    #[tokio::test]
    async fn a_panic_ends_the_process_unless_it_belongs_to_one_connection() {
        if let Ok(case) = std::env::var(CASE) {
            exit_on_panic();
            return panic_in(&case).await;
        }
        for (case, status) in [
            ("task", EXIT_STATUS),
            ("blocking thread", EXIT_STATUS),
            ("connection", 0),
            ("blocking thread of a connection", 0),
        ] {
            let mut child = Command::new(std::env::current_exe().unwrap());
            child.args(["a_panic_ends_the_process", "--nocapture"]).env(CASE, case);
            let output = child.output().unwrap();
            let stderr = String::from_utf8_lossy(&output.stderr);
            assert_eq!(output.status.code(), Some(status), "{case}: {stderr}");
            assert!(stderr.contains("deliberate"), "{case}: {stderr}");
            assert_eq!(stderr.contains("the node is stopping"), status != 0, "{case}: {stderr}");
        }
    }
}
