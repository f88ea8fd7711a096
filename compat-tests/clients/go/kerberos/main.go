// Writes a record with franz-go after a login with Kerberos, in the realm of KRB5_CONFIG:
// kerberos BROKER SERVICE USER KEYTAB TOPIC
package main

import (
	"context"
	"log"
	"os"
	"time"

	"github.com/jcmturner/gokrb5/v8/client"
	"github.com/jcmturner/gokrb5/v8/config"
	"github.com/jcmturner/gokrb5/v8/keytab"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/kerberos"
)

func write(broker, service, user, keyFile, topic string) error {
	realms, err := config.Load(os.Getenv("KRB5_CONFIG"))
	if err != nil {
		return err
	}
	keys, err := keytab.Load(keyFile)
	if err != nil {
		return err
	}
	own := client.NewWithKeytab(user, realms.LibDefaults.DefaultRealm, keys, realms)
	login := kerberos.Auth{Client: own, Service: service, PersistAfterAuth: true}
	writer, err := kgo.NewClient(kgo.SeedBrokers(broker), kgo.SASL(login.AsMechanism()))
	if err != nil {
		return err
	}
	defer writer.Close()
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Minute)
	defer cancel()
	// A write would try again and again where the login fails.
	if err := writer.Ping(ctx); err != nil {
		return err
	}
	return writer.ProduceSync(ctx, &kgo.Record{Topic: topic, Value: []byte("from Go")}).FirstErr()
}

func main() {
	if err := write(os.Args[1], os.Args[2], os.Args[3], os.Args[4], os.Args[5]); err != nil {
		log.Fatal(err)
	}
}
