// Loads that need a login or make rights: new connections, quotas and ACLs.

package main

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/scram"
)

const (
	loginsAtOnce = 4
	aclsAtOnce   = 1000
	aclUsers     = 100
	// What a client may have at once beyond its quota, in seconds of it, and some more.
	burstSeconds = 20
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

// quotas limits the user to o.rate records a second in each direction, and then writes and reads as
// fast as the broker lets it.
func quotas(o options) map[string]float64 {
	ctx, stop := context.WithCancel(context.Background())
	defer stop()
	writer := client(o, kgo.ProducerBatchMaxBytes(128<<10), kgo.MaxBufferedRecords(2000))
	defer writer.Close()
	var written, read atomic.Int64
	value := payload(o.size)
	write := func() {
		writer.Produce(ctx, &kgo.Record{Value: value}, func(_ *kgo.Record, err error) {
			if ctx.Err() == nil {
				must(err)
				written.Add(1)
			}
		})
	}
	// The reader must not wait for the writer.
	for range o.rate * (o.seconds + burstSeconds) {
		write()
	}
	must(writer.Flush(ctx))
	setQuotas(writer, o.user, float64(o.rate*o.size), "producer_byte_rate", "consumer_byte_rate")
	reader := client(o, kgo.ConsumeTopics(o.topic))
	defer reader.Close()
	go func() {
		for ctx.Err() == nil {
			write()
		}
	}()
	go func() {
		for ctx.Err() == nil {
			read.Add(int64(reader.PollFetches(ctx).NumRecords()))
		}
	}()
	var writes, reads []float64
	for second := time.Tick(time.Second); len(writes) < o.seconds; {
		<-second
		writes, reads = append(writes, float64(written.Load())), append(reads, float64(read.Load()))
	}
	stop()
	quota := float64(o.rate)
	return map[string]float64{"produced": slope(writes) / quota, "fetched": slope(reads) / quota}
}

// share limits the user to o.rate percent of a thread's time, and then writes one record after the
// other for o.seconds, once its burst is used up.
func share(o options) map[string]float64 {
	c := client(o)
	defer c.Close()
	value := payload(o.size)
	write := func(seconds int) float64 {
		begin := time.Now()
		for time.Since(begin).Seconds() < float64(seconds) {
			must(c.ProduceSync(context.Background(), &kgo.Record{Value: value}).FirstErr())
		}
		return time.Since(begin).Seconds()
	}
	write(o.warm)
	setQuotas(c, o.user, float64(o.rate), "request_percentage")
	write(burstSeconds)
	ready()
	return map[string]float64{"seconds": write(o.seconds)}
}

func setQuotas(c *kgo.Client, user string, value float64, keys ...string) {
	entry := kadm.AlterClientQuotaEntry{Entity: kadm.ClientQuotaEntity{{Type: "user", Name: &user}}}
	for _, key := range keys {
		entry.Ops = append(entry.Ops, kadm.AlterClientQuotaOp{Key: key, Value: value})
	}
	entries := []kadm.AlterClientQuotaEntry{entry}
	altered, err := kadm.NewClient(c).AlterClientQuotas(context.Background(), entries)
	must(err)
	must(altered[0].Err)
}

// slope is that of the least-squares line through totals that are a second apart. A quota lets a
// client through in bursts: first and last total alone would say where between two of them it ends.
func slope(totals []float64) float64 {
	middle := float64(len(totals)-1) / 2
	var products, squares float64
	for second, total := range totals {
		distance := float64(second) - middle
		products += distance * total
		squares += distance * distance
	}
	return products / squares
}

// acls lets a client without a login write to the topic, and makes o.count-1 ACLs for others: for
// topics whose names begin alike, every second one a prefix.
func acls(o options) map[string]float64 {
	c := client(o)
	defer c.Close()
	all := []kmsg.CreateACLsRequestCreation{mayWrite("ANONYMOUS", o.topic)}
	for i := 1; i < o.count; i++ {
		acl := mayWrite(fmt.Sprint("user", i%aclUsers), fmt.Sprint(o.topic[:i%len(o.topic)+1], i))
		if i%2 == 0 {
			acl.ResourcePatternType = kmsg.ACLResourcePatternTypePrefixed
		}
		all = append(all, acl)
	}
	for first := 0; first < len(all); first += aclsAtOnce {
		request := kmsg.CreateACLsRequest{Creations: all[first:min(first+aclsAtOnce, len(all))]}
		answer, err := request.RequestWith(context.Background(), c)
		must(err)
		for _, result := range answer.Results {
			if result.ErrorCode != 0 {
				must(fmt.Errorf("an ACL was refused with error %d", result.ErrorCode))
			}
		}
	}
	return map[string]float64{"count": float64(len(all))}
}

func mayWrite(user, topic string) kmsg.CreateACLsRequestCreation {
	return kmsg.CreateACLsRequestCreation{
		ResourceType: kmsg.ACLResourceTypeTopic, ResourceName: topic,
		ResourcePatternType: kmsg.ACLResourcePatternTypeLiteral,
		Principal:           "User:" + user, Host: "*",
		Operation: kmsg.ACLOperationWrite, PermissionType: kmsg.ACLPermissionTypeAllow,
	}
}
