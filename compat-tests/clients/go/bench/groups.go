// The commands of `cargo xtask compare --groups`: members of the newer protocol (KIP-848), each a
// client of its own, with franz-go's defaults.
//
//	bench cold --count N       N members begin at once, on three partitions each
//	bench idle --count N       N groups of two with nothing to read, for --seconds
//	bench heartbeats --count N the same, but members only report, each by one connection

package main

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// quietAfter is how long after a change both brokers have members report at their usual interval.
const quietAfter = 16 * time.Second

// reader is one member.
type reader struct {
	*kgo.Client
	owned atomic.Int32
}

// join starts a member that tells of each record.
func join(o options, group string, read func(*reader, *kgo.Record), more ...kgo.Opt) *reader {
	r := &reader{}
	count := func(sign int32) func(context.Context, *kgo.Client, map[string][]int32) {
		return func(_ context.Context, _ *kgo.Client, partitions map[string][]int32) {
			r.owned.Add(sign * int32(len(partitions[o.topic])))
		}
	}
	r.Client = client(o, append(more, kgo.ConsumerGroup(group), kgo.ConsumeTopics(o.topic),
		kgo.ServerSideBalancer(), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()),
		kgo.OnPartitionsAssigned(count(1)), kgo.OnPartitionsRevoked(count(-1)),
		kgo.OnPartitionsLost(count(-1)))...)
	go func() {
		for {
			fetches := r.PollFetches(context.Background())
			if fetches.IsClientClosed() {
				return
			}
			fetches.EachRecord(func(record *kgo.Record) { read(r, record) })
		}
	}()
	return r
}

func until(what string, ready func() bool) {
	for deadline := time.Now().Add(3 * time.Minute); !ready(); time.Sleep(time.Millisecond) {
		if time.Now().After(deadline) {
			must(errors.New("not in time: " + what))
		}
	}
}

// haveShares says whether the members have all partitions, and none two more than another.
func haveShares(members []*reader, partitions int) bool {
	sum, least := 0, partitions/len(members)
	for _, member := range members {
		owned := int(member.owned.Load())
		if sum += owned; owned < least || owned > least+1 {
			return false
		}
	}
	return sum == partitions
}

// filled makes the topic, and gives a function that writes a record to each of its partitions.
func filled(o options, partitions int) func() {
	producer := client(o, kgo.RecordPartitioner(kgo.ManualPartitioner()))
	_, err := kadm.NewClient(producer).CreateTopic(context.Background(), int32(partitions), 1, nil, o.topic)
	must(err)
	write := func() {
		records := make([]*kgo.Record, partitions)
		for p := range records {
			records[p] = &kgo.Record{Partition: int32(p), Value: payload(100)}
		}
		must(producer.ProduceSync(context.Background(), records...).FirstErr())
	}
	write()
	return write
}

func millisSince(begin time.Time) float64 { return float64(time.Since(begin).Microseconds()) / 1e3 }

// cold measures the last of three groups: a JIT compiler has seen the work by then.
func cold(o options) (seen map[string]float64) {
	partitions := 3 * o.count
	filled(o, partitions)
	for round := range 3 {
		var read sync.Map
		var distinct atomic.Int32
		note := func(_ *reader, record *kgo.Record) {
			if _, again := read.LoadOrStore(record.Partition, true); !again {
				distinct.Add(1)
			}
		}
		begin := time.Now()
		members := make([]*reader, o.count)
		for n := range members {
			// A new partition waits for the fetch that is under way. So long do Java and librdkafka.
			members[n] = join(o, fmt.Sprint("cold-", round), note, kgo.FetchMaxWait(500*time.Millisecond))
		}
		until("all is read", func() bool { return int(distinct.Load()) == partitions })
		seen = map[string]float64{"read_ms": millisSince(begin)}
		until("each has its share", func() bool { return haveShares(members, partitions) })
		seen["shared_ms"] = millisSince(begin)
		var closing sync.WaitGroup
		for _, member := range members {
			closing.Go(member.Close)
		}
		closing.Wait()
	}
	return seen
}

func idle(o options) map[string]float64 {
	filled(o, 2)
	var groups [][]*reader
	for n := range o.count {
		member := func() *reader { return join(o, fmt.Sprint("idle-", n), func(*reader, *kgo.Record) {}) }
		groups = append(groups, []*reader{member(), member()})
	}
	return rest(o, groups)
}

// rest waits until the groups are quiet, and leaves them so for --seconds.
func rest(o options, groups [][]*reader) map[string]float64 {
	for _, members := range groups {
		until("each has its share", func() bool { return haveShares(members, 2) })
	}
	time.Sleep(quietAfter)
	ready()
	time.Sleep(time.Duration(o.seconds) * time.Second)
	return map[string]float64{}
}

// report has a member join, take what it is given and say so, as often as it is asked to.
func report(o options, group, id string, owned *atomic.Int32) {
	broker := client(o).SeedBrokers()[0]
	request := kmsg.NewPtrConsumerGroupHeartbeatRequest()
	request.Group, request.MemberID, request.RebalanceTimeoutMillis = group, id, 60_000
	request.SubscribedTopicNames = []string{o.topic}
	request.Topics = []kmsg.ConsumerGroupHeartbeatRequestTopic{}
	for {
		response, err := request.RequestWith(context.Background(), broker)
		must(err)
		if err = kerr.ErrorForCode(response.ErrorCode); kerr.IsRetriable(err) {
			time.Sleep(100 * time.Millisecond)
			continue
		}
		must(err)
		request.MemberEpoch, request.RebalanceTimeoutMillis = response.MemberEpoch, -1
		request.SubscribedTopicNames, request.Topics = nil, nil
		if response.Assignment == nil {
			time.Sleep(time.Duration(response.HeartbeatIntervalMillis) * time.Millisecond)
			continue
		}
		request.Topics = []kmsg.ConsumerGroupHeartbeatRequestTopic{}
		partitions := 0
		for _, topic := range response.Assignment.Topics {
			taken := kmsg.ConsumerGroupHeartbeatRequestTopic{TopicID: topic.TopicID, Partitions: topic.Partitions}
			request.Topics = append(request.Topics, taken)
			partitions += len(topic.Partitions)
		}
		owned.Store(int32(partitions))
	}
}

func heartbeats(o options) map[string]float64 {
	filled(o, 2)
	// The first question for a coordinator makes the topic of offsets.
	finder := kadm.NewClient(client(o))
	until("a coordinator", func() bool { return finder.FindGroupCoordinators(context.Background(), "idle").Ok() })
	groups := make([][]*reader, o.count)
	for n := range groups {
		groups[n] = []*reader{{}, {}}
		for m, member := range groups[n] {
			go report(o, fmt.Sprint("idle-", n), fmt.Sprintf("member-%015d", 2*n+m), &member.owned)
		}
		// Members of different programs do not report at the same moment.
		time.Sleep(5 * time.Second / time.Duration(o.count))
	}
	return rest(o, groups)
}
