//! `gofka apply`: shows the plan of `gofka_admin::apply`, asks, and reports what remains.

use std::collections::HashSet;
use std::path::{Path, PathBuf};

use clap::Args;
use gofka_admin::apply::file::{ClusterFile, Password};
use gofka_admin::apply::{
    Action, Allowed, Cluster, Difference, Line, Obstacle, Options, Plan, export,
};
use gofka_admin::list::first_of;
use gofka_admin::registry::{one_line, owner};
use gofka_admin::{Error, List, Result};

use crate::registry_connection::{BuiltIn, RegistryFlag};
use crate::{ClusterFlags, Output, Stop, confirm, output, say};

/// The exit status if the cluster differs from the file. 1 is a failure, and 2 a wrong argument.
const DIFFERS: u8 = 3;
/// The plan has all skipped differences, and this many are repeated at the end.
const REPEATED_MAX: usize = 10;
const UNCHANGED: &str = "nothing was changed";

/// Make the cluster match a file of topics, queues, users, ACLs, quotas and schemas
///
/// The command checks the whole file, shows a plan, and asks before it changes anything. It never
/// deletes a topic or a schema. Without --prune, it leaves alone what the file does not name. The
/// file has the format of gofka dev --seed, but its records are not applied.
///
/// The exit status is 0 if the cluster matches the file, and 1 after an error. It is 3 if
/// differences remain: after --dry-run, or because some changes were skipped. All other changes
/// have then been made.
///
/// Example: gofka apply cluster.yaml --dry-run
#[derive(Args, Debug)]
#[expect(clippy::struct_excessive_bools, reason = "each is a flag")]
pub(crate) struct ApplyArgs {
    /// A YAML, TOML or JSON file, or a directory of such files; - means standard input
    #[arg(required_unless_present = "export")]
    file: Option<PathBuf>,
    /// Do not ask for confirmation; required when there is no terminal
    #[arg(short, long)]
    yes: bool,
    /// Only show the plan, and exit with status 3 if anything differs
    #[arg(long)]
    dry_run: bool,
    /// Also make changes that may delete records, such as a shorter retention
    #[arg(long)]
    allow_data_loss: bool,
    /// Also remove the unlisted ACLs of the file's principals, and add ACLs that take access away
    #[arg(long)]
    remove_permissions: bool,
    /// Also remove the users, ACLs and quotas that the file does not name; includes
    /// --remove-permissions
    #[arg(long)]
    prune: bool,
    /// Print the cluster as such a file in YAML, without passwords
    #[arg(long, conflicts_with_all = ["file", "yes", "dry_run", "allow_data_loss"])]
    #[arg(conflicts_with_all = ["remove_permissions", "prune", "Output"])]
    export: bool,
    #[command(flatten)]
    cluster: ClusterFlags,
    #[command(flatten)]
    registry: RegistryFlag,
    #[command(flatten)]
    output: Output,
}

impl ApplyArgs {
    /// Returns the exit status.
    pub(crate) fn run(&self) -> Result<u8, Stop> {
        if let Some(path) = &self.file {
            return self.apply(path);
        }
        let text = export(&mut self.connect(true)?, &mut |note| say(&format!("gofka: {note}")))?;
        output::write(&text).map(|()| 0)
    }

    fn connect(&self, with_registry: bool) -> Result<Cluster> {
        let access = self.cluster.access()?;
        let mut client = access.connect()?;
        let registry = if !with_registry {
            None
        } else if self.registry.is_given() || access.registry()?.urls.is_some() {
            Some(self.registry.connect(&access)?)
        } else if let Some(registry) = owner::connect(&access, client.any())? {
            Some(registry)
        } else if self.export && BuiltIn::query(client.any())?.is_none() {
            None
        } else {
            Some(self.registry.connect(&access)?)
        };
        Ok(Cluster { access, client, registry })
    }

    fn options(&self) -> Options {
        let permission_loss = self.remove_permissions || self.prune;
        let allowed = Allowed { data_loss: self.allow_data_loss, permission_loss };
        Options { allowed, prunes: self.prune, is_dry_run: self.dry_run }
    }

    fn apply(&self, path: &Path) -> Result<u8, Stop> {
        let file = ClusterFile::read(path)?;
        if file.is_empty() && self.prune {
            let why = "it has no entries, so --prune would remove all users, ACLs and quotas";
            return Err(failure(path, &why.into(), UNCHANGED));
        }
        warn_about_file(&file);

        let mut cluster = self.connect(file.has_schemas())?;
        let mut plan = self.plan(&mut cluster, &file)?;
        self.show(&mut cluster, &plan, path)?;

        let count = changes(&plan).len();
        let remaining = if self.dry_run || count == 0 {
            plan.differences
        } else {
            confirm::plan(self.yes, &format!("Make {}?", counted(count)))?;
            if !self.yes {
                plan = self.plan_again(&mut cluster, &file, &plan)?;
            }

            let made = counted(changes(&plan).len());
            let advice = "some changes may have been made; it is safe to run the command again";
            let remaining =
                plan.apply(&mut cluster).map_err(|error| failure(path, &error, advice))?;
            say(&format!("made {made}"));
            remaining
        };

        report_skipped(path, &remaining);
        Ok(if remaining.is_empty() { 0 } else { DIFFERS })
    }

    fn plan<'a>(&self, cluster: &mut Cluster, file: &'a ClusterFile) -> Result<Plan<'a>, Stop> {
        let unchanged = |error| failure(&file.path, &error, UNCHANGED);

        let plan = Plan::new(cluster, file, self.options()).map_err(unchanged)?;
        match plan.validate(cluster) {
            // A user who may only describe can still look for differences.
            Err(error) if self.dry_run && error.is_denial() => {
                say(&format!("gofka: warning: the changes could not be validated: {error}"));
            }
            validated => validated.map_err(unchanged)?,
        }
        Ok(plan)
    }

    /// The plan for the cluster as it is after the question. It has only `confirmed` changes.
    fn plan_again<'a>(
        &self,
        cluster: &mut Cluster,
        file: &'a ClusterFile,
        confirmed: &Plan<'_>,
    ) -> Result<Plan<'a>, Stop> {
        let plan = self.plan(cluster, file)?;
        if !changes(&plan).is_subset(&changes(confirmed)) {
            let why = "the cluster has changed since the plan was shown; run the command again";
            return Err(failure(&file.path, &why.into(), UNCHANGED));
        }
        Ok(plan)
    }

    fn show(&self, cluster: &mut Cluster, plan: &Plan<'_>, path: &Path) -> Result<(), Stop> {
        let warnings = plan.warnings(&mut cluster.client);
        for warning in warnings.map_err(|error| failure(path, &error, UNCHANGED))? {
            warn(path, &warning);
        }
        for unchecked in &plan.unchecked {
            warn(path, &format!("the command could not check {unchecked}"));
        }

        match plan.unnamed(&mut cluster.client) {
            Ok(unnamed) if unnamed.is_empty() => {}
            Ok(unnamed) => say(&one_line(&format!(
                "gofka: {} does not name {}; only --prune removes such entries",
                path.display(),
                first_of(&unnamed, REPEATED_MAX)
            ))),
            Err(error) => {
                warn(path, &format!("could not list the other users, ACLs and quotas: {error}"));
            }
        }

        let limit = if plan.unchecked.is_empty() { "" } else { ", as far as it was checked" };
        let matches = format!("the cluster matches {}{limit}", path.display());
        match self.output.print_or(&table(&plan.differences), &matches) {
            // The exit status must be true even if nobody reads the plan.
            Ok(()) | Err(Stop::ReaderGone) => Ok(()),
            Err(stop) => Err(stop),
        }
    }
}

/// The differences that are not skipped.
fn changes<'a>(plan: &'a Plan<'_>) -> HashSet<(Action, &'a str, &'a str, &'a str, Line)> {
    let rows = plan.differences.iter().filter(|row| row.obstacle.is_none());
    rows.map(|row| (row.action, row.kind, &*row.name, &*row.detail, row.line)).collect()
}

fn counted(count: usize) -> String {
    format!("{count} {}", if count == 1 { "change" } else { "changes" })
}

fn warn(path: &Path, warning: &str) {
    say(&format!("gofka: warning: {}: {}", path.display(), one_line(warning)));
}

fn failure(path: &Path, error: &Error, outcome: &str) -> Stop {
    format!("{}: {}; {outcome}", path.display(), one_line(&error.message).trim_end_matches('.'))
        .into()
}

fn warn_about_file(file: &ClusterFile) {
    let path = file.path.display();
    if file.is_empty() {
        say(&format!("gofka: warning: {path} has no entries"));
    }
    for warning in &file.warnings {
        warn(&file.path, warning);
    }

    let mut users = file.users.iter();
    if let Some(user) = users.find(|user| matches!(user.password, Some(Password::Text(_)))) {
        say(&format!(
            "gofka: warning: {path}: {}: the password is in the file itself; outside of \
             tests, use password_file or password_env",
            user.line
        ));
    }
    if file.topics.iter().any(|topic| !topic.records.is_empty()) {
        say(&format!("gofka: {path}: records are not applied; only gofka dev --seed writes them"));
    }
}

fn table(differences: &[Difference]) -> List {
    let mut list = List::new(&["action", "kind", "name", "detail", "line", "skipped"]);
    for difference in differences {
        let action = match difference.action {
            Action::Create => "create",
            Action::Change => "change",
            Action::Remove => "remove",
        };
        list.push([
            action.into(),
            difference.kind.into(),
            difference.name.as_str().into(),
            difference.detail.as_str().into(),
            difference.line.is_in_file().then_some(difference.line.number).into(),
            difference.obstacle.as_ref().map(reason).into(),
        ]);
    }

    if differences.iter().any(|row| !row.line.file.is_empty()) {
        list.add_column("file", differences.iter().map(|row| row.line.file.into()).collect());
    }
    list
}

fn reason(obstacle: &Obstacle) -> &str {
    match obstacle {
        Obstacle::DataLoss => "requires --allow-data-loss",
        Obstacle::PermissionLoss => "requires --remove-permissions",
        Obstacle::Manual(advice) => advice,
    }
}

fn report_skipped(path: &Path, differences: &[Difference]) {
    let mut skipped = differences.iter().filter_map(|row| Some((row, row.obstacle.as_ref()?)));
    for (Difference { line, kind, name, detail, .. }, obstacle) in
        skipped.by_ref().take(REPEATED_MAX)
    {
        let detail = if detail.is_empty() { String::new() } else { format!(" ({detail})") };
        let text = line.before(format!("skipped {kind} {name}{detail}: {}", reason(obstacle)));
        say(&format!("gofka: {}: {}", path.display(), one_line(&text)));
    }
    if let more @ 1.. = skipped.count() {
        say(&format!("gofka: skipped {more} more"));
    }
}
