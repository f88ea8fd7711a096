package main

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Positions in a message of format 0 or 1, and in the header of an lz4 frame.
const (
	magicAt       = 16
	lz4ChecksumAt = 6
)

// The checksums of an lz4 frame with independent blocks of 64 KiB, in format 0 and in later ones.
const (
	lz4ChecksumOfFormat0 = 0x1a
	lz4Checksum          = 0x82
)

// encodeMessage is one message of format 0 or 1.
func encodeMessage(offset int64, magic, attributes int8, key, value []byte) []byte {
	var out []byte
	if magic == 0 {
		out = (&kmsg.MessageV0{Offset: offset, Attributes: attributes, Key: key, Value: value}).AppendTo(nil)
	} else {
		out = (&kmsg.MessageV1{
			Offset: offset, Magic: 1, Attributes: attributes, Timestamp: someTime + offset, Key: key, Value: value,
		}).AppendTo(nil)
	}
	binary.BigEndian.PutUint32(out[8:], uint32(len(out)-12))
	binary.BigEndian.PutUint32(out[12:], crc32.ChecksumIEEE(out[magicAt:]))
	return out
}

// threeMessages has a key and a value, a null key, and a null value.
func threeMessages(magic int8) []byte {
	return bytes.Join([][]byte{
		encodeMessage(0, magic, 0, []byte("k0"), []byte("v0")),
		encodeMessage(1, magic, 0, nil, []byte("v1")),
		encodeMessage(2, magic, 0, []byte("k2"), nil),
	}, nil)
}

// wrap compresses messages into one.
func wrap(magic int8, codec kgo.CompressionCodec, messages []byte) []byte {
	compressor, err := kgo.DefaultCompressor(codec)
	must(err)
	packed, kind := compressor.Compress(new(bytes.Buffer), messages)
	if kind == kgo.CodecLz4 && magic == 0 {
		// Brokers ignore this checksum in format 0.
		packed[lz4ChecksumAt]++
	}
	return encodeMessage(2, magic, int8(kind), nil, packed)
}

func decompress(packed []byte, attributes int16) []byte {
	unpacked, err := kgo.DefaultDecompressor().Decompress(packed, kgo.CompressionCodecType(attributes&7))
	must(err)
	return unpacked
}

// describeMessages lists the whole messages of a fetch, with those inside compressed ones.
func describeMessages(raw []byte) []any {
	out := []any{}
	for len(raw) > magicAt {
		size := int(binary.BigEndian.Uint32(raw[8:])) + 12
		if size > len(raw) {
			break
		}
		out = append(out, describeMessage(raw[:size]))
		raw = raw[size:]
	}
	return out
}

func describeMessage(raw []byte) map[string]any {
	message := kmsg.MessageV1{Timestamp: -1}
	if raw[magicAt] == 0 {
		var old kmsg.MessageV0
		must(old.ReadFrom(raw))
		message.Offset, message.CRC, message.Attributes = old.Offset, old.CRC, old.Attributes
		message.Key, message.Value = old.Key, old.Value
	} else {
		must(message.ReadFrom(raw))
	}

	out := map[string]any{
		"offset": message.Offset, "magic": message.Magic, "attributes": message.Attributes,
		"time": describeTime(message.Timestamp), "key": message.Key, "value": message.Value,
		"crc": uint32(message.CRC) == crc32.ChecksumIEEE(raw[magicAt:]),
	}
	codec := kgo.CompressionCodecType(message.Attributes & 7)
	if codec == kgo.CodecLz4 && message.Magic == 0 {
		out["has the old checksum"] = message.Value[lz4ChecksumAt] == lz4ChecksumOfFormat0
		message.Value = bytes.Clone(message.Value)
		message.Value[lz4ChecksumAt] = lz4Checksum
	}
	if codec != kgo.CodecNone {
		out["value"] = describeMessages(decompress(message.Value, int16(codec)))
	}
	return out
}

func describeTime(millis int64) string {
	if time.Since(time.UnixMilli(millis)).Abs() < time.Hour {
		return "now"
	}
	return fmt.Sprint(millis)
}

// stored notes the batches of a partition, as a current consumer gets them.
func (r *run) stored(label, topic string) {
	response := r.use(r.fetchRequest(topic, from{0, 0})).(*kmsg.FetchResponse)
	var batches, times []any
	for raw := response.Topics[0].Partitions[0].RecordBatches; len(raw) > 0; {
		var b kmsg.RecordBatch
		must(b.ReadFrom(raw))
		raw = raw[b.Length+12:]

		batches = append(batches, map[string]any{
			"base": b.FirstOffset, "attributes": b.Attributes, "count": b.NumRecords,
			"producer": b.ProducerID, "records": fmt.Sprintf("%x", decompress(b.Records, b.Attributes)),
		})
		times = append(times, describeTime(b.MaxTimestamp))
	}
	r.note(label, batches)
	r.note("times "+label, times)
}
