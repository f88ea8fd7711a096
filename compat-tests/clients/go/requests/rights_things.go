// What the users of --rights ask about: topics, groups and transactional ids, which are made before
// they come.

package main

import (
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// things are the names of topics, groups and transactional ids that stay as they are. Single rights
// are about orders, a prefix about logs-1. Everybody may read what is public. No ACL names secret.
var things = []string{"orders", "logs-1", "secret", "public"}

// named are these, and one that there is not.
var named = append(slices.Clone(things), "no-such-thing")

// mine is the topic of whoever asks: the first partition for records, the second for transactions.
func (r *run) mine() string { return r.user + ".own" }

// foreign is a name for one run alone, as r.name is, that no single right is about.
func (r *run) foreign() string { return "foreign." + r.name }

// furnish makes what users ask about, and their ACLs.
func (w *world) furnish() {
	r := newRun(w, testCase{}, 0)
	defer r.close()
	r.name = ""
	for _, topic := range things {
		r.topic(topic, 1)
		r.produce(topic, 0, newBatch(2))
	}
	owned := each(users(), func(u user) topicSpec { return newTopic(u.name+".own", 2, 1) })
	r.make(owned...)
	for _, topic := range owned {
		r.led(topic.Topic, topic.NumPartitions)
	}
	for _, group := range things {
		for _, topic := range r.use(sameCommit(group, things...)).(*kmsg.OffsetCommitResponse).Topics {
			if code := topic.Partitions[0].ErrorCode; code != 0 {
				panic("commit: " + errorName(code))
			}
		}
	}
	r.warmIDs()
	r.furnishShares()
	for _, id := range things {
		r.openTransaction(id, "orders", "secret")
	}
	acls := kmsg.NewPtrCreateACLsRequest()
	for _, u := range append(users(), everybody) {
		acls.Creations = append(acls.Creations, u.acls()...)
	}
	for i, made := range r.use(acls).(*kmsg.CreateACLsResponse).Results {
		if made.ErrorCode != 0 {
			panic(fmt.Sprintf("%+v: %s", acls.Creations[i], errorName(made.ErrorCode)))
		}
	}
	r.settle()
	w.ids = r.seen.topics
}

// unfurnish takes away the ACLs about every name, so that there are names without any. The rest is
// there since an earlier call.
func (w *world) unfurnish() {
	r := newRun(w, testCase{}, 0)
	defer r.close()
	r.name = ""
	r.warmIDs()
	// After a start, Kafka refuses producers until it has ids for them.
	r.writer("new")
	for _, done := range r.use(forgetACLs("*")).(*kmsg.DeleteACLsResponse).Results {
		if done.ErrorCode != 0 || len(done.MatchingACLs) == 0 {
			panic("no ACLs about every name: " + errorName(done.ErrorCode))
		}
	}
	r.settle()
	topics := slices.Concat(things, each(users(), func(u user) string { return u.name + ".own" }))
	r.seen.learn(r.use(metadataRequest(topics...)))
	w.ids = r.seen.topics
}

// warmIDs waits until the coordinator of transactions serves every partition of its topic.
func (r *run) warmIDs() {
	for n := range 40 {
		r.writer(fmt.Sprintf("warm-%d", n))
	}
}

// openTransaction begins one that stays open while users look at it.
func (r *run) openTransaction(id string, topics ...string) {
	w := r.writer(id)
	init := kmsg.NewPtrInitProducerIDRequest()
	init.TransactionalID, init.TransactionTimeoutMillis = &id, 900_000
	given := r.use(init).(*kmsg.InitProducerIDResponse)
	if given.ErrorCode != 0 {
		panic(id + ": " + errorName(given.ErrorCode))
	}
	w.producer, w.epoch = given.ProducerID, given.ProducerEpoch
	for _, topic := range topics {
		r.begin(w, topic)
	}
}
