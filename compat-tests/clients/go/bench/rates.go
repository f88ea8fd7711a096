package main

import (
	"context"

	"github.com/twmb/franz-go/pkg/kgo"
)

// paced has franz-go send each record when it is due.
func paced(o options) map[string]float64 {
	var written produceRequests
	c := client(o, kgo.MaxBufferedRecords(10_000_000), kgo.WithHooks(&written))
	defer c.Close()
	value := payload(o.size)
	return onSchedule(o, &written, func(done func(error)) {
		c.Produce(context.Background(), &kgo.Record{Value: value},
			func(_ *kgo.Record, err error) { done(err) })
	})
}
