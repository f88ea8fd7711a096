// Applications that wait for each write or transaction. A command without --count runs for
// --seconds.
//
//	bench counted-writes --count N      one producer sends N records, and waits for each
//	bench single-writes --producers N   each producer sends one record and waits for it
//	bench transactions --producers N    each commits transactions of three records
//	bench relay                         the time from a write until a read_committed consumer has
//	                                    the output of a consume-transform-produce loop
package main

import (
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

func keyedRecord(value []byte) *kgo.Record {
	return &kgo.Record{Key: strconv.AppendInt(nil, rand.Int64(), 10), Value: value}
}

// inLoops repeats each operation in its own goroutine. The first calls connect, and do not count.
func inLoops(o options, operations ...func()) map[string]float64 {
	var warm, done sync.WaitGroup
	warm.Add(len(operations))
	done.Add(len(operations))
	times := make([][]time.Duration, len(operations))
	for index, operation := range operations {
		go func() {
			defer done.Done()
			for range 20 {
				operation()
			}
			warm.Done()
			warm.Wait()
			for start := time.Now(); time.Since(start).Seconds() < float64(o.seconds); {
				begin := time.Now()
				operation()
				times[index] = append(times[index], time.Since(begin))
			}
		}()
	}
	warm.Wait()
	ready()
	done.Wait()
	return percentiles(slices.Concat(times...))
}

func singleWrites(o options) map[string]float64 {
	value := payload(o.size)
	var operations []func()
	for range o.producers {
		c := client(o)
		operations = append(operations, func() {
			must(c.ProduceSync(context.Background(), keyedRecord(value)).FirstErr())
		})
	}
	return inLoops(o, operations...)
}

func countedWrites(o options) map[string]float64 {
	c, value := client(o), payload(o.size)
	ready()
	for range o.count {
		must(c.ProduceSync(context.Background(), &kgo.Record{Value: value}).FirstErr())
	}
	return map[string]float64{}
}

func transactions(o options) map[string]float64 {
	ctx := context.Background()
	value := payload(o.size)
	var operations []func()
	for index := range o.producers {
		c := client(o, kgo.TransactionalID(fmt.Sprint("bench-", index)))
		operations = append(operations, func() {
			must(c.BeginTransaction())
			must(c.ProduceSync(ctx, keyedRecord(value), keyedRecord(value), keyedRecord(value)).FirstErr())
			must(c.EndTransaction(ctx, kgo.TryCommit))
		})
	}
	return inLoops(o, operations...)
}

func relay(o options) map[string]float64 {
	ctx := context.Background()
	o.topic = fmt.Sprint("relay-", os.Getpid())
	output := o.topic + "-output"
	common := []kgo.Opt{kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.MetadataMinAge(100 * time.Millisecond)}
	ends := client(o, append(common, kgo.ConsumeTopics(output))...)
	session, err := kgo.NewGroupTransactSession(clientOptions(o, append(common,
		kgo.TransactionalID(o.topic), kgo.ConsumerGroup(o.topic), kgo.ConsumeTopics(o.topic))...)...)
	must(err)
	go func() {
		for {
			inputs := session.PollFetches(ctx).Records()
			must(session.Begin())
			for _, input := range inputs {
				must(session.ProduceSync(ctx, &kgo.Record{Topic: output, Key: input.Key, Value: input.Value}).FirstErr())
			}
			_, err := session.End(ctx, kgo.TryCommit)
			must(err)
		}
	}()
	value := payload(o.size)
	return inLoops(o, func() {
		must(ends.ProduceSync(ctx, keyedRecord(value)).FirstErr())
		for ends.PollFetches(ctx).NumRecords() == 0 {
		}
	})
}
