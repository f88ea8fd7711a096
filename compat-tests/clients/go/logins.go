// How sarama and kafka-go log in: by SCRAM-SHA-512, with the settings of the package login.
package main

import (
	"time"

	"github.com/IBM/sarama"
	"github.com/segmentio/kafka-go"
	"github.com/segmentio/kafka-go/sasl"
	segmentscram "github.com/segmentio/kafka-go/sasl/scram"
	"github.com/xdg-go/scram"

	"gofka/compat/login"
)

// saramaScram is the side of SCRAM that sarama leaves to its users.
type saramaScram struct{ *scram.ClientConversation }

func (s *saramaScram) Begin(user, password, authorization string) error {
	client, err := scram.SHA512.NewClient(user, password, authorization)
	if err == nil {
		s.ClientConversation = client.NewConversation()
	}
	return err
}

func saramaLogin(c *sarama.Config) {
	if login.Mechanism == "" {
		return
	}
	c.Net.TLS.Enable, c.Net.TLS.Config = true, login.TLS()
	c.Net.SASL.Enable, c.Net.SASL.Mechanism = true, sarama.SASLTypeSCRAMSHA512
	c.Net.SASL.User, c.Net.SASL.Password = login.User, login.Password
	c.Net.SASL.SCRAMClientGeneratorFunc = func() sarama.SCRAMClient { return &saramaScram{} }
}

func segmentMechanism() sasl.Mechanism {
	if login.Mechanism == "" {
		return nil
	}
	return got(segmentscram.Mechanism(segmentscram.SHA512, login.User, login.Password))
}

// segmentTransport is for kafka-go's writers and administrators.
func segmentTransport() *kafka.Transport {
	// Cached metadata would hide new topics for longer; it is also the time limit for asking.
	const metadataLife = 2 * time.Second
	return &kafka.Transport{MetadataTTL: metadataLife, TLS: login.TLS(), SASL: segmentMechanism()}
}

// segmentDialer is for its readers and groups.
func segmentDialer() *kafka.Dialer {
	dialer := *kafka.DefaultDialer
	dialer.TLS, dialer.SASLMechanism = login.TLS(), segmentMechanism()
	return &dialer
}
