//! Creates the contents of a seed file, and the user of `--tls`, by running `gofka` commands.

use std::fs::File;
use std::io::{BufRead as _, BufReader, Seek as _, Write as _};
use std::path::PathBuf;
use std::process::Stdio;

use gofka_admin::{Result, fail};
use gofka_client::random_text;
use gofka_core::user_messages::{plain, say};
use gofka_faults::DEV_CLIENT_ID;
use serde_json::Value;

use super::nodes::{gofka, own_program};
use super::report::Report;
use super::seed_file::{Schema, Seed, Topic, User};

/// The administrator that `--tls` creates, unless the seed file has a user of this name.
const DEV_USER: &str = "dev";

/// `server` is a plaintext address of the cluster.
pub(super) async fn run(
    seed: &Seed,
    server: &str,
    has_tls: bool,
    report: &mut Report,
) -> Result<()> {
    let seeder =
        Seeder { seed, server, program: own_program()?, directory: report.directory.clone() };
    let about = |kind: &'static str, name: &str| {
        let prefix = format!("{}: {kind} {name}: ", seed.path.display());
        move |error: gofka_admin::Error| error.after(prefix)
    };
    for schema in &seed.schemas {
        seeder.register(schema).await.map_err(about("schema", &schema.subject))?;
    }
    for topic in &seed.topics {
        seeder.create(topic).await.map_err(about("topic", &topic.name))?;
    }
    for (number, user) in (1..).zip(&seed.users) {
        seeder.add(user, number, report).await.map_err(about("user", &user.name))?;
    }
    if has_tls {
        match seed.users.iter().find(|user| user.name == DEV_USER) {
            Some(user) if user.admin => {}
            Some(_) => return Err(about("user", DEV_USER)("--tls requires admin = true".into())),
            None => {
                let user = User { name: DEV_USER.to_owned(), admin: true, ..User::default() };
                seeder.add(&user, 0, report).await?;
            }
        }
        let as_admin = format!("--command-config={}", report.connect_as(DEV_USER).display());
        let seeder = Seeder { server: &report.bootstrap_servers, ..seeder };
        let arguments = vec!["--local".to_owned(), as_admin];
        seeder.run(&["listener", "close"], arguments, Stdio::null()).await?;
    }
    Ok(())
}

struct Seeder<'a> {
    seed: &'a Seed,
    server: &'a str,
    program: PathBuf,
    directory: PathBuf,
}

/// `--NAME=VALUE`, if there is a value.
fn flag(name: &str, value: Option<impl std::fmt::Display>) -> Option<String> {
    value.map(|value| format!("--{name}={value}"))
}

impl Seeder<'_> {
    /// Runs a command, and returns its messages.
    async fn run(&self, command: &[&str], arguments: Vec<String>, input: Stdio) -> Result<String> {
        let mut process = gofka(&self.program);
        process.args(command).args(["-b", self.server]).args(arguments).stdin(input);
        let child = process.stdout(Stdio::null()).stderr(Stdio::piped()).spawn();
        let failed = |error| format!("cannot run gofka {}: {}", command.join(" "), plain(&error));
        let done = child.map_err(failed)?.wait_with_output().await.map_err(failed)?;
        let text = String::from_utf8_lossy(&done.stderr);
        let lines = text.lines().map(|line| line.trim_start_matches("gofka: "));
        let messages = lines.collect::<Vec<_>>().join("; ");
        if done.status.success() { Ok(messages) } else { Err(messages.into()) }
    }

    /// A file without a name that has `text`.
    fn input(&self, text: &str) -> Result<File> {
        let written = tempfile::tempfile_in(&self.directory).and_then(|mut file| {
            file.write_all(text.as_bytes())?;
            file.rewind().map(|()| file)
        });
        Ok(written.map_err(|error| format!("cannot write a temporary file: {}", plain(&error)))?)
    }

    async fn register(&self, schema: &Schema) -> Result<()> {
        let Schema { subject, file, text, format, references } = schema;
        let (path, input, format) = match (file, text) {
            (Some(file), None) => {
                (self.seed.resolve(file).display().to_string(), Stdio::null(), format.as_deref())
            }
            (None, Some(text)) => {
                ("-".to_owned(), self.input(text)?.into(), format.as_deref().or(Some("avro")))
            }
            _ => return fail!("give either file or text"),
        };
        let references = references.iter().map(|(name, of)| format!("--reference={name}={of}"));
        let last = ["--".to_owned(), subject.clone(), path];
        let arguments = references.chain(flag("format", format)).chain(last).collect();
        self.run(&["schema", "register"], arguments, input).await.map(drop)
    }

    async fn create(&self, topic: &Topic) -> Result<()> {
        let settings = topic.settings().into_iter().map(|pair| format!("--config={pair}"));
        let arguments = settings
            .chain(flag("partitions", topic.partitions))
            .chain(flag("replication-factor", topic.replication_factor))
            .chain(["--".to_owned(), topic.name.clone()]);
        self.run(&["topic", "create"], arguments.collect(), Stdio::null()).await?;
        if !topic.records.is_empty() {
            let lines: Vec<String> = topic.records.iter().map(Value::to_string).collect();
            let produced = self.produce(topic, self.input(&lines.join("\n"))?).await;
            produced.map_err(|error| error.after("records, counted as lines: "))?;
        }
        let Some(path) = topic.records_file.as_ref().map(|it| self.seed.resolve(it)) else {
            return Ok(());
        };
        let file = File::open(&path).map_err(|it| format!("{}: {}", path.display(), plain(&it)))?;
        self.produce(topic, file).await.map_err(|it| it.after(format!("{}: ", path.display())))
    }

    async fn produce(&self, topic: &Topic, mut records: File) -> Result<()> {
        let mut lines = BufReader::new(&records).lines().map_while(std::io::Result::ok);
        let first = lines.find(|line| !line.trim().is_empty()).unwrap_or_default();
        let first: Value =
            serde_json::from_str(first.trim_start_matches('\u{feff}')).unwrap_or_default();
        records.rewind().map_err(|error| plain(&error))?;
        let arguments = ["--input=json".to_owned(), format!("-Xclient.id={DEV_CLIENT_ID}")]
            .into_iter()
            .chain(first["partition"].is_number().then(|| "--keep-partitions".to_owned()))
            .chain(flag("schema", topic.schema.as_ref()))
            .chain(flag("key-schema", topic.key_schema.as_ref()))
            .chain(["--".to_owned(), topic.name.clone()]);
        let warnings = self.run(&["produce"], arguments.collect(), records.into()).await?;
        if !warnings.is_empty() {
            say(&format!("gofka: {}: topic {}: {warnings}", self.seed.path.display(), topic.name));
        }
        Ok(())
    }

    /// `number` names the directory of the user's settings, because a user name may be any text.
    async fn add(&self, user: &User, number: usize, report: &mut Report) -> Result<()> {
        let password = user.password.clone().unwrap_or_else(random_text);
        let settings = self.directory.join(format!("user-{number}"));
        let list =
            |name, names: &[String]| flag(name, (!names.is_empty()).then(|| names.join(",")));
        let switches = [("--read", user.read), ("--write", user.write), ("--admin", user.admin)];
        let arguments = (switches.into_iter().filter(|it| it.1).map(|it| it.0.to_owned()))
            .chain(list("topics", &user.topics))
            .chain(list("groups", &user.groups))
            .chain(list("transactional-ids", &user.transactional_ids))
            .chain(flag("settings", Some(settings.display())))
            .chain(["--password-file=-".to_owned(), "--".to_owned(), user.name.clone()]);
        self.run(&["user", "add"], arguments.collect(), self.input(&password)?.into()).await?;
        report.add_user(&user.name, password, settings);
        Ok(())
    }
}
