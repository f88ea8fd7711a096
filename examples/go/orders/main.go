// Writes an order in Avro, then prints the orders that its group has not read yet:
//
//	go run ./orders [BROKER] [REGISTRY]
package main

import (
	"context"
	"fmt"
	"log"
	"os"

	"github.com/twmb/avro"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sr"
)

const schema = `{"type": "record", "name": "Order", "namespace": "shop", "fields": [
    {"name": "item", "type": "string"},
    {"name": "quantity", "type": "int"}]}`

type Order struct {
	Item     string `avro:"item"`
	Quantity int    `avro:"quantity"`
}

func main() {
	broker, url := "127.0.0.1:9092", "http://localhost:8080/registry"
	if len(os.Args) > 1 {
		broker = os.Args[1]
	}
	if len(os.Args) > 2 {
		url = os.Args[2]
	}
	ctx := context.Background()
	client := must(kgo.NewClient(
		kgo.SeedBrokers(broker),
		kgo.AllowAutoTopicCreation(),
		kgo.ConsumeTopics("orders"),
		kgo.ConsumerGroup("go-orders"),
	))
	defer client.Close()

	registry := must(sr.NewClient(sr.URLs(url)))
	registered := must(registry.CreateSchema(ctx, "orders-value", sr.Schema{Schema: schema}))
	local := avro.MustParse(schema)

	// A value is the schema id, followed by the encoded order.
	var header sr.ConfluentHeader
	value := must(header.AppendEncode(nil, registered.ID, nil))
	value = must(local.AppendEncode(value, Order{Item: "coffee", Quantity: 1}))

	written := must(client.ProduceSync(ctx, &kgo.Record{Topic: "orders", Value: value}).First())

	// sr has no cache, so the program fetches each writer's schema once and keeps it.
	decoders := map[int]*avro.Schema{}
	decode := func(value []byte) (order Order) {
		id, data, err := header.DecodeID(value)
		check(err)
		if decoders[id] == nil {
			writer := must(avro.Parse(must(registry.SchemaByID(ctx, id)).Schema))
			decoders[id] = must(avro.Resolve(writer, local))
		}
		must(decoders[id].Decode(data, &order))
		return order
	}

	for {
		fetches := client.PollFetches(ctx)
		check(fetches.Err())
		for _, record := range fetches.Records() {
			order := decode(record.Value)
			fmt.Println(order.Quantity, order.Item)
			// The example ends at the order that it wrote.
			if record.Partition == written.Partition && record.Offset == written.Offset {
				check(client.CommitRecords(ctx, record))
				return
			}
		}
	}
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func must[T any](value T, err error) T {
	check(err)
	return value
}
