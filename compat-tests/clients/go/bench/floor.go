// What taking records costs on this machine, whoever does it.
//
//	bench floor --count N --size B   one thread receives N batches of B bytes over loopback,
//	                                 computes their CRC-32C, and appends them to a file

package main

import (
	"errors"
	"hash/crc32"
	"io"
	"net"
	"os"
	"runtime"
	"syscall"
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

func floor(o options) map[string]float64 {
	batch := payload(o.size)
	checksum := crc32.Checksum(batch, castagnoli)
	socket := receiving(batch, o.count)
	defer socket.Close()
	log, err := os.CreateTemp("", "floor-")
	must(err)
	defer log.Close()
	must(os.Remove(log.Name()))

	runtime.LockOSThread()
	received := make([]byte, o.size)
	before := cpuSecondsOf(syscall.RUSAGE_THREAD)
	for range o.count {
		_, err = io.ReadFull(socket, received)
		must(err)
		if crc32.Checksum(received, castagnoli) != checksum {
			must(errors.New("a batch has changed on its way"))
		}
		_, err = log.Write(received)
		must(err)
	}
	used := cpuSecondsOf(syscall.RUSAGE_THREAD) - before
	return map[string]float64{"cpu_seconds": used, "bytes": float64(o.count * o.size)}
}

// receiving gives a socket to which another thread sends a batch so many times. It blocks, so that
// nothing of Go's scheduler is in what reading costs.
func receiving(batch []byte, times int) *os.File {
	listener, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	must(err)
	defer listener.Close()
	sending, err := net.Dial("tcp", listener.Addr().String())
	must(err)
	accepted, err := listener.AcceptTCP()
	must(err)
	defer accepted.Close()
	socket, err := accepted.File()
	must(err)
	defer socket.Close()
	// A descriptor that Go's poller has never heard of.
	descriptor, err := syscall.Dup(int(socket.Fd()))
	must(err)
	must(syscall.SetNonblock(descriptor, false))
	go func() {
		defer sending.Close()
		for range times {
			_, err := sending.Write(batch)
			must(err)
		}
	}()
	return os.NewFile(uintptr(descriptor), "socket")
}
