// The commands for tens of thousands of partitions. They make their Produce requests themselves: a
// client's producer looks at all its partitions for each request, and would take the machine.
//
//	bench wide-topics --partitions N    makes topics with N partitions in all, and ends when each
//	                                    has a record and all its copies in sync
//	bench wide --rate N                 N records a second, each to the next partition, as `paced`
//	bench led-again --killed NODE       from when the standard input is closed: the time until
//	                                    other nodes lead all that NODE has led, and take a record

package main

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

const (
	partitionsOfATopic = 1000
	// As an idempotent producer has them, to each node.
	requestsInFlight = 5
	// An answer to Metadata has a megabyte: asking without a pause would slow what is waited for.
	pauseBetweenTries = 50 * time.Millisecond
	// How often a producer asks for the leaders while its writes fail.
	leadersAgeMax = time.Second
	wideLimit     = 30 * time.Minute
)

// persist tries until it is done.
func persist(what string, done func() bool) {
	for deadline := time.Now().Add(wideLimit); !done(); time.Sleep(pauseBetweenTries) {
		if time.Now().After(deadline) {
			must(fmt.Errorf("not in time: %s", what))
		}
	}
}

// createTopics creates topics of `each` partitions, with o.partitions in all.
func (w *writer) createTopics(o options, each int) {
	admin := kadm.NewClient(w.Client)
	admin.SetTimeoutMillis(int32(wideLimit.Milliseconds()))
	for made := 0; made < o.partitions; made += each {
		name := fmt.Sprintf("%s-%d", o.topic, made/each)
		count := int32(min(each, o.partitions-made))
		_, err := admin.CreateTopic(context.Background(), count, -1, nil, name)
		// A busy controller answers late, and the client has asked again.
		if err != kerr.TopicAlreadyExists {
			must(err)
		}
	}
}

func wideTopics(o options) map[string]float64 {
	w := newWriter(o)
	defer w.Close()
	w.createTopics(o, partitionsOfATopic)
	var known layout
	isWhole := func() bool {
		known = w.layout()
		return len(known.places) == o.partitions && known.inSync
	}
	persist("all partitions are there", isWhole)
	w.writeToEach(known.places)
	persist("all copies are in sync", isWhole)
	return map[string]float64{}
}

func ledAgain(o options) map[string]float64 {
	w := newWriter(o)
	defer w.Close()
	known, killed := w.wholeLayout(), int32(o.killed)
	keepsItsLeader := func(p place) bool { return known.leaders[p] != killed }
	orphans := slices.DeleteFunc(known.places, keepsItsLeader)
	if len(orphans) == 0 {
		must(fmt.Errorf("node %d leads nothing", killed))
	}
	ready()
	awaitEndOfInput()
	begin := time.Now()
	persist("all partitions are led", func() bool {
		now := w.layout()
		return !slices.ContainsFunc(orphans, func(p place) bool {
			leader, isLed := now.leaders[p]
			return !isLed || leader == killed
		})
	})
	led := time.Since(begin)
	w.writeToEach(orphans)
	written := time.Since(begin)
	return map[string]float64{"led_seconds": led.Seconds(), "written_seconds": written.Seconds()}
}

func wide(o options) map[string]float64 {
	var written produceRequests
	w := newWriter(o, kgo.WithHooks(&written))
	defer w.Close()
	known := w.wholeLayout()
	r := router{writer: w, queues: map[int32]chan waiting{}}
	r.known.Store(&known)
	for _, node := range known.nodes {
		r.queues[node] = make(chan waiting, 1<<18)
	}
	for node := range r.queues {
		for range requestsInFlight {
			go r.serve(node)
		}
	}
	sent := 0
	return onSchedule(o, &written, func(done func(error)) {
		r.route(waiting{known.places[sent%len(known.places)], done})
		sent++
	})
}

// waiting is a record that is not acknowledged yet.
type waiting struct {
	place
	done func(error)
}

// router brings records to their leaders, and tries again until they are acknowledged.
type router struct {
	*writer
	queues map[int32]chan waiting
	known  atomic.Pointer[layout]
	asking sync.Mutex
	asked  time.Time
}

func (r *router) route(record waiting) {
	if leader, isLed := r.known.Load().leaders[record.place]; isLed {
		r.queues[leader] <- record
	} else {
		go r.retry([]waiting{record})
	}
}

// serve sends what waits for a node, in one request after the other.
func (r *router) serve(node int32) {
	queue := r.queues[node]
	for first := range queue {
		records, places := []waiting{first}, []place{first.place}
		for more := true; more && len(records) < recordsOfARequest; {
			select {
			case next := <-queue:
				records, places = append(records, next), append(places, next.place)
			default:
				more = false
			}
		}
		taken := r.write(node, places)
		var refused []waiting
		for _, record := range records {
			if taken[record.place] {
				record.done(nil)
			} else {
				refused = append(refused, record)
			}
		}
		if len(refused) > 0 {
			go r.retry(refused)
		}
	}
}

func (r *router) retry(records []waiting) {
	time.Sleep(leadersAgeMax / 4)
	r.asking.Lock()
	if time.Since(r.asked) > leadersAgeMax {
		if now := r.layout(); len(now.places) > 0 {
			r.known.Store(&now)
		}
		r.asked = time.Now()
	}
	r.asking.Unlock()
	for _, record := range records {
		r.route(record)
	}
}
