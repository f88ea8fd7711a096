package main

import (
	"github.com/twmb/franz-go/pkg/kmsg"
)

// What is answered about access and logins where there are none, and about quotas.
var securityCases = []testCase{
	{kmsg.SASLHandshake, "sasl/handshake", saslHandshake, nil},
	{kmsg.SASLAuthenticate, "sasl/authenticate", saslAuthenticate, nil},
	{kmsg.DescribeACLs, "acls/describe", describeACLs, nil},
	{kmsg.CreateACLs, "acls/create", createACLs, nil},
	{kmsg.DeleteACLs, "acls/delete", deleteACLs, nil},
	{kmsg.CreateDelegationToken, "tokens/create", createToken, nil},
	{kmsg.RenewDelegationToken, "tokens/renew", renewToken, nil},
	{kmsg.ExpireDelegationToken, "tokens/expire", expireToken, nil},
	{kmsg.DescribeDelegationToken, "tokens/describe", describeTokens, nil},
	{kmsg.DescribeClientQuotas, "quotas/describe", describeQuotas, nil},
	{kmsg.AlterClientQuotas, "quotas/alter", alterQuotas, nil},
	{kmsg.DescribeUserSCRAMCredentials, "scram/describe", describeUsers, nil},
	{kmsg.AlterUserSCRAMCredentials, "scram/first", firstUser, nil},
}

func pointer[T any](value T) *T { return &value }

func saslHandshake(r *run) {
	for _, mechanism := range []string{"PLAIN", "SCRAM-SHA-512", "nonsense", ""} {
		req := kmsg.NewPtrSASLHandshakeRequest()
		req.Mechanism = mechanism
		r.ask("mechanism", req)
	}
	r.also("the connection goes on", metadataRequest("no-such-topic"))
}

func saslAuthenticate(r *run) {
	req := kmsg.NewPtrSASLAuthenticateRequest()
	r.ask("nothing", req)
	req.SASLAuthBytes = []byte("\x00user\x00password")
	r.ask("a password", req)
}

func describeACLs(r *run) {
	req := kmsg.NewPtrDescribeACLsRequest()
	req.ResourceType, req.ResourcePatternType = kmsg.ACLResourceTypeAny, kmsg.ACLResourcePatternTypeAny
	req.Operation, req.PermissionType = kmsg.ACLOperationAny, kmsg.ACLPermissionTypeAny
	r.ask("all", req)
	req.ResourceType, req.ResourceName = kmsg.ACLResourceTypeTopic, pointer("t")
	req.Principal, req.Host = pointer("User:ann"), pointer("*")
	r.ask("some", req)
}

func createACLs(r *run) {
	one := kmsg.NewCreateACLsRequestCreation()
	one.ResourceType, one.ResourceName = kmsg.ACLResourceTypeTopic, "t"
	one.ResourcePatternType = kmsg.ACLResourcePatternTypeLiteral
	one.Principal, one.Host = "User:ann", "*"
	one.Operation, one.PermissionType = kmsg.ACLOperationRead, kmsg.ACLPermissionTypeAllow
	req := kmsg.NewPtrCreateACLsRequest()
	r.ask("none", req)
	req.Creations = append(req.Creations, one, one)
	r.ask("two", req)
}

func createNetworkACLs(r *run) {
	for _, host := range []string{
		"10.0.0.0/8", "10.1.2.3/8", "10.0.0.1/32", "0.0.0.0/0", "2001:db8::/32", "::/0",
		"10.0.0.0/33", "10.0.0.0/", "/8", "10.0.0/8", "a.example/8", "::/129", "::ffff:10.0.0.0/104",
	} {
		one := kmsg.NewCreateACLsRequestCreation()
		one.ResourceType, one.ResourceName = kmsg.ACLResourceTypeTopic, r.name
		one.ResourcePatternType = kmsg.ACLResourcePatternTypeLiteral
		one.Principal, one.Host = "User:ann", host
		one.Operation, one.PermissionType = kmsg.ACLOperationRead, kmsg.ACLPermissionTypeAllow
		req := kmsg.NewPtrCreateACLsRequest()
		req.Creations = append(req.Creations, one)
		r.ask(host, req)
	}
}

func deleteACLs(r *run) {
	one := kmsg.NewDeleteACLsRequestFilter()
	one.ResourceType, one.ResourcePatternType = kmsg.ACLResourceTypeAny, kmsg.ACLResourcePatternTypeAny
	one.Operation, one.PermissionType = kmsg.ACLOperationAny, kmsg.ACLPermissionTypeAny
	req := kmsg.NewPtrDeleteACLsRequest()
	r.ask("none", req)
	req.Filters = append(req.Filters, one, one)
	r.ask("two", req)
}

func createToken(r *run) {
	req := kmsg.NewPtrCreateDelegationTokenRequest()
	r.ask("for itself", req)
	renewer := kmsg.NewCreateDelegationTokenRequestRenewer()
	renewer.PrincipalType, renewer.PrincipalName = "User", "ben"
	req.Renewers = append(req.Renewers, renewer)
	req.OwnerPrincipalType, req.OwnerPrincipalName = pointer("User"), pointer("ann")
	r.ask("for another", req)
}

func renewToken(r *run) {
	req := kmsg.NewPtrRenewDelegationTokenRequest()
	req.HMAC, req.RenewTimeMillis = []byte("token"), 1000
	r.ask("one", req)
}

func expireToken(r *run) {
	req := kmsg.NewPtrExpireDelegationTokenRequest()
	req.HMAC, req.ExpiryPeriodMillis = []byte("token"), -1
	r.ask("one", req)
}

func describeTokens(r *run) {
	req := kmsg.NewPtrDescribeDelegationTokenRequest()
	r.ask("all", req)
	owner := kmsg.NewDescribeDelegationTokenRequestOwner()
	owner.PrincipalType, owner.PrincipalName = "User", "ann"
	req.Owners = append(req.Owners, owner)
	r.ask("of one", req)
}

// quotasOf is a part of a filter: of a kind, one that is named, the default (1), or any (2).
func quotasOf(kind string, match int8, name *string) kmsg.DescribeClientQuotasRequestComponent {
	part := kmsg.NewDescribeClientQuotasRequestComponent()
	part.EntityType, part.MatchType, part.Match = kind, kmsg.QuotasMatchType(match), name
	return part
}

func describeQuotas(r *run) {
	r.alone()
	ask := func(label string, parts ...kmsg.DescribeClientQuotasRequestComponent) {
		req := kmsg.NewPtrDescribeClientQuotasRequest()
		req.Components = parts
		r.ask(label, req)
		req.Strict = true
		r.ask(label+", strictly", req)
	}
	ask("all")
	ask("one user", quotasOf("user", 0, pointer("ann")))
	ask("a user and its clients", quotasOf("user", 0, pointer("ann")), quotasOf("client-id", 2, nil))
	ask("addresses", quotasOf("ip", 2, nil))
	ask("the default", quotasOf("user", 1, nil))
	ask("no kind", quotasOf("", 2, nil))
	ask("unknown kind", quotasOf("group", 2, nil))
	ask("twice", quotasOf("user", 2, nil), quotasOf("user", 1, nil))
	ask("no name", quotasOf("user", 0, nil))
	ask("the default, with a name", quotasOf("user", 1, pointer("ann")))
	ask("any, with a name", quotasOf("user", 2, pointer("ann")))
	ask("unknown match", quotasOf("user", 3, nil))
	ask("a user and an address", quotasOf("user", 2, nil), quotasOf("ip", 2, nil))
}

func alterQuotas(r *run) {
	r.alone()
	change := func(label, kind string, name *string, op kmsg.AlterClientQuotasRequestEntryOp) {
		entity := kmsg.NewAlterClientQuotasRequestEntryEntity()
		entity.Type, entity.Name = kind, name
		entry := kmsg.NewAlterClientQuotasRequestEntry()
		entry.Entity = append(entry.Entity, entity)
		entry.Ops = append(entry.Ops, op)
		req := kmsg.NewPtrAlterClientQuotasRequest()
		req.Entries = append(req.Entries, entry)
		r.ask(label, req)
	}
	set := func(key string, value float64) kmsg.AlterClientQuotasRequestEntryOp {
		return kmsg.AlterClientQuotasRequestEntryOp{Key: key, Value: value}
	}
	remove := kmsg.AlterClientQuotasRequestEntryOp{Key: "producer_byte_rate", Remove: true}
	ann := pointer("ann")
	r.ask("nobody", kmsg.NewPtrAlterClientQuotasRequest())
	change("unknown kind", "group", ann, set("producer_byte_rate", 1024))
	change("no name", "user", pointer(""), set("producer_byte_rate", 1024))
	change("unknown quota", "user", ann, set("nonsense", 1024))
	change("quota of an address", "user", ann, set("connection_creation_rate", 10))
	change("quota of a user", "ip", pointer("192.0.2.1"), set("producer_byte_rate", 1024))
	change("zero", "user", ann, set("producer_byte_rate", 0))
	change("a part of a byte", "user", ann, set("producer_byte_rate", 0.5))
	change("removes what is not there", "user", ann, remove)
	change("sets", "user", ann, set("producer_byte_rate", 1024))
	r.settle()
	r.also("one is set", kmsg.NewPtrDescribeClientQuotasRequest())
	change("removes", "user", ann, remove)
	r.settle()
	r.also("none is left", kmsg.NewPtrDescribeClientQuotasRequest())
}

func describeUsers(r *run) {
	r.alone()
	ask := func(label string, names ...string) {
		req := kmsg.NewPtrDescribeUserSCRAMCredentialsRequest()
		req.Users = each(names, func(name string) kmsg.DescribeUserSCRAMCredentialsRequestUser {
			user := kmsg.NewDescribeUserSCRAMCredentialsRequestUser()
			user.Name = name
			return user
		})
		r.ask(label, req)
	}
	ask("all")
	ask("unknown", "ann", "ben")
	ask("twice", "ann", "ben", "ann")
	ask("no name", "")
}

// password is a hash of one, for a mechanism by its number.
func password(user string, mechanism int8, iterations int32) kmsg.AlterUserSCRAMCredentialsRequestUpsertion {
	one := kmsg.NewAlterUserSCRAMCredentialsRequestUpsertion()
	one.Name, one.Mechanism, one.Iterations = user, mechanism, iterations
	one.Salt, one.SaltedPassword = []byte("salt"), make([]byte, 64)
	return one
}

// firstUser asks a broker without users and without an authorizer.
func firstUser(r *run) {
	r.alone()
	add := kmsg.NewPtrAlterUserSCRAMCredentialsRequest()
	add.Upsertions = append(add.Upsertions, password("ann", 1, 4096))
	r.ask("a password", add)
	one := kmsg.NewAlterUserSCRAMCredentialsRequestDeletion()
	one.Name, one.Mechanism = "ann", 1
	remove := kmsg.NewPtrAlterUserSCRAMCredentialsRequest()
	remove.Deletions = append(remove.Deletions, one)
	r.ask("removes it", remove)
	r.settle()
}

func alterUsers(r *run) {
	r.alone()
	change := func(label string, passwords ...kmsg.AlterUserSCRAMCredentialsRequestUpsertion) {
		req := kmsg.NewPtrAlterUserSCRAMCredentialsRequest()
		req.Upsertions = passwords
		r.ask(label, req)
	}
	remove := func(label string, mechanisms ...int8) {
		req := kmsg.NewPtrAlterUserSCRAMCredentialsRequest()
		req.Deletions = each(mechanisms, func(mechanism int8) kmsg.AlterUserSCRAMCredentialsRequestDeletion {
			one := kmsg.NewAlterUserSCRAMCredentialsRequestDeletion()
			one.Name, one.Mechanism = "ann", mechanism
			return one
		})
		r.ask(label, req)
	}
	change("nobody")
	remove("removes who is not there", 1)
	change("no name", password("", 1, 4096))
	change("unknown mechanism", password("ann", 0, 4096))
	change("too few iterations", password("ann", 1, 4095))
	change("too many iterations", password("ann", 2, 16385))
	change("twice", password("ann", 1, 4096), password("ann", 2, 4096))
	change("a password", password("ann", 1, 4096))
	change("another mechanism", password("ann", 2, 16384))
	r.settle()
	r.also("two passwords", kmsg.NewPtrDescribeUserSCRAMCredentialsRequest())
	remove("removes both", 1, 2)
	remove("removes one", 1)
	remove("removes the other", 2)
	r.settle()
	r.also("none is left", kmsg.NewPtrDescribeUserSCRAMCredentialsRequest())
}
