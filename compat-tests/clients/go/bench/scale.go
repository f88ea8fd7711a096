// The steps of the benchmarks `scale-10k` and `scale-100k`. Each prints the seconds that it took.
//
//	bench scale-create --partitions N    creates topics of 100 partitions, N partitions in all
//	bench scale-write                    writes one record to each partition
//	bench scale-in-sync --partitions N   waits until all replicas of N partitions are in sync
//	bench scale-topic                    creates topics of one partition; the median of their times

package main

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
)

const (
	partitionsOfASmallTopic = 100
	topicsThatAreTimed      = 21
	// Longer than the brokers work on a new topic after their response.
	pauseBetweenTopics = 100 * time.Millisecond
)

func timed(o options, work func(*writer)) map[string]float64 {
	w := newWriter(o)
	defer w.Close()
	begin := time.Now()
	work(w)
	return map[string]float64{"seconds": time.Since(begin).Seconds()}
}

func scaleCreate(o options) map[string]float64 {
	return timed(o, func(w *writer) { w.createTopics(o, partitionsOfASmallTopic) })
}

func scaleWrite(o options) map[string]float64 {
	return timed(o, func(w *writer) { w.writeToEach(w.wholeLayout().places) })
}

func scaleInSync(o options) map[string]float64 {
	return timed(o, func(w *writer) {
		persist("all replicas are in sync", func() bool {
			// A response for 100,000 partitions takes a share of the machine.
			time.Sleep(time.Duration(o.partitions) * 2 * time.Microsecond)
			known := w.layout()
			return len(known.places) >= o.partitions && known.inSync
		})
	})
}

func scaleTopic(o options) map[string]float64 {
	c := client(o)
	defer c.Close()
	admin := kadm.NewClient(c)
	var seconds []float64
	for number := range topicsThatAreTimed {
		time.Sleep(pauseBetweenTopics)
		begin := time.Now()
		_, err := admin.CreateTopic(context.Background(), 1, -1, nil, fmt.Sprint("more-", number))
		must(err)
		seconds = append(seconds, time.Since(begin).Seconds())
	}
	slices.Sort(seconds)
	return map[string]float64{"seconds": seconds[len(seconds)/2]}
}
