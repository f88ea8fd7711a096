// Loads on one partition that come from many connections. Apache Kafka handles one request of a
// connection at a time, so a single producer would measure its own queue.
//
//	bench create --partitions N --config K=V   creates the topic, and waits until it is in sync
//	bench spread --rate N --producers P        N records a second from P producers in turn, while a
//	                                           consumer reads them at a follower, if there is one
//	bench large-batches --producers P          each writes batches of 128 kB, one after the other

package main

import (
	"context"
	"encoding/binary"
	"errors"
	"slices"
	"sort"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

const recordsOfALargeBatch = 128

func create(o options) map[string]float64 {
	w := newWriter(o)
	defer w.Close()
	configs := map[string]*string{}
	if name, value, isSet := strings.Cut(o.config, "="); isSet {
		configs[name] = &value
	}
	replicas := int16(len(strings.Split(o.bootstrap, ",")))
	admin := kadm.NewClient(w.Client)
	_, err := admin.CreateTopic(context.Background(), int32(o.partitions), replicas, configs, o.topic)
	must(err)
	w.firstPartition(o.topic)

	// Kafka names the leader of a new partition before that broker accepts its records.
	persist("all leaders serve the topic", func() bool {
		ends, err := admin.ListEndOffsets(context.Background(), o.topic)
		return err == nil && ends.Error() == nil && len(ends[o.topic]) == o.partitions
	})
	return map[string]float64{}
}

// firstPartition waits until all partitions are in sync, and returns the first one of the topic.
func (w *writer) firstPartition(topic string) (first place, known layout) {
	persist("the topic is known", func() bool {
		known = w.wholeLayout()
		at := slices.IndexFunc(known.places, func(at place) bool { return at.topic == topic })
		if at >= 0 {
			first = known.places[at]
		}
		return at >= 0
	})
	return first, known
}

// arrival says that the records before an offset were there at some time.
type arrival struct {
	end int64
	at  time.Time
}

func spread(o options) map[string]float64 {
	var written produceRequests
	var producers []*kgo.Client
	for range o.producers {
		producer := client(o, kgo.WithHooks(&written))
		defer producer.Close()
		producers = append(producers, producer)
	}
	var lock sync.Mutex
	var arrivals []arrival
	sentAt := map[int64]time.Time{}
	ctx, stop := context.WithCancel(context.Background())
	defer stop()
	go tail(ctx, o, func(end int64) {
		lock.Lock()
		defer lock.Unlock()
		arrivals = append(arrivals, arrival{end, time.Now()})
	})
	value, sent := payload(o.size), 0
	seen := onSchedule(o, &written, func(done func(error)) {
		begin, isMeasured := time.Now(), sent >= o.warm
		producer := producers[sent%len(producers)]
		producer.Produce(ctx, &kgo.Record{Value: value}, func(r *kgo.Record, err error) {
			lock.Lock()
			if isMeasured {
				sentAt[r.Offset] = begin
			}
			lock.Unlock()
			done(err)
		})
		sent++
	})
	var took []time.Duration
	persist("the consumer has all records", func() bool {
		lock.Lock()
		defer lock.Unlock()
		took = nil
		for offset, begin := range sentAt {
			first := sort.Search(len(arrivals), func(at int) bool { return arrivals[at].end > offset })
			if first == len(arrivals) {
				return false
			}
			took = append(took, arrivals[first].at.Sub(begin))
		}
		return true
	})
	seen["read_p50_ms"] = percentiles(took)["p50_ms"]
	return seen
}

// tail fetches new records from a replica, and reports the offset after each response.
func tail(ctx context.Context, o options, arrived func(end int64)) {
	w := newWriter(o)
	defer w.Close()
	at, known := w.firstPartition(o.topic)
	isFollower := func(node int32) bool { return node != known.leaders[at] }
	follower := slices.IndexFunc(known.nodes, isFollower)
	replica := w.Broker(int(known.nodes[max(follower, 0)]))
	ends, err := kadm.NewClient(w.Client).ListEndOffsets(context.Background(), o.topic)
	must(err)
	partition := kmsg.NewFetchRequestTopicPartition()
	partition.FetchOffset, partition.PartitionMaxBytes = ends[o.topic][0].Offset, 1<<20
	for {
		request := kmsg.NewPtrFetchRequest()
		request.MaxWaitMillis, request.MinBytes = 500, 1
		request.Topics = []kmsg.FetchRequestTopic{
			{Topic: at.topic, TopicID: at.topicID, Partitions: []kmsg.FetchRequestTopicPartition{partition}},
		}
		response, err := request.RequestWith(ctx, replica)
		if ctx.Err() != nil {
			return
		}
		must(err)
		for _, topic := range response.Topics {
			if topic.Partitions[0].ErrorCode != 0 {
				// The follower has not reached the offset yet.
				time.Sleep(pauseBetweenTries)
			}
			partition.FetchOffset = offsetAfter(topic.Partitions[0].RecordBatches, partition.FetchOffset)
		}
		arrived(partition.FetchOffset)
	}
}

// offsetAfter returns the offset after the whole batches, or from if there are none.
func offsetAfter(batches []byte, from int64) int64 {
	const lengthAt, afterLength, lastDeltaAt = 8, 12, 23
	for len(batches) >= afterLength {
		size := afterLength + int(binary.BigEndian.Uint32(batches[lengthAt:]))
		if size > len(batches) {
			break
		}
		base := int64(binary.BigEndian.Uint64(batches))
		from = base + int64(binary.BigEndian.Uint32(batches[lastDeltaAt:])) + 1
		batches = batches[size:]
	}
	return from
}

func largeBatches(o options) map[string]float64 {
	var acknowledged atomic.Int64
	var stop atomic.Bool
	var producers sync.WaitGroup
	for range o.producers {
		w := newWriter(o)
		at, known := w.firstPartition(o.topic)
		request := kmsg.NewPtrProduceRequest()
		request.Acks, request.TimeoutMillis = -1, 30_000
		batch := kmsg.ProduceRequestTopicPartition{Records: w.batch(recordsOfALargeBatch)}
		request.Topics = []kmsg.ProduceRequestTopic{
			{Topic: at.topic, TopicID: at.topicID, Partitions: []kmsg.ProduceRequestTopicPartition{batch}},
		}
		producers.Go(func() {
			defer w.Close()
			for !stop.Load() {
				response, err := request.RequestWith(context.Background(), w.Broker(int(known.leaders[at])))
				must(err)
				if response.Topics[0].Partitions[0].ErrorCode != 0 {
					must(errors.New("a batch was refused"))
				}
				acknowledged.Add(int64(recordsOfALargeBatch * o.size))
			}
		})
	}
	time.Sleep(time.Second)
	ready()
	begin, before := time.Now(), acknowledged.Load()
	time.Sleep(time.Duration(o.seconds) * time.Second)
	rate := float64(acknowledged.Load()-before) / time.Since(begin).Seconds()
	stop.Store(true)
	producers.Wait()
	return map[string]float64{"bytes_per_second": rate}
}
