package main

import (
	"bytes"
	"context"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// lowestOfKafka4 has the APIs of which KIP-896 has removed versions.
var lowestOfKafka4 = map[kmsg.Key]int16{
	kmsg.Produce: 3, kmsg.Fetch: 4, kmsg.ListOffsets: 1, kmsg.OffsetCommit: 2, kmsg.OffsetFetch: 1,
	kmsg.CreateTopics: 2, kmsg.DeleteTopics: 1, kmsg.OffsetForLeaderEpoch: 2, kmsg.WriteTxnMarkers: 1,
	kmsg.DescribeACLs: 1, kmsg.CreateACLs: 1, kmsg.DeleteACLs: 1, kmsg.DescribeConfigs: 1,
	kmsg.AlterReplicaLogDirs: 1, kmsg.DescribeLogDirs: 1, kmsg.CreateDelegationToken: 1,
	kmsg.RenewDelegationToken: 1, kmsg.ExpireDelegationToken: 1, kmsg.DescribeDelegationToken: 1,
}

// removed keeps of a broker's versions those that Kafka 4 lacks.
func removed(table map[int16]span) map[int16]span {
	old := map[int16]span{}
	for key, lowest := range lowestOfKafka4 {
		old[key.Int16()] = span{table[key.Int16()].lowest, lowest - 1}
	}
	return old
}

// The cases that are compared with Kafka 3.9.
var oldCases = []testCase{
	{kmsg.Produce, "old/versions", oldVersions, until(1)},
	{kmsg.Produce, "old/produce/formats", oldProduceFormats, nil},
	{kmsg.Produce, "old/produce/bad", oldProduceBad, nil},
	{kmsg.Produce, "old/produce/acks", produceAcks, nil},
	{kmsg.Produce, "old/produce/unknown", produceUnknown, nil},
	{kmsg.Produce, "old/produce/denied", oldProduceDenied, nil},
	{kmsg.Fetch, "old/fetch/read", fetchRead, nil},
	{kmsg.Fetch, "old/fetch/errors", fetchErrors, nil},
	{kmsg.Fetch, "old/fetch/codecs", oldFetchCodecs, nil},
	{kmsg.Fetch, "old/fetch/sizes", oldFetchSizes, nil},
	{kmsg.Fetch, "old/fetch/transactions", oldFetchTransactions, nil},
	{kmsg.Fetch, "old/fetch/denied", oldFetchDenied, nil},
	{kmsg.ListOffsets, "old/list-offsets", oldListOffsets, nil},
	{kmsg.OffsetCommit, "old/offset-commit", oldCommit, nil},
	{kmsg.CreateTopics, "old/create-topics", oldCreateTopics, nil},
	{kmsg.DeleteTopics, "old/delete-topics", deleteTopicsOne, nil},
	{kmsg.OffsetForLeaderEpoch, "old/leader-epoch", leaderEpochs, nil},
	{kmsg.CreateACLs, "old/acls/create", oldACLs, nil},
	{kmsg.DescribeACLs, "old/acls/describe", oldACLs, nil},
	{kmsg.DeleteACLs, "old/acls/delete", oldACLs, nil},
	{kmsg.DescribeConfigs, "old/describe-configs", oldDescribeConfigs, nil},
	{kmsg.AlterReplicaLogDirs, "old/alter-log-dirs", alterLogDirs, nil},
	{kmsg.DescribeLogDirs, "old/describe-log-dirs", logDirsTopic, nil},
	{kmsg.CreateDelegationToken, "old/tokens/create", createToken, nil},
	{kmsg.RenewDelegationToken, "old/tokens/renew", renewToken, nil},
	{kmsg.ExpireDelegationToken, "old/tokens/expire", expireToken, nil},
	{kmsg.DescribeDelegationToken, "old/tokens/describe", describeTokens, nil},
}

var oldCodecs = codecs[:3]

func oldVersions(r *run) {
	for key, served := range removed(withOldVersions(r.bootstrap)) {
		r.note(kmsg.NameForKey(key), served.lowest)
	}
}

func oldProduceFormats(r *run) {
	for magic, name := range []string{"format 0", "format 1"} {
		topic := r.topic("."+name[len(name)-1:], 1)
		messages := threeMessages(int8(magic))
		r.ask(name, r.produceRequest(-1, topic, part{0, messages}))
		for _, codec := range oldCodecs {
			r.ask(name, r.produceRequest(-1, topic, part{0, wrap(int8(magic), codec.codec, messages)}))
		}
		r.stored("of "+name, topic)
	}

	stamped := r.topic(".stamped", 1, "message.timestamp.type", "LogAppendTime")
	r.ask("append time", r.produceRequest(-1, stamped, part{0, threeMessages(1)}))
	r.stored("with the append time", stamped)
}

func oldProduceBad(r *run) {
	topic := r.topic("", 2, "max.message.bytes", "1000")
	good := threeMessages(1)
	flipped := slices.Clone(good)
	flipped[len(flipped)-5] ^= 1
	gzip := func(messages []byte) []byte { return wrap(1, kgo.GzipCompression(), messages) }

	for _, bad := range []struct {
		name     string
		messages []byte
	}{
		{"checksum", flipped},
		{"inner checksum", gzip(flipped)},
		{"two formats", slices.Concat(good, threeMessages(0))},
		{"two compressed messages", slices.Concat(gzip(good), gzip(good))},
		{"compressed twice", gzip(gzip(good))},
		{"nothing inside", gzip(nil)},
		{"no gzip", encodeMessage(0, 1, 1, nil, []byte("no gzip"))},
		{"zstd", wrap(1, kgo.ZstdCompression(), good)},
		{"append time", encodeMessage(0, 1, logAppendTime, nil, nil)},
		{"one too large", encodeMessage(0, 1, 0, nil, make([]byte, 1000))},
		{"too large together", bytes.Repeat(good, 100)},
	} {
		r.ask(bad.name, r.produceRequest(-1, topic, part{0, bad.messages}, part{1, good}))
	}
	r.ends(topic, 0)
	r.ask("truncated", r.produceRequest(-1, topic, part{0, good[:len(good)-1]}))

	compacted := r.topic(".compacted", 1, "cleanup.policy", "compact")
	r.ask("no key", r.produceRequest(-1, compacted, part{0, good}))
}

// deny takes all permissions on a topic away, and waits until that is in force.
func (r *run) deny(topic string) {
	create := kmsg.NewPtrCreateACLsRequest()
	create.Creations = append(create.Creations, topicACL(topic, kmsg.ACLResourcePatternTypeLiteral))
	r.use(create)
	eventually("the ACL is in force", func() bool {
		return r.use(metadataRequest(topic)).(*kmsg.MetadataResponse).Topics[0].ErrorCode != 0
	})
}

// topicACL allows somebody else to read, which denies everything to this client.
func topicACL(topic string, pattern kmsg.ACLResourcePatternType) kmsg.CreateACLsRequestCreation {
	acl := kmsg.NewCreateACLsRequestCreation()
	acl.ResourceType, acl.ResourceName, acl.ResourcePatternType = kmsg.ACLResourceTypeTopic, topic, pattern
	acl.Principal, acl.Host = "User:ann", "*"
	acl.Operation, acl.PermissionType = kmsg.ACLOperationRead, kmsg.ACLPermissionTypeAllow
	return acl
}

func oldProduceDenied(r *run) {
	topic := r.topic("", 1)
	r.deny(topic)
	r.ask("denied", r.produceRequest(-1, topic, part{0, threeMessages(1)}))
}

func oldFetchDenied(r *run) {
	topic := r.topic("", 1)
	r.produce(topic, 0, newBatch(1))
	r.deny(topic)
	r.ask("denied", r.fetchRequest(topic, from{0, 0}))
}

func oldFetchCodecs(r *run) {
	topic := r.topic("", int32(len(codecs)))
	stamped := r.topic(".stamped", 1, "message.timestamp.type", "LogAppendTime")
	for partition, codec := range codecs {
		r.produce(topic, int32(partition), newBatch(3).with(compressed(codec.codec)))
		r.ask(codec.name, r.fetchRequest(topic, from{int32(partition), 0}))
	}
	r.ask("within a compressed batch", r.fetchRequest(topic, from{0, 1}))
	r.produce(topic, 0, newBatch(3).with(compressed(kgo.ZstdCompression())))
	r.offsets("up to zstd", r.fetchRequest(topic, from{0, 0}))

	r.produce(stamped, 0, newBatch(2))
	r.ask("append time", r.fetchRequest(stamped, from{0, 0}))
	r.produce(stamped, 0, newBatch(2).with(compressed(kgo.GzipCompression())))
	r.ask("append time, compressed", r.fetchRequest(stamped, from{0, 2}))
}

func largeBatch(size int) *batch {
	return (&batch{records: []record{{value: bytes.Repeat([]byte("x"), size), time: someTime}}}).seal()
}

// offsets fetches, and notes only the offsets that each partition returns.
func (r *run) offsets(label string, request *kmsg.FetchRequest) {
	request.SetVersion(r.version)
	var all [][]any
	for _, partition := range r.connection().ask(request).(*kmsg.FetchResponse).Topics[0].Partitions {
		offsets := []any{errorName(partition.ErrorCode)}
		for _, message := range describeMessages(partition.RecordBatches) {
			offsets = append(offsets, message.(map[string]any)["offset"])
		}
		all = append(all, offsets)
	}
	r.note(label, all)
}

func oldFetchSizes(r *run) {
	topic := r.topic("", 2)
	for partition := range int32(2) {
		for range 3 {
			r.produce(topic, partition, largeBatch(1000))
		}
	}
	both := func(partitionBytes, responseBytes int32) *kmsg.FetchRequest {
		request := r.fetchRequest(topic, from{0, 0}, from{1, 0})
		request.MaxBytes = responseBytes
		for i := range request.Topics[0].Partitions {
			request.Topics[0].Partitions[i].PartitionMaxBytes = partitionBytes
		}
		return request
	}

	r.offsets("two batches each", both(2500, 1<<20))
	r.offsets("limit of the response", both(1<<20, 2500))
	r.offsets("oversized", both(500, 1<<20))
}

// transact writes one record with a header in a transaction of its own, and its marker.
func (r *run) transact(client *kgo.Client, topic string, commits bool) {
	ctx, cancel := context.WithTimeout(context.Background(), 3*time.Minute)
	defer cancel()
	end := func() int64 {
		response := r.use(offsetsRequest(topic, offsetAt{0, -1, -1})).(*kmsg.ListOffsetsResponse)
		return response.Topics[0].Partitions[0].Offset
	}
	before := end()

	must(client.BeginTransaction())
	must(client.ProduceSync(ctx, &kgo.Record{
		Topic: topic, Value: []byte("v"), Timestamp: time.UnixMilli(someTime),
		Headers: []kgo.RecordHeader{{Key: "name", Value: []byte("value")}},
	}).FirstErr())
	must(client.EndTransaction(ctx, kgo.TransactionEndTry(commits)))
	eventually("the marker is written", func() bool { return end() == before+2 })
}

func oldFetchTransactions(r *run) {
	// The markers are much newer than the records, and would begin a new segment.
	topic := r.topic("", 1, "segment.ms", "9000000000000")
	client, err := kgo.NewClient(kgo.SeedBrokers(r.bootstrap), kgo.TransactionalID(r.name),
		kgo.ProducerBatchCompression(kgo.NoCompression()))
	must(err)
	defer client.Close()
	r.transact(client, topic, true)
	r.transact(client, topic, false)

	r.ask("all", r.fetchRequest(topic, from{0, 0}))
	r.ask("from a marker", r.fetchRequest(topic, from{0, 1}))
	r.offsets("last marker", r.fetchRequest(topic, from{0, 3}))

	r.produce(topic, 0, largeBatch(1000))
	onlyMarker := r.fetchRequest(topic, from{0, 3})
	onlyMarker.Topics[0].Partitions[0].PartitionMaxBytes = 1100
	r.offsets("only the marker fits", onlyMarker)
}

func oldListOffsets(r *run) {
	topic := r.topic("", 2)
	r.produce(topic, 0, newBatch(6))
	r.deleteBefore(topic, 2)
	ask := func(label, topic string, count int32, wanted ...offsetAt) {
		request := offsetsRequest(topic, wanted...)
		request.ReplicaID = -1
		for i := range request.Topics[0].Partitions {
			request.Topics[0].Partitions[i].MaxNumOffsets = count
		}
		r.ask(label, request)
	}

	for _, count := range []int32{0, 1, 5} {
		ask("latest", topic, count, offsetAt{0, -1, -1}, offsetAt{1, -1, -1})
		ask("earliest", topic, count, offsetAt{0, -1, -2}, offsetAt{1, -1, -2})
		ask("future", topic, count, offsetAt{0, -1, 1 << 60}, offsetAt{1, -1, 1 << 60})
	}
	ask("time", topic, 1, offsetAt{0, -1, someTime + 4})
	ask("largest timestamp", topic, 1, offsetAt{0, -1, -3})
	ask("no such partition", topic, 5, offsetAt{7, -1, -1})
	ask("no such topic", "no-such-topic", 1, offsetAt{0, -1, -1})
}

func oldCommit(r *run) {
	topic := r.topic("", 2)
	m := r.stable("")
	stranger := *m
	stranger.generation++

	r.ask("member", commitRequest(m, topic, 0, 7))
	r.ask("other generation", commitRequest(&stranger, topic, 1))
	r.ask("no member", commitRequest(outside(r.name+".simple"), topic, 1))
	for _, group := range []string{m.group, r.name + ".simple"} {
		request := fetchOffsets(group, topic)
		request.SetVersion(1)
		r.raw("stored", request, usual(request), request.AppendTo(nil))
	}
}

func oldCreateTopics(r *run) {
	validated := createRequest(newTopic(r.name+".validated", 1, 1))
	validated.ValidateOnly = true
	r.ask("validate only", validated)
	r.ask("validate only again", validated)

	r.ask("new", createRequest(newTopic(r.name, 2, 1, config("retention.ms", "5000"))))
	r.led(r.name, 2)
	r.ask("refused", createRequest(newTopic(r.name, 1, 1), newTopic("a/b", 1, 1), newTopic(r.name+".rf", 1, 3)))
	r.ask("assigned", createRequest(newTopic(r.name+".assigned", -1, -1, on(0, 0))))
}

func oldDescribeConfigs(r *run) {
	request := describeRequest(topics, r.topic("", 1, "retention.ms", "7200000"))
	for _, name := range []string{"retention.ms", "cleanup.policy"} {
		request.Resources[0].ConfigNames = []string{name}
		r.ask(name, request)
	}
}

// oldACLs shows that version 0 creates, sees and deletes only literal ACLs.
func oldACLs(r *run) {
	describe := kmsg.NewPtrDescribeACLsRequest()
	describe.ResourceType, describe.ResourceName = kmsg.ACLResourceTypeTopic, &r.name
	describe.ResourcePatternType = kmsg.ACLResourcePatternTypeAny
	describe.Operation, describe.PermissionType = kmsg.ACLOperationAny, kmsg.ACLPermissionTypeAny
	await := func(count int) {
		eventually("the ACLs are stored", func() bool {
			return len(r.use(describe).(*kmsg.DescribeACLsResponse).Resources) == count
		})
	}

	create := kmsg.NewPtrCreateACLsRequest()
	create.Creations = append(create.Creations, topicACL(r.name, kmsg.ACLResourcePatternTypePrefixed))
	r.use(create)
	r.ask("create", create)
	await(2)
	r.ask("describe", describe)

	filter := kmsg.NewDeleteACLsRequestFilter()
	filter.ResourceType, filter.ResourceName = kmsg.ACLResourceTypeTopic, &r.name
	filter.Operation, filter.PermissionType = kmsg.ACLOperationAny, kmsg.ACLPermissionTypeAny
	remove := kmsg.NewPtrDeleteACLsRequest()
	remove.Filters = append(remove.Filters, filter)
	r.ask("delete", remove)
	await(1)
	r.note("left", r.seen.plain(r.use(describe)))
}
