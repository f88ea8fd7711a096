//! Connects the keeper of `gofka-mirror` to the source and to this cluster.

use std::collections::{BTreeMap, BTreeSet};

use gofka_client::Client;
use gofka_core::error::ErrorCode;
use gofka_core::ids::{NodeId, Uuid};
use gofka_core::time::Now;
use gofka_core::topic_name::SCHEMAS;
use gofka_mirror::Change;
use gofka_mirror::cut_over::{Ends, Reports};
use gofka_mirror::groups::GroupOffsets;
use gofka_mirror::keeper::{Call, Clusters};
use gofka_mirror::local_state::{Differences, Groups, SchemaDifference, View};
use gofka_mirror::source_state::{SourceState, Unread};
use gofka_raft::decisions::{Environment, change_mirror};

use super::differences::LogComparer;
use super::peers::{self, Ask, Reply};
use super::problem::Problem;
use super::run::Run;
use super::schemas::SchemaComparer;
use super::source::{LATEST, offsets};
use super::{audit, read, status};

const GROUPS_AT_ONCE: usize = 100;

pub(super) struct Connections<'a> {
    run: &'a Run,
    /// Is dropped after each failure.
    client: Option<Client>,
    known_groups: BTreeSet<String>,
    logs: LogComparer,
    schemas: SchemaComparer,
}

impl<'a> Connections<'a> {
    pub(super) fn new(run: &'a Run) -> Self {
        Self {
            run,
            client: None,
            known_groups: BTreeSet::new(),
            logs: LogComparer::default(),
            schemas: SchemaComparer::default(),
        }
    }

    async fn compare_schemas(&mut self, client: &mut Client) -> Result<SchemaDifference, Problem> {
        let topics = self.run.metadata(client, Some(vec![SCHEMAS.to_owned()])).await?.topics;
        let topic =
            topics.first().ok_or(Problem(format!("the source does not describe {SCHEMAS}")))?;
        self.schemas.compare(self.run, client, topic).await
    }
}

/// Leaves out the `groups` that have no coordinator at present.
async fn by_coordinator<T>(
    run: &Run,
    groups: Vec<T>,
    name: fn(&T) -> &str,
) -> BTreeMap<NodeId, Vec<T>> {
    let mut by_node: BTreeMap<_, Vec<_>> = BTreeMap::new();
    for group in groups {
        if let Ok(node) = run.options.groups.find(name(&group)).await {
            by_node.entry(node).or_default().push(group);
        }
    }
    by_node
}

impl Clusters for Connections<'_> {
    fn now(&self) -> Now {
        self.run.options.clock.now()
    }

    fn view(&self) -> View {
        self.run.view()
    }

    fn read_source(&mut self, is_stable: bool) -> Call<'_, Result<SourceState, Unread>> {
        Box::pin(async move {
            let mut client = self.run.connect(self.client.take()).await?;
            let source =
                read::read(self.run, &mut client, &mut self.known_groups, is_stable).await?;
            self.client = Some(client);
            Ok(source)
        })
    }

    fn source_ends(&mut self, topics: Vec<String>) -> Call<'_, Result<Ends, Unread>> {
        Box::pin(async move {
            let mut client = self.run.connect(self.client.take()).await?;
            let found = self.run.metadata(&mut client, Some(topics.clone())).await?.topics;
            let ends = offsets(&mut client, &found, LATEST).await?;
            self.client = Some(client);
            match topics.iter().find(|topic| !ends.contains_key(*topic)) {
                Some(topic) => {
                    Err(Unread::temporary(format!("the source does not report the end of {topic}")))
                }
                None => Ok(ends),
            }
        })
    }

    /// Does not ask the controller if the metadata here has the change already.
    fn change(&mut self, change: Change) -> Call<'_, Result<Vec<String>, Unread>> {
        let run = self.run;
        let before = run.image();
        let environment = Environment::new(run.node(), &run.options.config.fixed, &Uuid::new_v4);
        let tried = change_mirror(&before, environment, &run.name, &change);
        Box::pin(async move {
            let mut answer = tried.answer;
            if !tried.records.is_empty() {
                answer = run.options.controller.change_mirror(&run.name, change).await;
                audit::log_changes(&run.name, &before, &tried.records, answer.is_ok());
                // The leaders of new copies can then report in the same round.
                run.options.partitions.apply(run.image()).await;
            }
            answer.map_err(|error| Unread {
                is_temporary: error.code != ErrorCode::PolicyViolation,
                why: Problem::from(error).0,
            })
        })
    }

    fn reports(&mut self, topics: Vec<String>) -> Call<'_, Reports> {
        Box::pin(async move { status::collect(self.run, &topics).await.0 })
    }

    fn read_groups(&mut self, groups: Vec<(String, bool)>) -> Call<'_, Groups> {
        Box::pin(async move {
            let mut found = Groups::new();
            for (node, groups) in by_coordinator(self.run, groups, |(name, _)| name).await {
                for chunk in groups.chunks(GROUPS_AT_ONCE) {
                    let reply = peers::call::<Groups>(self.run, node, Ask::Groups(chunk.to_vec()));
                    let Some(groups) = reply.await else { break };
                    found.extend(groups);
                }
            }
            found
        })
    }

    fn store_groups(&mut self, groups: Vec<GroupOffsets>) -> Call<'_, BTreeMap<String, ErrorCode>> {
        Box::pin(async move {
            let mut errors = BTreeMap::new();
            for (node, groups) in by_coordinator(self.run, groups, |offsets| &offsets.group).await {
                for chunk in groups.chunks(GROUPS_AT_ONCE) {
                    let ask = Ask::Commit(self.run.node(), chunk.to_vec());
                    let Some(reply) = peers::call::<Reply>(self.run, node, ask).await else {
                        break;
                    };
                    for (offsets, code) in chunk.iter().zip(reply.commits) {
                        if code != ErrorCode::None {
                            errors.insert(offsets.group.clone(), code);
                        }
                    }
                }
            }
            errors
        })
    }

    fn compare<'a>(&'a mut self, source: &'a SourceState) -> Call<'a, Result<Differences, Unread>> {
        Box::pin(async move {
            let run = self.run;
            let mut client = run.connect(self.client.take()).await?;
            let mut differences = self.logs.compare(run, &mut client, source).await?;
            if run.view().has_other_schemas()
                && source.topic(SCHEMAS).is_some_and(|found| found.is_readable)
            {
                let compared = self.compare_schemas(&mut client).await;
                differences.schemas = Some(run.recover(&mut client, compared).await?);
            }
            self.client = Some(client);
            Ok(differences)
        })
    }
}
