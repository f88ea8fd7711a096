// The command for tens of thousands of partitions. It makes its Produce requests itself: a
// client's producer looks at all its partitions for each request, and would take the machine.
//
//	bench led-again --killed NODE       from when the standard input is closed: the time until
//	                                    other nodes lead all that NODE has led, and take a record

package main

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
)

const (
	// An answer to Metadata has a megabyte: asking without a pause would slow what is waited for.
	pauseBetweenTries = 50 * time.Millisecond
	wideLimit         = 30 * time.Minute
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
