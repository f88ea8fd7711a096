// What overload.go asks the cluster before and after its load.

package main

import (
	"context"
	"encoding/binary"
	"fmt"
	"maps"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

const (
	settleLimit = 3 * time.Minute
	settlePause = 200 * time.Millisecond
	// A record is lost if the high watermarks or the reader have not advanced for this long.
	progressLimit = 20 * time.Second
)

type watcher struct {
	admin *kadm.Client
	topic string
}

// settledState is that of a topic whose replicas are all in sync.
type settledState struct {
	highWatermarks map[int32]int64
	// The sum over all partitions, also of the topic "quiet".
	leaderEpochs int64
}

func newWatcher(o options) watcher {
	return watcher{kadm.NewClient(client(o, kgo.MetadataMinAge(settlePause/2))), o.topic}
}

func total(offsets map[int32]int64) (sum int64) {
	for _, offset := range offsets {
		sum += offset
	}
	return sum
}

// await calls isDone until it holds.
func await(what string, isDone func() bool) {
	for began := time.Now(); !isDone(); time.Sleep(settlePause) {
		if time.Since(began) > settleLimit {
			must(fmt.Errorf("%s after %v", what, settleLimit))
		}
	}
}

func (w watcher) highWatermarks() map[int32]int64 {
	offsets := map[int32]int64{}
	await("not all partitions have a leader", func() bool {
		listed, err := w.admin.ListEndOffsets(context.Background(), w.topic)
		listed.Each(func(end kadm.ListedOffset) { offsets[end.Partition] = end.Offset })
		return err == nil && listed.Error() == nil
	})
	return offsets
}

// settled waits until all replicas are in sync, and the acknowledged records are committed.
func (w watcher) settled(acknowledged map[uint64]position) (state settledState) {
	advanced := time.Now()
	await("not all replicas are in sync", func() bool {
		topics, err := w.admin.ListTopics(context.Background(), w.topic, "quiet")
		isInSync := err == nil && topics.Error() == nil
		state.leaderEpochs = 0
		topics.EachPartition(func(partition kadm.PartitionDetail) {
			state.leaderEpochs += int64(partition.LeaderEpoch)
			isInSync = isInSync && len(partition.ISR) == len(partition.Replicas)
		})

		ends := w.highWatermarks()
		if !isInSync || !maps.Equal(ends, state.highWatermarks) {
			advanced = time.Now()
		}
		state.highWatermarks = ends
		for _, at := range acknowledged {
			if at.offset >= ends[at.partition] {
				return time.Since(advanced) > progressLimit
			}
		}
		return isInSync
	})
	return state
}

// countLost reads the topic from these offsets, and counts the acknowledged records that it lacks.
func countLost(o options, from map[int32]int64, acknowledged map[uint64]position) int {
	starts := map[int32]kgo.Offset{}
	for partition, offset := range from {
		starts[partition] = kgo.NewOffset().At(offset)
	}
	reader := client(o, kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{o.topic: starts}))
	defer reader.Close()

	missing := maps.Clone(acknowledged)
	for len(missing) > 0 {
		limited, cancel := context.WithTimeout(context.Background(), progressLimit)
		fetches := reader.PollFetches(limited)
		hasTimedOut := limited.Err() != nil
		cancel()
		if hasTimedOut && fetches.NumRecords() == 0 {
			break
		}
		fetches.EachRecord(func(record *kgo.Record) {
			if len(record.Key) == 8 {
				delete(missing, binary.BigEndian.Uint64(record.Key))
			}
		})
	}
	return len(missing)
}
