// A Sarama program that sends old request versions. tests/clients/old_clients.rs has its commands.
// SARAMA_VERSION is the Kafka version that it is configured for, if not the library's default.
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"strconv"

	"github.com/Shopify/sarama"
)

func must(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func main() {
	command, brokers, topic := os.Args[1], os.Args[2:3], os.Args[3]
	config := sarama.NewConfig()
	if text := os.Getenv("SARAMA_VERSION"); text != "" {
		version, err := sarama.ParseKafkaVersion(text)
		must(err)
		config.Version = version
	}

	switch command {
	case "create":
		create(brokers, topic, config)
	case "produce":
		must(config.Producer.Compression.UnmarshalText([]byte(os.Args[4])))
		produce(brokers, topic, os.Args[5:], config)
	case "consume":
		count, err := strconv.Atoi(os.Args[4])
		must(err)
		consume(brokers, topic, count, config)
	}
}

func create(brokers []string, topic string, config *sarama.Config) {
	admin, err := sarama.NewClusterAdmin(brokers, config)
	must(err)
	retention := "86400000"
	must(admin.CreateTopic(topic, &sarama.TopicDetail{
		NumPartitions: 1, ReplicationFactor: 1, ConfigEntries: map[string]*string{"retention.ms": &retention},
	}, false))

	// Kafka 0.10 had no DescribeConfigs.
	if config.Version.IsAtLeast(sarama.V0_11_0_0) {
		topics, err := admin.ListTopics()
		must(err)
		if own := topics[topic].ConfigEntries; len(own) != 1 || *own["retention.ms"] != retention {
			log.Fatalf("the topic has the settings %v", own)
		}
	}
}

func produce(brokers []string, topic string, values []string, config *sarama.Config) {
	config.Producer.Return.Successes = true
	producer, err := sarama.NewSyncProducer(brokers, config)
	must(err)

	var messages []*sarama.ProducerMessage
	for _, value := range values {
		messages = append(messages, &sarama.ProducerMessage{Topic: topic, Value: sarama.StringEncoder(value)})
	}
	must(producer.SendMessages(messages))
	must(producer.Close())
}

func consume(brokers []string, topic string, count int, config *sarama.Config) {
	config.Consumer.Offsets.Initial = sarama.OffsetOldest
	group, err := sarama.NewConsumerGroup(brokers, topic, config)
	must(err)

	must(group.Consume(context.Background(), []string{topic}, printer{count}))
	must(group.Close())
}

// printer ends its session after count records.
type printer struct{ count int }

func (printer) Setup(sarama.ConsumerGroupSession) error   { return nil }
func (printer) Cleanup(sarama.ConsumerGroupSession) error { return nil }

func (p printer) ConsumeClaim(session sarama.ConsumerGroupSession, claim sarama.ConsumerGroupClaim) error {
	for range p.count {
		message := <-claim.Messages()
		fmt.Println(message.Offset, string(message.Value))
		session.MarkMessage(message, "")
	}
	return nil
}
