// What consumer, share and streams groups have in common: times of their own, and limits. The
// broker's settings allow two members in a group, two share sessions, and short times.

package main

import (
	"reflect"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"
)

var groupLimitCases = []testCase{
	{kmsg.ConsumerGroupHeartbeat, "group-limits/consumer-size", consumerType.fill, nil},
	{kmsg.ShareGroupHeartbeat, "group-limits/share-size", shareType.fill, nil},
	{kmsg.StreamsGroupHeartbeat, "group-limits/streams-size", streamsType.fill, nil},
	{kmsg.JoinGroup, "group-limits/classic-newcomer", joinFullConsumerGroup, atTop()},
	{kmsg.ShareFetch, "group-limits/share-sessions", fillShareSessions, nil},
	{kmsg.ConsumerGroupHeartbeat, "group-limits/consumer-times", consumerType.ownTimes, atTop()},
	{kmsg.ShareGroupHeartbeat, "group-limits/share-times", shareType.ownTimes, atTop()},
	{kmsg.StreamsGroupHeartbeat, "group-limits/streams-times", streamsType.ownTimes, atTop()},
}

// groupType is a type of groups in which the broker assigns.
type groupType struct {
	// How its settings begin.
	name string
	// What it needs, and the highest level of that.
	feature string
	level   int16
	// A heartbeat of a member that reads a topic; it joins in epoch 0.
	beat func(group, id string, epoch int32, topic string) kmsg.Request
}

var (
	consumerType = groupType{"consumer", "group.version", 1,
		func(group, id string, epoch int32, topic string) kmsg.Request {
			return newConsumer(group, id, topic).in(epoch).full()
		}}
	shareType = groupType{"share", "share.version", 2,
		func(group, id string, epoch int32, topic string) kmsg.Request {
			return shareBeat(group, id, epoch, topic)
		}}
	streamsType = groupType{"streams", "streams.version", 1,
		func(group, id string, epoch int32, topic string) kmsg.Request {
			return newThread(group, id, reading("0", topic)).in(epoch).full()
		}}
	groupTypes = []groupType{consumerType, shareType, streamsType}
)

// A topic without partitions to give out: nobody waits for any.
const absent = "no-such-topic"

func (t groupType) group(r *run) string { return r.name + "." + t.name }

// number is a field that the answers to all types of heartbeats have.
func number(answer kmsg.Response, field string) int32 {
	return int32(reflect.ValueOf(answer).Elem().FieldByName(field).Int())
}

// join has a member join on the way; its epoch.
func (t groupType) join(r *run, group, id string) int32 {
	told := r.use(t.beat(group, id, 0, absent))
	if code := number(told, "ErrorCode"); code != 0 {
		panic(id + " cannot join " + group + ": " + errorName(int16(code)))
	}
	return number(told, "MemberEpoch")
}

func (t groupType) fill(r *run) {
	t.join(r, r.name, "a")
	t.join(r, r.name, "b")
	r.ask("one too many", t.beat(r.name, "c", 0, absent))
	r.ask("a member joins again", t.beat(r.name, "b", 0, absent))
	r.ask("another group has room", t.beat(t.group(r), "c", 0, absent))
	r.ask("one leaves", t.beat(r.name, "a", -1, absent))
	r.ask("there is room", t.beat(r.name, "c", 0, absent))
}

func joinFullConsumerGroup(r *run) {
	consumerType.join(r, r.name, "a")
	consumerType.join(r, r.name, "b")
	r.ask("one too many", r.classicJoin(&member{group: r.name}, absent))
}

func fillShareSessions(r *run) {
	r.alone()
	a := r.queue([]int{1})
	b, c := a.other("b"), a.other("c")
	r.ask("the first", a.fetch(10, forRecords))
	r.ask("the second", b.fetch(10, forNothing))
	r.ask("one too many", c.at(0).fetch(10, forNothing))
	r.ask("it has no session", c.at(1).fetch(10, forNothing))
	stranger := &sharer{share: share{r.name + ".other", a.topic, 0}, id: "a"}
	r.ask("of another group", stranger.fetch(10, forNothing))
	r.ask("the first goes on", a.fetch(10, forNothing))
	r.ask("the second begins anew", b.at(0).fetch(10, forNothing))
	r.ask("the first closes", a.at(-1).fetch(10, forNothing, says(0, 0, accept)))
	r.ask("there is room", c.fetch(10, forNothing))
	for _, m := range []*sharer{b, c} {
		r.ask(m.id+" closes", m.at(-1).fetch(10, forNothing))
	}
}

// ownTimes has a silent member in each of three groups: with the broker's times, with an interval
// of its own, and with a short session, too.
func (t groupType) ownTimes(r *run) {
	usual, often, short := r.name+".usual", r.name+".often", r.name+".short"
	interval := set(t.name+".heartbeat.interval.ms", "200")
	r.use(incrementalRequest(of(groups, often, interval),
		of(groups, short, interval, set(t.name+".session.timeout.ms", "1500"))))
	r.settle()
	usualEpoch, oftenEpoch := t.join(r, usual, "a"), t.join(r, often, "a")
	epoch := t.join(r, short, "a")
	eventually("the short session ends", func() bool {
		list := &kmsg.ListGroupsRequest{StatesFilter: []string{"Empty"}}
		listed := r.use(list).(*kmsg.ListGroupsResponse).Groups
		return slices.ContainsFunc(listed, func(one kmsg.ListGroupsResponseGroup) bool {
			return one.Group == short
		})
	})
	r.ask("its member is gone", t.beat(short, "a", epoch, absent))
	// Gofka asks for heartbeats sooner after a change: by now, after 750 ms at the least.
	told := r.ask("an earlier one is not", t.beat(usual, "a", usualEpoch, absent))
	r.note("the broker's interval is longer", number(told, "HeartbeatIntervalMillis") > 200)
	told = r.ask("nor that of the other group", t.beat(often, "a", oftenEpoch, absent))
	r.note("its own interval", number(told, "HeartbeatIntervalMillis"))
}
