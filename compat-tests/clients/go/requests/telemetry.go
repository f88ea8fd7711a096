// The metrics that clients push. Kafka answers these requests also where it announces them not.

package main

import (
	"encoding/base64"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// subscribeAlone leaves one subscription, about the client with the id that it returns.
func (r *run) subscribeAlone(number byte) [16]byte {
	r.alone()
	list := kmsg.NewPtrListConfigResourcesRequest()
	list.ResourceTypes = []int8{int8(metrics)}
	for _, left := range r.use(list).(*kmsg.ListConfigResourcesResponse).ConfigResources {
		r.use(incrementalRequest(of(metrics, left.Name, unset("metrics"), unset("match"), unset("interval.ms"))))
	}
	id := [16]byte{0: 7, 15: number}
	match := "client_id=req.*,client_instance_id=" + base64.RawURLEncoding.EncodeToString(id[:])
	r.use(incrementalRequest(of(metrics, r.name, set("metrics", "a.,b."), set("match", match), set("interval.ms", "200000"))))
	r.settle()
	r.trim = onlyWanted
	return id
}

// onlyWanted leaves out that Gofka asks for totals, and Kafka for their growth.
func onlyWanted(resp kmsg.Response) {
	if answer, ok := resp.(*kmsg.GetTelemetrySubscriptionsResponse); ok {
		answer.DeltaTemporality = false
	}
}

func subscriptionsRequest(id [16]byte) *kmsg.GetTelemetrySubscriptionsRequest {
	req := kmsg.NewPtrGetTelemetrySubscriptionsRequest()
	req.ClientInstanceID = id
	return req
}

func (r *run) subscription(label string, id [16]byte) int32 {
	return r.also(label, subscriptionsRequest(id)).(*kmsg.GetTelemetrySubscriptionsResponse).SubscriptionID
}

func pushRequest(id [16]byte, subscription int32) *kmsg.PushTelemetryRequest {
	req := kmsg.NewPtrPushTelemetryRequest()
	req.ClientInstanceID, req.SubscriptionID = id, subscription
	return req
}

func getSubscriptions(r *run) {
	id := r.subscribeAlone(1)
	r.subscription("a new client", [16]byte{})
	r.subscription("another client", strange)
	r.subscription("the one that is meant", id)
	r.subscription("too soon", id)
	r.use(incrementalRequest(of(metrics, r.name, set("metrics", "a.,*"))))
	r.settle()
	r.subscription("after a change", id)
}

func pushTelemetry(r *run) {
	id := r.subscribeAlone(2)
	r.ask("no id", pushRequest([16]byte{}, 1))
	r.ask("a reserved id", pushRequest([16]byte{15: 1}, 1))
	r.ask("another subscription", pushRequest(id, 1))
	r.subscription("asks", id)
	// After a change, a client may ask and push without waiting for the interval.
	change := func(prefix string) {
		r.use(incrementalRequest(of(metrics, r.name, set("metrics", prefix))))
		r.settle()
	}
	anew := func(prefix string) *kmsg.PushTelemetryRequest {
		change(prefix)
		return pushRequest(id, r.subscription("asks anew", id))
	}
	push := anew("c.")
	push.CompressionType = 9
	r.ask("an unknown codec", push)
	r.subscription("asks again", id)
	push = anew("d.")
	push.Metrics = make([]byte, 1<<20+1)
	r.ask("too large", push)
	push.Metrics = nil
	r.ask("too soon", push)
	change("e.")
	r.ask("after a change", push)
	push = anew("f.")
	r.ask("good", push)
	push.Terminating = true
	r.ask("the last one", push)
	r.ask("after the last one", push)
}

func mayGetSubscriptions(r *run) {
	r.trim = onlyWanted
	r.subscription("a new client", [16]byte{})
}

func mayPushTelemetry(r *run) {
	given := r.use(subscriptionsRequest([16]byte{})).(*kmsg.GetTelemetrySubscriptionsResponse)
	r.ask("nothing", pushRequest(given.ClientInstanceID, given.SubscriptionID))
}
