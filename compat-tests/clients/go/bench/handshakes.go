// Bad handshakes for a broker on loopback, and their controls: one that is only as busy as their
// client, and a sink. Each load goes on until the standard input is closed.

package main

import (
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"math"
	"math/rand/v2"
	"net"
	"net/netip"
	"runtime"
	"sync/atomic"
	"syscall"
	"time"
)

const (
	recordHeaderBytes = 5
	alertRecord       = 21
	handshakeRecord   = 22
	// Clients that stall come within this time, and again once the broker has closed them.
	stallSpread = 2 * time.Second
	// The control works and rests in turns of this length.
	busyTurn = time.Millisecond
)

// stall sends half of a ClientHello, and waits.
func stall(o options) map[string]float64 {
	hello := clientHello(trusting(o))
	var begun atomic.Int64
	seen := flood(o, stallSpread, func(conn net.Conn) bool {
		_, _ = conn.Write(hello[:len(hello)/2])
		begun.Add(1)
		_, _ = io.Copy(io.Discard, conn)
		return true
	})
	// Most of them have not ended.
	seen["count"] = float64(begun.Load())
	return seen
}

// garbage sends a record of the handshake with random bytes in it, and waits for the refusal.
func garbage(o options) map[string]float64 {
	const size = 512
	record := append([]byte{handshakeRecord, 3, 1, size >> 8, size & 0xff}, payload(size)...)
	// The type and the length of a ClientHello: the broker waits for no more.
	copy(record[recordHeaderBytes:], []byte{1, 0, (size - 4) >> 8, (size - 4) & 0xff})
	return flood(o, 0, func(conn net.Conn) bool {
		_, err := conn.Write(record)
		_, _ = readRecord(conn)
		return err == nil
	})
}

// hellos sends the same ClientHello again and again, and leaves at the answer. That is the most
// that a client can ask for: the broker exchanges keys and signs, and the client computes nothing.
func hellos(o options) map[string]float64 {
	hello := clientHello(trusting(o))
	return flood(o, 0, func(conn net.Conn) bool {
		_, _ = conn.Write(hello)
		answer, err := readRecord(conn)
		return err == nil && answer[0] == handshakeRecord
	})
}

// unanswered connects, sends the same ClientHello and closes, on every core and without waiting for
// anything: no broker can slow it. On loopback a connection is made within the call, unless the
// listener's queue is full; such an attempt is not counted.
func unanswered(o options) map[string]float64 {
	hello, address := clientHello(trusting(o)), onLoopback(o)
	to := syscall.SockaddrInet4{Addr: address.Addr().As4(), Port: int(address.Port())}
	var count atomic.Int64
	return untilClosed(runtime.NumCPU(), &count, func() {
		socket, err := syscall.Socket(syscall.AF_INET, syscall.SOCK_STREAM|syscall.SOCK_NONBLOCK, 0)
		must(err)
		defer syscall.Close(socket)
		reset := syscall.Linger{Onoff: 1}
		must(syscall.SetsockoptLinger(socket, syscall.SOL_SOCKET, syscall.SO_LINGER, &reset))
		// The call writes to its address.
		own := to
		_ = syscall.Connect(socket, &own)
		if sent, _ := syscall.Write(socket, hello); sent == len(hello) {
			count.Add(1)
		}
	})
}

// sink prints its address, and then only accepts and closes: the least that a listener can do.
func sink(options) map[string]float64 {
	config := net.ListenConfig{KeepAlive: -1}
	listener, err := config.Listen(context.Background(), "tcp4", "127.0.0.1:0")
	must(err)
	fmt.Println(listener.Addr())
	var count atomic.Int64
	return untilClosed(1, &count, func() {
		if conn, err := listener.Accept(); err == nil {
			_ = conn.Close()
			count.Add(1)
		}
	})
}

func onLoopback(o options) netip.AddrPort {
	address, err := netip.ParseAddrPort(o.bootstrap)
	must(err)
	if !address.Addr().IsLoopback() {
		must(fmt.Errorf("%s: bad handshakes are for a broker on loopback", address))
	}
	return address
}

// flood has o.count clients connect again and again, each time after a pause of up to `spread`,
// and counts how often `once` has got through.
func flood(o options, spread time.Duration, once func(net.Conn) bool) map[string]float64 {
	address := onLoopback(o)
	var count atomic.Int64
	return untilClosed(o.count, &count, func() {
		if spread > 0 {
			time.Sleep(rand.N(spread))
		}
		conn, err := net.DialTCP("tcp", nil, net.TCPAddrFromAddrPort(address))
		if err != nil {
			return
		}
		defer conn.Close()
		// No port is left waiting: there would soon be none.
		_ = conn.SetLinger(0)
		if once(conn) {
			count.Add(1)
		}
	})
}

// busy takes o.cores of processor time, and nothing else.
func busy(o options) map[string]float64 {
	var count atomic.Int64
	begin, before := time.Now(), cpuSeconds()
	return untilClosed(int(math.Ceil(o.cores)), &count, func() {
		if cpuSeconds()-before > o.cores*time.Since(begin).Seconds() {
			time.Sleep(busyTurn)
			return
		}
		for turn := time.Now(); time.Since(turn) < busyTurn; {
			count.Add(1)
		}
	})
}

// untilClosed repeats `step` on so many goroutines.
func untilClosed(goroutines int, count *atomic.Int64, step func()) map[string]float64 {
	ready()
	begin := time.Now()
	for range goroutines {
		go func() {
			for {
				step()
			}
		}()
	}
	awaitEndOfInput()
	seconds := time.Since(begin).Seconds()
	return map[string]float64{"count": float64(count.Load()), "seconds": seconds}
}

// clientHello is the first record that a client with this configuration sends.
func clientHello(config *tls.Config) []byte {
	near, far := net.Pipe()
	defer far.Close()
	go func() { _ = tls.Client(near, config).Handshake() }()
	hello, err := readRecord(far)
	must(err)
	return hello
}

// readRecord gives the next one, with its header.
func readRecord(from io.Reader) ([]byte, error) {
	header := make([]byte, recordHeaderBytes)
	if _, err := io.ReadFull(from, header); err != nil {
		return nil, err
	}
	record := append(header, make([]byte, int(header[3])<<8|int(header[4]))...)
	_, err := io.ReadFull(from, record[recordHeaderBytes:])
	return record, err
}
