//! Every command of `gofka` when it cannot do its work: no broker listens or responds, its subject
//! does not exist, the disk is full, or its output is closed.

use std::fs::{self, File};
use std::io::{self, Read as _};
use std::net::TcpListener;
use std::os::unix::process::ExitStatusExt as _;
use std::process::Stdio;
use std::thread;
use std::time::Duration;

use Writes::{Complaint, Nothing, Output, Password};
use compat_tests::broker::{Broker, Kind, behind, gofka_command};
use compat_tests::process::{Process, eventually, kcat_command, passes};
use compat_tests::secured::STANDARD_AUTHORIZER;
use compat_tests::setup::Tool;
use compat_tests::shell::Shell;
use rustix::process::Signal;

const LIMIT: Duration = Duration::from_secs(60);
const NOBODY: &str = "127.0.0.1:1";
/// Commands side by side: with all of them, a small machine would be late.
const AT_ONCE: usize = 4;

/// What a command writes with the arguments that it has here.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Writes {
    Output,
    /// Output that cannot be requested again.
    Password,
    Nothing,
    /// There is nothing that it could do.
    Complaint,
}

/// A command, arguments, what it writes, and arguments that name what does not exist, if any can.
/// `DATA` is the broker's directory; `OWN` differs each time, for what can be done only once.
/// `FILES` is a directory with schemas and a file to apply.
type Row = (&'static str, &'static str, Writes, &'static str);

const COMMANDS: &[Row] = &[
    ("acl add", "writer-OWN --allow write --topic orders", Nothing, ""),
    ("acl enforce", "--off --yes", Complaint, ""),
    ("acl explain", "reader-full read --topic orders", Output, ""),
    ("acl list", "--topic orders", Output, ""),
    ("acl remove", "--principal reader-OWN --yes", Output, "--principal nobody --yes"),
    ("apply", "FILES/cluster.yaml", Nothing, "DATA/nothing.yaml"),
    ("cert renew", "", Output, ""),
    ("cert replace", "", Output, ""),
    ("cert show", "", Output, ""),
    ("cert use", "--own", Output, "DATA/nothing.pem"),
    ("cluster balance", "--status", Output, ""),
    ("cluster decommission", "0 --yes", Complaint, "9 --yes"),
    ("cluster invite", "", Output, ""),
    ("cluster recover", "", Nothing, "--topic nothing"),
    ("cluster status", "", Output, ""),
    ("cluster wait", "--timeout 0s", Nothing, "--timeout 0s --nodes 9"),
    ("completions", "bash", Output, ""),
    ("config delete", "--topic orders segment.ms", Nothing, "--topic nothing retention.ms"),
    ("config list", "--topic orders --all", Output, "--topic nothing"),
    ("config set", "--topic orders retention.ms=-1", Nothing, "--topic nothing retention.ms=-1"),
    ("consume", "orders -n 1", Output, "nothing"),
    ("dev", "--set addr=:1", Complaint, ""),
    ("doctor", "", Output, ""),
    // This broker has no fault injection. `clients dev::` uses these commands.
    ("fault activity", "", Complaint, ""),
    ("fault add", "--disconnect", Complaint, ""),
    ("fault chaos", "", Complaint, ""),
    ("fault compact", "orders", Complaint, ""),
    ("fault expel", "readers", Complaint, ""),
    ("fault fence", "pays", Complaint, ""),
    ("fault kill", "1", Complaint, ""),
    ("fault list", "", Complaint, ""),
    ("fault move-coordinator", "--group readers", Complaint, ""),
    ("fault move-leader", "orders", Complaint, ""),
    ("fault pause", "1", Complaint, ""),
    ("fault rebalance", "", Complaint, ""),
    ("fault remove", "1", Complaint, ""),
    ("fault restart", "1", Complaint, ""),
    ("fault resume", "1", Complaint, ""),
    ("fault retention", "orders", Complaint, ""),
    ("fault start", "1", Complaint, ""),
    ("fault stop", "1", Complaint, ""),
    ("fault wait", "1", Complaint, ""),
    ("feature disable", "streams.version --dry-run", Output, "nothing"),
    ("feature downgrade", "transaction.version=1 --dry-run", Output, "nothing=1"),
    ("feature list", "", Output, ""),
    ("feature upgrade", "transaction.version", Output, "nothing"),
    ("group delete", "OWN", Nothing, "nobody"),
    ("group delete-offsets", "OWN-2 --topic orders -y", Nothing, "nobody --topic orders -y"),
    ("group describe", "readers", Output, "nobody"),
    ("group explain", "readers", Output, "nobody"),
    ("group export", "readers", Output, "nobody"),
    ("group import", "readers DATA/meta.properties", Complaint, "readers DATA/nothing"),
    ("group lag", "readers", Output, "nobody"),
    ("group list", "", Output, ""),
    ("group reset", "readers --to end --dry-run", Output, "readers --to end --topic nothing"),
    ("group topology", "readers", Complaint, "nobody"),
    ("kafka-tool", "kafka-topics --help", Output, "nothing"),
    ("listener clients", "", Nothing, ""),
    ("listener close", "", Nothing, ""),
    ("listener open", "", Nothing, ""),
    ("log dump", "DATA/orders-0", Output, "DATA/nothing-0"),
    ("log export", "--log.dirs DATA --to /dev/null", Complaint, "--log.dirs DATA/nothing --to x"),
    ("logger list", "", Output, "--broker 9"),
    ("logger reset", "gofka_storage", Nothing, "nothing"),
    ("logger set", "gofka_storage=info", Nothing, "nothing=info"),
    ("man", "/dev/null/pages", Complaint, ""),
    // `clients mirror::` uses these commands with a source.
    ("mirror accept", "old schemas", Complaint, ""),
    ("mirror alter", "old --rate 1MB/s", Complaint, ""),
    ("mirror check", "old", Complaint, ""),
    ("mirror create", "old --source 127.0.0.1:2", Complaint, ""),
    ("mirror delete", "old --yes", Complaint, ""),
    ("mirror describe", "old", Complaint, ""),
    ("mirror list", "", Nothing, ""),
    ("mirror pause", "old", Complaint, ""),
    ("mirror resume", "old", Complaint, ""),
    ("mirror stop", "old --yes", Complaint, ""),
    ("mirror verify", "old", Complaint, ""),
    ("partition accept-loss", "orders", Nothing, "nothing"),
    ("partition cancel", "orders", Nothing, "nothing"),
    ("partition elect", "orders", Nothing, "nothing"),
    ("partition list", "orders", Output, "nothing"),
    ("partition move", "orders --replicas 0", Nothing, "nothing --replicas 0"),
    ("partition unthrottle", "--dry-run", Nothing, ""),
    ("produce", "orders DATA/meta.properties", Nothing, "nothing DATA/meta.properties"),
    ("profile add", "OWN -b 127.0.0.1:1", Complaint, ""),
    ("profile list", "", Nothing, ""),
    ("profile remove", "nothing --yes", Complaint, ""),
    ("profile show", "nothing", Complaint, ""),
    ("profile use", "--none", Nothing, "nothing"),
    ("queue create", "OWN-3 orders", Output, ""),
    ("queue delete", "OWN-4 --yes", Nothing, "nobody --yes"),
    ("queue jobs", "workers", Nothing, "nobody"),
    ("queue list", "", Output, ""),
    ("queue redrive", "workers --from orders", Nothing, "workers --from nothing"),
    ("queue work", "workers orders --until-empty -- true", Nothing, "workers nothing -- true"),
    ("quota delete", "--client-id OWN request_percentage", Nothing, "--user nobody"),
    ("quota list", "", Output, ""),
    ("quota set", "--client-id OWN request_percentage=50", Nothing, ""),
    ("restore", "file:///dev/null/backups --log.dir DATA-OWN --yes", Complaint, ""),
    ("schema check", "orders-value FILES/v2.avsc", Nothing, "orders-value DATA/nothing.avsc"),
    ("schema compatibility", "orders-value", Output, ""),
    ("schema delete", "OWN-value --yes", Nothing, "nothing --yes"),
    ("schema diff", "orders-value FILES/v2.avsc", Output, "nothing"),
    ("schema import", "no-url", Complaint, ""),
    ("schema list", "orders-value", Output, "nothing"),
    ("schema mode", "", Output, ""),
    ("schema register", "new-OWN FILES/v1.avsc", Output, "new DATA/nothing.avsc"),
    ("schema show", "orders-value", Output, "nothing"),
    ("storage backups", "", Complaint, ""),
    ("storage move", "file:///dev/null/store", Complaint, ""),
    ("storage status", "", Complaint, "nothing"),
    ("storage take-over", "--yes", Complaint, ""),
    ("storage verify", "", Complaint, ""),
    ("telemetry delete", "OWN", Nothing, "nothing"),
    ("telemetry list", "", Output, ""),
    ("telemetry set", "ann --interval 1m", Nothing, "nothing --interval 1m"),
    ("token create", "", Complaint, ""),
    ("token expire", "nothing --yes", Complaint, ""),
    ("token list", "", Complaint, ""),
    ("token renew", "nothing", Complaint, ""),
    ("topic alter", "orders -c retention.ms=-1", Nothing, "nothing -p 9"),
    ("topic create", "new-OWN", Nothing, ""),
    ("topic delete", "OWN --yes", Nothing, "nothing --yes"),
    ("topic describe", "orders", Output, "nothing"),
    ("topic list", "", Output, ""),
    ("topic restore", "orders", Complaint, ""),
    ("topic trim", "orders --before end --dry-run", Output, "nothing --before end"),
    ("transaction abort", "orders -p0 --start-offset 0", Complaint, "nothing -p0 --start-offset 0"),
    ("transaction describe", "pays", Output, "nobody"),
    ("transaction describe-producers", "orders", Output, "nothing"),
    ("transaction find-hanging", "orders", Nothing, "nothing"),
    ("transaction list", "", Output, ""),
    ("user add", "new-OWN", Password, ""),
    ("user list", "", Output, ""),
    ("user passwd", "ann", Password, "nobody"),
    ("user remove", "OWN --yes", Nothing, "nobody --yes"),
    ("user token", "ann", Output, "nobody"),
    ("voter add", "9", Complaint, ""),
    ("voter list", "", Output, ""),
    ("voter remove", "0 --yes", Complaint, "9 --yes"),
];

/// Those that need no broker.
fn is_alone(command: &str) -> bool {
    ["completions", "dev", "log dump", "log export", "man", "restore"].contains(&command)
        || command.starts_with("profile ")
        || command == "kafka-tool"
}

#[test]
fn each_ends_with_one_line_and_its_exit_code() {
    let mut known: Vec<String> = COMMANDS.iter().map(|row| row.0.replace(' ', "-")).collect();
    known.sort();
    assert_eq!(known, in_the_manual(), "each command has its row above");
    let settings = [
        // Missing topics are not created on demand.
        ("auto.create.topics.enable", "false"),
        ("authorizer.class.name", STANDARD_AUTHORIZER),
        ("super.users", "User:ANONYMOUS"),
        ("tls.addr", "127.0.0.1:0"),
        // `log dump` adds a warning while the journal is in use, which depends on the timing.
        ("log.dir.journal.bytes", "0"),
    ];
    let shell = Shell { broker: Broker::start(Kind::Gofka, &settings) };
    prepare(&shell);
    let broker = &shell.broker;
    thread::scope(|scope| {
        for rows in COMMANDS.chunks(COMMANDS.len().div_ceil(AT_ONCE)) {
            scope.spawn(move || rows.iter().for_each(|row| check(broker, *row)));
        }
    });
    // A command that cannot even print its error still fails.
    let mut mute = gofka_command();
    mute.args(["topic", "list", "-b", &broker.bootstrap()]).stdout(full()).stderr(full());
    assert_eq!(mute.status().expect("it runs").code(), Some(1));
}

/// All commands that have none below them, in order.
fn in_the_manual() -> Vec<String> {
    let dir = tempfile::tempdir().expect("a temporary folder");
    passes(gofka_command().arg("man").arg(dir.path()));
    let pages = fs::read_dir(dir.path()).expect("it was written").map(|page| {
        let page = page.expect("a page");
        let text = fs::read_to_string(page.path()).expect("text");
        (page.file_name().into_string().expect("text"), text)
    });
    let commands = pages.filter(|(_, text)| !text.contains(".SH SUBCOMMANDS"));
    let name = |page: &str| page.trim_start_matches("gofka-").trim_end_matches(".1").to_owned();
    let mut names: Vec<String> = commands.map(|(page, _)| name(&page)).collect();
    names.sort();
    names
}

/// Creates what the rows name.
fn prepare(shell: &Shell) {
    shell.output("topic create orders full closed", "");
    shell.output("produce orders", "1\n");
    for group in ["full", "closed", "full-2", "closed-2"] {
        shell.output(&format!("group reset {group} --topic orders --to end"), "");
    }
    assert_eq!(shell.output("consume orders -g readers -n 1", ""), "1\n");
    for user in ["ann", "full", "closed"] {
        shell.output(&format!("user add {user}"), "");
        shell.output(&format!("acl add reader-{user} --allow read --topic orders"), "");
        shell.output(&format!("telemetry set {user} --metrics nothing."), "");
    }
    let dir = files(&shell.broker);
    fs::write(format!("{dir}/cluster.yaml"), "topics: [orders]").expect("a file");
    fs::write(format!("{dir}/v1.avsc"), "\"int\"").expect("a file");
    fs::write(format!("{dir}/v2.avsc"), "\"long\"").expect("a file");
    for topic in ["orders", "full", "closed"] {
        shell.output(&format!("schema register {topic}-value {dir}/v1.avsc"), "");
    }
    shell.output("quota set --user ann producer_byte_rate=1GB", "");
    Tool::Kcat.ensure();
    let mut pays = kcat_command();
    pays.args(["-P", "-b", &shell.broker.bootstrap(), "-t", "orders"]);
    pays.args(["-X", "transactional.id=pays"]).arg(shell.broker.data_dir().join("meta.properties"));
    passes(&mut pays);
    for queue in ["workers", "full-4", "closed-4"] {
        shell.output(&format!("queue create {queue} orders --keep-jobs"), "");
    }
    shell.output("group reset workers --share --topic orders --to end", "");
}

fn files(broker: &Broker) -> String {
    broker.data_dir().with_file_name("").display().to_string()
}

fn check(broker: &Broker, (command, arguments, writes, missing): Row) {
    let line = |arguments: &str, broker_address: &str| {
        let reach = if is_alone(command) { "" } else { &format!("-b {broker_address}") };
        let line = format!("{command} {reach} {arguments}").replace("FILES", &files(broker));
        line.replace("DATA", &broker.data_dir().display().to_string())
    };
    let own = |name| line(&arguments.replace("OWN", name), &broker.bootstrap());
    let said = ends(&own("full"), full().into(), writes != Nothing);
    let has_output = [Output, Password].contains(&writes);
    assert!(!has_output || said.contains("No space left"), "{command}: {said}");
    let (reader, writer) = io::pipe().expect("a pipe");
    drop(reader);
    ends(&own("closed"), writer.into(), [Password, Complaint].contains(&writes));
    if !missing.is_empty() {
        ends(&line(missing, &broker.bootstrap()), Stdio::null(), true);
    }
    if !is_alone(command) {
        let said = ends(&line(arguments, NOBODY), Stdio::null(), true);
        assert!(said.contains(NOBODY), "{command}: {said}");
        is_interrupted(|address| line(arguments, address));
    }
}

fn full() -> File {
    File::create("/dev/full").expect("Linux has it")
}

fn start(line: &str, stdout: Stdio) -> Process {
    let mut command = gofka_command();
    command.args(line.split_whitespace());
    // Where the tests run in the background of a script, Ctrl-C is ignored, and this would be, too.
    let mut command = behind(&["env", "--default-signal=INT"], &command);
    command.stdin(Stdio::null()).stdout(stdout).stderr(Stdio::piped());
    Process::spawn(&mut command, None).expect("the binary starts")
}

/// The exit code, as a shell has it, and the complaint.
fn end(mut process: Process, line: &str) -> (Option<i32>, String) {
    let status = process.wait(LIMIT).unwrap_or_else(|| panic!("{line}: still running"));
    let mut said = String::new();
    process.child().stderr.take().expect("a pipe").read_to_string(&mut said).expect("text");
    (status.code().or(status.signal().map(|signal| 128 + signal)), said)
}

/// Runs `gofka LINE`: a mistake is reported in one line, and nothing else is.
fn ends(line: &str, stdout: Stdio, is_mistake: bool) -> String {
    let (code, said) = end(start(line, stdout), line);
    let expected = if is_mistake { (Some(1), 1) } else { (Some(0), 0) };
    // `apply` lists what its file does not name.
    let complaints = said.lines().filter(|line| !line.ends_with("--prune removes such entries"));
    assert_eq!((code, complaints.count()), expected, "{line}: {said}");
    said
}

/// Ctrl-C while a command waits for a broker that does not answer.
fn is_interrupted(line: impl Fn(&str) -> String) {
    let listener = TcpListener::bind("127.0.0.1:0").expect("a port");
    listener.set_nonblocking(true).expect("it can be asked");
    let line = line(&listener.local_addr().expect("an address").to_string());
    let process = start(&line, Stdio::null());
    let mut connection = None;
    let calls = eventually(LIMIT, || {
        connection = listener.accept().ok();
        connection.is_some()
    });
    assert!(calls, "{line}: it calls no broker");
    process.signal(Signal::INT);
    assert_eq!(end(process, &line), (Some(130), String::new()), "{line}");
}
