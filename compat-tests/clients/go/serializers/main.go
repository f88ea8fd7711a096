// Runs requests with franz-go's schema registry client, one JSON object per line.
//
//	serializers BROKER REGISTRY
//
// compat-tests/tests/clients/schemas/client.rs describes the requests.
package main

import (
	"context"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log"
	"maps"
	"os"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sr"

	"gofka/compat/login"
)

const schemaHeader = "__value_schema_id"

type request struct {
	Action      string
	Subject     string
	Schema      sr.Schema
	Topic       string
	Destination string
	Mode        string
	Normalize   bool
	Header      bool
	Value       json.RawMessage
	Group       string
	Topics      map[string]any
	Files       map[string]string
}

type client struct {
	broker   string
	producer *kgo.Client
	registry *sr.Client
	framing  sr.ConfluentHeader
}

func main() {
	producer, err := kgo.NewClient(login.Franz(kgo.SeedBrokers(os.Args[1]))...)
	if err != nil {
		log.Fatal(err)
	}
	registry, err := sr.NewClient(
		sr.URLs(os.Args[2]),
		sr.BasicAuth(login.User, login.Password),
		sr.DialTLSConfig(login.TLS()),
	)
	if err != nil {
		log.Fatal(err)
	}
	c := &client{broker: os.Args[1], producer: producer, registry: registry}
	input, output := json.NewDecoder(os.Stdin), json.NewEncoder(os.Stdout)
	for {
		var r request
		if err := input.Decode(&r); err == io.EOF {
			return
		} else if err != nil {
			log.Fatal(err)
		}
		response, err := c.respond(context.Background(), r)
		if err != nil {
			response = failure(err)
		}
		if err := output.Encode(response); err != nil {
			log.Fatal(err)
		}
	}
}

func failure(err error) map[string]any {
	response := map[string]any{"error": err.Error()}
	if refusal, ok := errors.AsType[*sr.ResponseError](err); ok {
		response["code"] = refusal.StatusCode
	} else if refusal, ok := errors.AsType[*kerr.Error](err); ok {
		response["code"] = refusal.Code
	}
	return response
}

func (c *client) respond(ctx context.Context, r request) (any, error) {
	switch r.Action {
	case "register":
		return c.registry.CreateSchema(ctx, r.Subject, r.Schema)
	case "latest":
		return c.registry.SchemaByVersion(ctx, r.Subject, -1)
	case "write":
		return c.write(ctx, r)
	case "read":
		return c.read(ctx, r)
	case "compile":
		return descriptorSet(ctx, r.Files)
	}
	return nil, fmt.Errorf("unknown action %q", r.Action)
}

func (c *client) writerSchema(ctx context.Context, r request) (sr.SubjectSchema, error) {
	subject := r.Topic + "-value"
	if r.Normalize {
		ctx = sr.WithParams(ctx, sr.Normalize)
	}
	switch r.Mode {
	case "lookup":
		return c.registry.LookupSchema(ctx, subject, r.Schema)
	case "latest":
		return c.registry.SchemaByVersion(ctx, subject, -1)
	}
	return c.registry.CreateSchema(ctx, subject, r.Schema)
}

func (c *client) write(ctx context.Context, r request) (any, error) {
	schema, err := c.writerSchema(ctx, r)
	if err != nil {
		return nil, err
	}
	codec, err := c.codecFor(ctx, schema.Schema)
	if err != nil {
		return nil, err
	}
	index, data, err := codec.encode(r.Value)
	if err != nil {
		return nil, err
	}
	record := &kgo.Record{Topic: r.Topic}
	if r.Destination != "" {
		record.Topic = r.Destination
	}
	var prefix, header []byte
	if r.Header {
		header, err = c.framing.AppendEncodeGUID(nil, schema.GUID, index)
		record.Headers = []kgo.RecordHeader{{Key: schemaHeader, Value: header}}
	} else {
		prefix, err = c.framing.AppendEncode(nil, schema.ID, index)
	}
	if err != nil {
		return nil, err
	}
	record.Value = append(prefix, data...)
	written := map[string]string{
		"value":  hex.EncodeToString(record.Value),
		"header": hex.EncodeToString(header),
	}
	return written, c.producer.ProduceSync(ctx, record).FirstErr()
}

func (c *client) read(ctx context.Context, r request) (any, error) {
	consumer, err := kgo.NewClient(login.Franz(kgo.SeedBrokers(c.broker), kgo.ConsumerGroup(r.Group),
		kgo.ConsumeTopics(slices.Collect(maps.Keys(r.Topics))...))...)
	if err != nil {
		return nil, err
	}
	defer consumer.Close()
	values := map[string]json.RawMessage{}
	for len(values) < len(r.Topics) {
		fetches := consumer.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			return nil, err
		}
		for _, record := range fetches.Records() {
			if values[record.Topic], err = c.decode(ctx, record); err != nil {
				return nil, fmt.Errorf("%s: %w", record.Topic, err)
			}
		}
	}
	return values, nil
}

func (c *client) decode(ctx context.Context, record *kgo.Record) (json.RawMessage, error) {
	framed := record.Value
	for _, header := range record.Headers {
		if header.Key == schemaHeader {
			framed = slices.Concat(header.Value, record.Value)
		}
	}
	id, guid, data, err := c.framing.DecodeIDOrGUID(framed)
	if err != nil {
		return nil, err
	}
	var found sr.SubjectSchema
	if guid == "" {
		found.Schema, err = c.registry.SchemaByID(ctx, id)
	} else {
		found, err = c.registry.SchemaByGUID(ctx, guid)
	}
	if err != nil {
		return nil, err
	}
	codec, err := c.codecFor(ctx, found.Schema)
	if err != nil {
		return nil, err
	}
	return codec.decode(data)
}
