// What --rights does: every user asks everything, each on a connection of their own, and what they
// are told is put together by case and version. The steps of a line end with who asked.

package main

import (
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"sync"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// rightCases are what every user asks.
func rightCases() []testCase {
	return slices.Concat(recordRights, topicRights, configRights, groupRights, transactionRights,
		clusterRights, aclRights, shareRights, streamsRights)
}

// openCases are what some users ask where everybody may do what no ACL is about.
var openCases = []testCase{
	{kmsg.Produce, "open/produce", mayProduce, atTop()},
	{kmsg.Metadata, "open/metadata", maySeeTopics, atTop()},
	{kmsg.FindCoordinator, "open/find-coordinator", mayFindCoordinators, atTop()},
	{kmsg.ListGroups, "open/list-groups", mayListGroups, atTop()},
	{kmsg.CreateTopics, "open/create-topics", mayCreateTopics, atTop()},
	{kmsg.InitProducerID, "open/init-producer", mayInitProducers, atTop()},
	{kmsg.DescribeCluster, "open/describe-cluster", mayDescribeCluster, atTop()},
}

// Who asks them.
var openUsers = []string{
	"none", "root", "topic-read", "topic-write", "no-read", "write-below-denial",
	"write-but-nowhere",
}

// atEnds is for the lowest and the highest version.
func atEnds(v int16, served span) bool { return v == served.lowest || v == served.highest }

// login connects as a user, whose password is the name.
func login(address, name string) *conn {
	c := dial(address)
	hello := kmsg.NewPtrSASLHandshakeRequest()
	hello.Version, hello.Mechanism = 1, "PLAIN"
	if code := c.ask(hello).(*kmsg.SASLHandshakeResponse).ErrorCode; code != 0 {
		panic("no login for " + name + ": " + errorName(code))
	}
	proof := kmsg.NewPtrSASLAuthenticateRequest()
	proof.Version, proof.SASLAuthBytes = 1, []byte("\x00"+name+"\x00"+name)
	if code := c.ask(proof).(*kmsg.SASLAuthenticateResponse).ErrorCode; code != 0 {
		panic("no login for " + name + ": " + errorName(code))
	}
	return c
}

// by makes a run one of a user's, on a connection that outlives it.
func (r *run) by(name string, c *conn) *run {
	r.user, r.main, r.name = name, c, name+"."+r.name
	r.seen = newSeen(r.logins)
	r.seen.topics = maps.Clone(r.ids)
	return r
}

// told is what all users were told, by case and version.
type told struct {
	sync.Mutex
	lines map[string]*line
}

// add takes what one user was told.
func (t *told) add(name string, out line) {
	t.Lock()
	defer t.Unlock()
	key := fmt.Sprint(out.Case, " ", out.Version)
	whole, found := t.lines[key]
	if !found {
		whole = &line{Case: out.Case, Api: out.Api, Version: out.Version, Steps: map[string]any{}}
		t.lines[key] = whole
	}
	for label, step := range out.Steps {
		whole.Steps[label+" by "+name] = step
	}
	if out.Error != "" {
		whole.Error += fmt.Sprintf("%s: %s\n", name, out.Error)
	}
}

// askAs has a user ask every case at every version that it is for.
func (w *world) askAs(name string, cases []testCase, all *told) {
	var c *conn
	for _, asked := range cases {
		for _, version := range asked.versions(w.table) {
			if c == nil {
				c = login(w.logins, name)
			}
			r := newRun(w, asked, version).by(name, c)
			out := one(r, asked)
			// After a missing answer, or before one that nobody has read, it is of no use.
			if r.main != c || out.Error != "" {
				c.Close()
				c = nil
			}
			all.add(name, out)
		}
	}
	if c != nil {
		c.Close()
	}
}

// askByUsers prints what users are told; open says that nothing but ACLs keeps them out.
func askByUsers(w *world, open bool, only string, workers int) {
	cases, names := rightCases(), each(users(), func(u user) string { return u.name })
	if open {
		cases, names = openCases, openUsers
		w.unfurnish()
	} else {
		w.furnish()
	}
	cases = filter(cases, func(c testCase) bool { return strings.Contains(c.name, only) })
	all := &told{lines: map[string]*line{}}
	jobs := make(chan string)
	var group sync.WaitGroup
	for range workers {
		group.Go(func() {
			for name := range jobs {
				w.askAs(name, cases, all)
			}
		})
	}
	for _, name := range names {
		jobs <- name
	}
	close(jobs)
	group.Wait()
	encoder := json.NewEncoder(os.Stdout)
	for _, out := range all.lines {
		must(encoder.Encode(out))
	}
}
