// Consumer groups (KIP-848). Members ask for the range assignor, whose result is the same on both
// brokers.

package main

import (
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"
)

var consumerGroupCases = []testCase{
	{kmsg.ConsumerGroupHeartbeat, "consumer-groups/life", consumerLife, nil},
	{kmsg.ConsumerGroupHeartbeat, "consumer-groups/errors", consumerErrors, nil},
	{kmsg.ConsumerGroupHeartbeat, "consumer-groups/static", consumerStatic, nil},
	{kmsg.ConsumerGroupHeartbeat, "consumer-groups/pattern", consumerPattern, since(1)},
	{kmsg.ConsumerGroupHeartbeat, "consumer-groups/syntax", consumerSyntax, since(1)},
	{kmsg.ConsumerGroupHeartbeat, "consumer-groups/migration", consumerMigration, atTop()},
	{kmsg.ConsumerGroupHeartbeat, "consumer-groups/no-upgrade", consumerNoUpgrade, atTop()},
	{kmsg.ConsumerGroupDescribe, "consumer-groups/describe", consumerDescribe, nil},
	{kmsg.OffsetCommit, "consumer-groups/commit", consumerCommit, since(8)},
}

// consumer is a member of the newer protocol.
type consumer struct {
	member
	topics []string
	owned  []kmsg.ConsumerGroupHeartbeatRequestTopic
}

func newConsumer(group, id string, topics ...string) *consumer {
	return &consumer{member: member{group: group, id: id}, topics: append([]string{}, topics...)}
}

// bare is a heartbeat without news.
func (c *consumer) bare() *kmsg.ConsumerGroupHeartbeatRequest {
	req := kmsg.NewPtrConsumerGroupHeartbeatRequest()
	req.Group, req.MemberID, req.InstanceID, req.MemberEpoch = c.group, c.id, c.instance, c.generation
	return req
}

// full is a heartbeat that says all.
func (c *consumer) full() *kmsg.ConsumerGroupHeartbeatRequest {
	req := c.bare()
	req.RebalanceTimeoutMillis, req.ServerAssignor = 30000, pointer("range")
	req.SubscribedTopicNames = c.topics
	req.Topics = append([]kmsg.ConsumerGroupHeartbeatRequestTopic{}, c.owned...)
	return req
}

// in is the same member as it would be in another epoch.
func (c *consumer) in(epoch int32) *consumer {
	other := *c
	other.generation = epoch
	return &other
}

// follow does what an answer says.
func (c *consumer) follow(answer kmsg.Response) {
	told := answer.(*kmsg.ConsumerGroupHeartbeatResponse)
	if told.ErrorCode != 0 {
		return
	}
	c.generation = told.MemberEpoch
	if told.Assignment != nil {
		c.owned = each(told.Assignment.Topics, func(
			topic kmsg.ConsumerGroupHeartbeatResponseAssignmentTopic,
		) kmsg.ConsumerGroupHeartbeatRequestTopic {
			return kmsg.ConsumerGroupHeartbeatRequestTopic{TopicID: topic.TopicID, Partitions: topic.Partitions}
		})
	}
}

func describeConsumers(groups ...string) *kmsg.ConsumerGroupDescribeRequest {
	req := kmsg.NewPtrConsumerGroupDescribeRequest()
	req.Groups = groups
	return req
}

// knownTopic is a topic that the coordinator has heard of.
func (r *run) knownTopic(suffix string, partitions int32) string {
	topic := r.topic(suffix, partitions)
	r.settle()
	return topic
}

func consumerLife(r *run) {
	topic := r.knownTopic("", 4)
	a, b := newConsumer(r.name, "a", topic), newConsumer(r.name, "b", topic)
	a.follow(r.ask("a joins", a.full()))
	r.ask("a says what it has", a.full())
	r.ask("a has no news", a.bare())
	b.follow(r.ask("b joins", b.full()))
	r.also("b waits", describeConsumers(r.name))
	told := r.ask("a is to give up", a.bare())
	r.ask("a still has all", a.full())
	r.ask("b still waits", b.bare())
	r.also("a revokes", describeConsumers(r.name))
	a.follow(told)
	r.ask("a has given up, and does not hear the answer", a.full())
	r.ask("a is behind, and does not say what it has", a.bare())
	a.follow(r.ask("a is behind, and says it", a.full()))
	b.follow(r.ask("b gets them", b.bare()))
	r.also("stable", describeConsumers(r.name))
	r.ask("a is ahead", a.in(a.generation+1).full())
	r.ask("a is far behind", a.in(1).full())
	b.topics = []string{}
	b.follow(r.ask("b unsubscribes", b.full()))
	b.follow(r.ask("b has given up", b.full()))
	r.ask("b leaves", b.in(-1).bare())
	r.ask("b leaves again", b.in(-1).bare())
	r.also("assigning", describeConsumers(r.name))
	a.follow(r.ask("a gets all", a.bare()))
	r.use(partitionsRequest(more(topic, 5)))
	r.settle()
	a.follow(r.ask("one more partition", a.bare()))
	a.generation, a.owned = 0, nil
	a.follow(r.ask("a joins again", a.full()))
	r.ask("a leaves", a.in(-1).bare())
	r.also("empty", describeConsumers(r.name))
}

func consumerErrors(r *run) {
	type request = kmsg.ConsumerGroupHeartbeatRequest
	for label, spoil := range map[string]func(*request){
		"no group id":        func(req *request) { req.Group = " " },
		"empty instance":     func(req *request) { req.InstanceID = pointer("") },
		"empty rack":         func(req *request) { req.RackID = pointer("") },
		"no time-out":        func(req *request) { req.RebalanceTimeoutMillis = -1 },
		"no partitions":      func(req *request) { req.Topics = nil },
		"has partitions":     func(req *request) { req.Topics = make([]kmsg.ConsumerGroupHeartbeatRequestTopic, 1) },
		"no topics":          func(req *request) { req.SubscribedTopicNames = nil },
		"no such assignor":   func(req *request) { req.ServerAssignor = pointer("own") },
		"no such group":      func(req *request) { req.MemberEpoch = 3 },
		"leaves no group":    func(req *request) { req.MemberEpoch = -1 },
		"away, not static":   func(req *request) { req.MemberEpoch = -2 },
		"no such epoch":      func(req *request) { req.MemberEpoch = -3 },
		"no id, in an epoch": func(req *request) { req.MemberID, req.MemberEpoch = "", 3 },
	} {
		req := newConsumer(r.name, "a", "no-such-topic").full()
		spoil(req)
		r.ask(label, req)
	}
	r.also("no group is left", describeConsumers(r.name))
	r.ask("subscribes to nothing", func() *request {
		req := newConsumer(r.name, "a").full()
		req.ServerAssignor = nil
		return req
	}())
	r.ask("to what there is not", newConsumer(r.name, "b", "no-such-topic").full())
	r.ask("no such member", newConsumer(r.name, "c").in(2).full())
	r.ask("no such member leaves", newConsumer(r.name, "c").in(-1).bare())
	r.trim = func(resp kmsg.Response) {
		if told := resp.(*kmsg.ConsumerGroupHeartbeatResponse); told.MemberID != nil && *told.MemberID != "" {
			told.MemberID = pointer("made by the broker")
		}
	}
	r.ask("no id", newConsumer(r.name, "", "no-such-topic").full())
}

func consumerStatic(r *run) {
	topic := r.knownTopic("", 2)
	static := func(id, instance string) *consumer {
		c := newConsumer(r.name, id, topic)
		c.instance = &instance
		return c
	}
	a, b := static("a", "i"), static("b", "i")
	a.follow(r.ask("a joins", a.full()))
	r.ask("b is too early", b.full())
	r.ask("b is not it", b.in(a.generation).bare())
	r.ask("b leaves for it", b.in(-2).bare())
	r.ask("no such instance", static("a", "j").in(a.generation).bare())
	r.ask("a joins again", static("a", "i").full())
	r.ask("a goes away", a.in(-2).bare())
	r.also("away", describeConsumers(r.name))
	r.ask("a is not back", a.full())
	b.follow(r.ask("b takes over", b.full()))
	r.ask("a is fenced", a.full())
	r.also("replaced", describeConsumers(r.name))
	r.also("removed by its instance", r.leaveRequest(&member{group: r.name, instance: b.instance}))
	r.also("empty", describeConsumers(r.name))
}

// matching has a member that subscribes by pattern report until it has so many topics.
func (r *run) matching(c *consumer, pattern string, topics int) {
	eventually(pattern+" is matched", func() bool {
		req := c.full()
		req.SubscribedTopicRegex, req.ServerAssignor = &pattern, nil
		c.follow(r.use(req))
		return len(c.owned) == topics
	})
}

func consumerPattern(r *run) {
	for _, suffix := range []string{".1", ".22", ".x", ".1x"} {
		r.knownTopic(suffix, 1)
	}
	a := newConsumer(r.name, "a", r.name+".x")
	r.matching(a, `(?i)\Q`+r.name+`\E\.\d+`, 3)
	r.trim = func(resp kmsg.Response) {
		// Kafka matches after it has answered, which takes an epoch of its own.
		group := &resp.(*kmsg.ConsumerGroupDescribeResponse).Groups[0]
		group.Epoch, group.AssignmentEpoch, group.Members[0].MemberEpoch = 0, 0, 0
	}
	r.also("matched", describeConsumers(r.name))
	r.matching(a, "", 1)
	r.matching(a, "", 1)
	r.also("no more", describeConsumers(r.name))
}

// consumerSyntax asks which expressions are taken.
func consumerSyntax(r *run) {
	r.trim = func(resp kmsg.Response) { resp.(*kmsg.ConsumerGroupHeartbeatResponse).MemberEpoch = 0 }
	for n, pattern := range []string{
		`(q`, `q)`, `[q`, `[z-q]`, `*q`, `q**`, `q++`, `q*?`, `q{1001}`, `q{1000}`, `q{2,1}`, `q{,2}`, `q{`,
		`q\`, `(q)\1`, `(?=q)`, `(?<!q)`, `(?x)q`, `(?i-s:q)`, `(?-)q`, `q\Z`, `q\z`, `\Qq(`, `q\E`, `q\u0061`,
		`q\x{61}`, `q\141`, `q\C`, `q\<`, `q\pL`, `q\p{Greek}`, `q\p{Alpha}`, `q[[:word:]]`, `q[[:no:]]`,
		`q[a&&b]`, `q[]]`, `q[\b]`, `(?P<n>q)`, `(?<n>q)(?<n>q)`, `q|`, `q(?#note)`,
	} {
		req := newConsumer(fmt.Sprintf("%s.%d", r.name, n), "a").full()
		req.SubscribedTopicRegex = &pattern
		r.ask(pattern, req)
	}
}

// classicJoin is the join of a cooperative member that has these partitions.
func (r *run) classicJoin(m *member, topic string, owned ...int32) *kmsg.JoinGroupRequest {
	s := kmsg.NewConsumerMemberMetadata()
	s.Version, s.Topics = 1, []string{topic}
	s.OwnedPartitions = []kmsg.ConsumerMemberMetadataOwnedPartition{{Topic: topic, Partitions: owned}}
	req := r.joinRequest(m)
	req.Protocols[0].Metadata = s.AppendTo(nil)
	return req
}

// classicGroup is a stable group of one that has both partitions of a topic.
func (r *run) classicGroup(group, topic string, userData []byte) *member {
	m := &member{group: group}
	for range 2 {
		m.joined(r.use(r.classicJoin(m, topic)))
	}
	r.seen.know(m.id)
	a := kmsg.NewConsumerMemberAssignment()
	a.Topics = []kmsg.ConsumerMemberAssignmentTopic{{Topic: topic, Partitions: []int32{0, 1}}}
	a.UserData = userData
	sync := r.syncRequest(m, m)
	sync.GroupAssignment[0].MemberAssignment = a.AppendTo(nil)
	r.use(sync)
	return m
}

func consumerMigration(r *run) {
	topic := r.knownTopic("", 2)
	old, a := r.classicGroup(r.name, topic, nil), newConsumer(r.name, "z", topic)
	a.follow(r.ask("upgrade", a.full()))
	r.also("upgraded", describeConsumers(r.name))
	r.describe(r.name)
	r.also("old commits", commitRequest(old, topic, 0, 1))
	for _, owned := range [][]int32{{0, 1}, {0}} {
		r.also("old beats", r.beatRequest(old))
		old.joined(r.also("old joins", r.classicJoin(old, topic, owned...)))
		r.also("old syncs", r.syncRequest(old))
		a.follow(r.ask("new beats", a.full()))
	}
	r.also("old is content", r.beatRequest(old))
	r.also("both", describeConsumers(r.name))
	r.also("new is no classic member", r.beatRequest(&a.member))
	r.also("old in another generation", r.beatRequest(&member{group: r.name, id: old.id, generation: 1}))
	r.also("another protocol", r.joinRequest(&member{group: r.name}, "sticky"))
	unreadable := r.joinRequest(&member{group: r.name, id: "x"})
	unreadable.Protocols[0].Metadata = []byte{0}
	r.also("unreadable", unreadable)
	r.ask("downgrade", a.in(-1).bare())
	r.describe(r.name)
	r.also("no consumer group", describeConsumers(r.name))
	r.also("old is to join", r.beatRequest(old))
	old.joined(r.also("old leads", r.classicJoin(old, topic, 0)))
	r.also("old leaves", r.leaveRequest(old))
	r.ask("an empty one changes", newConsumer(r.name, "y", topic).full())
	r.also("its offsets stay", fetchOffsets(r.name, topic))
}

func consumerNoUpgrade(r *run) {
	topic := r.knownTopic("", 2)
	r.classicGroup(r.name+".own", topic, []byte("own"))
	r.stable(".unreadable")
	connect := &member{group: r.name + ".connect"}
	for range 2 {
		req := r.joinRequest(connect)
		req.ProtocolType = "connect"
		connect.joined(r.use(req))
	}
	for _, suffix := range []string{".own", ".unreadable", ".connect"} {
		r.ask("joins "+suffix, newConsumer(r.name+suffix, "a", topic).full())
		r.ask("beats "+suffix, newConsumer(r.name+suffix, "a", topic).in(1).bare())
		r.describe(r.name + suffix)
	}
}

func consumerDescribe(r *run) {
	topic := r.knownTopic("", 2)
	a := newConsumer(r.name, "a", topic, "no-such-topic")
	join := a.full()
	join.RackID, join.ServerAssignor = pointer("rack"), nil
	r.use(join)
	classic := r.stable(".classic")
	req := describeConsumers(r.name, classic.group, r.name+".none", "")
	r.ask("all kinds", req)
	req.IncludeAuthorizedOperations = true
	r.ask("with operations", req)
	r.ask("nothing", describeConsumers())
	r.trim = func(resp kmsg.Response) {
		if listed, ok := resp.(*kmsg.ListGroupsResponse); ok {
			listed.Groups = slices.DeleteFunc(listed.Groups, func(group kmsg.ListGroupsResponseGroup) bool {
				return group.Group != r.name && group.Group != classic.group
			})
		}
	}
	list := kmsg.NewPtrListGroupsRequest()
	list.TypesFilter, list.StatesFilter = []string{"Consumer"}, []string{"stable"}
	r.also("listed", list)
	remove := kmsg.NewPtrDeleteGroupsRequest()
	remove.Groups = []string{r.name}
	r.also("not deleted", remove)
	r.use(a.in(-1).bare())
	r.also("deleted", remove)
	r.ask("gone", describeConsumers(r.name))
}

// consumerCommit commits in epochs before, at and after those in which partitions were assigned.
func consumerCommit(r *run) {
	topic := r.knownTopic("", 1)
	a := newConsumer(r.name, "a", topic)
	a.follow(r.use(a.full()))
	r.use(partitionsRequest(more(topic, 2)))
	r.settle()
	a.follow(r.use(a.full()))
	for epoch := range int32(5) {
		for partition := range int32(2) {
			label := fmt.Sprintf("partition %d in epoch %d", partition, epoch)
			r.ask(label, commitRequest(&a.in(epoch).member, topic, partition))
		}
	}
	r.ask("an outsider", commitRequest(outside(r.name), topic, 0))
	r.ask("no member", commitRequest(&member{group: r.name, id: "b", generation: 3}, topic, 0))
	for label, m := range map[string]*consumer{"fetches": a, "is stale": a.in(2), "is none": newConsumer(r.name, "b")} {
		req := fetchOffsets(r.name, topic)
		req.Groups[0].MemberID, req.Groups[0].MemberEpoch = &m.id, m.generation
		r.also(label, req)
	}
	remove := kmsg.NewPtrOffsetDeleteRequest()
	remove.Group = r.name
	remove.Topics = []kmsg.OffsetDeleteRequestTopic{{Topic: topic, Partitions: make([]kmsg.OffsetDeleteRequestTopicPartition, 1)}}
	r.also("its offsets are not deleted", remove)
	r.use(a.in(-1).bare())
	r.ask("an outsider, when it is empty", commitRequest(outside(r.name), topic, 0))
}
