package main

// sr only frames records, so other libraries encode them. These parse the schema texts that the
// registry returns.

import (
	"bytes"
	"context"
	"encoding/json"
	"maps"
	"strings"

	"github.com/bufbuild/protocompile"
	"github.com/santhosh-tekuri/jsonschema/v6"
	"github.com/twmb/avro"
	"github.com/twmb/franz-go/pkg/sr"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/descriptorpb"
	"google.golang.org/protobuf/types/dynamicpb"
)

const orderFile = "shop/order.proto"

// A codec converts between JSON and what follows the schema id in a record.
type codec interface {
	encode(value []byte) (messageIndexes []int, data []byte, err error)
	decode(data []byte) ([]byte, error)
}

func (c *client) codecFor(ctx context.Context, schema sr.Schema) (codec, error) {
	references := map[string]string{}
	for _, reference := range schema.References {
		found, err := c.registry.SchemaByVersion(ctx, reference.Subject, reference.Version)
		if err != nil {
			return nil, err
		}
		references[reference.Name] = found.Schema.Schema
	}
	switch schema.Type {
	case sr.TypeAvro:
		return newAvroCodec(schema.Schema, references)
	case sr.TypeJSON:
		return newJSONCodec(schema.Schema, references)
	}
	references[orderFile] = schema.Schema
	file, err := compile(ctx, references)
	return protobufCodec{file}, err
}

type avroCodec struct{ schema *avro.Schema }

func newAvroCodec(text string, references map[string]string) (codec, error) {
	var types avro.SchemaCache
	for reference := range maps.Values(references) {
		if _, err := types.Parse(reference); err != nil {
			return nil, err
		}
	}
	schema, err := types.Parse(text)
	return avroCodec{schema}, err
}

func (c avroCodec) encode(value []byte) ([]int, []byte, error) {
	var order any
	if err := json.Unmarshal(value, &order); err != nil {
		return nil, nil, err
	}
	data, err := c.schema.Encode(order)
	return nil, data, err
}

func (c avroCodec) decode(data []byte) ([]byte, error) {
	var order any
	if _, err := c.schema.Decode(data, &order); err != nil {
		return nil, err
	}
	return json.Marshal(order)
}

type jsonCodec struct{ schema *jsonschema.Schema }

func newJSONCodec(text string, references map[string]string) (codec, error) {
	references["order.json"] = text
	compiler := jsonschema.NewCompiler()
	for name, text := range references {
		document, err := jsonschema.UnmarshalJSON(strings.NewReader(text))
		if err == nil {
			err = compiler.AddResource(name, document)
		}
		if err != nil {
			return nil, err
		}
	}
	schema, err := compiler.Compile("order.json")
	return jsonCodec{schema}, err
}

func (c jsonCodec) encode(value []byte) ([]int, []byte, error) {
	data, err := c.decode(value)
	return nil, data, err
}

func (c jsonCodec) decode(data []byte) ([]byte, error) {
	order, err := jsonschema.UnmarshalJSON(bytes.NewReader(data))
	if err != nil {
		return nil, err
	}
	return data, c.schema.Validate(order)
}

type protobufCodec struct{ file protoreflect.FileDescriptor }

func (c protobufCodec) encode(value []byte) ([]int, []byte, error) {
	descriptor := c.file.Messages().ByName("Order")
	order := dynamicpb.NewMessage(descriptor)
	if err := protojson.Unmarshal(value, order); err != nil {
		return nil, nil, err
	}
	data, err := proto.Marshal(order)
	return []int{descriptor.Index()}, data, err
}

func (c protobufCodec) decode(data []byte) ([]byte, error) {
	index, data, err := new(sr.ConfluentHeader).DecodeIndex(data, 1)
	if err != nil {
		return nil, err
	}
	order := dynamicpb.NewMessage(c.file.Messages().Get(index[0]))
	if err := proto.Unmarshal(data, order); err != nil {
		return nil, err
	}
	return protojson.Marshal(order)
}

func compile(ctx context.Context, files map[string]string) (protoreflect.FileDescriptor, error) {
	sources := &protocompile.SourceResolver{Accessor: protocompile.SourceAccessorFromMap(files)}
	compiler := protocompile.Compiler{Resolver: protocompile.WithStandardImports(sources)}
	compiled, err := compiler.Compile(ctx, orderFile)
	if err != nil {
		return nil, err
	}
	return compiled[0], nil
}

// descriptorSet does the work of protoc for the other languages: it returns a FileDescriptorSet
// with the imports first.
func descriptorSet(ctx context.Context, files map[string]string) ([]byte, error) {
	file, err := compile(ctx, files)
	if err != nil {
		return nil, err
	}
	var set descriptorpb.FileDescriptorSet
	for i := range file.Imports().Len() {
		set.File = append(set.File, protodesc.ToFileDescriptorProto(file.Imports().Get(i)))
	}
	set.File = append(set.File, protodesc.ToFileDescriptorProto(file))
	return proto.Marshal(&set)
}
