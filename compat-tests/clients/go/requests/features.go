// Levels of features, and controllers that are to be forgotten.

package main

import (
	"github.com/twmb/franz-go/pkg/kmsg"
)

var featureCases = []testCase{
	{kmsg.UpdateFeatures, "update-features/checked", checkFeatures, nil},
	{kmsg.UnregisterController, "unregister-controller/refused", unregisterControllers, nil},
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
	r.use(newConsumer(r.name, "member", r.knownTopic("", 1)).full())
	r.ask("groups off", featuresRequest(true, level("group.version", 0, downgrade)))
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
