// Metadata and Produce requests for wide.go, on franz-go's connections.

package main

import (
	"cmp"
	"context"
	"encoding/binary"
	"hash/crc32"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// A megabyte, with records of 1 kB.
const recordsOfARequest = 1000

// place is a partition.
type place struct {
	topic     string
	topicID   [16]byte
	partition int32
}

// layout is what a node knows of all partitions.
type layout struct {
	nodes  []int32
	places []place
	// Of those that have one.
	leaders map[place]int32
	// Whether all have a leader, and all their copies in sync.
	inSync bool
}

type writer struct {
	*kgo.Client
	value []byte
}

func newWriter(o options, more ...kgo.Opt) *writer {
	return &writer{client(o, more...), payload(o.size)}
}

// layout is empty where no node answers.
func (w *writer) layout() layout {
	for _, node := range w.SeedBrokers() {
		answer, err := kmsg.NewPtrMetadataRequest().RequestWith(context.Background(), node)
		if err == nil {
			return layoutOf(answer)
		}
	}
	return layout{}
}

func (w *writer) wholeLayout() (known layout) {
	persist("all copies are in sync", func() bool {
		known = w.layout()
		return known.inSync
	})
	return known
}

func layoutOf(answer *kmsg.MetadataResponse) layout {
	known := layout{leaders: map[place]int32{}, inSync: true}
	for _, node := range answer.Brokers {
		known.nodes = append(known.nodes, node.NodeID)
	}
	for _, topic := range answer.Topics {
		if topic.IsInternal {
			continue
		}
		for _, partition := range topic.Partitions {
			at := place{*topic.Topic, topic.TopicID, partition.Partition}
			known.places = append(known.places, at)
			if partition.Leader >= 0 {
				known.leaders[at] = partition.Leader
			}
			if partition.Leader < 0 || len(partition.ISR) < len(partition.Replicas) {
				known.inSync = false
			}
		}
	}
	// The same order from both brokers.
	slices.SortFunc(known.places, func(a, b place) int {
		return cmp.Or(cmp.Compare(a.topic, b.topic), cmp.Compare(a.partition, b.partition))
	})
	return known
}

// writeToEach returns when each of these partitions has acknowledged a record.
func (w *writer) writeToEach(left []place) {
	persist("each partition takes a record", func() bool {
		known, led := w.layout(), map[int32][]place{}
		for _, at := range left {
			if leader, isLed := known.leaders[at]; isLed {
				led[leader] = append(led[leader], at)
			}
		}
		var taken sync.Map
		var nodes sync.WaitGroup
		for node, places := range led {
			nodes.Go(func() {
				for some := range slices.Chunk(places, recordsOfARequest) {
					for at := range w.write(node, some) {
						taken.Store(at, true)
					}
				}
			})
		}
		nodes.Wait()
		left = slices.DeleteFunc(slices.Clone(left), func(at place) bool {
			_, isTaken := taken.Load(at)
			return isTaken
		})
		return len(left) == 0
	})
}

// write sends one request with a record for each time that a partition is named, and gives the
// partitions that have acknowledged.
func (w *writer) write(node int32, places []place) map[place]bool {
	counts := map[place]int{}
	for _, at := range places {
		counts[at]++
	}
	request := kmsg.NewPtrProduceRequest()
	request.Acks, request.TimeoutMillis = -1, 10_000
	// An answer has the name or the id, by its version.
	indexOf := func(name string, id [16]byte) int {
		return slices.IndexFunc(request.Topics, func(topic kmsg.ProduceRequestTopic) bool {
			return topic.Topic == name || topic.TopicID == id
		})
	}
	for at, count := range counts {
		index := indexOf(at.topic, at.topicID)
		if index < 0 {
			index = len(request.Topics)
			topic := kmsg.ProduceRequestTopic{Topic: at.topic, TopicID: at.topicID}
			request.Topics = append(request.Topics, topic)
		}
		request.Topics[index].Partitions = append(request.Topics[index].Partitions,
			kmsg.ProduceRequestTopicPartition{Partition: at.partition, Records: w.batch(count)})
	}
	answer, err := request.RequestWith(context.Background(), w.Broker(int(node)))
	if err != nil {
		return nil
	}
	taken := map[place]bool{}
	for _, topic := range answer.Topics {
		asked := request.Topics[indexOf(topic.Topic, topic.TopicID)]
		for _, partition := range topic.Partitions {
			if partition.ErrorCode == 0 {
				taken[place{asked.Topic, asked.TopicID, partition.Partition}] = true
			}
		}
	}
	return taken
}

// batch has so many records, of a producer that is not idempotent.
func (w *writer) batch(count int) []byte {
	const lengthAt, epochAt, checksumAt, attributesAt = 8, 12, 17, 21
	now := time.Now().UnixMilli()
	batch := kmsg.RecordBatch{
		PartitionLeaderEpoch: -1, Magic: 2, LastOffsetDelta: int32(count - 1), FirstTimestamp: now,
		MaxTimestamp: now, ProducerID: -1, ProducerEpoch: -1, FirstSequence: -1,
		NumRecords: int32(count),
	}
	for delta := range count {
		record := kmsg.Record{OffsetDelta: int32(delta), Value: w.value}
		// Without the one byte that says a length of 0.
		body := record.AppendTo(nil)[1:]
		batch.Records = append(binary.AppendVarint(batch.Records, int64(len(body))), body...)
	}
	bytes := batch.AppendTo(nil)
	binary.BigEndian.PutUint32(bytes[lengthAt:], uint32(len(bytes)-epochAt))
	binary.BigEndian.PutUint32(bytes[checksumAt:], crc32.Checksum(bytes[attributesAt:], castagnoli))
	return bytes
}

var castagnoli = crc32.MakeTable(crc32.Castagnoli)
