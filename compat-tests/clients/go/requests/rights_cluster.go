// Which users may look at the cluster, and change what is no topic's or group's.

package main

import (
	"github.com/twmb/franz-go/pkg/kmsg"
)

var clusterRights = []testCase{
	{kmsg.DescribeCluster, "rights/describe-cluster", mayDescribeCluster, nil},
	{kmsg.DescribeQuorum, "rights/describe-quorum", mayDescribeQuorum, nil},
	{kmsg.ElectLeaders, "rights/elect-leaders", mayElectLeaders, nil},
	{kmsg.AlterPartitionAssignments, "rights/alter-reassignments", mayMovePartitions, nil},
	{kmsg.ListPartitionReassignments, "rights/list-reassignments", mayListMoves, nil},
	{kmsg.AlterReplicaLogDirs, "rights/alter-log-dirs", mayAlterLogDirs, nil},
	{kmsg.UnregisterBroker, "rights/unregister-broker", unregisterUnknown, nil},
	{kmsg.UnregisterController, "rights/unregister-controller", unregisterControllers, nil},
	{kmsg.UpdateFeatures, "rights/update-features", mayUpdateFeatures, nil},
	{kmsg.AddRaftVoter, "rights/add-raft-voter", mayAddVoters, nil},
	{kmsg.RemoveRaftVoter, "rights/remove-raft-voter", mayRemoveVoters, nil},
	{kmsg.GetTelemetrySubscriptions, "rights/telemetry-subscriptions", mayGetSubscriptions, nil},
	{kmsg.PushTelemetry, "rights/push-telemetry", mayPushTelemetry, nil},
	{kmsg.DescribeClientQuotas, "rights/describe-client-quotas", mayDescribeQuotas, nil},
	{kmsg.AlterClientQuotas, "rights/alter-client-quotas", mayAlterQuotas, nil},
	{kmsg.DescribeUserSCRAMCredentials, "rights/describe-passwords", mayDescribePasswords, nil},
	{kmsg.AlterUserSCRAMCredentials, "rights/alter-passwords", mayAlterPasswords, nil},
	{kmsg.CreateDelegationToken, "rights/create-token", createToken, nil},
	{kmsg.RenewDelegationToken, "rights/renew-token", renewToken, nil},
	{kmsg.ExpireDelegationToken, "rights/expire-token", expireToken, nil},
	{kmsg.DescribeDelegationToken, "rights/describe-tokens", describeTokens, nil},
}

func mayDescribeCluster(r *run) {
	req := kmsg.NewPtrDescribeClusterRequest()
	req.IncludeClusterAuthorizedOperations = true
	r.ask("operations", req)
}

func mayDescribeQuorum(r *run) {
	r.trim = onlySigns
	r.ask("the only one", quorumRequest(metadataLog, 0))
}

func mayElectLeaders(r *run) {
	r.ask("no need", electRequest(0, "orders", 0))
}

func mayMovePartitions(r *run) {
	r.ask("call off", moveRequest("orders", 0, nil))
}

func mayListMoves(r *run) {
	r.ask("none", kmsg.NewPtrListPartitionReassignmentsRequest())
}

func mayAddVoters(r *run) {
	req := kmsg.NewPtrAddRaftVoterRequest()
	req.ClusterID, req.VoterID, req.VoterDirectoryID = pointer("other"), 9, strange
	r.ask("in another cluster", req)
}

func mayRemoveVoters(r *run) {
	req := kmsg.NewPtrRemoveRaftVoterRequest()
	req.ClusterID, req.VoterID, req.VoterDirectoryID = pointer("other"), 9, strange
	r.ask("in another cluster", req)
}

func mayDescribeQuotas(r *run) {
	r.ask("none", kmsg.NewPtrDescribeClientQuotasRequest())
}

func mayAlterQuotas(r *run) {
	whose := kmsg.NewAlterClientQuotasRequestEntryEntity()
	whose.Type, whose.Name = "user", pointer("nobody")
	rate := kmsg.NewAlterClientQuotasRequestEntryOp()
	rate.Key, rate.Value = "producer_byte_rate", 1000
	entry := kmsg.NewAlterClientQuotasRequestEntry()
	entry.Entity, entry.Ops = append(entry.Entity, whose), append(entry.Ops, rate)
	req := kmsg.NewPtrAlterClientQuotasRequest()
	req.Entries, req.ValidateOnly = append(req.Entries, entry), true
	r.ask("validated", req)
}

func mayDescribePasswords(r *run) {
	nobody := kmsg.NewDescribeUserSCRAMCredentialsRequestUser()
	nobody.Name = "nobody"
	req := kmsg.NewPtrDescribeUserSCRAMCredentialsRequest()
	req.Users = append(req.Users, nobody)
	r.ask("of nobody", req)
}

func mayAlterPasswords(r *run) {
	nobody := kmsg.NewAlterUserSCRAMCredentialsRequestDeletion()
	nobody.Name, nobody.Mechanism = "nobody", 1
	req := kmsg.NewPtrAlterUserSCRAMCredentialsRequest()
	req.Deletions = append(req.Deletions, nobody)
	r.ask("of nobody", req)
}
