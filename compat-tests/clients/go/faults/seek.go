package main

import (
	"context"
	"math/rand/v2"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

const (
	seekInterval = 300 * time.Millisecond
	// After this time the reader tries another place: a store that fails may not deliver.
	seekLimit = 3 * time.Second
	seekBytes = 32 << 10
)

// seek reads some records from one random earlier offset after the other. Each gets a C line, which
// begins with the offset that was next.
func seek(ctx context.Context, j *journal, o options, known *ends) {
	random := rand.New(rand.NewPCG(uint64(o.first), 2))
	pace(ctx, seekInterval, func() {
		partition := int32(random.IntN(o.partitions))
		expected := random.Int64N(max(1, known.of(partition)))
		from := map[string]map[int32]kgo.Offset{o.topic: {partition: kgo.NewOffset().At(expected)}}
		client := connect(o, append(hasty(o), isolation(o), kgo.ConsumePartitions(from),
			kgo.FetchMaxPartitionBytes(seekBytes))...)
		defer client.Close()
		limited, cancel := context.WithTimeout(ctx, seekLimit)
		defer cancel()
		client.PollFetches(limited).EachRecord(func(r *kgo.Record) {
			j.line("C %d %s %d", expected, described(r), now())
			expected = r.Offset + 1
		})
	})
}
