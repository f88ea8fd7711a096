// Which users may see, make, change and delete topics.

package main

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

var topicRights = []testCase{
	{kmsg.Metadata, "rights/metadata", maySeeTopics, nil},
	{kmsg.Metadata, "rights/auto-create", mayCreateByAsking, atEnds},
	{kmsg.DescribeTopicPartitions, "rights/describe-topic-partitions", mayDescribePartitions, nil},
	{kmsg.DescribeLogDirs, "rights/describe-log-dirs", mayDescribeLogDirs, nil},
	{kmsg.CreateTopics, "rights/create-topics", mayCreateTopics, nil},
	{kmsg.CreatePartitions, "rights/create-partitions", mayCreatePartitions, nil},
	{kmsg.DeleteTopics, "rights/delete-topics", mayDeleteTopics, nil},
}

// onlyThings leaves in lists of everything what is there for all users, and stays.
func onlyThings(resp kmsg.Response) {
	isThing := func(name string) bool { return slices.Contains(things, name) }
	switch answer := resp.(type) {
	case *kmsg.MetadataResponse:
		answer.Topics = filter(answer.Topics, func(one kmsg.MetadataResponseTopic) bool {
			return one.Topic != nil && isThing(*one.Topic)
		})
	case *kmsg.DescribeTopicPartitionsResponse:
		type topic = kmsg.DescribeTopicPartitionsResponseTopic
		answer.Topics = filter(answer.Topics, func(one topic) bool {
			return one.Topic != nil && isThing(*one.Topic)
		})
	case *kmsg.DescribeLogDirsResponse:
		for i := range answer.Dirs {
			dir := &answer.Dirs[i]
			dir.Topics = filter(dir.Topics, func(one kmsg.DescribeLogDirsResponseDirTopic) bool {
				return isThing(one.Topic)
			})
		}
	case *kmsg.ListConfigResourcesResponse:
		type configured = kmsg.ListConfigResourcesResponseConfigResource
		answer.ConfigResources = filter(answer.ConfigResources, func(one configured) bool {
			// The broker is 0.
			return one.Name == "0" || isThing(one.Name)
		})
	case *kmsg.ListGroupsResponse:
		answer.Groups = filter(answer.Groups, func(one kmsg.ListGroupsResponseGroup) bool {
			return isThing(one.Group)
		})
	case *kmsg.ListTransactionsResponse:
		type transaction = kmsg.ListTransactionsResponseTransactionState
		answer.TransactionStates = filter(answer.TransactionStates, func(one transaction) bool {
			return isThing(one.TransactionalID)
		})
	}
}

func maySeeTopics(r *run) {
	ask := func(label string, req *kmsg.MetadataRequest) {
		req.IncludeTopicAuthorizedOperations, req.IncludeClusterAuthorizedOperations = true, true
		r.ask(label, req)
	}
	names := named
	if r.version < 4 {
		// There, whoever names a topic may make it.
		names = things
	}
	ask("names", metadataRequest(names...))
	if r.version >= 12 {
		byID := metadataRequest(named...)
		for i := range byID.Topics {
			byID.Topics[i].Topic, byID.Topics[i].TopicID = nil, r.id(named[i])
		}
		ask("ids", byID)
	}
	r.trim = onlyThings
	ask("everything", allTopics(r.version))
}

// mayCreateByAsking names topics that the broker makes for whoever may make them.
func mayCreateByAsking(r *run) {
	r.trim = func(resp kmsg.Response) {
		answer := resp.(*kmsg.MetadataResponse)
		for i := range answer.Topics {
			topic := &answer.Topics[i]
			// Kafka says at first that it is not there yet.
			if topic.ErrorCode != kerr.TopicAuthorizationFailed.Code {
				topic.ErrorCode, topic.TopicID, topic.Partitions = 0, [16]byte{}, nil
			}
		}
	}
	req := metadataRequest(r.name, r.foreign())
	req.AllowAutoTopicCreation = true
	r.ask("two", req)
}

func mayDescribePartitions(r *run) {
	ask := func(label string, names ...string) {
		req := kmsg.NewPtrDescribeTopicPartitionsRequest()
		req.ResponsePartitionLimit = 2000
		req.Topics = each(names, func(name string) kmsg.DescribeTopicPartitionsRequestTopic {
			asked := kmsg.NewDescribeTopicPartitionsRequestTopic()
			asked.Topic = name
			return asked
		})
		r.ask(label, req)
	}
	ask("names", named...)
	r.trim = onlyThings
	ask("everything")
}

func mayDescribeLogDirs(r *run) {
	r.trim = onlyThings
	r.ask("everything", kmsg.NewPtrDescribeLogDirsRequest())
}

func mayCreateTopics(r *run) {
	r.trim = onlyOwn
	mine, foreign := newTopic(r.name, 1, 1), newTopic(r.foreign(), 1, 1)
	req := createRequest(mine, foreign, newTopic("orders", 1, 1))
	req.ValidateOnly = true
	r.ask("validated", req)
	if r.version == r.highest(req) {
		req.ValidateOnly = false
		r.ask("made", req)
	}
}

func mayCreatePartitions(r *run) {
	req := partitionsRequest(each(named, func(topic string) kmsg.CreatePartitionsRequestTopic {
		return more(topic, 3)
	})...)
	req.ValidateOnly = true
	r.ask("validated", req)
}

func mayDeleteTopics(r *run) {
	mine, foreign := r.name, r.foreign()
	r.make(newTopic(mine, 1, 1), newTopic(foreign, 1, 1))
	r.ask("names", deleteRequest(mine, foreign, mine+".missing", "no-such-thing"))
	if r.version < 6 {
		return
	}
	mine, foreign = mine+".id", foreign+".id"
	r.make(newTopic(mine, 1, 1), newTopic(foreign, 1, 1))
	byID := deleteRequest(mine, foreign, "no-such-thing")
	for i := range byID.Topics {
		topic := &byID.Topics[i]
		topic.Topic, topic.TopicID = nil, r.id(*topic.Topic)
	}
	r.ask("ids", byID)
}
