// Command agent is franz-go, steered through standard input. compat-tests/dev/agent.py has the
// commands.
package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"os"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

type agent struct {
	producer, consumer *kgo.Client
	sent               []chan error
	received           []string
	assignments        atomic.Int64
	isThrottled        atomic.Bool
}

func (a *agent) OnBrokerThrottle(kgo.BrokerMetadata, time.Duration, bool) {
	a.isThrottled.Store(true)
}

func connect(servers string, options ...kgo.Opt) (*kgo.Client, error) {
	return kgo.NewClient(append(options,
		kgo.SeedBrokers(strings.Split(servers, ",")...), kgo.ClientID("app"), kgo.AlwaysRetryEOF(),
		kgo.MetadataMinAge(50*time.Millisecond), kgo.RequestTimeoutOverhead(5*time.Second))...)
}

func (a *agent) startProducer(servers, kind string) (err error) {
	options := []kgo.Opt{kgo.WithHooks(a), kgo.ProducerLinger(0)}
	switch kind {
	case "plain":
		options = append(options, kgo.DisableIdempotentWrite())
	case "transactional":
		options = append(options, kgo.TransactionalID("payments"))
	}
	a.producer, err = connect(servers, options...)
	return err
}

func (a *agent) startConsumer(servers, topic, protocol string) (err error) {
	options := []kgo.Opt{
		kgo.ConsumerGroup("billing"), kgo.ConsumeTopics(topic), kgo.DisableAutoCommit(),
		kgo.HeartbeatInterval(100 * time.Millisecond), kgo.FetchMaxWait(500 * time.Millisecond),
		kgo.OnPartitionsAssigned(func(context.Context, *kgo.Client, map[string][]int32) {
			a.assignments.Add(1)
		}),
	}
	if protocol == "consumer" {
		options = append(options, kgo.ServerSideBalancer())
	}
	a.consumer, err = connect(servers, options...)
	return err
}

func (a *agent) pollUntil(isDone func() bool) {
	for !isDone() {
		ctx, cancel := context.WithTimeout(context.Background(), 20*time.Millisecond)
		a.consumer.PollFetches(ctx).EachRecord(func(record *kgo.Record) {
			a.received = append(a.received, string(record.Value))
		})
		cancel()
	}
}

func (a *agent) run(words []string) (string, error) {
	ctx := context.Background()
	count, _ := strconv.Atoi(words[len(words)-1])
	switch words[0] {
	case "producer":
		return "", a.startProducer(words[1], words[2])
	case "send":
		for _, value := range words[2:] {
			result := make(chan error, 1)
			a.sent = append(a.sent, result)
			record := &kgo.Record{Topic: words[1], Value: []byte(value)}
			a.producer.Produce(ctx, record, func(_ *kgo.Record, err error) { result <- err })
		}
	case "flush":
		var failures []error
		for _, result := range a.sent {
			failures = append(failures, <-result)
		}
		a.sent = nil
		return "", errors.Join(failures...)
	case "throttled":
		return strconv.FormatBool(a.isThrottled.Load()), nil
	case "begin":
		return "", a.producer.BeginTransaction()
	case "commit-transaction":
		return "", a.producer.EndTransaction(ctx, kgo.TryCommit)
	case "consumer":
		return "", a.startConsumer(words[1], words[2], words[3])
	case "poll":
		a.pollUntil(func() bool { return len(a.received) >= count })
		values := strings.Join(a.received, " ")
		a.received = nil
		return values, nil
	case "await-assignment":
		a.pollUntil(func() bool { return a.assignments.Load() >= int64(count) })
	case "commit":
		return "", a.consumer.CommitUncommittedOffsets(ctx)
	default:
		panic(words[0])
	}
	return "", nil
}

func main() {
	var a agent
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		result, err := a.run(strings.Fields(lines.Text()))
		if err == nil {
			fmt.Println(strings.TrimSpace("ok " + result))
			continue
		}
		known := kerr.UnknownServerError
		errors.As(err, &known)
		fmt.Printf("error %d %q\n", known.Code, err)
	}
}
