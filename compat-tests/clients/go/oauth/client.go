// franz-go writes with tokens that end soon, until it has logged in more often than it has
// connected.

package main

import (
	"context"
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/oauth"
)

func logIn(broker, tokenURL string) {
	var renewals atomic.Int32
	dial := func(ctx context.Context, network, address string) (net.Conn, error) {
		renewals.Add(-1)
		return new(net.Dialer).DialContext(ctx, network, address)
	}
	fetch := func(context.Context) (oauth.Auth, error) {
		renewals.Add(1)
		answer, err := http.PostForm(tokenURL, url.Values{
			"grant_type": {"client_credentials"}, "client_id": {"brief"}, "client_secret": {"opensesame"},
		})
		must(err)
		defer answer.Body.Close()
		var granted struct {
			Token string `json:"access_token"`
		}
		must(json.NewDecoder(answer.Body).Decode(&granted))
		return oauth.Auth{Token: granted.Token, Extensions: map[string]string{"a": "b"}}, nil
	}
	client, err := kgo.NewClient(
		kgo.SeedBrokers(broker), kgo.Dialer(dial), kgo.SASL(oauth.Oauth(fetch)),
		kgo.AllowAutoTopicCreation(), kgo.ProducerLinger(0),
	)
	must(err)
	defer client.Close()
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Minute)
	defer cancel()
	for range time.Tick(100 * time.Millisecond) {
		hasRenewed := renewals.Load() > 0
		must(client.ProduceSync(ctx, &kgo.Record{Topic: "go", Value: []byte("from Go")}).FirstErr())
		if hasRenewed {
			fmt.Println("written after a renewal")
			return
		}
	}
}
