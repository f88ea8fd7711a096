// Levels of features, and controllers that are to be forgotten.

package main

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"
)

var featureCases = []testCase{
	{kmsg.UpdateFeatures, "update-features/checked", checkFeatures, nil},
	{kmsg.UnregisterController, "unregister-controller/refused", unregisterControllers, nil},
}

// featureOffCases are asked while the features of all types of groups are at level 0.
var featureOffCases = []testCase{
	whileOff("consumer-heartbeat", newConsumer("off", "a", "t").full),
	whileOff("consumer-describe", func() kmsg.Request { return describeConsumers("off", "other") }),
	whileOff("share-heartbeat", func() kmsg.Request { return shareBeat("off", "a", 0, "t") }),
	whileOff("share-describe", func() kmsg.Request { return shareGroups("off", "other") }),
	whileOff("share-fetch", func() kmsg.Request { return offSharer.at(0).fetch(10, forNothing) }),
	whileOff("share-acknowledge", func() kmsg.Request { return offSharer.at(1).acknowledge() }),
	whileOff("share-offsets", func() kmsg.Request { return shareOffsets("off", "t") }),
	whileOff("share-reset", func() kmsg.Request { return shareReset("off", 0, 0, "t") }),
	whileOff("share-forget", func() kmsg.Request { return shareForget("off", "t") }),
	whileOff("streams-heartbeat", newThread("off", "a", reading("0", "t")).full),
	whileOff("streams-describe", func() kmsg.Request { return describeStreams("off", "other") }),
	whileOff("streams-description", func() kmsg.Request { return sendDescription("off", "a") }),
	{kmsg.JoinGroup, "features-off/classic", classicWhileOff, atTop()},
}

var offSharer = sharer{share: share{"off", [16]byte{1}, 0}, id: "a"}

func whileOff[R kmsg.Request](name string, request func() R) testCase {
	ask := func(r *run) { r.ask("refused", request()) }
	return testCase{kmsg.Key(request().Key()), "features-off/" + name, ask, nil}
}

func classicWhileOff(r *run) {
	r.describe(r.stable("").group)
}

// withoutGroupFeatures lowers them to 0 for a while.
func (w *world) withoutGroupFeatures(meanwhile func()) {
	r := newRun(w, testCase{name: "features-off"}, 0)
	defer r.close()
	update := func(to func(groupType) kmsg.UpdateFeaturesRequestFeatureUpdate) {
		told := r.use(featuresRequest(false, each(groupTypes, to)...)).(*kmsg.UpdateFeaturesResponse)
		if told.ErrorCode != 0 {
			panic(fmt.Sprint("the levels stay: ", r.seen.plain(told)))
		}
		r.settle()
	}
	update(func(t groupType) kmsg.UpdateFeaturesRequestFeatureUpdate {
		return level(t.feature, 0, downgrade)
	})
	meanwhile()
	update(func(t groupType) kmsg.UpdateFeaturesRequestFeatureUpdate {
		return level(t.feature, t.level, upgrade)
	})
}

const (
	upgrade = iota + 1
	downgrade
	unsafeDowngrade
)

const transactionFeature = "transaction.version"

func level(name string, level int16, kind int8) kmsg.UpdateFeaturesRequestFeatureUpdate {
	update := kmsg.NewUpdateFeaturesRequestFeatureUpdate()
	update.Feature, update.MaxVersionLevel, update.UpgradeType = name, level, kind
	return update
}

func featuresRequest(dry bool, updates ...kmsg.UpdateFeaturesRequestFeatureUpdate) *kmsg.UpdateFeaturesRequest {
	req := kmsg.NewPtrUpdateFeaturesRequest()
	req.FeatureUpdates, req.ValidateOnly = updates, dry
	return req
}

// checkFeatures changes nothing: the other cases need the levels as they are.
func checkFeatures(r *run) {
	same := level(transactionFeature, 2, upgrade)
	r.ask("nothing", featuresRequest(false))
	r.ask("as it is", featuresRequest(false, same, level("kraft.version", 1, upgrade)))
	r.ask("unknown", featuresRequest(false, same, level("no.such.version", 1, upgrade)))
	r.ask("unknown, off", featuresRequest(false, level("no.such.version", 0, downgrade)))
	r.ask("no name", featuresRequest(false, level("", 1, upgrade)))
	r.ask("too high", featuresRequest(false, level(transactionFeature, 3, upgrade)))
	r.ask("below zero", featuresRequest(false, level(transactionFeature, -1, downgrade)))
	r.ask("down as an upgrade", featuresRequest(false, level(transactionFeature, 1, upgrade)))
	r.ask("metadata too high", featuresRequest(false, level("metadata.version", 34, upgrade)))
	if r.version == 0 {
		return
	}
	for _, kind := range []int8{-1, 0, downgrade, unsafeDowngrade, 4} {
		r.ask("down", featuresRequest(true, level(transactionFeature, 1, kind)))
	}
	r.ask("as it is, as a downgrade", featuresRequest(true, level(transactionFeature, 2, downgrade)))
	r.ask("off", featuresRequest(true, level(transactionFeature, 0, downgrade)))
	r.ask("metadata of 4.4", featuresRequest(true, level("metadata.version", 33, upgrade)))
	for _, to := range []int16{0, 7, 29} {
		r.ask("metadata down", featuresRequest(true, level("metadata.version", to, unsafeDowngrade)))
	}
	topic := r.knownTopic("", 1)
	for _, t := range groupTypes {
		r.use(t.beat(t.group(r), "member", 0, topic))
		r.ask(t.name+" groups off", featuresRequest(true, level(t.feature, 0, downgrade)))
	}
	r.ask("the quorum's off", featuresRequest(true, level("kraft.version", 0, downgrade)))
	r.ask("eligible leaders off", featuresRequest(true, level("eligible.leader.replicas.version", 0, downgrade)))
}

func mayUpdateFeatures(r *run) {
	r.ask("as it is", featuresRequest(false, level(transactionFeature, 2, upgrade)))
}

func unregisterControllers(r *run) {
	for _, id := range []int32{0, 9, -1} {
		req := kmsg.NewPtrUnregisterControllerRequest()
		req.ControllerID = id
		r.ask("forget", req)
	}
}
