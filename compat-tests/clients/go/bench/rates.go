package main

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// paced has franz-go send each record when it is due.
func paced(o options) map[string]float64 {
	var written produceRequests
	settings := []kgo.Opt{kgo.MaxBufferedRecords(10_000_000), kgo.WithHooks(&written)}
	if o.singly {
		// A batch has no room for a second record.
		settings = append(settings, kgo.ProducerBatchMaxBytes(int32(o.size*3/2)),
			kgo.RecordPartitioner(kgo.RoundRobinPartitioner()))
	}
	c := client(o, settings...)
	defer c.Close()
	value := payload(o.size)
	return onSchedule(o, &written, func(done func(error)) {
		c.Produce(context.Background(), &kgo.Record{Value: value},
			func(_ *kgo.Record, err error) { done(err) })
	})
}

// many has producers of their own connections, with batches up to 16 KiB and five requests in
// flight, that keep their buffers full.
func many(o options) map[string]float64 {
	var acknowledged atomic.Int64
	var stop atomic.Bool
	var done sync.WaitGroup
	for range o.producers {
		c := client(o, kgo.ProducerBatchMaxBytes(16<<10), kgo.DisableIdempotentWrite(),
			kgo.MaxProduceRequestsInflightPerBroker(5), kgo.MaxBufferedRecords(5000),
			kgo.RecordPartitioner(kgo.RoundRobinPartitioner()))
		done.Add(1)
		go func() {
			defer done.Done()
			defer c.Close()
			value := payload(o.size)
			for !stop.Load() {
				c.Produce(context.Background(), &kgo.Record{Value: value},
					func(_ *kgo.Record, err error) {
						must(err)
						acknowledged.Add(1)
					})
			}
			must(c.Flush(context.Background()))
		}()
	}
	for acknowledged.Load() < int64(o.warm) {
		time.Sleep(time.Millisecond)
	}
	ready()
	begin, before := time.Now(), acknowledged.Load()
	time.Sleep(time.Duration(o.seconds) * time.Second)
	seconds := time.Since(begin).Seconds()
	count := float64(acknowledged.Load() - before)
	stop.Store(true)
	done.Wait()
	return map[string]float64{"count": count, "seconds": seconds, "per_second": count / seconds}
}
