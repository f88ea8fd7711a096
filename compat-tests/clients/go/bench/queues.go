// The commands of `cargo xtask compare --groups` about share groups (KIP-932). Each member is a
// client of its own, with franz-go's defaults.
//
//	bench queue --count N       four members accept N records that are there, after --warm
//	bench given-back --count N  one member releases N records, one after the other, and gets them again
//	bench workers               one member accepts what comes, without end

package main

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// backlog makes the topic, with so many records in each partition, and a group of its name that
// begins at the first. It gives the producer.
func backlog(o options, partitions, each int, settings ...string) *kgo.Client {
	producer := client(o, kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.ProducerLinger(5*time.Millisecond), kgo.ProducerBatchMaxBytes(16<<10))
	_, err := kadm.NewClient(producer).CreateTopic(context.Background(), int32(partitions), 1, nil, o.topic)
	must(err)
	group := kmsg.IncrementalAlterConfigsRequestResource{
		ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: o.topic,
	}
	settings = append(settings, "share.auto.offset.reset", "earliest")
	for at := 0; at < len(settings); at += 2 {
		group.Configs = append(group.Configs,
			kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: settings[at], Value: &settings[at+1]})
	}
	alter := kmsg.NewPtrIncrementalAlterConfigsRequest()
	alter.Resources = append(alter.Resources, group)
	altered, err := alter.RequestWith(context.Background(), producer)
	must(err)
	must(kerr.ErrorForCode(altered.Resources[0].ErrorCode))
	value := payload(o.size)
	for n := range partitions * each {
		record := &kgo.Record{Partition: int32(n / each), Value: value}
		producer.Produce(context.Background(), record, func(_ *kgo.Record, err error) { must(err) })
	}
	must(producer.Flush(context.Background()))
	return producer
}

func worker(o options, more ...kgo.Opt) *kgo.Client {
	return client(o, append(more, kgo.ShareGroup(o.topic), kgo.ConsumeTopics(o.topic))...)
}

// accept has a member accept records until it is closed, and tells how many each time that holds.
func accept(member *kgo.Client, accepted func(int)) {
	for {
		fetches := member.PollFetches(context.Background())
		if fetches.IsClientClosed() {
			return
		}
		member.MarkAcks(kgo.AckAccept)
		if member.FlushAcks(context.Background()) == nil {
			accepted(fetches.NumRecords())
		}
	}
}

func workers(o options) map[string]float64 {
	accept(worker(o), func(int) {})
	return nil
}

func queue(o options) map[string]float64 {
	const partitions, members = 4, 4
	backlog(o, partitions, (o.warm+o.count)/partitions)
	var done atomic.Int64
	for range members {
		go accept(worker(o), func(records int) { done.Add(int64(records)) })
	}
	until("it is warm", func() bool { return done.Load() >= int64(o.warm) })
	ready()
	begin, first := time.Now(), done.Load()
	until("all is accepted", func() bool { return done.Load() >= int64(o.warm+o.count) })
	return map[string]float64{"records": float64(done.Load() - first), "ms": millisSince(begin)}
}

func givenBack(o options) map[string]float64 {
	producer, member := backlog(o, 1, 0), worker(o)
	next := func() *kgo.Record {
		for {
			if records := member.PollFetches(context.Background()).Records(); len(records) > 0 {
				return records[0]
			}
		}
	}
	var seen []time.Duration
	for n := range o.warm + o.count {
		must(producer.ProduceSync(context.Background(), &kgo.Record{Value: payload(o.size)}).FirstErr())
		next().Ack(kgo.AckRelease)
		begin := time.Now()
		go func() { must(member.FlushAcks(context.Background())) }()
		again := next()
		if n >= o.warm {
			seen = append(seen, time.Since(begin))
		}
		again.Ack(kgo.AckAccept)
		must(member.FlushAcks(context.Background()))
	}
	return percentiles(seen)
}
