//! `gofka profile`: named connections, so that a remote cluster needs no flags.
//!
//! These commands only manage files. `cluster_flags.rs` applies a profile to other commands.

use std::fmt::Write as _;
use std::path::PathBuf;

use clap::{ArgGroup, Args, Parser, Subcommand};
use gofka_admin::users::client_files::escaped;
use gofka_admin::{ConnectionSettings, List};
use serde_json::Value;

use crate::profile_store::{self, Selector, Store};
use crate::{Output, Stop, confirm, say, settings_file};

#[derive(Parser, Debug)]
pub(crate) struct ProfileArgs {
    #[command(subcommand)]
    action: Action,
    #[command(flatten)]
    output: Output,
}

#[derive(Subcommand, Debug)]
enum Action {
    /// Save the address and credentials of a cluster under a name
    ///
    /// The profile is a copy of the settings, including the password, that only you can read. It
    /// refers to certificate and key files by their absolute paths. The command does not connect
    /// to the cluster.
    ///
    /// Example: gofka profile add prod --command-config alice
    Add(Add),
    /// List the profiles, without their passwords
    ///
    /// Example: gofka profile list
    List,
    /// Show a profile, without its password
    ///
    /// Example: gofka profile show prod
    Show {
        /// The name of the profile [default: the profile that commands use now]
        name: Option<String>,
    },
    /// Make a profile the default for later commands
    ///
    /// The default applies to every command that has none of --profile, -b and --command-config,
    /// unless GOFKA_PROFILE is set. Each such command prints the name of the profile to stderr.
    ///
    /// Example: gofka profile use prod
    Use {
        /// The name of the profile
        #[arg(required_unless_present = "none")]
        name: Option<String>,
        /// Use no profile, so that commands connect to 127.0.0.1:9092 again
        #[arg(long, conflicts_with = "name")]
        none: bool,
    },
    /// Delete a profile and its copy of the credentials
    ///
    /// If it is the default profile, commands fail until you run gofka profile use again.
    ///
    /// Example: gofka profile remove prod
    Remove {
        /// The name of the profile
        name: String,
        /// Do not ask for confirmation
        #[arg(short, long)]
        yes: bool,
    },
}

#[derive(Args, Debug)]
#[command(group(ArgGroup::new("cluster").required(true).multiple(true)))]
struct Add {
    /// The name of the profile
    name: String,
    /// The brokers to connect to; overrides bootstrap.servers in the --command-config file
    #[arg(short = 'b', long = "bootstrap-server", value_name = "HOST:PORT,...", group = "cluster")]
    servers: Option<String>,
    /// A file with client settings, or a directory that gofka user add --settings has written
    #[arg(long, value_name = "FILE", group = "cluster")]
    command_config: Option<PathBuf>,
    /// Overwrite the profile if it exists
    #[arg(long)]
    replace: bool,
}

impl ProfileArgs {
    pub(crate) fn run(self) -> Result<(), Stop> {
        let store = Store::locate()?;
        match self.action {
            Action::Add(add) => Ok(add.run(&store)?),
            Action::List => self.output.print_found(&list(&store)?),
            Action::Show { name } => self.output.print(&show(&store, name)?),
            Action::Use { name, .. } => Ok(set_default(&store, name.as_deref())?),
            Action::Remove { name, yes } => {
                store.file(&name)?;
                confirm::deletion(yes, || {
                    Ok(format!("Delete profile {name} and its credentials?"))
                })?;
                Ok(store.remove(&name)?)
            }
        }
    }
}

impl Add {
    fn run(self, store: &Store) -> Result<(), String> {
        let settings =
            settings_file::to_store(self.servers.as_deref(), self.command_config.as_deref())?;
        let mut text = String::new();
        for (key, value) in settings {
            // The format drops a leading space that is not escaped.
            let backslash = if value.starts_with(' ') { "\\" } else { "" };
            let _ = writeln!(text, "{key}={backslash}{}", escaped(&value));
        }
        store.save(&self.name, &text, self.replace)
    }
}

fn set_default(store: &Store, name: Option<&str>) -> Result<(), String> {
    if let Some(name) = name {
        store.file(name)?;
    }
    store.set_default(name)?;
    let selected = profile_store::selected()?;
    if selected.as_ref().map(|(name, _)| name.as_str()) != name {
        let variable = Selector::Environment.name();
        say(&format!("gofka: {variable} is set and overrides the default profile; unset it"));
    }
    Ok(())
}

const COLUMNS: [&str; 5] = ["profile", "active", "servers", "protocol", "user"];

/// The values for [`COLUMNS`]. The connection is unknown if the profile cannot be loaded.
fn summary(name: &str, active: Option<&str>, access: Option<&ConnectionSettings>) -> [Value; 5] {
    [
        name.into(),
        (active == Some(name)).into(),
        access.map(|it| it.servers.as_str()).into(),
        access.map(ConnectionSettings::protocol).into(),
        access.and_then(|it| it.credentials.as_ref()).map(|it| &*it.user).into(),
    ]
}

fn list(store: &Store) -> Result<List, String> {
    let active = profile_store::selected()?.map(|(name, _)| name);
    let mut list = List::new(&COLUMNS);
    for name in store.names()? {
        let access = store.file(&name).and_then(|file| settings_file::of_flags(None, Some(&file)));
        let access = access.inspect_err(|why| say(&format!("gofka: {why}"))).ok();
        list.push(summary(&name, active.as_deref(), access.as_ref()));
    }
    Ok(list)
}

fn show(store: &Store, name: Option<String>) -> Result<List, String> {
    let active = profile_store::selected()?.map(|(name, _)| name);
    let name = name.or_else(|| active.clone());
    let name = name.ok_or("no profile is active; name one of those in gofka profile list")?;
    let is_path = active.as_ref() == Some(&name) && name.starts_with('/');
    let file = if is_path { name.as_str().into() } else { store.file(&name)? };
    let access = settings_file::of_flags(None, Some(&file))?;
    let details = [
        access.credentials.as_ref().map(|credentials| credentials.mechanism.name()).into(),
        access.ca_file.as_ref().map(|path| path.display().to_string()).into(),
        file.display().to_string().into(),
    ];
    let mut list = List::new(&[&COLUMNS[..], &["mechanism", "ca_file", "file"]].concat());
    list.push_all([&summary(&name, active.as_deref(), Some(&access))[..], &details].concat());
    Ok(list)
}
