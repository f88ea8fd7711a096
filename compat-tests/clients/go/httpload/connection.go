// Minimal clients of both protocols. They send prepared bytes, so that they take little of the
// machine that they share with the broker. Every response is checked.

package main

import (
	"bufio"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"hash/crc32"
	"io"
	"log"
	"net"
	"net/http"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

const produceVersion = 8

var value = `{"pad":"` + strings.Repeat("x", 90) + `"}`

type connection struct {
	socket net.Conn
	reader *bufio.Reader
}

func connect(address string) connection {
	socket := must(net.Dial("tcp", address))
	return connection{socket, bufio.NewReader(socket)}
}

func post(path, body string) []byte {
	const form = "POST /rest/%s HTTP/1.1\r\nHost: %s\r\nContent-Length: %d\r\n\r\n%s"
	return fmt.Appendf(nil, form, path, *httpAddress, len(body), body)
}

func (c connection) open(request []byte) io.Reader {
	must(c.socket.Write(request))
	response := must(http.ReadResponse(c.reader, nil))
	if response.StatusCode != http.StatusOK {
		log.Fatalf("%s: %s", response.Status, must(io.ReadAll(response.Body)))
	}
	return response.Body
}

func (c connection) call(request []byte) []byte {
	return must(io.ReadAll(c.open(request)))
}

// lease waits for one job, and returns its receipt.
func (c connection) lease() string {
	var leased struct{ Jobs []struct{ Receipt string } }
	check(json.Unmarshal(c.call(post("queues/bench/lease?topic=bench&wait=30", "")), &leased))
	if len(leased.Jobs) != 1 {
		log.Fatalf("a lease has returned %d jobs", len(leased.Jobs))
	}
	return leased.Jobs[0].Receipt
}

func (c connection) accept(receipt string) {
	c.call(post("queues/bench/accept?receipt="+receipt, ""))
}

// openStream returns a function that waits for the next record.
func openStream() func() {
	const form = "GET /rest/topics/bench/records?from=beginning HTTP/1.1\r\nHost: %s\r\n" +
		"Accept: text/event-stream\r\n\r\n"
	events := bufio.NewReader(connect(*httpAddress).open(fmt.Appendf(nil, form, *httpAddress)))
	return func() {
		for !strings.Contains(must(events.ReadString('\n')), value) {
		}
	}
}

// kafkaWriter returns a function that writes one record, and waits for the acknowledgement.
func kafkaWriter() func() {
	c := connect(*kafkaAddress)
	request := produceRequest()
	return func() {
		must(c.socket.Write(request))
		frame := make([]byte, 4+binary.BigEndian.Uint32(must(c.reader.Peek(4))))
		must(io.ReadFull(c.reader, frame))
		response := kmsg.ProduceResponse{Version: produceVersion}
		check(response.ReadFrom(frame[8:]))
		check(kerr.ErrorForCode(response.Topics[0].Partitions[0].ErrorCode))
	}
}

func produceRequest() []byte {
	record := kmsg.Record{Value: []byte(value)}
	record.Length = int32(len(record.AppendTo(nil)) - 1)
	now := time.Now().UnixMilli()
	batch := kmsg.RecordBatch{
		Magic: 2, FirstTimestamp: now, MaxTimestamp: now,
		ProducerID: -1, ProducerEpoch: -1, FirstSequence: -1,
		NumRecords: 1, Records: record.AppendTo(nil),
	}
	// The length and the CRC each cover the bytes after their field.
	draft := batch.AppendTo(nil)
	batch.Length = int32(len(draft[12:]))
	batch.CRC = int32(crc32.Checksum(draft[21:], crc32.MakeTable(crc32.Castagnoli)))
	partitions := []kmsg.ProduceRequestTopicPartition{{Records: batch.AppendTo(nil)}}
	request := kmsg.ProduceRequest{
		Version: produceVersion, Acks: -1, TimeoutMillis: 30_000,
		Topics: []kmsg.ProduceRequestTopic{{Topic: "bench", Partitions: partitions}},
	}
	return kmsg.NewRequestFormatter(kmsg.FormatterClientID("bench")).AppendRequest(nil, &request, 1)
}
