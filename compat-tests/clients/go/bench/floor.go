// What taking records costs on this machine, whoever does it.
//
//	bench floor --count N --size B   one thread receives N batches of B bytes over loopback,
//	                                 computes their CRC-32C, and appends them to a file
//	bench floor-read --file DIR      one thread reads the segments in DIR, a megabyte at a time,
//	                                 computes the CRC-32C, and sends them over loopback

package main

import (
	"errors"
	"hash/crc32"
	"io"
	"net"
	"os"
	"path/filepath"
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

func floorRead(o options) map[string]float64 {
	segments, err := filepath.Glob(filepath.Join(o.file, "*.log"))
	must(err)
	socket := blockingSocket(func(other net.Conn) {
		buffer := make([]byte, 1<<20)
		for err := error(nil); err == nil; {
			_, err = other.Read(buffer)
		}
	})
	defer socket.Close()

	runtime.LockOSThread()
	buffer, bytes := make([]byte, 1<<20), 0
	before := cpuSecondsOf(syscall.RUSAGE_THREAD)
	for _, path := range segments {
		segment, err := os.Open(path)
		must(err)
		for count, err := segment.Read(buffer); err != io.EOF; count, err = segment.Read(buffer) {
			must(err)
			crc32.Checksum(buffer[:count], castagnoli)
			_, err = socket.Write(buffer[:count])
			must(err)
			bytes += count
		}
		must(segment.Close())
	}
	used := cpuSecondsOf(syscall.RUSAGE_THREAD) - before
	return map[string]float64{"cpu_seconds": used, "bytes": float64(bytes)}
}

// receiving gives a socket to which another thread sends a batch so many times.
func receiving(batch []byte, times int) *os.File {
	return blockingSocket(func(other net.Conn) {
		for range times {
			_, err := other.Write(batch)
			must(err)
		}
	})
}

// blockingSocket gives a socket whose other end another thread serves. It blocks, so that nothing
// of Go's scheduler is in what using it costs.
func blockingSocket(serve func(other net.Conn)) *os.File {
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
		serve(sending)
	}()
	return os.NewFile(uintptr(descriptor), "socket")
}
