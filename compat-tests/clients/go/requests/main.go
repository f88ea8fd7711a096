// Sends raw requests to one broker and prints what it answered, one JSON line for each case and
// version. The codec is franz-go's kmsg, so that neither broker judges itself. The cases run for
// every version that the broker at --table announces; the test that starts this program compares
// the lines of two brokers. With --rights, every user of a broker with ACLs asks. With --old, the
// cases are those of old.go.
package main

import (
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"runtime/debug"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// testCase is what is asked of one API, at each of its versions.
type testCase struct {
	api  kmsg.Key
	name string
	run  func(*run)
	// The versions for which it makes sense, of those that are served; nil stands for all.
	only func(version int16, served span) bool
}

// span is an inclusive range of versions.
type span struct{ lowest, highest int16 }

func since(lowest int16) func(int16, span) bool {
	return func(v int16, _ span) bool { return v >= lowest }
}

func until(above int16) func(int16, span) bool {
	return func(v int16, _ span) bool { return v < above }
}

// atTop is the highest version, and others that behave differently.
func atTop(also ...int16) func(int16, span) bool {
	return func(v int16, served span) bool { return v == served.highest || slices.Contains(also, v) }
}

// line is what one case came to at one version.
type line struct {
	Case    string         `json:"case"`
	Api     int16          `json:"api"`
	Version int16          `json:"version"`
	Steps   map[string]any `json:"steps"`
	Error   string         `json:"error,omitempty"`
	Millis  int64          `json:"-"`
}

func must(err error) {
	if err != nil {
		panic(err)
	}
}

// announced asks a broker which of Kafka 4's versions it serves.
func announced(bootstrap string) map[int16]span {
	table := withOldVersions(bootstrap)
	for key, served := range table {
		table[key] = span{max(served.lowest, lowestOfKafka4[kmsg.Key(key)]), served.highest}
	}
	return table
}

// withOldVersions asks a broker for all versions that it serves.
func withOldVersions(bootstrap string) map[int16]span {
	c := dial(bootstrap)
	defer c.Close()
	resp := c.ask(kmsg.NewPtrApiVersionsRequest()).(*kmsg.ApiVersionsResponse)
	table := map[int16]span{}
	for _, api := range resp.ApiKeys {
		table[api.ApiKey] = span{api.MinVersion, api.MaxVersion}
	}
	return table
}

// versions are those that a case is for, of those that are served.
func (c testCase) versions(table map[int16]span) []int16 {
	served, found := table[c.api.Int16()]
	var all []int16
	for v := served.lowest; found && v <= served.highest; v++ {
		if c.only == nil || c.only(v, served) {
			all = append(all, v)
		}
	}
	return all
}

// one runs a case to its end.
func one(r *run, c testCase) (out line) {
	out = line{Case: c.name, Api: r.api, Version: r.version, Steps: r.steps}
	start := time.Now()
	defer func() {
		if failure := recover(); failure != nil {
			out.Error = fmt.Sprintf("%v\n%s", failure, debug.Stack())
		}
		out.Millis = time.Since(start).Milliseconds()
		r.close()
	}()
	c.run(r)
	return out
}

func main() {
	bootstrap := flag.String("bootstrap", "", "the broker that is asked")
	table := flag.String("table", "", "the broker whose versions are asked for")
	only := flag.String("cases", "", "part of the names of the cases to run")
	workers := flag.Int("workers", 6, "cases that run at the same time")
	restricted := flag.Bool("restricted", false, "the broker deletes no topics, makes none by itself, and has an authorizer")
	slow := flag.Int64("slow", 1<<40, "name cases that take longer, in milliseconds")
	logins := flag.String("rights", "", "where users log in: each of them asks everything")
	open := flag.Bool("open", false, "users of --rights may do what no ACL is about")
	old := flag.Bool("old", false, "ask only for the versions that Kafka 4 has removed")
	names := flag.Bool("users", false, "print the names of the users of --rights, and end")
	flag.Parse()
	if *names {
		for _, who := range users() {
			fmt.Println(who.name)
		}
		return
	}
	w := &world{bootstrap: *bootstrap, table: announced(*table), restricted: *restricted, logins: *logins}
	if *old {
		// Kafka 3.9 lacks the highest versions of the other broker.
		w.table = announced(*bootstrap)
	}
	w.warm()
	if *logins != "" {
		askByUsers(w, *open, *only, *workers)
		return
	}
	chosen := func(cases []testCase) []testCase {
		return filter(cases, func(c testCase) bool { return strings.Contains(c.name, *only) })
	}
	if *old {
		w.askAll(chosen(oldCases), removed(withOldVersions(*table)), *workers, *slow)
		return
	}
	// First of all: Gofka lowers no level while there are groups that need it.
	if off := chosen(featureOffCases); !*restricted && len(off) > 0 {
		w.withoutGroupFeatures(func() { w.askAll(off, w.table, *workers, *slow) })
	}
	w.askAll(chosen(allCases(*restricted)), w.table, *workers, *slow)
}

// askAll prints what cases come to, and names those that take more than slow milliseconds.
func (w *world) askAll(cases []testCase, versions map[int16]span, workers int, slow int64) {
	type job struct {
		c       testCase
		version int16
	}
	jobs := make(chan job)
	var group sync.WaitGroup
	var lock sync.Mutex
	encoder := json.NewEncoder(os.Stdout)
	for range workers {
		group.Go(func() {
			for j := range jobs {
				out := one(newRun(w, j.c, j.version), j.c)
				if out.Millis > slow {
					fmt.Fprintln(os.Stderr, out.Case, out.Version, out.Millis, "ms")
				}
				lock.Lock()
				must(encoder.Encode(out))
				lock.Unlock()
			}
		})
	}
	for _, c := range cases {
		for _, version := range c.versions(versions) {
			jobs <- job{c, version}
		}
	}
	close(jobs)
	group.Wait()
}

func allCases(restricted bool) []testCase {
	if restricted {
		return slices.Concat(restrictedCases, groupLimitCases)
	}
	return slices.Concat(
		produceCases, compressedCases, fetchCases, offsetCases, groupCases, consumerGroupCases, commitCases, protocolCases, adminCases,
		createCases, topicCases, configCases, metadataCases, clusterCases, transactionCases,
		securityCases, orderCases, featureCases, logDirCases, shareStateCases, shareFetchCases,
		shareGroupCases, streamsGroupCases,
	)
}
