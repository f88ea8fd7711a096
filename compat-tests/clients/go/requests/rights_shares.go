// Which users may read as share groups, see and change them, and ask the share coordinator.

package main

import (
	"github.com/twmb/franz-go/pkg/kmsg"
)

var shareRights = []testCase{
	{kmsg.ShareGroupHeartbeat, "rights/share-heartbeat", mayBeSharer, nil},
	{kmsg.ShareGroupDescribe, "rights/share-describe", mayDescribeShareGroups, nil},
	{kmsg.ShareFetch, "rights/share-fetch", mayShareFetch, nil},
	{kmsg.ShareAcknowledge, "rights/share-acknowledge", mayAcknowledge, nil},
	{kmsg.DescribeShareGroupOffsets, "rights/share-offsets", mayDescribeShareOffsets, nil},
	{kmsg.AlterShareGroupOffsets, "rights/share-alter-offsets", mayAlterShareOffsets, nil},
	{kmsg.DeleteShareGroupOffsets, "rights/share-delete-offsets", mayDeleteShareOffsets, nil},
	{kmsg.FindCoordinator, "rights/share-find", mayFindShareCoordinator, since(6)},
	{kmsg.InitializeShareGroupState, "rights/share-initialize", mayKeep(initializeAmiss), nil},
	{kmsg.ReadShareGroupState, "rights/share-read", mayKeep(readAmiss), nil},
	{kmsg.WriteShareGroupState, "rights/share-write", mayKeep(writeAmiss), nil},
	{kmsg.DeleteShareGroupState, "rights/share-delete", mayKeep(share.remove), nil},
	{kmsg.ReadShareGroupStateSummary, "rights/share-summary", mayKeep(share.summary), nil},
}

// A share group without members that has offsets of every thing. The rights about a prefix reach it.
const idleShares = "logs-idle-shares"

func (r *run) furnishShares() {
	r.warmShares("orders")
	r.use(shareReset(idleShares, 0, 0, things...))
}

func initializeAmiss(s share) kmsg.Request { return s.initialize(-1, 0) }
func readAmiss(s share) kmsg.Request       { return s.read(0) }
func writeAmiss(s share) kmsg.Request      { return s.write(0, 0, 0) }

// mayKeep asks the share coordinator what changes nothing.
func mayKeep[R kmsg.Request](request func(share) R) func(*run) {
	return func(r *run) { r.ask("state", request(share{"stateless", r.id("orders"), 0})) }
}

func mayFindShareCoordinator(r *run) { r.ask("key", share{"orders", [16]byte{15: 1}, 0}.find()) }

func mayBeSharer(r *run) {
	for _, group := range append([]string{idleShares}, things...) {
		for _, topic := range things {
			r.ask("group "+group+", topic "+topic, shareBeat(group, "nobody", 5, topic))
		}
	}
}

func mayDescribeShareGroups(r *run) {
	r.trim = withoutPace
	req := shareGroups(append([]string{idleShares}, things...)...)
	req.IncludeAuthorizedOperations = true
	r.ask("groups", req)
	// One of its own, in which only who prepares the cases is a member.
	r.assigned("a", 0, 1, "orders")
	r.ask("with a member", shareGroups(r.name))
	r.use(shareBeat(r.name, "a", -1))
	r.use(&kmsg.DeleteGroupsRequest{Groups: []string{r.name}})
}

// sharers are of groups without state, so that nothing is delivered.
func (r *run) sharers(each func(label string, m *sharer)) {
	for _, group := range things {
		for _, topic := range things {
			each("group "+group+", topic "+topic, &sharer{share: share{group, r.id(topic), 7}, id: r.user})
		}
	}
}

func mayShareFetch(r *run) {
	r.sharers(func(label string, m *sharer) { r.ask(label, m.fetch(1, 0)) })
}

func mayAcknowledge(r *run) {
	r.sharers(func(label string, m *sharer) {
		opens := m.fetch(1, 0)
		opens.SetVersion(r.version)
		r.connection().ask(opens)
		r.ask(label, m.at(-1).acknowledge(says(0, 0, accept)))
	})
}

func mayDescribeShareOffsets(r *run) {
	for _, group := range []string{idleShares, "orders", "secret"} {
		req := shareOffsets(group, named...)
		for i := range req.Groups[0].Topics {
			req.Groups[0].Topics[i].Partitions = []int32{0}
		}
		r.ask("group "+group, req)
		r.ask("all of group "+group, shareOffsets(group))
	}
}

func mayAlterShareOffsets(r *run) {
	for _, group := range append([]string{idleShares}, things...) {
		r.ask("group "+group, shareReset(group, 7, 0, named...))
	}
}

func mayDeleteShareOffsets(r *run) {
	for _, group := range things {
		r.ask("group "+group, shareForget(group, named...))
	}
	r.use(shareReset(r.name, 0, 0, "orders", "secret"))
	r.ask("its own", shareForget(r.name, named...))
	r.use(&kmsg.DeleteGroupsRequest{Groups: []string{r.name}})
}
