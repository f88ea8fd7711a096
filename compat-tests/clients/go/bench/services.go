// Many small applications: 200 producers and 80 groups on 40 topics, with 2,000 deliveries a second.
//
//	bench services --seconds N   prints the deliveries of each N seconds, until its input is closed

package main

import (
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

func services(o options) map[string]float64 {
	const topics, producers, groups, pause = 40, 5, 2, 200 * time.Millisecond
	ctx := context.Background()
	value := payload(o.size)
	prefix := fmt.Sprint("service-", os.Getpid())
	var delivered atomic.Int64
	var reading sync.WaitGroup
	reading.Add(topics * groups)
	for topic := range topics {
		o.topic = fmt.Sprint(prefix, "-", topic)
		for range producers {
			producer := client(o)
			go func() {
				time.Sleep(rand.N(pause))
				for range time.Tick(pause) {
					must(producer.ProduceSync(ctx, keyedRecord(value)).FirstErr())
				}
			}()
		}
		for group := range groups {
			consumer := client(o, kgo.ConsumeTopics(o.topic), kgo.ConsumerGroup(fmt.Sprint(o.topic, "-", group)))
			go func() {
				for consumer.PollFetches(ctx).NumRecords() == 0 {
				}
				reading.Done()
				for {
					delivered.Add(int64(consumer.PollFetches(ctx).NumRecords()))
				}
			}()
		}
	}
	reading.Wait()
	ready()
	go func() {
		for range time.Tick(time.Duration(o.seconds) * time.Second) {
			fmt.Printf("{\"count\":%d}\n", delivered.Swap(0))
		}
	}()
	awaitEndOfInput()
	return map[string]float64{}
}
