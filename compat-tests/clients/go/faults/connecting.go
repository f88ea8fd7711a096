// Clients whose connections are new when their broker stops. compat-tests/tests/clients/stops.rs judges.
package main

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"sync/atomic"
	"time"

	"github.com/IBM/sarama"
	"github.com/twmb/franz-go/pkg/kgo"

	"gofka/compat/login"
)

const (
	// For the pause too, in which a broker stops and starts.
	connectingLimit = 6 * time.Minute
	// After a longer pause a producer tries again anyway: for the broker, a connection is new for 30 s.
	attemptLimit = 20 * time.Second
)

// endInTime ends a program that hangs.
func endInTime() {
	time.AfterFunc(connectingLimit, func() { must(os.ErrDeadlineExceeded) })
}

// pause prints "paused", and waits for the end of the input.
func pause() {
	fmt.Println("paused")
	_, err := io.Copy(io.Discard, os.Stdin)
	must(err)
}

// idleAdmin has Sarama connect to the controller before a pause, and create a topic after it.
func idleAdmin(o options) {
	endInTime()
	admin, err := sarama.NewClusterAdmin([]string{o.bootstrap}, sarama.NewConfig())
	must(err)
	controller, err := admin.Controller()
	must(err)
	// It waits for the answer to ApiVersions.
	_, err = controller.Connected()
	must(err)
	pause()
	must(admin.CreateTopic("later", &sarama.TopicDetail{NumPartitions: 1, ReplicationFactor: 1}, false))
}

// connecting has producer n wait for the end of a pause after n writes to its sockets, up to the
// first producer that needs no more for its record. It fails where a record does.
func connecting(o options) {
	endInTime()
	resumed, outcomes := make(chan struct{}), make(chan error)
	waiting := int64(0)
	for isDone := false; !isDone; {
		waits := make(chan struct{})
		var writes atomic.Int64
		allowed := waiting
		go func() {
			outcomes <- produceOne(o, func() {
				count := writes.Add(1)
				if count == allowed+1 {
					close(waits)
				}
				if count > allowed {
					<-resumed
				}
			})
		}()
		select {
		case <-waits:
			waiting++
		case err := <-outcomes:
			must(err)
			isDone = true
		}
	}
	pause()
	close(resumed)
	var failures error
	for range waiting {
		failures = errors.Join(failures, <-outcomes)
	}
	must(failures)
}

// produceOne has franz-go's own rules for trying again.
func produceOne(o options, beforeWrite func()) error {
	dial := func(ctx context.Context, network, address string) (net.Conn, error) {
		socket, err := new(net.Dialer).DialContext(ctx, network, address)
		if err != nil {
			return nil, err
		}
		plain, config := watched{socket, beforeWrite}, login.TLS()
		if config == nil {
			return plain, nil
		}
		config.ServerName, _, _ = net.SplitHostPort(address)
		secured := tls.Client(plain, config)
		ctx, cancel := context.WithTimeout(ctx, attemptLimit)
		defer cancel()
		return secured, secured.HandshakeContext(ctx)
	}
	client, err := kgo.NewClient(append(login.Franz(), kgo.DialTLSConfig(nil), kgo.Dialer(dial),
		kgo.SeedBrokers(o.bootstrap), kgo.MetadataMinAge(50*time.Millisecond),
		kgo.RequestTimeoutOverhead(attemptLimit),
		// Their requests would be counted, at any time.
		kgo.DisableClientMetrics())...)
	must(err)
	defer client.Close()
	return client.ProduceSync(context.Background(), &kgo.Record{Topic: o.topic}).FirstErr()
}

type watched struct {
	net.Conn
	beforeWrite func()
}

func (w watched) Write(bytes []byte) (int, error) {
	w.beforeWrite()
	return w.Conn.Write(bytes)
}
