// What members of share groups, and administrators, ask of the group coordinator.

package main

import (
	"github.com/twmb/franz-go/pkg/kmsg"
)

var shareGroupCases = []testCase{
	{kmsg.ShareGroupHeartbeat, "share-group/life", shareGroupLife, nil},
	{kmsg.ShareGroupHeartbeat, "share-group/errors", shareGroupErrors, nil},
	{kmsg.ShareGroupHeartbeat, "share-group/others", shareGroupAndOthers, nil},
	{kmsg.ShareGroupDescribe, "share-group/describe", describeShareGroups, nil},
	{kmsg.DescribeShareGroupOffsets, "share-offsets/describe", describeShareOffsets, nil},
	{kmsg.AlterShareGroupOffsets, "share-offsets/alter", alterShareOffsets, nil},
	{kmsg.DeleteShareGroupOffsets, "share-offsets/delete", deleteShareOffsets, nil},
}

func shareBeat(group, id string, epoch int32, topics ...string) *kmsg.ShareGroupHeartbeatRequest {
	return &kmsg.ShareGroupHeartbeatRequest{
		GroupID: group, MemberID: id, MemberEpoch: epoch, SubscribedTopicNames: topics,
	}
}

func shareGroups(names ...string) *kmsg.ShareGroupDescribeRequest {
	return &kmsg.ShareGroupDescribeRequest{GroupIDs: names}
}

// shareOffsets asks for the first two partitions of topics; without any, for all that the group has.
func shareOffsets(group string, topics ...string) *kmsg.DescribeShareGroupOffsetsRequest {
	asked := kmsg.DescribeShareGroupOffsetsRequestGroup{GroupID: group}
	for _, topic := range topics {
		asked.Topics = append(asked.Topics,
			kmsg.DescribeShareGroupOffsetsRequestGroupTopic{Topic: topic, Partitions: []int32{0, 1}})
	}
	return &kmsg.DescribeShareGroupOffsetsRequest{Groups: []kmsg.DescribeShareGroupOffsetsRequestGroup{asked}}
}

func shareReset(group string, partition int32, start int64, topics ...string) *kmsg.AlterShareGroupOffsetsRequest {
	req := &kmsg.AlterShareGroupOffsetsRequest{GroupID: group}
	parts := []kmsg.AlterShareGroupOffsetsRequestTopicPartition{{Partition: partition, StartOffset: start}}
	for _, topic := range topics {
		req.Topics = append(req.Topics, kmsg.AlterShareGroupOffsetsRequestTopic{Topic: topic, Partitions: parts})
	}
	return req
}

func shareForget(group string, topics ...string) *kmsg.DeleteShareGroupOffsetsRequest {
	req := &kmsg.DeleteShareGroupOffsetsRequest{GroupID: group}
	for _, topic := range topics {
		req.Topics = append(req.Topics, kmsg.DeleteShareGroupOffsetsRequestTopic{Topic: topic})
	}
	return req
}

// withoutPace takes out what follows from how fast state is set up and partitions are assigned.
func withoutPace(resp kmsg.Response) {
	switch answer := resp.(type) {
	case *kmsg.ShareGroupHeartbeatResponse:
		answer.MemberEpoch = min(answer.MemberEpoch, 1)
		answer.HeartbeatIntervalMillis = min(answer.HeartbeatIntervalMillis, 1)
	case *kmsg.ShareGroupDescribeResponse:
		for i := range answer.Groups {
			group := &answer.Groups[i]
			group.GroupEpoch, group.AssignmentEpoch = min(group.GroupEpoch, 1), min(group.AssignmentEpoch, 1)
			for j := range group.Members {
				group.Members[j].MemberEpoch = 1
			}
		}
	}
}

// assigned has a member of the case's group beat until it has so many partitions; its epoch then.
func (r *run) assigned(id string, epoch int32, partitions int, topics ...string) int32 {
	eventually(id+" has its partitions", func() bool {
		resp := r.use(shareBeat(r.name, id, epoch, topics...)).(*kmsg.ShareGroupHeartbeatResponse)
		if resp.ErrorCode != 0 {
			panic(errorName(resp.ErrorCode))
		}
		count := 0
		for _, topic := range resp.Assignment.TopicPartitions {
			count += len(topic.Partitions)
		}
		epoch = resp.MemberEpoch
		return count == partitions
	})
	return epoch
}

func shareGroupLife(r *run) {
	s := r.share()
	r.trim = withoutPace
	r.ask("joins", shareBeat(s.group, "a", 0, r.name))
	epoch := r.assigned("a", 0, 2, r.name)
	r.ask("beats", shareBeat(s.group, "a", epoch))
	r.ask("says all again", shareBeat(s.group, "a", epoch, r.name))
	r.use(partitionsRequest(more(r.name, 3)))
	epoch = r.assigned("a", epoch, 3, r.name)
	other := r.topic(".other", 1)
	epoch = r.assigned("a", epoch, 1, other, "no-such-topic")
	r.also("has another topic", shareGroups(s.group))
	r.ask("leaves", shareBeat(s.group, "a", -1))
	r.ask("is gone", shareBeat(s.group, "a", epoch))
	r.also("keeps its offsets", shareOffsets(s.group))
	r.also("deleted", &kmsg.DeleteGroupsRequest{Groups: []string{s.group}})
	r.also("has no offsets", shareOffsets(s.group))
	r.also("has no state", s.read(0))
}

func shareGroupErrors(r *run) {
	s := r.share()
	r.ask("no such group", shareBeat(s.group, "a", 1))
	r.ask("leaves no such group", shareBeat(s.group, "a", -1))
	r.ask("no group", shareBeat("", "a", 0, r.name))
	r.ask("no member", shareBeat(s.group, "", 0, r.name))
	r.ask("no topics", shareBeat(s.group, "a", 0))
	r.ask("negative epoch", shareBeat(s.group, "a", -2))
	rackless := shareBeat(s.group, "a", 0, r.name)
	rackless.RackID = new(string)
	r.ask("empty rack", rackless)
	epoch := r.assigned("a", 0, 2, r.name)
	r.ask("a later epoch", shareBeat(s.group, "a", epoch+1))
	r.ask("unknown member", shareBeat(s.group, "b", epoch))
	r.ask("unknown member leaves", shareBeat(s.group, "b", -1))
}

// shareGroupAndOthers has one name used by groups of several types.
func shareGroupAndOthers(r *run) {
	s := r.share()
	r.assigned("a", 0, 2, r.name)
	for _, when := range []string{"in use", "empty"} {
		r.also(when+": joined", r.joinRequest(&member{group: s.group}))
		r.also(when+": commit", commitRequest(outside(s.group), r.name, 0))
		r.also(when+": offsets", fetchOffsets(s.group, r.name))
		r.describe(s.group)
		list := &kmsg.ListGroupsRequest{TypesFilter: []string{"Share"}}
		for _, group := range r.use(list).(*kmsg.ListGroupsResponse).Groups {
			if group.Group == s.group {
				r.note(when+": listed", []string{group.ProtocolType, group.GroupState, group.GroupType})
			}
		}
		r.also(when+": deleted", &kmsg.DeleteGroupsRequest{Groups: []string{s.group}})
		r.use(shareBeat(s.group, "a", -1))
	}
	classic := r.name + ".classic"
	r.use(commitRequest(outside(classic), r.name, 0))
	r.ask("joins one with offsets", shareBeat(classic, "a", 0, r.name))
	r.also("describes it", shareGroups(classic))
	r.also("resets it", shareReset(classic, 0, 0, r.name))
	r.also("deletes its offsets", shareForget(classic, r.name))
}

func describeShareGroups(r *run) {
	s := r.share()
	r.trim = withoutPace
	epoch := r.assigned("a", 0, 2, r.name)
	rack := "here"
	moved := shareBeat(s.group, "a", epoch)
	moved.RackID = &rack
	r.use(moved)
	req := shareGroups(s.group, "no-such-group", "")
	r.ask("in use", req)
	r.use(shareBeat(s.group, "a", -1))
	req.IncludeAuthorizedOperations = true
	r.ask("empty", req)
}

func describeShareOffsets(r *run) {
	a := &sharer{share: r.share(), id: "a"}
	r.produce(r.name, 0, newBatch(9))
	r.ask("no such group", shareOffsets(a.group, r.name, "no-such-topic"))
	r.ask("all of no such group", shareOffsets(a.group))
	r.use(shareReset(a.group, 0, 2, r.name))
	r.ask("all", shareOffsets(a.group))
	r.also("fetches", a.fetch(10, forRecords))
	r.also("acknowledges", a.acknowledge(says(2, 3, accept), says(5, 6, reject)))
	r.ask("some", shareOffsets(a.group, r.name))
}

func alterShareOffsets(r *run) {
	s := r.share()
	r.produce(r.name, 0, newBatch(9))
	r.ask("a new group", shareReset(s.group, 0, 4, r.name, "no-such-topic"))
	r.ask("no such partition", shareReset(s.group, 7, 4, r.name))
	r.ask("no group", shareReset("", 0, 4, r.name))
	r.assigned("a", 0, 2, r.name)
	r.ask("in use", shareReset(s.group, 0, 1, r.name))
	r.also("stays", shareOffsets(s.group))
	r.use(shareBeat(s.group, "a", -1))
	r.ask("back", shareReset(s.group, 0, 1, r.name))
	r.also("is so", shareOffsets(s.group))
}

func deleteShareOffsets(r *run) {
	s := r.share()
	other := r.topic(".other", 1)
	r.ask("no such group", shareForget(s.group, r.name))
	r.ask("no group", shareForget("", r.name))
	r.use(shareReset(s.group, 0, 0, r.name))
	r.assigned("a", 0, 2, r.name)
	r.ask("in use", shareForget(s.group, r.name))
	r.use(shareBeat(s.group, "a", -1))
	r.ask("some", shareForget(s.group, r.name, other, "no-such-topic"))
	r.also("are gone", shareOffsets(s.group, r.name))
	r.ask("again", shareForget(s.group, r.name))
}
