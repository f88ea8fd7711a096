//! The flags that select the cluster, shared by all commands.

use std::io::{self, IsTerminal as _};
use std::path::{Path, PathBuf};

use clap::Args;
use gofka_admin::ConnectionSettings;

use crate::profile_store::{self, Selector, Store};
use crate::{Output, confirm, say, settings_file};

/// How to connect to the cluster.
#[derive(Args, Debug)]
pub(crate) struct ClusterFlags {
    /// The brokers to connect to; one reachable broker is enough [default: 127.0.0.1:9092]
    ///
    /// This flag overrides bootstrap.servers in the --command-config file.
    #[arg(short = 'b', long = "bootstrap-server", value_name = "HOST:PORT,...", global = true)]
    servers: Option<String>,
    /// A file with client settings for TLS and authentication, or a user's directory
    ///
    /// The directory is one that gofka user add --settings has written.
    ///
    /// Use the property names of Kafka's tools (their files work here) or of librdkafka:
    ///
    ///   security.protocol=SASL_SSL
    ///   sasl.mechanism=SCRAM-SHA-512
    ///   sasl.username=ann
    ///   sasl.password=...
    ///   ssl.ca.location=ca.pem
    ///
    /// Example: gofka topic list -b broker1:9093 --command-config client.properties
    #[arg(long, value_name = "FILE", global = true, verbatim_doc_comment)]
    command_config: Option<PathBuf>,
    /// Connect with this saved profile; see gofka profile
    ///
    /// Without this flag, -b and --command-config, a command uses the profile in the environment
    /// variable GOFKA_PROFILE, or else the one that gofka profile use has selected. Together with
    /// this flag, -b replaces only the address of the profile.
    #[arg(long, value_name = "NAME", global = true)]
    profile: Option<String>,
}

impl ClusterFlags {
    /// The given flags, each after a space, for a command that a message suggests.
    pub(crate) fn as_arguments(&self) -> String {
        let file = self.command_config.as_ref().map(|path| path.display().to_string());
        let flags =
            [("-b", &self.servers), ("--command-config", &file), ("--profile", &self.profile)];

        let mut arguments = String::new();
        for (flag, value) in flags {
            if let Some(value) = value {
                arguments.extend([" ", flag, " ", &shlex::try_quote(value).unwrap_or_default()]);
            }
        }
        arguments
    }

    pub(crate) fn access(&self) -> Result<ConnectionSettings, String> {
        self.as_a_client().map(ConnectionSettings::by_owner_socket)
    }

    /// Whether the command line names a cluster.
    pub(crate) const fn is_given(&self) -> bool {
        self.servers.is_some() || self.command_config.is_some() || self.profile.is_some()
    }

    /// Connection settings that never use a node's Unix socket.
    pub(crate) fn as_a_client(&self) -> Result<ConnectionSettings, String> {
        let Some((name, selector)) = self.profile()? else {
            let file = self.command_config.as_deref();
            return settings_file::of_flag(self.servers.as_deref(), "--command-config", file);
        };
        if selector == Selector::Environment && Path::new(&name).is_absolute() {
            return settings_file::of_profile(None, Path::new(&name));
        }
        let file = Store::locate().and_then(|store| store.file(&name));
        let file = file.map_err(|why| match selector {
            Selector::Default => {
                format!("{why}; change the default with gofka profile use NAME, or with --none")
            }
            Selector::Flag | Selector::Environment => format!("{}: {why}", selector.name()),
        })?;
        let access = settings_file::of_profile(self.servers.as_deref(), &file)?;
        let description = format!("profile {name} at {}", access.servers);
        // The user may have forgotten a selection that is not in the command line. A script that
        // sets the variable has not, but the default also applies to scripts that never chose it.
        let may_surprise = match selector {
            Selector::Flag => false,
            Selector::Environment => io::stderr().is_terminal(),
            Selector::Default => true,
        };
        if confirm::set_profile(description.clone()) && may_surprise {
            say(&format!("gofka: using {description}"));
        }
        Ok(access)
    }

    fn profile(&self) -> Result<Option<(String, Selector)>, String> {
        match (&self.profile, &self.servers, &self.command_config) {
            (Some(_), _, Some(_)) => {
                Err("--profile and --command-config cannot be combined; pass only one".to_owned())
            }
            (Some(name), ..) => Ok(Some((name.clone(), Selector::Flag))),
            (None, None, None) => profile_store::selected(),
            // The password of a profile must not be sent to an address that is meant for another
            // cluster.
            (None, ..) => Ok(None),
        }
    }
}

// The arguments of a command whose subcommands `A` connect to a cluster and print lists.
#[derive(Args, Debug)]
pub(crate) struct Subcommands<A: clap::Subcommand> {
    #[command(subcommand)]
    pub(crate) action: A,
    #[command(flatten)]
    pub(crate) cluster: ClusterFlags,
    #[command(flatten)]
    pub(crate) output: Output,
}
