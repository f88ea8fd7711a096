// Package login has the settings with which the Go clients log in: those of librdkafka.conf in the
// folder that COMPAT_SETTINGS names (compat-tests/src/user.rs). Without it they speak plain text.
package login

import (
	"crypto/tls"
	"crypto/x509"
	"os"
	"path/filepath"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"
)

var settings = read()

// The mechanism of SASL, which is empty where there is no login, and who logs in with it.
var (
	Mechanism = settings["sasl.mechanisms"]
	User      = settings["sasl.username"]
	Password  = settings["sasl.password"]
)

func got[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func read() map[string]string {
	found := map[string]string{}
	dir := os.Getenv("COMPAT_SETTINGS")
	if dir == "" {
		return found
	}
	text := got(os.ReadFile(filepath.Join(dir, "librdkafka.conf")))
	for _, line := range strings.Split(string(text), "\n") {
		name, value, _ := strings.Cut(line, "=")
		found[name] = value
	}
	return found
}

// TLS says whom to trust, and which certificate to show. It is nil for plain text.
func TLS() *tls.Config {
	authority, found := settings["ssl.ca.location"]
	if !found {
		return nil
	}
	config := &tls.Config{RootCAs: x509.NewCertPool()}
	config.RootCAs.AppendCertsFromPEM(got(os.ReadFile(authority)))
	if key, found := settings["ssl.key.location"]; found {
		pair := got(tls.LoadX509KeyPair(settings["ssl.certificate.location"], key))
		config.Certificates = []tls.Certificate{pair}
	}
	return config
}

// Franz adds what franz-go needs for the login to these options.
func Franz(options ...kgo.Opt) []kgo.Opt {
	if config := TLS(); config != nil {
		options = append(options, kgo.DialTLSConfig(config))
	}
	switch Mechanism {
	case "":
		return options
	case "PLAIN":
		return append(options, kgo.SASL(plain.Auth{User: User, Pass: Password}.AsMechanism()))
	}
	return append(options, kgo.SASL(scram.Auth{User: User, Pass: Password}.AsSha512Mechanism()))
}
