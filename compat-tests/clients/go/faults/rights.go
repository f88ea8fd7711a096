// What one node lets a user do. compat-tests/src/cluster/users.rs judges it.
package main

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"
)

// rights logs in at the node and prints whether the user may read and write each topic, or that
// the login is refused. No request goes to another node.
func rights(o options) {
	// Later versions name topics by their ids, which a user without rights is not told.
	versions := kversion.Stable()
	versions.SetMaxKeyVersion(kmsg.Fetch.Int16(), 12)
	versions.SetMaxKeyVersion(kmsg.Produce.Int16(), 12)
	client := connect(o, kgo.RequestRetries(0), kgo.MaxVersions(versions))
	defer client.Close()
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	node := client.SeedBrokers()[0]
	for _, topic := range strings.Split(o.topic, ",") {
		read, err := askToRead(ctx, node, topic)
		if errors.Is(err, kerr.SaslAuthenticationFailed) {
			fmt.Println("login refused")
			return
		}
		must(err)
		write, err := askToWrite(ctx, node, topic)
		must(err)
		fmt.Printf("%s: read %s, write %s\n", topic, verdict(read), verdict(write))
	}
}

// verdict takes for allowed what fails only after the node has looked at the rights.
func verdict(code int16) string {
	switch code {
	case kerr.TopicAuthorizationFailed.Code:
		return "refused"
	case 0, kerr.NotLeaderForPartition.Code:
		return "allowed"
	}
	return kerr.TypedErrorForCode(code).Message
}

func askToRead(ctx context.Context, node *kgo.Broker, name string) (int16, error) {
	request := kmsg.NewPtrFetchRequest()
	topic := kmsg.NewFetchRequestTopic()
	topic.Topic, topic.Partitions = name, []kmsg.FetchRequestTopicPartition{
		kmsg.NewFetchRequestTopicPartition(),
	}
	request.Topics = append(request.Topics, topic)
	answer, err := request.RequestWith(ctx, node)
	if err != nil {
		return 0, err
	}
	return answer.Topics[0].Partitions[0].ErrorCode, nil
}

// askToWrite sends no records, so that nothing changes where it is allowed.
func askToWrite(ctx context.Context, node *kgo.Broker, name string) (int16, error) {
	request := kmsg.NewPtrProduceRequest()
	topic := kmsg.NewProduceRequestTopic()
	topic.Topic, topic.Partitions = name, []kmsg.ProduceRequestTopicPartition{{}}
	request.Acks, request.Topics = -1, append(request.Topics, topic)
	answer, err := request.RequestWith(ctx, node)
	if err != nil {
		return 0, err
	}
	return answer.Topics[0].Partitions[0].ErrorCode, nil
}
