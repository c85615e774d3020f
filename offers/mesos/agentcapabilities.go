package mesos

import "slices"

// AgentCapabilities is the list of capabilities that an agent declares.
type AgentCapabilities []*AgentInfo_Capability

// Has reports whether the list contains a capability of type t.
func (x AgentCapabilities) Has(t AgentInfo_Capability_Type) bool {
	return slices.ContainsFunc(x, func(c *AgentInfo_Capability) bool { return c.GetType() == t })
}
