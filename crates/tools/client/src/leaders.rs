//! Routes requests to the leaders of partitions.

use std::collections::{BTreeMap, BTreeSet};

use kafka_protocol::messages::metadata_response::MetadataResponseTopic;
use kafka_protocol::protocol::Request;

use crate::names::name_of;
use crate::retry::Retry;
use crate::{Client, Error};

/// The partitions of one leader, by topic.
type Led<'a> = BTreeMap<&'a str, Vec<i32>>;

impl Client {
    /// Sends a request to each leader of these partitions. Repeats all while one of the responses'
    /// `codes` passes by itself, or if a leader has just gone down.
    pub async fn send_to_leaders<R: Request>(
        &mut self,
        topics: &[MetadataResponseTopic],
        newest: i16,
        request: impl Fn(Led<'_>) -> R,
        codes: impl Fn(&R::Response) -> Vec<i16>,
    ) -> Result<Vec<R::Response>, Error> {
        let (retry, mut topics) = (Retry::start(), topics.to_vec());
        loop {
            let round = async {
                let mut responses = Vec::new();
                for (leader, led) in by_leader(&topics)? {
                    responses.push(self.node(leader).await?.send(newest, &request(led)).await?);
                }
                Ok(responses)
            };
            let result = round.await;
            let is_repeated = match &result {
                Ok(responses) => {
                    retry.after_codes(responses.iter().flat_map(&codes).collect()).await
                }
                Err(error) => self.is_failover(error) && retry.after_loss().await,
            };
            if !is_repeated {
                return result;
            }
            topics = self.refresh(&topics).await?;
        }
    }

    /// The same partitions with their current leaders.
    pub async fn refresh(
        &mut self,
        topics: &[MetadataResponseTopic],
    ) -> Result<Vec<MetadataResponseTopic>, Error> {
        let names: Vec<String> = topics.iter().map(|topic| name_of(topic).to_owned()).collect();
        let mut current = self.topics(Some(&names)).await?;
        for topic in &mut current {
            let before = topics.iter().filter(|before| before.name == topic.name);
            let indexes: BTreeSet<i32> =
                before.flat_map(|it| &it.partitions).map(|it| it.partition_index).collect();
            topic.partitions.retain(|partition| indexes.contains(&partition.partition_index));
        }
        Ok(current)
    }
}

fn by_leader(topics: &[MetadataResponseTopic]) -> Result<BTreeMap<i32, Led<'_>>, Error> {
    let mut by_leader: BTreeMap<i32, Led<'_>> = BTreeMap::new();
    for topic in topics {
        for partition in &topic.partitions {
            let (name, index) = (name_of(topic), partition.partition_index);
            if partition.leader_id.0 < 0 {
                return Err(Error::NoLeader(name.to_owned(), index));
            }
            by_leader
                .entry(partition.leader_id.0)
                .or_default()
                .entry(name)
                .or_default()
                .push(index);
        }
    }
    Ok(by_leader)
}
