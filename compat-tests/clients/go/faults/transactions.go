package main

import (
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

const (
	retryInterval = 50 * time.Millisecond
	// A long transaction stays open for so many intervals, and spans several uploads.
	longTransaction = 20
	recordsPerRound = 6
)

// transact writes transactions of several partitions, and aborts every third one. The records of a
// committed transaction get their A lines after the commit. A V line names the records of a
// transaction that is aborted, or whose commit has no answer.
func transact(ctx context.Context, j *journal, o options, producer int, known *ends) {
	random := rand.New(rand.NewPCG(uint64(producer), 0))
	client := transactional(o, producer)
	sequence := 0
	interval := time.Duration(o.every) * time.Millisecond
	pace(ctx, interval, func() {
		until := time.Now()
		if random.IntN(16) == 0 {
			until = until.Add(longTransaction * interval)
		}
		first := sequence
		var records []*kgo.Record
		err := client.BeginTransaction()
		for round := 0; err == nil && (round == 0 || time.Now().Before(until)); round++ {
			if round > 0 {
				time.Sleep(interval)
			}
			for range recordsPerRound {
				records = append(records, next(j, o, producer, sequence, random.IntN(o.partitions)))
				sequence++
			}
			batch := records[len(records)-recordsPerRound:]
			err = client.ProduceSync(context.Background(), batch...).FirstErr()
		}
		commits := err == nil && random.IntN(3) > 0
		if err == nil {
			err = client.EndTransaction(context.Background(), kgo.TransactionEndTry(commits))
		}
		switch {
		case !commits:
			j.line("V %d %d %d aborted", producer, first, sequence)
		case err != nil:
			j.line("V %d %d %d unknown", producer, first, sequence)
		default:
			for i, record := range records {
				acknowledge(j, producer, first+i, record, known)
			}
		}
		if err != nil {
			fmt.Fprintln(os.Stderr, "transaction of producer", producer, err)
			client.Close()
			client = transactional(o, producer)
		}
	})
	client.Close()
}

// transactional makes a producer, which ends the open transaction of the one before it.
func transactional(o options, producer int) *kgo.Client {
	id := kgo.TransactionalID(fmt.Sprintf("%s-%d", o.topic, producer))
	for {
		client := connect(o, append(producing(o), id)...)
		_, _, err := client.ProducerID(context.Background())
		if err == nil {
			return client
		}
		fmt.Fprintln(os.Stderr, "initialization of producer", producer, err)
		client.Close()
		time.Sleep(retryInterval)
	}
}

// isolation hides aborted records where the topic has transactions.
func isolation(o options) kgo.Opt {
	if o.transactional {
		return kgo.FetchIsolationLevel(kgo.ReadCommitted())
	}
	return kgo.FetchIsolationLevel(kgo.ReadUncommitted())
}
