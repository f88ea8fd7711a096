package main

import (
	"github.com/twmb/franz-go/pkg/kmsg"
)

var transactionCases = []testCase{
	{kmsg.Produce, "txn-produce/first", produceFirst, nil},
	{kmsg.AddPartitionsToTxn, "txn-partitions/clients", addPartitions, until(4)},
	{kmsg.AddPartitionsToTxn, "txn-partitions/brokers", addPartitionsOfMany, since(4)},
	{kmsg.AddOffsetsToTxn, "txn-offsets/all", addOffsets, nil},
	{kmsg.EndTxn, "txn-end/all", endTransactions, nil},
	{kmsg.TxnOffsetCommit, "txn-commit/all", commitInTransaction, nil},
	{kmsg.WriteTxnMarkers, "txn-markers/all", writeMarkers, nil},
	{kmsg.DescribeTransactions, "txn-describe/all", describeTransactions, nil},
	{kmsg.ListTransactions, "txn-list/all", listTransactions, nil},
}

// writer is a producer with a transactional id.
type writer struct {
	id       string
	producer int64
	epoch    int16
}

// writer has an id of this case's own; it waits until its coordinator serves.
func (r *run) writer(suffix string) *writer {
	w := &writer{id: r.name + suffix}
	find := kmsg.NewPtrFindCoordinatorRequest()
	find.CoordinatorType, find.CoordinatorKeys = 1, []string{w.id}
	init := kmsg.NewPtrInitProducerIDRequest()
	init.TransactionalID, init.TransactionTimeoutMillis = &w.id, 60000
	init.ProducerID, init.ProducerEpoch = -1, -1
	eventually("the coordinator of "+w.id+" serves", func() bool {
		if r.use(find).(*kmsg.FindCoordinatorResponse).Coordinators[0].ErrorCode != 0 {
			return false
		}
		given := r.use(init).(*kmsg.InitProducerIDResponse)
		w.producer, w.epoch = given.ProducerID, given.ProducerEpoch
		return given.ErrorCode == 0
	})
	return w
}

// wrong is what a request may wrongly say of its producer.
type wrong struct {
	what string
	writer
}

func (w writer) others() []wrong {
	return []wrong{
		{"no such id", writer{"no-such-id", w.producer, w.epoch}},
		{"an empty id", writer{"", w.producer, w.epoch}},
		{"another's id", writer{w.id, w.producer + 1000, w.epoch}},
		{"an older epoch", writer{w.id, w.producer, w.epoch - 1}},
		{"a later epoch", writer{w.id, w.producer, w.epoch + 5}},
		{"no producer id", writer{w.id, -1, -1}},
	}
}

func txnPartitions(w writer, topic string, partitions ...int32) *kmsg.AddPartitionsToTxnRequest {
	asked := kmsg.NewAddPartitionsToTxnRequestTopic()
	asked.Topic, asked.Partitions = topic, partitions
	req := kmsg.NewPtrAddPartitionsToTxnRequest()
	req.TransactionalID, req.ProducerID, req.ProducerEpoch = w.id, w.producer, w.epoch
	req.Topics = append(req.Topics, asked)
	// From version 4 on, as brokers ask.
	also := kmsg.NewAddPartitionsToTxnRequestTransactionTopic()
	also.Topic, also.Partitions = topic, partitions
	one := kmsg.NewAddPartitionsToTxnRequestTransaction()
	one.TransactionalID, one.ProducerID, one.ProducerEpoch = w.id, w.producer, w.epoch
	one.Topics = append(one.Topics, also)
	req.Transactions = append(req.Transactions, one)
	return req
}

func addPartitions(r *run) {
	topic, w := r.topic("", 2), r.writer("")
	r.ask("one", txnPartitions(*w, topic, 0))
	r.ask("again, and another", txnPartitions(*w, topic, 0, 1))
	r.ask("no such partition", txnPartitions(*w, topic, 0, 7))
	r.ask("no such topic", txnPartitions(*w, "no-such-topic", 0))
	r.ask("no partitions", txnPartitions(*w, topic))
	for _, other := range w.others() {
		r.ask(other.what, txnPartitions(other.writer, topic, 0))
	}
}

func addPartitionsOfMany(r *run) {
	topic, w := r.topic("", 2), r.writer("")
	asks := txnPartitions(*w, topic, 0)
	asks.Transactions[0].VerifyOnly = true
	r.ask("is it added", asks)
	r.ask("one", txnPartitions(*w, topic, 0))
	r.ask("it is added", asks)
	r.ask("no such partition", txnPartitions(*w, topic, 0, 7))
	for _, other := range w.others() {
		r.ask(other.what, txnPartitions(other.writer, topic, 0))
	}
	second := r.writer(".second")
	both := txnPartitions(*w, topic, 1)
	both.Transactions = append(both.Transactions, txnPartitions(*second, topic, 0).Transactions...)
	r.ask("two transactions", both)
}

func addOffsets(r *run) {
	w := r.writer("")
	request := func(w writer, group string) *kmsg.AddOffsetsToTxnRequest {
		req := kmsg.NewPtrAddOffsetsToTxnRequest()
		req.TransactionalID, req.ProducerID, req.ProducerEpoch, req.Group = w.id, w.producer, w.epoch, group
		return req
	}
	r.ask("a group", request(*w, r.name))
	r.ask("again", request(*w, r.name))
	for _, other := range w.others() {
		r.ask(other.what, request(other.writer, r.name))
	}
}

// produceFirst begins a transaction with a batch that others should have come before.
func produceFirst(r *run) {
	topic, w := r.topic("", 1), r.writer("")
	if r.version < 12 {
		r.begin(w, topic)
	}
	for _, sequence := range []int32{5, 0, 5, 2} {
		b := newBatch(2).from(w.producer, w.epoch, sequence)
		b.Attributes = transactional
		req := r.produceRequest(-1, topic, part{0, b.bytes()})
		req.TransactionID = &w.id
		r.ask("sequence", req)
	}
	r.ends(topic, 0)
}

func endRequest(w writer, commits bool) *kmsg.EndTxnRequest {
	req := kmsg.NewPtrEndTxnRequest()
	req.TransactionalID, req.ProducerID, req.ProducerEpoch, req.Commit = w.id, w.producer, w.epoch, commits
	return req
}

// begin adds a partition to the writer's transaction, on the way, once the last one is over.
func (r *run) begin(w *writer, topic string) {
	request := txnPartitions(*w, topic, 0)
	eventually("a transaction begins", func() bool {
		resp := r.use(request).(*kmsg.AddPartitionsToTxnResponse)
		return resp.Transactions[0].Topics[0].Partitions[0].ErrorCode == 0
	})
}

func endTransactions(r *run) {
	topic, w := r.topic("", 1), r.writer("")
	for _, other := range w.others() {
		r.ask(other.what, endRequest(other.writer, true))
	}
	for _, commits := range []bool{true, false} {
		r.begin(w, topic)
		answer := r.ask("ends", endRequest(*w, commits)).(*kmsg.EndTxnResponse)
		if r.version >= 5 && answer.ErrorCode == 0 {
			w.producer, w.epoch = answer.ProducerID, answer.ProducerEpoch
		}
	}
}

func commitInTransaction(r *run) {
	topic, w := r.topic("", 2), r.writer("")
	group := r.name
	offsets := kmsg.NewPtrAddOffsetsToTxnRequest()
	offsets.TransactionalID, offsets.ProducerID, offsets.ProducerEpoch, offsets.Group = w.id, w.producer, w.epoch, group
	r.use(offsets)
	request := func(w writer, topic string, partitions ...int32) *kmsg.TxnOffsetCommitRequest {
		asked := kmsg.NewTxnOffsetCommitRequestTopic()
		asked.Topic = topic
		asked.Partitions = each(partitions, func(index int32) kmsg.TxnOffsetCommitRequestTopicPartition {
			p := kmsg.NewTxnOffsetCommitRequestTopicPartition()
			p.Partition, p.Offset, p.LeaderEpoch = index, 5, 0
			return p
		})
		req := kmsg.NewPtrTxnOffsetCommitRequest()
		req.TransactionalID, req.Group, req.ProducerID, req.ProducerEpoch = w.id, group, w.producer, w.epoch
		req.Generation = -1
		req.Topics = append(req.Topics, asked)
		return req
	}
	r.ask("two", request(*w, topic, 0, 1))
	r.ask("no such partition", request(*w, topic, 0, 7))
	r.ask("no such topic", request(*w, "no-such-topic", 0))
	member := request(*w, topic, 0)
	member.MemberID, member.Generation = "nobody", 3
	r.ask("no such member", member)
	member.Group = group + ".none"
	offsets.Group = member.Group
	r.use(offsets)
	r.ask("no such group", member)
	r.also("not seen yet", fetchOffsets(group, topic))
	r.use(endRequest(*w, true))
	eventually("the offsets are committed", func() bool {
		asked := r.use(fetchOffsets(group, topic)).(*kmsg.OffsetFetchResponse)
		return asked.Groups[0].Topics[0].Partitions[0].Offset == 5
	})
	r.also("committed", fetchOffsets(group, topic))
}

func writeMarkers(r *run) {
	topic, w := r.topic("", 2), r.writer("")
	request := func(topic string, partitions ...int32) *kmsg.WriteTxnMarkersRequest {
		asked := kmsg.NewWriteTxnMarkersRequestMarkerTopic()
		asked.Topic, asked.Partitions = topic, partitions
		marker := kmsg.NewWriteTxnMarkersRequestMarker()
		marker.ProducerID, marker.ProducerEpoch = w.producer, w.epoch
		marker.Topics = append(marker.Topics, asked)
		req := kmsg.NewPtrWriteTxnMarkersRequest()
		req.Markers = append(req.Markers, marker)
		return req
	}
	r.ask("nothing is open", request(topic, 0))
	r.ends(topic, 0)
	r.ask("no such partition", request(topic, 1, 7))
	r.ask("no such topic", request("no-such-topic", 0))
	r.ask("nothing", kmsg.NewPtrWriteTxnMarkersRequest())
	if r.version < 2 {
		return
	}
	open := r.topic(".open", 1)
	r.begin(w, open)
	b := newBatch(1).from(w.producer, w.epoch, 0)
	b.Attributes = transactional
	produce := r.produceRequest(-1, open, part{0, b.bytes()})
	produce.TransactionID = &w.id
	r.also("writes", produce)
	raised := func(label string, by int16) {
		req := request(open, 0)
		req.Markers[0].TransactionVersion = 2
		req.Markers[0].ProducerEpoch += by
		r.ask(label, req)
		r.ends(open, 0)
	}
	raised("the transaction's own epoch", 0)
	raised("a higher epoch", 1)
	raised("the same again", 1)
	raised("a lower epoch", 0)
}

func describeTransactions(r *run) {
	topic, w := r.topic("", 1), r.writer("")
	request := func(ids ...string) *kmsg.DescribeTransactionsRequest {
		req := kmsg.NewPtrDescribeTransactionsRequest()
		req.TransactionalIDs = ids
		return req
	}
	r.ask("empty", request(w.id))
	r.begin(w, topic)
	r.ask("ongoing, and unknown", request(w.id, "no-such-id"))
	r.ask("an empty id", request(""))
	r.ask("nothing", request())
}

func listTransactions(r *run) {
	topic, w := r.topic("", 1), r.writer("")
	request := func(states ...string) *kmsg.ListTransactionsRequest {
		req := kmsg.NewPtrListTransactionsRequest()
		// Other cases have transactions, too.
		req.ProducerIDFilters, req.StateFilters = []int64{w.producer}, states
		return req
	}
	r.ask("empty", request())
	r.begin(w, topic)
	r.ask("ongoing", request("Ongoing"))
	r.ask("another state", request("Empty"))
	r.ask("an unknown state", request("Ongoing", "Nonsense"))
	long := request()
	long.DurationFilterMillis = 3600000
	r.ask("for an hour", long)
}
