// Streams groups (KIP-1071). Topologies are so small that both assignors come to the same result.

package main

import (
	"fmt"
	"regexp"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"
)

var streamsGroupCases = []testCase{
	{kmsg.StreamsGroupHeartbeat, "streams-groups/life", streamsLife, nil},
	{kmsg.StreamsGroupHeartbeat, "streams-groups/topics", streamsTopics, nil},
	{kmsg.StreamsGroupHeartbeat, "streams-groups/errors", streamsErrors, nil},
	{kmsg.StreamsGroupHeartbeat, "streams-groups/static", streamsStatic, atTop()},
	{kmsg.StreamsGroupHeartbeat, "streams-groups/standby", streamsStandby, nil},
	{kmsg.StreamsGroupHeartbeat, "streams-groups/types", streamsTypes, atTop()},
	{kmsg.StreamsGroupDescribe, "streams-groups/describe", streamsDescribe, nil},
	{kmsg.StreamsGroupTopologyDescriptionUpdate, "streams-groups/description", streamsDescription, nil},
	{kmsg.OffsetCommit, "streams-groups/commit", streamsCommit, since(8)},
}

var streamsRights = []testCase{
	{kmsg.StreamsGroupHeartbeat, "rights/streams-heartbeat", mayStream, nil},
	{kmsg.StreamsGroupHeartbeat, "rights/streams-topics", mayHaveTopicsMade, atTop()},
	{kmsg.StreamsGroupDescribe, "rights/streams-describe", mayDescribeStreams, nil},
	{kmsg.StreamsGroupTopologyDescriptionUpdate, "rights/streams-description", maySendDescriptions, nil},
}

type (
	streamsRequest = kmsg.StreamsGroupHeartbeatRequest
	subtopology    = kmsg.StreamsGroupHeartbeatRequestTopologySubtopology
	copartitioned  = kmsg.StreamsGroupHeartbeatRequestTopologySubtopologyCopartitionGroup

	descriptionRequest = kmsg.StreamsGroupTopologyDescriptionUpdateRequest
	node               = kmsg.TopologyDescriptionNode
)

// thread is a member of a streams group, and a process of its own.
type thread struct {
	member
	parts           []subtopology
	active, standby []kmsg.TaskIDs
	endpoints       int32
}

func newThread(group, id string, parts ...subtopology) *thread {
	return &thread{member: member{group: group, id: id}, parts: parts}
}

func reading(id string, topics ...string) subtopology {
	return subtopology{SubtopologyID: id, SourceTopics: topics}
}

func keeping(part subtopology, changelog string) subtopology {
	part.StateChangelogTopics = []kmsg.TopicInfo{{
		Topic: changelog, Configs: []kmsg.TopicInfoConfig{{Key: "cleanup.policy", Value: "compact"}},
	}}
	return part
}

// bare is a heartbeat without news.
func (t *thread) bare() *streamsRequest {
	req := kmsg.NewPtrStreamsGroupHeartbeatRequest()
	req.Group, req.MemberID, req.InstanceID, req.MemberEpoch = t.group, t.id, t.instance, t.generation
	req.EndpointInformationEpoch = t.endpoints
	return req
}

// full says what it has, and all else if it joins.
func (t *thread) full() *streamsRequest {
	req := t.bare()
	req.ActiveTasks = append([]kmsg.TaskIDs{}, t.active...)
	req.StandbyTasks, req.WarmupTasks = append([]kmsg.TaskIDs{}, t.standby...), []kmsg.TaskIDs{}
	if t.generation == 0 {
		req.RebalanceTimeoutMillis, req.ProcessID = 30000, pointer("process of "+t.id[:1])
		req.Topology = &kmsg.StreamsGroupHeartbeatRequestTopology{Epoch: 1, Subtopologies: t.parts}
	}
	return req
}

func (t *thread) in(epoch int32) *thread {
	other := *t
	other.generation = epoch
	return &other
}

func (t *thread) follow(answer kmsg.Response) {
	told := answer.(*kmsg.StreamsGroupHeartbeatResponse)
	if told.ErrorCode != 0 {
		return
	}
	t.generation, t.endpoints = told.MemberEpoch, told.EndpointInformationEpoch
	if told.ActiveTasks != nil {
		t.active, t.standby = told.ActiveTasks, told.StandbyTasks
	}
}

func describeStreams(groups ...string) *kmsg.StreamsGroupDescribeRequest {
	req := kmsg.NewPtrStreamsGroupDescribeRequest()
	req.Groups = groups
	return req
}

// untilRunning sends heartbeats until the member has tasks.
func (r *run) untilRunning(t *thread) {
	eventually("it has tasks", func() bool {
		t.follow(r.use(t.full()))
		return len(t.active) > 0
	})
}

func streamsLife(r *run) {
	topic := r.knownTopic("", 2)
	a, b := newThread(r.name, "a", reading("0", topic)), newThread(r.name, "b", reading("0", topic))
	a.follow(r.ask("a joins", a.full()))
	r.ask("a says what it has", a.full())
	r.ask("a has no news", a.bare())
	b.follow(r.ask("b joins", b.full()))
	r.also("b waits", describeStreams(r.name))
	told := r.ask("a is to give up", a.bare())
	r.ask("b still waits", b.bare())
	a.follow(told)
	r.ask("a has given up, and does not hear the answer", a.full())
	r.ask("a is behind, and does not say what it has", a.bare())
	a.follow(r.use(a.full()))
	b.follow(r.ask("b gets it", b.bare()))
	r.also("stable", describeStreams(r.name))
	r.ask("a is ahead", a.in(a.generation+1).full())
	r.ask("a is far behind", a.in(1).full())
	last := b.in(-1).bare()
	last.ShutdownApplication = true
	r.ask("b leaves, and wants all to end", last)
	r.ask("b leaves again", b.in(-1).bare())
	r.also("assigning", describeStreams(r.name))
	a.follow(r.ask("a gets all", a.bare()))
	r.ask("a leaves", a.in(-1).bare())
	r.also("empty", describeStreams(r.name))
	r.ask("b begins anew", newThread(r.name, "b", b.parts...).full())
}

func streamsTopics(r *run) {
	three, two := r.knownTopic(".three", 3), r.knownTopic(".two", 2)
	first, second := reading("0", three), keeping(reading("1", two), r.name+".changelog")
	first.RepartitionSinkTopics = []string{r.name + ".joined", r.name + ".free"}
	second.RepartitionSourceTopics = []kmsg.TopicInfo{{Topic: r.name + ".joined"}}
	second.CopartitionGroups = []copartitioned{{SourceTopics: []int16{0}, RepartitionSourceTopics: []int16{0}}}
	third := reading("2")
	third.RepartitionSourceTopics = []kmsg.TopicInfo{{Topic: r.name + ".free", ReplicationFactor: 1}}
	a := newThread(r.name, "a", first, second, third)
	a.follow(r.ask("internal topics are missing", a.full()))
	r.untilRunning(a)
	r.note("tasks", r.seen.plain(&kmsg.StreamsGroupHeartbeatResponse{ActiveTasks: a.active}))
	r.note("topology", r.seen.plain(&kmsg.StreamsGroupDescribeResponse{Groups: []kmsg.StreamsGroupDescribeResponseGroup{{
		Topology: r.use(describeStreams(r.name)).(*kmsg.StreamsGroupDescribeResponse).Groups[0].Topology,
	}}}))
	r.settings(kmsg.ConfigResourceTypeTopic, r.name+".changelog")

	join := reading("0", three, two)
	join.CopartitionGroups = []copartitioned{{SourceTopics: []int16{0, 1}}}
	for label, part := range map[string]subtopology{
		"no-source": reading("0", r.name+".none"), "unequal": join, "other-changelog": keeping(reading("0", three), two),
	} {
		r.ask(label, newThread(r.name+label, "a", part).full())
		r.also(label+" described", describeStreams(r.name+label))
	}
}

func streamsErrors(r *run) {
	topic := r.knownTopic("", 1)
	part := func(req *streamsRequest) *subtopology { return &req.Topology.Subtopologies[0] }
	for label, spoil := range map[string]func(*streamsRequest){
		"no group id":      func(req *streamsRequest) { req.Group = " " },
		"no member id":     func(req *streamsRequest) { req.MemberID = "" },
		"empty instance":   func(req *streamsRequest) { req.InstanceID = pointer("") },
		"empty rack":       func(req *streamsRequest) { req.RackID = pointer("") },
		"no time-out":      func(req *streamsRequest) { req.RebalanceTimeoutMillis = -1 },
		"no tasks":         func(req *streamsRequest) { req.WarmupTasks = nil },
		"has tasks":        func(req *streamsRequest) { req.ActiveTasks = make([]kmsg.TaskIDs, 1) },
		"no topology":      func(req *streamsRequest) { req.Topology = nil },
		"topology, later":  func(req *streamsRequest) { req.MemberEpoch = 3 },
		"no such group":    func(req *streamsRequest) { req.MemberEpoch, req.Topology = 3, nil },
		"leaves no group":  func(req *streamsRequest) { req.MemberEpoch, req.Topology = -1, nil },
		"away, not static": func(req *streamsRequest) { req.MemberEpoch, req.Topology = -2, nil },
		"no such epoch":    func(req *streamsRequest) { req.MemberEpoch, req.Topology = -3, nil },
		"a pattern":        func(req *streamsRequest) { part(req).SourceTopicRegex = []string{"a.*"} },
		"a bad name":       func(req *streamsRequest) { part(req).SourceTopics = []string{"a b"} },
		"the broker's":     func(req *streamsRequest) { part(req).SourceTopics = []string{"__consumer_offsets"} },
		"no source":        func(req *streamsRequest) { part(req).SourceTopics = nil },
		"never written":    func(req *streamsRequest) { part(req).RepartitionSourceTopics = []kmsg.TopicInfo{{Topic: "r"}} },
		"a fixed changelog": func(req *streamsRequest) {
			part(req).StateChangelogTopics = []kmsg.TopicInfo{{Topic: "c", NumPartitions: 1}}
		},
	} {
		req := newThread(r.name, "a", reading("0", topic)).full()
		spoil(req)
		r.ask(label, req)
	}
	r.also("no group is left", describeStreams(r.name))
	a := newThread(r.name, "a", reading("0", topic))
	a.follow(r.use(a.full()))
	r.ask("no such member", newThread(r.name, "b").in(2).bare())
	a.active = []kmsg.TaskIDs{{SubtopologyID: "0", Partitions: []int32{1}}}
	r.ask("no such task", a.full())
	other := newThread(r.name, "b", reading("other", topic)).full()
	r.ask("another topology", other)
	other.Topology.Epoch = 2
	r.ask("a later topology", other)
	other.Topology.Epoch = 0
	r.ask("an earlier topology", other)
}

func streamsStatic(r *run) {
	part := reading("0", r.knownTopic("", 2))
	a, next := newThread(r.name, "a", part), newThread(r.name, "a2", part)
	a.instance, next.instance = pointer("i"), pointer("i")
	a.follow(r.ask("a joins", a.full()))
	r.ask("the next is too early", next.full())
	r.ask("a goes", a.in(-2).bare())
	r.also("away", describeStreams(r.name))
	next.follow(r.ask("the next takes over", next.full()))
	r.ask("a is fenced", a.full())
	r.also("replaced", describeStreams(r.name))
	r.ask("the next leaves", next.in(-1).bare())
}

// streamsStandby has one task with state, which two processes answer queries about.
func streamsStandby(r *run) {
	part := keeping(reading("0", r.knownTopic("", 1)), r.knownTopic(".changelog", 1))
	r.use(incrementalRequest(of(kmsg.ConfigResourceTypeGroupConfig, r.name,
		set("streams.num.standby.replicas", "1"), set("streams.rack.aware.assignment.tags", "zone"))))
	r.settle()
	// The epochs of the lists are each broker's own.
	r.trim = func(resp kmsg.Response) {
		if told, ok := resp.(*kmsg.StreamsGroupHeartbeatResponse); ok {
			told.EndpointInformationEpoch = 0
		}
	}
	a, b := newThread(r.name, "a", part), newThread(r.name, "b", part)
	for port, t := range []*thread{a, b} {
		join := t.full()
		join.UserEndpoint = &kmsg.StreamsGroupHeartbeatRequestUserEndpoint{Host: t.id, Port: uint16(40000 + port)}
		if t == a {
			join.ClientTags = []kmsg.StreamsGroupHeartbeatRequestClientTag{{Key: "zone", Value: "z"}}
		}
		t.follow(r.ask(t.id+" joins", join))
	}
	a.endpoints, b.endpoints = -1, -1
	report := a.full()
	report.TaskOffsets = []kmsg.TaskOffset{{SubtopologyID: "0", Offset: 7}}
	r.ask("a hears of b", report)
	r.also("stable", describeStreams(r.name))
	r.use(a.in(-1).bare())
	r.ask("b takes over", b.full())
}

func streamsTypes(r *run) {
	topic := r.knownTopic("", 1)
	part := reading("0", topic)
	r.ask("a classic group", newThread(r.stable(".classic").group, "a", part).full())
	r.use(newConsumer(r.name+".consumer", "a", topic).full())
	r.ask("a consumer group", newThread(r.name+".consumer", "a", part).full())
	r.commit(r.name, topic)
	a := newThread(r.name, "a", part)
	a.follow(r.ask("a group that only has offsets", a.full()))
	r.also("a consumer", newConsumer(r.name, "b", topic).full())
	r.also("a classic member", r.joinRequest(&member{group: r.name}))
	r.use(a.in(-1).bare())
	r.join(&member{group: r.name})
	r.also("no streams group any more", describeStreams(r.name))
	r.also("its offsets", fetchOffsets(r.name, topic))
}

func streamsDescribe(r *run) {
	a := newThread(r.name, "a", reading("0", r.knownTopic("", 2)))
	join := a.full()
	join.RackID = pointer("rack")
	r.use(join)
	r.use(newThread(r.name+".waits", "a", reading("0", "no-such-topic")).full())
	req := describeStreams(r.name, r.stable(".classic").group, r.name+".none", "")
	r.ask("all kinds", req)
	req.IncludeAuthorizedOperations, req.IncludeTopologyDescription = true, true
	r.ask("with all", req)
	r.ask("nothing", describeStreams())
	r.trim = func(resp kmsg.Response) {
		if listed, ok := resp.(*kmsg.ListGroupsResponse); ok {
			listed.Groups = slices.DeleteFunc(listed.Groups, func(group kmsg.ListGroupsResponseGroup) bool {
				return group.Group != r.name && group.Group != r.name+".waits"
			})
		}
	}
	for _, state := range []string{"stable", "not_ready"} {
		list := kmsg.NewPtrListGroupsRequest()
		list.TypesFilter, list.StatesFilter = []string{"Streams"}, []string{state}
		r.also("listed as "+state, list)
	}
	remove := kmsg.NewPtrDeleteGroupsRequest()
	remove.Groups = []string{r.name}
	r.also("not deleted", remove)
	r.use(a.in(-1).bare())
	r.also("deleted", remove)
	r.ask("gone", describeStreams(r.name))
}

func sendDescription(group, member string, nodes ...node) *descriptionRequest {
	req := kmsg.NewPtrStreamsGroupTopologyDescriptionUpdateRequest()
	req.Group, req.MemberID, req.TopologyEpoch = group, member, 1
	req.TopologyDescription.Subtopologies = []kmsg.TopologyDescriptionSubtopology{{SubtopologyID: "0", Nodes: nodes}}
	return req
}

func streamsDescription(r *run) {
	part := reading("0", r.knownTopic("", 1))
	a := newThread(r.name, "a", part)
	show := func(label string) {
		req := describeStreams(r.name)
		req.IncludeTopologyDescription = true
		r.also(label, req)
	}
	// It has what nodes of all types have, and twice.
	of := func(kind int8) node {
		twice := []string{"y", "x", "y"}
		return node{
			Name: fmt.Sprint(kind), NodeType: kind, SourceTopics: twice, SinkTopic: pointer("z"), Stores: twice, Successors: twice,
		}
	}
	r.ask("no such group", sendDescription(r.name, "a"))
	r.ask("a classic group", sendDescription(r.stable(".classic").group, "a"))
	a.follow(r.also("a is asked", a.full()))
	r.also("a is not asked again", a.full())
	for label, spoil := range map[string]func(*descriptionRequest){
		"no group id":    func(req *descriptionRequest) { req.Group = " " },
		"no member id":   func(req *descriptionRequest) { req.MemberID = "" },
		"no such member": func(req *descriptionRequest) { req.MemberID = "b" },
		"another epoch":  func(req *descriptionRequest) { req.TopologyEpoch = 2 },
		"no such type":   func(req *descriptionRequest) { req.TopologyDescription.Subtopologies[0].Nodes[0] = of(4) },
		"a store without a source": func(req *descriptionRequest) {
			req.TopologyDescription.GlobalStores = []kmsg.TopologyDescriptionGlobalStore{{Source: of(3), Processor: of(2)}}
		},
	} {
		req := sendDescription(r.name, "a", of(1))
		spoil(req)
		r.ask(label, req)
	}
	show("none is kept")
	req := sendDescription(r.name, "a", of(1), of(2), of(3), node{Name: "anywhere", NodeType: 3})
	req.TopologyDescription.GlobalStores = []kmsg.TopologyDescriptionGlobalStore{{Source: of(1), Processor: of(2)}}
	r.ask("a sends it", req)
	show("it is kept")
	r.also("it is not asked for", describeStreams(r.name))
	r.ask("a sends another", sendDescription(r.name, "a", of(2)))
	r.use(a.in(-1).bare())
	show("an empty group has the last")
	remove := kmsg.NewPtrDeleteGroupsRequest()
	remove.Groups = []string{r.name}
	r.use(remove)
	r.also("a new group asks", newThread(r.name, "a", part).full())
	show("a new group has none")
}

func maySendDescriptions(r *run) {
	for _, group := range named {
		r.ask("group "+group, sendDescription(group, "a"))
	}
}

func streamsCommit(r *run) {
	topic := r.knownTopic("", 1)
	a := newThread(r.name, "a", reading("0", topic))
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
	for label, t := range map[string]*thread{"fetches": a, "is stale": a.in(2), "is none": newThread(r.name, "b")} {
		req := fetchOffsets(r.name, topic)
		req.Groups[0].MemberID, req.Groups[0].MemberEpoch = &t.id, t.generation
		r.also(label, req)
	}
	remove := kmsg.NewPtrOffsetDeleteRequest()
	remove.Group = r.name
	remove.Topics = []kmsg.OffsetDeleteRequestTopic{{Topic: topic, Partitions: make([]kmsg.OffsetDeleteRequestTopicPartition, 1)}}
	r.also("its offsets are not deleted", remove)
	r.use(a.in(-1).bare())
	r.ask("an outsider, when it is empty", commitRequest(outside(r.name), topic, 0))
}

func mayStream(r *run) {
	for _, name := range named {
		r.ask("group "+name, newThread(name, "a").in(5).bare())
		// Who may go on is refused for the topology in a later heartbeat.
		for label, part := range map[string]subtopology{
			"source ": reading("0", name), "changelog ": keeping(reading("0", "public"), name),
		} {
			req := newThread(r.name, "a", part).full()
			req.MemberEpoch = 5
			r.ask(label+name, req)
		}
	}
}

// mayHaveTopicsMade notes whether the member is told that it lacks the right to its changelog.
func mayHaveTopicsMade(r *run) {
	for _, changelog := range []string{r.name + ".changelog", "logs-" + r.name} {
		t := newThread(r.name+changelog[:4], "a", keeping(reading("0", "public"), changelog))
		told := r.ask(changelog, t.full()).(*kmsg.StreamsGroupHeartbeatResponse)
		if told.ErrorCode != 0 {
			continue
		}
		isRefused := lacksCreate.MatchString(told.Status[0].StatusDetail)
		r.note(changelog+" is refused", isRefused)
		if t.follow(told); !isRefused {
			r.untilRunning(t)
		}
	}
}

var lacksCreate = regexp.MustCompile(`(?i)to create`)

func mayDescribeStreams(r *run) {
	r.use(newThread(r.name, "a", reading("0", "orders")).full())
	r.use(newThread(r.name+".public", "a", reading("0", "public")).full())
	req := describeStreams(append([]string{r.name, r.name + ".public"}, named...)...)
	req.IncludeAuthorizedOperations = true
	r.ask("all", req)
}
