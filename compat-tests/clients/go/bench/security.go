// The load of new connections that authenticate.

package main

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"net"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/scram"
)

const (
	loginsAtOnce = 4
)

// trusting is for TLS 1.3 with a broker whose certificate is in o.ca.
func trusting(o options) *tls.Config {
	certificate, err := os.ReadFile(o.ca)
	must(err)
	host, _, err := net.SplitHostPort(o.bootstrap)
	must(err)
	trusted := x509.NewCertPool()
	trusted.AppendCertsFromPEM(certificate)
	return &tls.Config{RootCAs: trusted, ServerName: host, MinVersion: tls.VersionTLS13}
}

// login has a client speak TLS and log in, where a certificate is named.
func login(o options) []kgo.Opt {
	if o.ca == "" {
		return nil
	}
	config := trusting(o)
	// Gofka would add ML-KEM, which Kafka's JVM does not have.
	config.CurvePreferences = []tls.CurveID{tls.X25519}
	user := scram.Auth{User: o.user, Pass: o.password}
	return []kgo.Opt{kgo.DialTLSConfig(config), kgo.SASL(user.AsSha512Mechanism())}
}

// connections counts those that were opened.
type connections struct{ atomic.Int64 }

func (c *connections) OnBrokerConnect(kgo.BrokerMetadata, time.Duration, net.Conn, error) {
	c.Add(1)
}

// logins makes new clients, of which each connects, logs in, asks for the brokers and leaves.
func logins(o options) map[string]float64 {
	run := func(count int) int64 {
		var opened connections
		var begun atomic.Int64
		var done sync.WaitGroup
		for range loginsAtOnce {
			done.Go(func() {
				for begun.Add(1) <= int64(count) {
					c := client(o, kgo.WithHooks(&opened), kgo.DisableClientMetrics())
					must(c.Ping(context.Background()))
					c.Close()
				}
			})
		}
		done.Wait()
		return opened.Load()
	}
	run(o.warm)
	ready()
	return map[string]float64{"count": float64(run(o.count))}
}
