//! What the commands do differently between systems (docs/design/adr/0031).
//!
//! Both modules have the same functions.

#[cfg(all(target_os = "linux", not(feature = "portable")))]
mod linux;
#[cfg(any(not(target_os = "linux"), feature = "portable"))]
mod portable;

#[cfg(all(target_os = "linux", not(feature = "portable")))]
pub(crate) use linux::*;
#[cfg(any(not(target_os = "linux"), feature = "portable"))]
pub(crate) use portable::*;

#[cfg(test)]
mod tests {
    use std::process::Command;

    use tokio::signal::unix::SignalKind;

    use super::*;

    const IGNORED: &str = "GOFKA_TEST_IGNORED_SIGNAL";

    /// Runs itself again, in a process that ignores one of the signals.
    #[test]
    fn an_ignored_signal_is_recognized() {
        let signals = [("HUP", SignalKind::hangup()), ("QUIT", SignalKind::quit())];
        if let Ok(ignored) = std::env::var(IGNORED) {
            let (_, kind) = signals.into_iter().find(|(name, _)| *name == ignored).unwrap();
            assert_eq!(is_ignored(kind), Some(true));
            return;
        }
        assert_eq!(is_ignored(SignalKind::user_defined2()), Some(false));
        for (name, _) in signals {
            let mut shell = Command::new("/bin/sh");
            shell.args(["-c", &format!("trap '' {name}; exec \"$0\" an_ignored_signal_is")]);
            let output = shell.arg(std::env::current_exe().unwrap()).env(IGNORED, name).output();
            let printed = String::from_utf8(output.unwrap().stdout).unwrap();
            assert!(printed.contains("ok. 1 passed"), "{name}: {printed}");
        }
    }

    #[test]
    fn a_pipe_is_broken_once_its_reader_is_gone() {
        let (reader, writer) = std::io::pipe().unwrap();
        assert!(!is_broken_pipe(&writer));
        drop(reader);
        // A process that another test starts holds the pipe until it has executed its program.
        while !is_broken_pipe(&writer) {
            std::thread::yield_now();
        }
    }
}
