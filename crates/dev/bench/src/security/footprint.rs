//! The memory that security adds to an idle node of Gofka.

use compat_tests::broker::{Broker, Kind, gofka_command};
use compat_tests::ports;
use xtask::step::output;

use crate::process;
use crate::run::{Run, pid};

const TOPIC: &str = "bench";

/// An idle node before `gofka user add` has made an authority, a port with TLS and a user who has
/// logged in there; after it; and after a new start.
pub(super) fn memory(run: &mut Run<'_>) -> Result<(), String> {
    if run.kind == Kind::Kafka {
        return Ok(());
    }
    let idle = |broker: &Broker| {
        process::settle();
        let pid = pid(broker)?;
        Ok::<_, String>((process::resident_bytes(pid)?, process::anonymous_bytes(pid)?))
    };
    let mut broker = run.prepare(&[("tls.addr", &format!("127.0.0.1:{}", ports::free()))]);
    broker.resume();
    let (resident, anonymous) = idle(&broker)?;
    let user = ["user", "add", "ann", "--topics", TOPIC, "--write", "-b", &broker.bootstrap()];
    output(gofka_command().args(user))?;
    let grown = idle(&broker)?;
    run.add("grown", (grown.0 - resident) / 1e6);
    run.add("anonymous", (grown.1 - anonymous) / 1e6);
    broker.stop();
    broker.resume();
    run.add("restarted", (idle(&broker)?.0 - resident) / 1e6);
    Ok(())
}
