// Command shipping ships each order once, and drops its batch when it loses its partitions. The bug:
// it commits the batch before it ships. compat-tests/dev/test_applications.py runs it.
package main

import (
	"context"
	"fmt"
	"io"
	"log"
	"os"
	"strings"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// The time that a call to the carrier takes.
const shippingTime = 50 * time.Millisecond

func main() {
	isFixed := os.Args[1] == "fixed"
	var isRevoked atomic.Bool
	revoke := func(_ context.Context, _ *kgo.Client, partitions map[string][]int32) {
		if len(partitions) > 0 {
			isRevoked.Store(true)
		}
	}
	client, err := kgo.NewClient(
		kgo.SeedBrokers(strings.Split(os.Getenv("KAFKA_BOOTSTRAP_SERVERS"), ",")...),
		kgo.ConsumerGroup("app"), kgo.ConsumeTopics("orders"), kgo.ServerSideBalancer(),
		kgo.DisableAutoCommit(), kgo.OnPartitionsRevoked(revoke), kgo.OnPartitionsLost(revoke),
		kgo.BlockRebalanceOnPoll())
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close()
	running, stop := context.WithCancel(context.Background())
	go func() {
		_, _ = io.Copy(io.Discard, os.Stdin)
		stop()
	}()

	shipped := map[string]bool{}
	for running.Err() == nil {
		orders := client.PollRecords(running, 6).Records()
		isRevoked.Store(false)
		client.AllowRebalance()
		if !isFixed {
			commit(client, orders)
		}
		for _, order := range orders {
			if id := string(order.Value); !isRevoked.Load() && !shipped[id] {
				time.Sleep(shippingTime)
				shipped[id] = true
				fmt.Println(id)
			}
		}
		if isFixed && !isRevoked.Load() {
			commit(client, orders)
		}
	}
}

func commit(client *kgo.Client, orders []*kgo.Record) {
	if err := client.CommitRecords(context.Background(), orders...); err != nil {
		log.Printf("the commit has failed: %v", err)
	}
}
