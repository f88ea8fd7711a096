// Which users may join, see and delete groups, and keep offsets in them.

package main

import (
	"reflect"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"
)

var groupRights = []testCase{
	{kmsg.FindCoordinator, "rights/find-coordinator", mayFindCoordinators, nil},
	{kmsg.JoinGroup, "rights/join-group", mayJoin, nil},
	{kmsg.SyncGroup, "rights/sync-group", maySync, nil},
	{kmsg.Heartbeat, "rights/heartbeat", mayBeat, nil},
	{kmsg.LeaveGroup, "rights/leave-group", mayLeave, nil},
	{kmsg.SyncGroup, "rights/member", mayBeMember, atTop()},
	{kmsg.ConsumerGroupHeartbeat, "rights/consumer-group-heartbeat", mayBeConsumer, nil},
	{kmsg.ConsumerGroupHeartbeat, "rights/consumer-group-pattern", mayMatch, since(1)},
	{kmsg.ConsumerGroupHeartbeat, "rights/consumer-group-rematch", matchAgain, since(1)},
	{kmsg.ConsumerGroupDescribe, "rights/consumer-group-describe", mayDescribeConsumers, nil},
	{kmsg.OffsetCommit, "rights/offset-commit", mayCommit, nil},
	{kmsg.OffsetFetch, "rights/offset-fetch", mayFetchOffsets, nil},
	{kmsg.OffsetDelete, "rights/offset-delete", mayDeleteOffsets, nil},
	{kmsg.DescribeGroups, "rights/describe-groups", mayDescribeGroups, nil},
	{kmsg.ListGroups, "rights/list-groups", mayListGroups, nil},
	{kmsg.DeleteGroups, "rights/delete-groups", mayDeleteGroups, nil},
}

func mayFindCoordinators(r *run) {
	for kind, what := range []string{"groups", "ids"} {
		if kind > 0 && r.version == 0 {
			// It knows groups only.
			return
		}
		req := kmsg.NewPtrFindCoordinatorRequest()
		req.CoordinatorType, req.CoordinatorKeys = int8(kind), things
		if r.version >= 4 {
			r.ask(what, req)
			continue
		}
		for _, name := range things {
			req.CoordinatorKey = name
			r.ask(what+", "+name, req)
		}
	}
}

// asNobody asks as somebody whom no group knows, so that none changes.
func asNobody[R kmsg.Request](r *run, request func(*member) R) {
	for _, group := range things {
		nobody := &member{group: group, id: "nobody", generation: 1, protocol: "range"}
		r.ask("group "+group, request(nobody))
	}
}

func mayJoin(r *run) {
	asNobody(r, func(m *member) *kmsg.JoinGroupRequest { return r.joinRequest(m) })
}

func maySync(r *run) {
	asNobody(r, func(m *member) *kmsg.SyncGroupRequest { return r.syncRequest(m) })
}

func mayBeat(r *run) { asNobody(r, r.beatRequest) }

func mayLeave(r *run) { asNobody(r, r.leaveRequest) }

// mayBeMember does all that a consumer does in a group of its own.
func mayBeMember(r *run) {
	m := &member{group: r.name}
	m.joined(r.also("asks for an id", r.joinRequest(m)))
	m.joined(r.also("joins", r.joinRequest(m)))
	r.ask("syncs", r.syncRequest(m, m))
	r.also("beats", r.beatRequest(m))
	r.also("commits", commitRequest(m, "orders", 0))
	r.also("finds its offset", fetchOffsets(m.group, "orders"))
	r.also("leaves", r.leaveRequest(m))
}

func mayBeConsumer(r *run) {
	for _, group := range things {
		req := kmsg.NewPtrConsumerGroupHeartbeatRequest()
		req.Group, req.MemberID, req.MemberEpoch = group, "00000000-0000-0000-0000-000000000001", 5
		r.ask("group "+group, req)
	}
	for _, topic := range named {
		r.ask("topic "+topic, newConsumer(r.name, "a", topic).in(5).full())
	}
}

// mayMatch subscribes to all things by an expression, and gets those that it may describe.
func mayMatch(r *run) {
	c := newConsumer(r.name, "a")
	var told *kmsg.ConsumerGroupHeartbeatResponse
	// Kafka matches after it has answered; everybody may see one of them.
	eventually("it is matched", func() bool {
		req := c.full()
		req.SubscribedTopicRegex = pointer(strings.Join(things, "|"))
		req.SetVersion(r.version)
		told = r.connection().ask(req).(*kmsg.ConsumerGroupHeartbeatResponse)
		c.follow(told)
		return told.ErrorCode != 0 || len(c.owned) > 0
	})
	told.MemberEpoch = 0
	r.note("matched", r.seen.plain(told))
}

// matchAgain gives a member the right to a topic that its expression matches, and takes it away.
// Kafka needs 10 s for each, so that one user asks, an early one, while the others go on.
func matchAgain(r *run) {
	if r.user != "group-read" {
		return
	}
	topic := r.foreign()
	r.make(newTopic(topic, 1, 1))
	r.settle()
	c := newConsumer(r.name, "a")
	beat := func() int {
		req := c.full()
		req.SubscribedTopicRegex = pointer("public|" + topic)
		req.SetVersion(r.version)
		c.follow(r.connection().ask(req))
		return len(c.owned)
	}
	until := func(label string, topics int) {
		eventually(label, func() bool { return beat() == topics })
		// It says what it has given up.
		beat()
		r.note(label, r.seen.value("", reflect.ValueOf(c.owned)))
	}
	change := func(label string, req kmsg.Request, topics int) {
		r.use(req)
		r.settle()
		r.note(label+", at the next heartbeat", beat())
		until(label, topics)
	}
	until("without the right", 1)
	granted := user{r.user, may(toDescribe, topic, onTopics)}
	change("granted", &kmsg.CreateACLsRequest{Creations: granted.acls()}, 2)
	change("withdrawn", forgetACLs(topic), 1)
}

func mayDescribeConsumers(r *run) {
	r.use(newConsumer(r.name, "a", "orders").full())
	r.use(newConsumer(r.name+".public", "a", "public", "no-such-thing").full())
	req := describeConsumers(append([]string{r.name, r.name + ".public"}, named...)...)
	req.IncludeAuthorizedOperations = true
	r.ask("all", req)
}

// sameCommit commits in all versions the same: older ones know no leader epochs.
func sameCommit(group string, topics ...string) *kmsg.OffsetCommitRequest {
	req := commitRequest(outside(group), topics[0], 0)
	for _, topic := range topics[1:] {
		req.Topics = append(req.Topics, commitRequest(outside(group), topic, 0).Topics...)
	}
	for _, topic := range req.Topics {
		topic.Partitions[0].LeaderEpoch = -1
	}
	return req
}

func mayCommit(r *run) {
	for _, group := range things {
		// What is committed already.
		r.ask("group "+group, sameCommit(group, named...))
	}
}

func mayFetchOffsets(r *run) {
	for _, group := range things {
		r.ask("group "+group, fetchOffsets(group, named...))
		if r.version >= 2 {
			r.ask("all of group "+group, fetchOffsets(group))
		}
	}
}

func mayDeleteOffsets(r *run) {
	ask := func(label, group string, partition int32) {
		req := kmsg.NewPtrOffsetDeleteRequest()
		req.Group = group
		req.Topics = each(named, func(topic string) kmsg.OffsetDeleteRequestTopic {
			p := kmsg.NewOffsetDeleteRequestTopicPartition()
			p.Partition = partition
			asked := kmsg.NewOffsetDeleteRequestTopic()
			asked.Topic, asked.Partitions = topic, append(asked.Partitions, p)
			return asked
		})
		r.ask(label, req)
	}
	for _, group := range things {
		ask("group "+group, group, nowhere)
	}
	r.commit(r.name, "orders")
	ask("own group", r.name, 0)
}

func mayDescribeGroups(r *run) {
	req := kmsg.NewPtrDescribeGroupsRequest()
	req.Groups, req.IncludeAuthorizedOperations = named, true
	r.ask("all", req)
}

func mayListGroups(r *run) {
	r.trim = onlyThings
	r.ask("everything", kmsg.NewPtrListGroupsRequest())
}

func mayDeleteGroups(r *run) {
	r.commit(r.name, "orders")
	r.commit(r.foreign(), "orders")
	req := kmsg.NewPtrDeleteGroupsRequest()
	req.Groups = []string{r.name, r.foreign(), "no-such-thing"}
	r.ask("three", req)
}
