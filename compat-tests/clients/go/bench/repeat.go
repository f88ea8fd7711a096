// Clients that cost less than any broker, for `cargo xtask limit`.
//
//	bench repeat       each of --producers sends one encoded request again and again, with --count
//	                   records for each of --partitions, and keeps five of them in flight
//	bench refetch      each of --consumers reads its share of the topic, again and again for
//	                   --seconds, or once
//	bench delete       deletes the topic
package main

import (
	"bufio"
	"bytes"
	"context"
	"crypto/rand"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"io"
	"net"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

const (
	requestsInFlight = 5
	produceVersion   = 11
	fetchVersion     = 12

	// Positions in a record batch.
	batchLengthAt     = 8
	batchCrcAt        = 17
	batchCheckedFrom  = 21
	batchLastOffsetAt = 23
	batchSequenceAt   = 53
	batchHeaderBytes  = 61
)

// frames reads the frames of one connection into one buffer.
type frames struct {
	input  *bufio.Reader
	buffer []byte
}

func newFrames(connection net.Conn) *frames {
	return &frames{input: bufio.NewReaderSize(connection, 16<<10)}
}

// next returns a frame without its length. It is valid until the next call.
func (f *frames) next() ([]byte, error) {
	var length [4]byte
	if _, err := io.ReadFull(f.input, length[:]); err != nil {
		return nil, err
	}

	size := int(binary.BigEndian.Uint32(length[:]))
	if size > len(f.buffer) {
		f.buffer = make([]byte, size)
	}
	_, err := io.ReadFull(f.input, f.buffer[:size])
	return f.buffer[:size], err
}

// response decodes the next frame, which has a flexible header without tags.
func (f *frames) response(into kmsg.Response) {
	frame, err := f.next()
	must(err)
	must(into.ReadFrom(frame[5:]))
}

// partitionsByLeader maps the address of each leader to its partitions.
func partitionsByLeader(o options) map[string][]int32 {
	led := map[string][]int32{}
	if o.plain {
		for partition := range int32(o.partitions) {
			led[o.bootstrap] = append(led[o.bootstrap], partition)
		}
		return led
	}

	c := client(o)
	defer c.Close()
	metadata, err := kadm.NewClient(c).Metadata(context.Background(), o.topic)
	must(err)

	for _, broker := range metadata.Brokers {
		address := fmt.Sprintf("%s:%d", broker.Host, broker.Port)
		for _, partition := range metadata.Topics[o.topic].Partitions.Sorted() {
			if partition.Leader == broker.NodeID {
				led[address] = append(led[address], partition.Partition)
			}
		}
	}
	return led
}

// recordValues returns the lines of --file, or random values.
func recordValues(o options) [][]byte {
	if o.file != "" {
		text, err := os.ReadFile(o.file)
		must(err)
		return bytes.Split(bytes.TrimSpace(text), []byte("\n"))
	}

	values := make([][]byte, o.count)
	for i := range values {
		values[i] = make([]byte, o.size)
		rand.Read(values[i])
	}
	return values
}

func encodeBatch(o options, values [][]byte, producerID int64) []byte {
	now := time.Now().UnixMilli()
	batch := kmsg.RecordBatch{
		PartitionLeaderEpoch: -1, Magic: 2, FirstTimestamp: now, MaxTimestamp: now,
		LastOffsetDelta: int32(o.count - 1), NumRecords: int32(o.count), ProducerID: producerID,
	}
	if producerID < 0 {
		batch.ProducerEpoch, batch.FirstSequence = -1, -1
	}

	for i := range o.count {
		record := kmsg.Record{OffsetDelta: int32(i), Value: values[i%len(values)]}
		// The length 0 takes one byte.
		record.Length = int32(len(record.AppendTo(nil)) - 1)
		batch.Records = record.AppendTo(batch.Records)
	}
	if o.zstd {
		compressor, err := kgo.DefaultCompressor(kgo.ZstdCompression())
		must(err)
		compressed, codec := compressor.Compress(&bytes.Buffer{}, batch.Records)
		batch.Records, batch.Attributes = compressed, int16(codec)
	}

	batch.Length = int32(batchHeaderBytes - batchLengthAt - 4 + len(batch.Records))
	encoded := batch.AppendTo(nil)
	seal(encoded)
	return encoded
}

func seal(batch []byte) {
	checksum := crc32.Checksum(batch[batchCheckedFrom:], castagnoli)
	binary.BigEndian.PutUint32(batch[batchCrcAt:], checksum)
}

func newProducerID(o options) int64 {
	if !o.idempotent {
		return -1
	}
	if o.plain {
		return 1
	}

	c := client(o)
	defer c.Close()
	id, _, err := c.ProducerID(context.Background())
	must(err)
	return id
}

// repeater sends one request on one connection.
type repeater struct {
	connection net.Conn
	request    []byte
	// The batches within the request.
	batches [][]byte
}

func newRepeater(o options, address string, partitions []int32, batch []byte) *repeater {
	topic := kmsg.ProduceRequestTopic{Topic: o.topic}
	for _, partition := range partitions {
		data := kmsg.ProduceRequestTopicPartition{Partition: partition, Records: batch}
		topic.Partitions = append(topic.Partitions, data)
	}
	request := kmsg.ProduceRequest{
		Version: produceVersion, Acks: -1, TimeoutMillis: 60_000,
		Topics: []kmsg.ProduceRequestTopic{topic},
	}

	connection, err := net.Dial("tcp", address)
	must(err)
	r := &repeater{connection: connection, request: encodeRequest(&request)}

	rest := r.request
	for range partitions {
		rest = rest[bytes.Index(rest, batch):]
		r.batches, rest = append(r.batches, rest[:len(batch)]), rest[len(batch):]
	}
	return r
}

func encodeRequest(request kmsg.Request) []byte {
	return kmsg.NewRequestFormatter(kmsg.FormatterClientID("bench")).AppendRequest(nil, request, 0)
}

// run adds the acknowledged batches to `acknowledged`, until `end` and the last response.
func (r *repeater) run(o options, end time.Time, acknowledged *atomic.Int64) {
	responses, response := newFrames(r.connection), kmsg.ProduceResponse{Version: produceVersion}
	sent, received := 0, 0

	for {
		for sent < received+requestsInFlight && time.Now().Before(end) {
			if o.idempotent {
				r.setSequence(sent * o.count)
			}
			_, err := r.connection.Write(r.request)
			must(err)
			sent++
		}
		if received == sent {
			return
		}

		responses.response(&response)
		for i := range response.Topics[0].Partitions {
			must(kerr.ErrorForCode(response.Topics[0].Partitions[i].ErrorCode))
		}
		acknowledged.Add(int64(len(r.batches)))
		received++
	}
}

// setSequence computes one checksum, because all batches are equal.
func (r *repeater) setSequence(sequence int) {
	first := r.batches[0]
	binary.BigEndian.PutUint32(first[batchSequenceAt:], uint32(sequence))
	seal(first)

	for _, batch := range r.batches[1:] {
		copy(batch, first[:batchHeaderBytes])
	}
}

func repeat(o options) map[string]float64 {
	led, values := partitionsByLeader(o), recordValues(o)
	var repeaters []*repeater
	for range o.producers {
		batch := encodeBatch(o, values, newProducerID(o))
		for address, partitions := range led {
			repeaters = append(repeaters, newRepeater(o, address, partitions, batch))
		}
	}

	ready()
	var running sync.WaitGroup
	var batches atomic.Int64
	begin := time.Now()
	for _, r := range repeaters {
		running.Go(func() { r.run(o, begin.Add(time.Duration(o.seconds)*time.Second), &batches) })
	}
	running.Wait()

	return map[string]float64{
		"seconds": time.Since(begin).Seconds(),
		"records": float64(batches.Load()) * float64(o.count),
		"bytes":   float64(batches.Load()) * float64(len(repeaters[0].batches[0])),
	}
}

func refetch(o options) map[string]float64 {
	ready()
	var running sync.WaitGroup
	var read atomic.Int64
	begin := time.Now()

	for address, partitions := range partitionsByLeader(o) {
		shares := make([][]int32, o.consumers)
		for i, partition := range partitions {
			shares[i%o.consumers] = append(shares[i%o.consumers], partition)
		}

		for _, share := range shares {
			running.Go(func() {
				connection, err := net.Dial("tcp", address)
				must(err)
				responses := newFrames(connection)
				for again := true; again; again = time.Since(begin).Seconds() < float64(o.seconds) {
					read.Add(fetchAll(o, connection, responses, share))
				}
			})
		}
	}
	running.Wait()

	return map[string]float64{"seconds": time.Since(begin).Seconds(), "bytes": float64(read.Load())}
}

// fetchAll reads the partitions to their ends, and returns the bytes of their batches.
func fetchAll(o options, connection net.Conn, responses *frames, partitions []int32) (total int64) {
	offsets := map[int32]int64{}
	for _, partition := range partitions {
		offsets[partition] = 0
	}

	for len(offsets) > 0 {
		request := kmsg.NewFetchRequest()
		request.Version, request.MaxBytes = fetchVersion, 50<<20
		request.Topics = []kmsg.FetchRequestTopic{{Topic: o.topic}}
		for partition, offset := range offsets {
			wanted := kmsg.NewFetchRequestTopicPartition()
			wanted.Partition, wanted.FetchOffset, wanted.PartitionMaxBytes = partition, offset, 1<<20
			request.Topics[0].Partitions = append(request.Topics[0].Partitions, wanted)
		}
		_, err := connection.Write(encodeRequest(&request))
		must(err)

		response := kmsg.FetchResponse{Version: fetchVersion}
		responses.response(&response)
		must(kerr.ErrorForCode(response.ErrorCode))
		for _, found := range response.Topics[0].Partitions {
			must(kerr.ErrorForCode(found.ErrorCode))
			next, size := wholeBatches(found.RecordBatches, offsets[found.Partition])
			offsets[found.Partition], total = next, total+size
			if next >= found.HighWatermark {
				delete(offsets, found.Partition)
			}
		}
	}
	return total
}

// wholeBatches returns the offset after the whole batches in `records`, and their size.
func wholeBatches(records []byte, next int64) (int64, int64) {
	rest := records
	for len(rest) >= batchHeaderBytes {
		size := batchLengthAt + 4 + int(binary.BigEndian.Uint32(rest[batchLengthAt:]))
		if size > len(rest) {
			break
		}

		base, last := binary.BigEndian.Uint64(rest), binary.BigEndian.Uint32(rest[batchLastOffsetAt:])
		next, rest = int64(base)+int64(last)+1, rest[size:]
	}
	return next, int64(len(records) - len(rest))
}

func deleteTopic(o options) map[string]float64 {
	c := client(o)
	defer c.Close()
	_, err := kadm.NewClient(c).DeleteTopic(context.Background(), o.topic)
	must(err)
	return map[string]float64{}
}
