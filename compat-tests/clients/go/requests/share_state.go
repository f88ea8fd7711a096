// What brokers ask of the share coordinator.

package main

import (
	"encoding/base64"
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"
)

var shareStateCases = []testCase{
	{kmsg.FindCoordinator, "share-state/find", findShareCoordinator, since(5)},
	{kmsg.InitializeShareGroupState, "share-state/initialize", initializeShareState, nil},
	{kmsg.ReadShareGroupState, "share-state/read", readShareState, nil},
	{kmsg.WriteShareGroupState, "share-state/write", writeShareState, nil},
	{kmsg.DeleteShareGroupState, "share-state/delete", deleteShareState, nil},
	{kmsg.ReadShareGroupStateSummary, "share-state/summary", summarizeShareState, nil},
}

// The states of records, as the coordinator keeps them.
const (
	available    = 0
	acknowledged = 2
	archived     = 4
)

type stateBatch = kmsg.WriteShareGroupStateRequestTopicPartitionStateBatch

// share is a partition as one share group reads it.
type share struct {
	group     string
	topic     [16]byte
	partition int32
}

func (s share) find() *kmsg.FindCoordinatorRequest {
	req := kmsg.NewPtrFindCoordinatorRequest()
	id := base64.RawURLEncoding.EncodeToString(s.topic[:])
	req.CoordinatorType = 2
	req.CoordinatorKeys = []string{fmt.Sprintf("%s:%s:%d", s.group, id, s.partition)}
	return req
}

func (s share) initialize(epoch int32, start int64) *kmsg.InitializeShareGroupStateRequest {
	part := kmsg.InitializeShareGroupStateRequestTopicPartition{
		Partition: s.partition, StateEpoch: epoch, StartOffset: start,
	}
	req := &kmsg.InitializeShareGroupStateRequest{GroupID: s.group}
	req.Topics = append(req.Topics, kmsg.InitializeShareGroupStateRequestTopic{TopicID: s.topic})
	req.Topics[0].Partitions = append(req.Topics[0].Partitions, part)
	return req
}

func (s share) read(leader int32) *kmsg.ReadShareGroupStateRequest {
	part := kmsg.ReadShareGroupStateRequestTopicPartition{Partition: s.partition, LeaderEpoch: leader}
	req := &kmsg.ReadShareGroupStateRequest{GroupID: s.group}
	req.Topics = append(req.Topics, kmsg.ReadShareGroupStateRequestTopic{TopicID: s.topic})
	req.Topics[0].Partitions = append(req.Topics[0].Partitions, part)
	return req
}

func (s share) write(epoch, leader int32, start int64, batches ...stateBatch) *kmsg.WriteShareGroupStateRequest {
	part := kmsg.WriteShareGroupStateRequestTopicPartition{
		Partition: s.partition, StateEpoch: epoch, LeaderEpoch: leader, StartOffset: start,
		DeliveryCompleteCount: int32(len(batches)), StateBatches: batches,
	}
	req := &kmsg.WriteShareGroupStateRequest{GroupID: s.group}
	req.Topics = append(req.Topics, kmsg.WriteShareGroupStateRequestTopic{TopicID: s.topic})
	req.Topics[0].Partitions = append(req.Topics[0].Partitions, part)
	return req
}

func (s share) remove() *kmsg.DeleteShareGroupStateRequest {
	part := kmsg.DeleteShareGroupStateRequestTopicPartition{Partition: s.partition}
	req := &kmsg.DeleteShareGroupStateRequest{GroupID: s.group}
	req.Topics = append(req.Topics, kmsg.DeleteShareGroupStateRequestTopic{TopicID: s.topic})
	req.Topics[0].Partitions = append(req.Topics[0].Partitions, part)
	return req
}

func (s share) summary() *kmsg.ReadShareGroupStateSummaryRequest {
	part := kmsg.ReadShareGroupStateSummaryRequestTopicPartition{Partition: s.partition}
	req := &kmsg.ReadShareGroupStateSummaryRequest{GroupID: s.group}
	req.Topics = append(req.Topics, kmsg.ReadShareGroupStateSummaryRequestTopic{TopicID: s.topic})
	req.Topics[0].Partitions = append(req.Topics[0].Partitions, part)
	return req
}

func fared(first, last int64, state int8, count int16) stateBatch {
	return stateBatch{FirstOffset: first, LastOffset: last, DeliveryState: state, DeliveryCount: count}
}

// shareServed waits until the coordinator of s serves it.
func (r *run) shareServed(s share) {
	eventually("the share coordinator serves", func() bool {
		if r.use(s.find()).(*kmsg.FindCoordinatorResponse).Coordinators[0].ErrorCode != 0 {
			return false
		}
		resp := r.use(s.summary()).(*kmsg.ReadShareGroupStateSummaryResponse)
		return resp.Topics[0].Partitions[0].ErrorCode == 0
	})
}

// warmShares waits until the share coordinator serves every partition of its topic.
func (r *run) warmShares(topic string) {
	for n := range 40 {
		r.shareServed(share{fmt.Sprint("warm-", n), r.id(topic), 0})
	}
}

// share is the first partition of a new topic, without state.
func (r *run) share() share {
	topic := r.topic("", 2)
	r.warmShares(topic)
	return share{r.name, r.id(topic), 0}
}

// askAmiss asks about what is not there, or has no state.
func askAmiss[R kmsg.Request](r *run, s share, request func(share) R) {
	r.ask("no state", request(share{s.group, s.topic, 1}))
	r.ask("no such partition", request(share{s.group, s.topic, 7}))
	r.ask("negative partition", request(share{s.group, s.topic, -1}))
	r.ask("no such topic", request(share{s.group, r.id("none"), 0}))
	r.ask("no group", request(share{"", s.topic, 0}))
}

func findShareCoordinator(r *run) {
	r.share()
	req := share{"a:b", [16]byte{15: 1}, 3}.find()
	req.CoordinatorKeys = append(req.CoordinatorKeys, "group", "group:short:0", "")
	r.ask("good and bad keys", req)
}

func initializeShareState(r *run) {
	s := r.share()
	r.ask("without a start", s.initialize(3, -1))
	r.also("is so", s.summary())
	r.ask("earlier epoch", s.initialize(2, 5))
	r.ask("negative epoch", s.initialize(-1, 5))
	r.use(s.write(3, 0, 2, fared(4, 6, archived, 1)))
	r.ask("reset", s.initialize(4, 1))
	r.also("is reset", s.read(0))
	askAmiss(r, s, func(s share) kmsg.Request { return s.initialize(1, 0) })
	r.ask("no topics", &kmsg.InitializeShareGroupStateRequest{GroupID: s.group})
}

func readShareState(r *run) {
	s := r.share()
	r.use(s.initialize(3, 5))
	r.ask("first leader", s.read(0))
	r.ask("later leader", s.read(4))
	r.ask("earlier leader", s.read(3))
	r.ask("no leader", s.read(-1))
	r.also("knows the leader", s.summary())
	askAmiss(r, s, func(s share) kmsg.Request { return s.read(0) })
}

func writeShareState(r *run) {
	s := r.share()
	r.use(s.initialize(3, 0))
	r.use(s.read(2))
	r.ask("some", s.write(3, 2, 0, fared(0, 9, available, 2), fared(20, 29, acknowledged, 1)))
	r.ask("over them", s.write(3, 2, 3, fared(5, 24, archived, 1), fared(8, 8, acknowledged, 2)))
	r.also("are combined", s.read(2))
	r.ask("earlier start", s.write(3, 2, 1))
	r.ask("no start", s.write(3, 2, -1))
	r.also("the start stays", s.summary())
	r.ask("earlier leader", s.write(3, 1, 9))
	r.ask("earlier state", s.write(2, 2, 9))
	r.ask("no epochs", s.write(-1, -1, 9))
	r.ask("later epochs", s.write(9, 9, 26))
	r.also("the epochs stay", s.summary())
	askAmiss(r, s, func(s share) kmsg.Request { return s.write(3, 2, 0) })
}

func deleteShareState(r *run) {
	s := r.share()
	r.use(s.initialize(3, 5))
	r.ask("one", s.remove())
	r.also("is gone", s.summary())
	r.also("begins anew", s.initialize(1, 0))
	askAmiss(r, s, share.remove)
}

func summarizeShareState(r *run) {
	s := r.share()
	r.use(s.initialize(3, 5))
	r.use(s.write(3, 0, 7, fared(9, 9, archived, 1)))
	r.ask("one", s.summary())
	askAmiss(r, s, share.summary)
}
