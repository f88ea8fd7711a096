// A test with its own broker and a lost response. Run it with gofka in PATH:
//
//	go test ./faults
package faults

import (
	"encoding/json"
	"net/http"
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
)

type broker struct {
	Servers string `json:"bootstrap_servers"`
	Faults  string `json:"faults"`
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// startBroker runs gofka dev until the test ends, or until this process is killed.
func startBroker(t *testing.T) (started broker) {
	dev := exec.Command("gofka", "dev", "--stop-on-eof")
	dev.Stderr = os.Stderr
	input, err := dev.StdinPipe()
	check(t, err)
	output, err := dev.StdoutPipe()
	check(t, err)
	check(t, dev.Start())
	t.Cleanup(func() {
		input.Close()
		check(t, dev.Wait())
	})
	check(t, json.NewDecoder(output).Decode(&started))
	return started
}

// call sends a request to the fault API, which must succeed.
func (b broker) call(t *testing.T, method, path, body string) {
	t.Helper()
	request, err := http.NewRequest(method, b.Faults+path, strings.NewReader(body))
	check(t, err)
	response, err := http.DefaultClient.Do(request)
	check(t, err)
	defer response.Body.Close()
	var result struct{ Error string }
	check(t, json.NewDecoder(response.Body).Decode(&result))
	if result.Error != "" {
		t.Fatal(result.Error)
	}
}

func TestALostResponseWritesNoDuplicate(t *testing.T) {
	broker := startBroker(t)
	broker.call(t, "POST", "/rules", `{"api": "Produce", "lose_response": true}`)
	client, err := kgo.NewClient(
		kgo.SeedBrokers(broker.Servers), kgo.AllowAutoTopicCreation(), kgo.AlwaysRetryEOF())
	check(t, err)
	defer client.Close()

	for expected := range int64(2) {
		record, err := client.ProduceSync(t.Context(), &kgo.Record{Topic: "orders"}).First()
		check(t, err)
		if record.Offset != expected {
			t.Fatalf("record %d is at offset %d", expected, record.Offset)
		}
	}
	broker.call(t, "GET", "/rules/1?hits=1", "")
}
