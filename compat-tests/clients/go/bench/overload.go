// The loads of `cargo xtask overload`, beside a quiet client that writes to the topic "quiet".
//
//	bench overload --rate N --producers P   offers N records a second, whatever the brokers do
//	bench overload --rate 0 --producers P   each producer keeps one record in flight
//
// With --ca, the load consists of logins instead. Without --seconds, it lasts until the standard
// input is closed. Each record is a batch of its own, so its cost does not depend on the load.

package main

import (
	"bytes"
	"context"
	"encoding/binary"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

const (
	// Queues fill during this time, so it does not count.
	rampUp       = 4 * time.Second
	quietPause   = 500 * time.Millisecond
	loginTimeout = 10 * time.Second
	// A batch has this much room beside its record.
	batchOverhead = 512
	// One more than a producer has in flight. It drops the records that do not fit.
	bufferedRecords = 6
)

// operation starts the record or login with this number, and calls done with its outcome.
type operation func(number int, done func(error))

// outcomes counts the operations that have succeeded.
type outcomes struct {
	succeeded atomic.Int64
	running   sync.WaitGroup
	longest   longestTime
}

type longestTime struct {
	lock sync.Mutex
	time time.Duration
}

func (l *longestTime) note(since time.Time) {
	l.lock.Lock()
	defer l.lock.Unlock()
	l.time = max(l.time, time.Since(since))
}

func overload(o options) map[string]float64 {
	watcher := newWatcher(o)
	load := newProducers(o)
	start := load.write
	if o.ca != "" {
		start = func(_ int, done func(error)) { go func() { done(logIn(o)) }() }
	}
	quiet := client(o, kgo.DefaultProduceTopic("quiet"), kgo.RecordPartitioner(kgo.RoundRobinPartitioner()))
	writeQuietly := func() { must(quiet.ProduceSync(context.Background(), kgo.StringRecord("x")).FirstErr()) }
	for range 3 {
		writeQuietly()
	}
	before := watcher.settled(nil)

	ready()
	running, stop := context.WithCancel(context.Background())
	var quietest longestTime
	var clients sync.WaitGroup
	clients.Go(func() {
		for running.Err() == nil {
			began := time.Now()
			writeQuietly()
			quietest.note(began)
			time.Sleep(quietPause)
		}
	})
	var seen outcomes
	clients.Go(func() { offer(running, o, start, &seen) })

	time.Sleep(rampUp)
	began, early := time.Now(), seen.succeeded.Load()
	if o.seconds > 0 {
		time.Sleep(time.Duration(o.seconds)*time.Second - rampUp)
	} else {
		awaitEndOfInput()
	}
	perSecond := float64(seen.succeeded.Load()-early) / time.Since(began).Seconds()

	stop()
	ended := time.Now()
	atEnd := watcher.highWatermarks()
	clients.Wait()
	seen.running.Wait()
	after := watcher.settled(load.acknowledged)

	return map[string]float64{
		"per_second":      perSecond,
		"longest_seconds": seen.longest.time.Seconds(),
		"quiet_seconds":   quietest.time.Seconds(),
		"settle_seconds":  time.Since(ended).Seconds(),
		"backlog":         float64(total(after.highWatermarks) - total(atEnd)),
		"leader_changes":  float64(after.leaderEpochs - before.leaderEpochs),
		"lost":            float64(countLost(o, before.highWatermarks, load.acknowledged)),
	}
}

// offer starts operations until running ends.
func offer(running context.Context, o options, start operation, seen *outcomes) {
	run := func(number int, then func()) {
		began := time.Now()
		seen.running.Add(1)
		start(number, func(err error) {
			defer seen.running.Done()
			if err == nil {
				seen.succeeded.Add(1)
				seen.longest.note(began)
			}
			then()
		})
	}

	if o.rate > 0 {
		began := time.Now()
		for number := 0; running.Err() == nil; number++ {
			run(number, func() {})
			time.Sleep(time.Until(began.Add(time.Duration(number) * time.Second / time.Duration(o.rate))))
		}
		return
	}

	var loops sync.WaitGroup
	for first := range o.producers {
		loops.Go(func() {
			ended := make(chan struct{}, 1)
			for number := first; running.Err() == nil; number += o.producers {
				run(number, func() { ended <- struct{}{} })
				<-ended
			}
		})
	}
	loops.Wait()
}

func logIn(o options) error {
	c := client(o, kgo.DisableClientMetrics(), kgo.RequestRetries(0))
	defer c.Close()
	limited, cancel := context.WithTimeout(context.Background(), loginTimeout)
	defer cancel()
	return c.Ping(limited)
}

// producers write records whose keys are unique, and remember the acknowledged ones.
type producers struct {
	clients      []*kgo.Client
	partitions   int
	value        []byte
	firstKey     uint64
	lock         sync.Mutex
	acknowledged map[uint64]position
}

type position struct {
	partition int32
	offset    int64
}

func newProducers(o options) *producers {
	p := &producers{
		partitions:   o.partitions,
		value:        payload(o.size),
		firstKey:     uint64(time.Now().UnixNano()),
		acknowledged: map[uint64]position{},
	}
	if o.ca != "" {
		return p
	}

	settings := []kgo.Opt{
		kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.ProducerBatchMaxBytes(int32(o.size + batchOverhead)),
		kgo.MaxBufferedRecords(bufferedRecords),
		kgo.DisableClientMetrics(),
	}
	if o.gzip {
		var text bytes.Buffer
		for id := 0; text.Len() < o.size; id++ {
			fmt.Fprintf(&text, `{"id":%d,"text":"%s"}`, id, bytes.Repeat([]byte("lorem ipsum "), 20))
		}
		p.value = text.Bytes()[:o.size]
		settings = append(settings, kgo.ProducerBatchCompression(kgo.GzipCompression()))
	}
	if o.leaderAck {
		settings = append(settings, kgo.RequiredAcks(kgo.LeaderAck()), kgo.DisableIdempotentWrite())
	}

	// Each producer has connected before the load begins.
	var connected sync.WaitGroup
	for index := range o.producers {
		producer := client(o, settings...)
		p.clients = append(p.clients, producer)
		first := &kgo.Record{Partition: int32(index % o.partitions)}
		connected.Go(func() { must(producer.ProduceSync(context.Background(), first).FirstErr()) })
	}
	connected.Wait()
	return p
}

func (p *producers) write(number int, done func(error)) {
	key := p.firstKey + uint64(number)
	record := &kgo.Record{
		Key:       binary.BigEndian.AppendUint64(nil, key),
		Value:     p.value,
		Partition: int32(number % max(len(p.clients), p.partitions) % p.partitions),
	}
	p.clients[number%len(p.clients)].TryProduce(context.Background(), record, func(written *kgo.Record, err error) {
		if err == nil {
			p.lock.Lock()
			p.acknowledged[key] = position{written.Partition, written.Offset}
			p.lock.Unlock()
		}
		done(err)
	})
}
