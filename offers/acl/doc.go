// Package acl authorizes requests according to Mesos ACLs. A decision depends only on the names of the principal, the
// action and the object.
//
// ACLs for cluster-wide changes are settings of the leader, because the leader knows the principals of frameworks,
// reservations and volumes. Gateways do not, and a gateway with different settings would allow a bypass. Each node
// authorizes reads, and actions on its own containers, itself.
//
// An ACL that could not be enforced is an error at startup. The creator of a volume is taken from the agent's record,
// whereas Mesos trusts the creator named in the call.
package acl
