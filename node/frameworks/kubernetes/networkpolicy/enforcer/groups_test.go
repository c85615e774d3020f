package enforcer

import (
	"testing"

	"muster/node/frameworks/kubernetes/networkpolicy"
)

const fromOwnNamespace = `{"from": [{"podSelector": {}}]}`

func TestPolicyCannotWidenTheGroupsRules(t *testing.T) {
	c := startCluster(t)
	c.api.Put("networkpolicies", policyJSON("own", "web", "Ingress", `{"ports": [{"protocol": "TCP", "port": 80}]}`))
	c.api.Put("networkpolicies", policyJSON(networkpolicy.GroupPolicy, "web", "Ingress", fromOwnNamespace))
	c.expect("near>web far>web far>service", "far>web:81 other>web other>service task>web")

	c.api.Put("networkpolicies", policyJSON("own", "far", "Egress", `{}`))
	c.api.Put("networkpolicies", policyJSON(networkpolicy.GroupPolicy, "far", "Egress",
		`{"to": [{"ipBlock": {"cidr": "10.0.1.0/24"}}]}`))
	c.expect("far>web far>node2:53/udp task>far", "far>task far>other")
}

func TestPolicyReplacesTheGroupsDefault(t *testing.T) {
	c := startCluster(t)
	c.api.Put("networkpolicies", policyJSON(networkpolicy.GroupDefaultPolicy, "web", "Ingress", fromOwnNamespace))
	c.expect("far>web", "other>web task>web")
	c.api.Put("networkpolicies", policyJSON("own", "web", "Ingress", `{"from": [{"ipBlock": {"cidr": "10.0.3.0/24"}}]}`))
	c.expect("task>web", "far>web other>web")
}
