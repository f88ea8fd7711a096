//! What security adds to Gofka itself: the instructions that rights take of a produce, and the
//! memory of an idle node. Apache Kafka is not asked.

use std::fs::{self, Permissions};
use std::os::unix::fs::PermissionsExt;
use std::process::Command;

use compat_tests::broker::{Broker, Kind, gofka_command};
use compat_tests::raw::{self, Client};
use compat_tests::secured::STANDARD_AUTHORIZER;
use compat_tests::{paths, ports};
use tempfile::TempDir;
use xtask::callgrind;
use xtask::step::output;

use crate::load::Load;
use crate::run::{Run, pid};
use crate::{process, round_trip};

const TOPIC: &str = "bench";
/// Requests whose instructions are counted; a tenth as many come before them.
const REQUESTS: u64 = 10_000;
/// Anybody may make the topic and the ACLs. For the topic the ACLs decide, once there are any.
const AUTHORIZER: [(&str, &str); 2] =
    [("authorizer.class.name", STANDARD_AUTHORIZER), ("allow.everyone.if.no.acl.found", "true")];

/// A broker under callgrind, with a topic.
struct Counted {
    broker: Broker,
    /// Has the script that starts it, and the counts.
    dir: TempDir,
    dumps: u32,
}

impl Counted {
    fn start(mut broker: Broker) -> Result<Self, String> {
        let dir = tempfile::tempdir().map_err(|cause| format!("a temporary folder: {cause}"))?;
        let (script, (tunables, values)) = (dir.path().join("gofka"), callgrind::LIBC);
        let text = format!(
            "#!/bin/sh\n{tunables}={values} exec valgrind --tool=callgrind --quiet \
             --callgrind-out-file='{}/counts' '{}' \"$@\"\n",
            dir.path().display(),
            paths::gofka().display()
        );
        fs::write(&script, text)
            .and_then(|()| fs::set_permissions(&script, Permissions::from_mode(0o700)))
            .map_err(|cause| format!("{}: {cause}", script.display()))?;
        broker.run_program(&script);
        broker.resume();
        match Client::connect(broker.address()).create(TOPIC, 1, &[]) {
            raw::NONE => Ok(Self { broker, dir, dumps: 0 }),
            code => Err(format!("the topic was refused with error {code}")),
        }
    }

    /// Those of all threads for each produce of one record, from the socket to the socket.
    fn instructions(&mut self) -> Result<f64, String> {
        let (address, pid) = (self.broker.address(), pid(&self.broker)?.to_string());
        round_trip::of_broker(address, TOPIC, REQUESTS / 10)?;
        output(Command::new("callgrind_control").args(["--zero", &pid]))?;
        round_trip::of_broker(address, TOPIC, REQUESTS)?;
        output(Command::new("callgrind_control").args(["--dump", &pid]))?;
        self.dumps += 1;
        let path = self.dir.path().join(format!("counts.{}", self.dumps));
        let total = fs::read_to_string(&path).ok().and_then(|counts| callgrind::total(&counts));
        let total = total.ok_or_else(|| format!("{}: nothing was counted", path.display()))?;
        Ok(total as f64 / REQUESTS as f64)
    }

    fn instructions_with_acls(&mut self, count: &str) -> Result<f64, String> {
        let words = ["--topic", TOPIC, "--count", count];
        Load::spawn_go("acls", &self.broker.bootstrap(), &words)?.seen()?;
        self.instructions()
    }
}

/// A produce without an authorizer, with one ACL, and with 10,000.
pub(super) fn rights(run: &mut Run<'_>) -> Result<(), String> {
    if run.kind == Kind::Kafka {
        return Ok(());
    }
    callgrind::find_valgrind()?;
    let open = Counted::start(run.prepare(&[]))?.instructions()?;
    let mut guarded = Counted::start(run.prepare(&AUTHORIZER))?;
    let one = guarded.instructions_with_acls("1")?;
    let many = guarded.instructions_with_acls("10000")?;
    run.add("open", open / 1e3);
    run.add("one", (one / open - 1.0) * 100.0);
    run.add("many", (many / one - 1.0) * 100.0);
    Ok(())
}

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
