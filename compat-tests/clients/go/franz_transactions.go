package main

import (
	"context"
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"gofka/compat/login"
)

// franzTransactions has a session where a group's offsets belong to its transactions.
type franzTransactions struct {
	cl      *kgo.Client
	session *kgo.GroupTransactSession
}

func (f *franz) Transactions(id string, from groupOf) (transactions, error) {
	opts := login.Franz(kgo.SeedBrokers(addresses(f.bootstrap)...),
		kgo.MetadataMinAge(50*time.Millisecond), kgo.TransactionalID(id),
		kgo.RecordPartitioner(kgo.ManualPartitioner()))
	if from.group == "" {
		cl, err := kgo.NewClient(opts...)
		if err != nil {
			return nil, err
		}
		// The library takes the id when it needs it first.
		_, _, err = cl.ProducerID(context.Background())
		return franzTransactions{cl: cl}, err
	}
	session, err := kgo.NewGroupTransactSession(append(inProtocol(opts...), kgo.ConsumerGroup(from.group),
		kgo.ConsumeTopics(from.topic), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()),
		kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.RequireStableFetchOffsets())...)
	if err != nil {
		return nil, err
	}
	return franzTransactions{session.Client(), session}, nil
}

func (t franzTransactions) begin() error {
	if t.session != nil {
		return t.session.Begin()
	}
	return t.cl.BeginTransaction()
}

func (t franzTransactions) send(records []record) error {
	ctx, cancel := brief()
	defer cancel()
	all := make([]*kgo.Record, len(records))
	for i, r := range records {
		all[i] = &kgo.Record{Topic: r.topic, Partition: r.partition, Value: r.value}
	}
	return t.cl.ProduceSync(ctx, all...).FirstErr()
}

// move reads up to the offsets; the session commits what was read.
func (t franzTransactions) move(offsets []int64) error {
	ctx, cancel := brief()
	defer cancel()
	left := 0
	for _, offset := range offsets {
		left += int(offset)
	}
	for left > 0 {
		fetches := t.session.PollRecords(ctx, left)
		if err := fetches.Err(); err != nil {
			return err
		}
		left -= fetches.NumRecords()
	}
	return nil
}

func (t franzTransactions) commit() error { return t.end(kgo.TryCommit) }
func (t franzTransactions) abort() error  { return t.end(kgo.TryAbort) }

func (t franzTransactions) end(how kgo.TransactionEndTry) error {
	ctx, cancel := brief()
	defer cancel()
	if t.session == nil {
		return t.cl.EndTransaction(ctx, how)
	}
	committed, err := t.session.End(ctx, how)
	if err == nil && committed != bool(how) {
		return errors.New("aborted, as the group has changed")
	}
	return err
}

func (t franzTransactions) close() { t.cl.Close() }
