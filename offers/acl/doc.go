// Package acl authorizes requests according to Mesos ACLs. A decision depends only on the names of the principal, the
// action and the object.
//
// Cluster-wide changes are authorized by the leader, using the ACLs in the leader's settings. Gateways do not authorize
// these changes, for two reasons. Only the leader knows the principals of frameworks, reservations and volumes, and a
// gateway with different settings would allow a bypass. Each node authorizes reads and actions on its own containers.
//
// An ACL that cannot be enforced causes an error at startup. The creator of a volume is taken from the agent's record,
// whereas Mesos trusts the creator named in the call.
package acl
