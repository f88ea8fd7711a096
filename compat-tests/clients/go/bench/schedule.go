// The open loop: each record is sent when it is due, whatever the answers do. Its time counts from
// then, also where the sender itself was held up: a broker that stands still for a second has made
// a second's records late.

package main

import (
	"io"
	"os"
	"runtime/debug"
	"sync"
	"sync/atomic"
	"syscall"
	"time"
	"unsafe"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// sender sends one record without waiting, and calls done when it is answered.
type sender func(done func(error))

// onSchedule sends --warm records at --rate, says READY when they are answered, and measures for
// --seconds, or until the standard input is closed.
func onSchedule(o options, written *produceRequests, send sender) map[string]float64 {
	// With so small a heap the collector would run several times a second.
	debug.SetGCPercent(800)
	keepTo(o, send, func(sent int) bool { return sent == o.warm })
	stop := func(sent int) bool { return sent == o.rate*o.seconds }
	if o.seconds == 0 {
		var closed atomic.Bool
		go func() {
			awaitEndOfInput()
			closed.Store(true)
		}()
		stop = func(int) bool { return closed.Load() }
	}
	ready()
	before := written.Load()
	seen := keepTo(o, send, stop)
	values := percentiles(seen.took)
	values["late_p99_ms"] = percentiles(seen.late)["p99_ms"]
	values["requests"] = float64(written.Load() - before)
	values["bytes"] = values["count"] * float64(o.size)
	values["per_second"] = values["count"] / seen.lasted.Seconds()
	values["kept"] = values["per_second"] / float64(o.rate)
	return values
}

func awaitEndOfInput() { _, _ = io.Copy(io.Discard, os.Stdin) }

// stretch is what came of some seconds of a schedule.
type stretch struct {
	// From when a record was due to its answer, and to when the client was given it.
	took, late []time.Duration
	// Until the last answer.
	lasted time.Duration
}

func keepTo(o options, send sender, stop func(sent int) bool) stretch {
	room := o.rate * o.seconds
	seen := stretch{took: make([]time.Duration, 0, room), late: make([]time.Duration, 0, room)}
	var lock sync.Mutex
	var unanswered sync.WaitGroup
	clock := newAlarm()
	defer clock.Close()
	begin := time.Now()
	for i := 0; !stop(i); i++ {
		due := begin.Add(time.Duration(i) * time.Second / time.Duration(o.rate))
		clock.sleepUntil(due)
		seen.late = append(seen.late, time.Since(due))
		unanswered.Add(1)
		send(func(err error) {
			took := time.Since(due)
			defer unanswered.Done()
			lock.Lock()
			defer lock.Unlock()
			must(err)
			seen.took = append(seen.took, took)
		})
	}
	unanswered.Wait()
	seen.lasted = time.Since(begin)
	return seen
}

// alarm is a timer of the kernel's. In a program that has nothing else to do, time.Sleep takes a
// millisecond at least: records would leave in bursts, and that time would count as the broker's.
type alarm struct {
	*os.File
	descriptor uintptr
}

func newAlarm() alarm {
	const monotonic = 1
	descriptor, _, errno := syscall.RawSyscall(syscall.SYS_TIMERFD_CREATE, monotonic,
		syscall.O_NONBLOCK|syscall.O_CLOEXEC, 0)
	if errno != 0 {
		must(errno)
	}
	return alarm{os.NewFile(descriptor, "timer"), descriptor}
}

func (a alarm) sleepUntil(due time.Time) {
	wait := time.Until(due)
	if wait <= 0 {
		return
	}
	// No interval, and the time from now.
	timer := [2]syscall.Timespec{1: syscall.NsecToTimespec(wait.Nanoseconds())}
	_, _, errno := syscall.RawSyscall6(syscall.SYS_TIMERFD_SETTIME, a.descriptor, 0,
		uintptr(unsafe.Pointer(&timer)), 0, 0, 0)
	if errno != 0 {
		must(errno)
	}
	var expirations [8]byte
	_, err := a.Read(expirations[:])
	must(err)
}

// produceRequests counts those that a client has sent.
type produceRequests struct{ atomic.Int64 }

func (p *produceRequests) OnBrokerWrite(
	_ kgo.BrokerMetadata, key int16, _ int, _, _ time.Duration, _ error,
) {
	if key == kmsg.Produce.Int16() {
		p.Add(1)
	}
}
