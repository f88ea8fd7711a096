// The Kafka clients of `cargo xtask tiering`. --count applies to each partition of --topic.
//
//	bench uploaded --count N                  waits until N records are in the object store
//	bench offloaded --count N                 waits until N records have left the broker's disk
//	bench history --count N --consumers C     reads the first N records, with consumers that share
//	                                          the --partitions

package main

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

const tieringLimit = 5 * time.Minute

type offsetLister func(*kadm.Client, context.Context, ...string) (kadm.ListedOffsets, error)

func uploaded(o options) map[string]float64 {
	return awaitOffset(o, (*kadm.Client).ListLatestRemoteOffsets, o.count-1)
}

func offloaded(o options) map[string]float64 {
	return awaitOffset(o, (*kadm.Client).ListLocalLogStartOffsets, o.count)
}

// awaitOffset returns when list reports at least the wanted offset for every partition.
func awaitOffset(o options, list offsetLister, wanted int) map[string]float64 {
	admin := kadm.NewClient(client(o))
	defer admin.Close()
	for begin := time.Now(); ; time.Sleep(pauseBetweenTries) {
		offsets, err := list(admin, context.Background(), o.topic)
		reached := 0
		offsets.Each(func(listed kadm.ListedOffset) {
			if listed.Err == nil && listed.Offset >= int64(wanted) {
				reached++
			}
		})
		if reached == o.partitions {
			return map[string]float64{"seconds": time.Since(begin).Seconds()}
		}
		if time.Since(begin) > tieringLimit {
			must(fmt.Errorf("only %d of %d partitions of %s have reached offset %d (error: %v)",
				reached, o.partitions, o.topic, wanted, err))
		}
	}
}

func history(o options) map[string]float64 {
	ready()
	begin := time.Now()
	var consumers sync.WaitGroup
	for first := range min(o.consumers, o.partitions) {
		partitions := map[int32]kgo.Offset{}
		for partition := first; partition < o.partitions; partition += o.consumers {
			partitions[int32(partition)] = kgo.NewOffset().At(0)
		}
		consumers.Go(func() { readHistory(o, partitions) })
	}
	consumers.Wait()
	return map[string]float64{"seconds": time.Since(begin).Seconds()}
}

// readHistory reads with franz-go's default fetch sizes, and fails unless each record arrives once
// and in order.
func readHistory(o options, partitions map[int32]kgo.Offset) {
	topics := map[string]map[int32]kgo.Offset{o.topic: partitions}
	// It is not closed, because that would wait for the fetch that is under way.
	consumer := client(o, kgo.ConsumePartitions(topics))
	limit, cancel := context.WithTimeout(context.Background(), tieringLimit)
	defer cancel()
	next := map[int32]int64{}
	for unfinished := len(partitions); unfinished > 0; {
		fetches := consumer.PollFetches(limit)
		must(fetches.Err())
		var finished []int32
		fetches.EachPartition(func(fetched kgo.FetchTopicPartition) {
			before := next[fetched.Partition]
			for index, record := range fetched.Records {
				if expected := before + int64(index); record.Offset != expected {
					must(fmt.Errorf("partition %d has offset %d instead of %d",
						fetched.Partition, record.Offset, expected))
				}
			}
			after := before + int64(len(fetched.Records))
			next[fetched.Partition] = after
			if before < int64(o.count) && after >= int64(o.count) {
				finished = append(finished, fetched.Partition)
			}
		})
		if len(finished) > 0 {
			consumer.PauseFetchPartitions(map[string][]int32{o.topic: finished})
			unfinished -= len(finished)
		}
	}
}
