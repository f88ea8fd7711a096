// Command probe is a producer and a group consumer of franz-go with default settings.
// compat-tests/src/recovery/clients.rs describes its arguments and output.
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

func connect(options ...kgo.Opt) *kgo.Client {
	seeds := kgo.SeedBrokers(strings.Split(os.Args[2], ",")...)
	client, err := kgo.NewClient(append(options, seeds)...)
	if err != nil {
		log.Fatal(err)
	}
	return client
}

func report(role string, record *kgo.Record) {
	fmt.Printf("%s %d %s\n", role, time.Now().UnixMilli(), record.Value)
}

func consume(topic, group string) {
	consumer := connect(kgo.ConsumeTopics(topic), kgo.ConsumerGroup(group))
	for {
		fetches := consumer.PollFetches(context.Background())
		fetches.EachError(func(_ string, _ int32, err error) { log.Print(err) })
		fetches.EachRecord(func(record *kgo.Record) { report("consumer", record) })
	}
}

func main() {
	topic := os.Args[3]
	go consume(topic, os.Args[4])
	producer := connect(kgo.DefaultProduceTopic(topic))
	for {
		record := kgo.StringRecord(fmt.Sprintf("%s@%d", os.Args[1], time.Now().UnixMilli()))
		producer.Produce(context.Background(), record, func(record *kgo.Record, err error) {
			if err != nil {
				log.Print(err)
				return
			}
			report("producer", record)
		})
		time.Sleep(50 * time.Millisecond)
	}
}
