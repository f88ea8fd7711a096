// Links with delay between network namespaces, for kernels without netem.
//
//	bench delay --bootstrap A,B,C   creates the TUN devices far0, far1, ... for the hosts with these
//	                                addresses, and forwards packets between them. Each line of the
//	                                standard input sets the round-trip time, such as 20ms.
//	bench echo --bootstrap A:P      is the other end for link, until the standard input is closed
//	bench link --bootstrap A:P      measures the round trip and the throughput of plain TCP

package main

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"net/netip"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"
	"unsafe"
)

const (
	packetBytesMax = 1 << 16
	// More than the TCP windows of a cluster hold.
	packetsOnTheWay = 8192
	// Where an IPv4 header has the destination.
	destinationAt = 16
	echoBytes     = 1000
)

type packet struct {
	buffer *[packetBytesMax]byte
	length int
	due    time.Time
}

func delay(o options) map[string]float64 {
	devices := map[netip.Addr]*os.File{}
	for host, address := range strings.Split(o.bootstrap, ",") {
		devices[netip.MustParseAddr(address)] = tunDevice(fmt.Sprint("far", host))
	}
	var oneWay atomic.Int64
	buffers := sync.Pool{New: func() any { return new([packetBytesMax]byte) }}
	onTheWay := make(chan packet, packetsOnTheWay)
	for _, device := range devices {
		go func() {
			for {
				buffer := buffers.Get().(*[packetBytesMax]byte)
				length, err := device.Read(buffer[:])
				if err != nil {
					// Its namespace is gone.
					return
				}
				onTheWay <- packet{buffer, length, time.Now().Add(time.Duration(oneWay.Load()))}
			}
		}()
	}
	go func() {
		clock := newAlarm()
		for next := range onTheWay {
			clock.sleepUntil(next.due)
			destination := netip.AddrFrom4([4]byte(next.buffer[destinationAt:]))
			if device, known := devices[destination]; known {
				// A device that is down drops the packet, as a network would.
				_, _ = device.Write(next.buffer[:next.length])
			}
			buffers.Put(next.buffer)
		}
	}()
	ready()
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); ready() {
		roundTrip, err := time.ParseDuration(lines.Text())
		must(err)
		oneWay.Store(int64(roundTrip / 2))
	}
	return map[string]float64{}
}

func tunDevice(name string) *os.File {
	descriptor, err := syscall.Open("/dev/net/tun", syscall.O_RDWR|syscall.O_NONBLOCK, 0)
	must(err)
	// struct ifreq
	request := struct {
		name  [syscall.IFNAMSIZ]byte
		flags uint16
		_     [22]byte
	}{flags: syscall.IFF_TUN | syscall.IFF_NO_PI}
	copy(request.name[:], name)
	_, _, errno := syscall.Syscall(syscall.SYS_IOCTL, uintptr(descriptor), syscall.TUNSETIFF,
		uintptr(unsafe.Pointer(&request)))
	if errno != 0 {
		must(errno)
	}
	return os.NewFile(uintptr(descriptor), name)
}

// echo returns what begins with a zero byte, and discards everything else.
func echo(o options) map[string]float64 {
	listener, err := net.Listen("tcp", o.bootstrap)
	must(err)
	go func() {
		buffer := make([]byte, 1<<20)
		for {
			connection, err := listener.Accept()
			must(err)
			for count := 0; err == nil; {
				if count, err = connection.Read(buffer); err == nil && buffer[0] == 0 {
					_, err = connection.Write(buffer[:count])
				}
			}
			connection.Close()
		}
	}()
	ready()
	awaitEndOfInput()
	return map[string]float64{}
}

// link measures --count round trips, and then sends for --seconds.
func link(o options) map[string]float64 {
	connection, err := net.Dial("tcp", o.bootstrap)
	must(err)
	defer connection.Close()
	message := make([]byte, echoBytes)
	var took []time.Duration
	for range o.count {
		begin := time.Now()
		_, err = connection.Write(message)
		must(err)
		_, err = io.ReadFull(connection, message)
		must(err)
		took = append(took, time.Since(begin))
	}
	seen := percentiles(took)
	block := []byte(strings.Repeat("x", 1<<20))
	send := func(seconds int) (blocks int) {
		for begin := time.Now(); time.Since(begin).Seconds() < float64(seconds); blocks++ {
			_, err = connection.Write(block)
			must(err)
		}
		return blocks
	}
	if o.seconds > 0 {
		// The window opens, and the buffers fill.
		send(1)
		begin := time.Now()
		seen["bytes_per_second"] = float64(send(o.seconds)*len(block)) / time.Since(begin).Seconds()
	}
	return seen
}
