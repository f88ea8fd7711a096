//! StreamsGroupTopologyDescriptionUpdate (93), version 0.

use kafka_protocol::messages::{GroupId, TopicName};
use kafka_protocol::protocol::StrBytes;

super::messages! {
    api StreamsGroupTopologyDescriptionUpdate, versions 0..=0, flexible from 0;
    request DescriptionUpdateRequest {
        group_id: GroupId,
        member_id: StrBytes,
        topology_epoch: i32,
        topology_description: TopologyDescription,
    }
    response DescriptionUpdateResponse {
        throttle_time_ms: i32,
        error_code: i16,
        error_message: Option<StrBytes>,
    }
    struct TopologyDescription { subtopologies: Vec<Subtopology>, global_stores: Vec<GlobalStore> }
    struct Subtopology { subtopology_id: StrBytes, nodes: Vec<Node> }
    struct GlobalStore { source: Node, processor: Node }
    struct Node {
        name: StrBytes,
        node_type: i8,
        source_topics: Vec<TopicName>,
        sink_topic: Option<TopicName>,
        stores: Vec<StrBytes>,
        successors: Vec<StrBytes>,
    }
}
