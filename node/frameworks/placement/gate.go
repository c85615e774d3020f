package placement

import (
	"cmp"
	"fmt"

	"muster/node/frameworks/definition"
	"muster/offers/registry"
	"muster/offers/registry/gate"
	"muster/offers/resource"
)

// SupportsFormat reports whether all voters and standbys support a format. A scheduler must check this before it sets a
// tagged field of a record, because the quorum would reject the write.
func (p Policy) SupportsFormat(format gate.Format) bool {
	return format == gate.V0 || p.QuorumFormat() >= format
}

// RequireFormat returns an error that wraps registry.ErrTooNew unless all voters and standbys support a feature's
// format.
func (p Policy) RequireFormat(format gate.Format, feature string) error {
	if p.SupportsFormat(format) {
		return nil
	}
	return fmt.Errorf("%s is not available: %w (`muster node list` shows their versions)", feature,
		registry.WhyUnavailable(format))
}

// RequireFields is like RequireFormat, for all fields that a definition uses.
func (p Policy) RequireFields(definition any) error {
	need := gate.QuorumRequirement(definition)
	return p.RequireFormat(need.Format, fmt.Sprintf("the field %q", need.Field))
}

// AgentSupports reports whether an agent is known to support a format.
func (p Policy) AgentSupports(agent string, format gate.Format) bool {
	return format == gate.V0 || p.AgentFormat(agent) >= format
}

// RequiredAgentFormat returns the format that an agent must support to run a definition.
func (p Policy) RequiredAgentFormat(a *definition.App) gate.Requirement {
	need := gate.AgentRequirement(a)
	need = need.Max(p.groupRequirement(a.ID))
	for _, task := range ImageTasks(a) {
		c := task.GetContainer()
		// An older agent would pull an image with the same name from an image registry.
		if p.IsPushed(cmp.Or(c.GetDocker().GetImage(), c.GetMesos().GetImage().GetDocker().GetName())) {
			return need.Max(gate.Requirement{Format: gate.V3, Field: "pushed images"})
		}
	}
	return need
}

// LimitsEgress reports whether the group of a service or job has egress rules.
func (p Policy) LimitsEgress(path string) bool {
	group, _ := p.Directory().Settings.Find(path)
	return group.LimitsEgress()
}

// groupRequirement returns the format that an agent needs to enforce the settings of a service's or job's group.
func (p Policy) groupRequirement(path string) gate.Requirement {
	if p.LimitsEgress(path) {
		return gate.Requirement{Format: gate.V5, Field: "egress rules"}
	}
	return gate.Requirement{}
}

// ApplyAgentCapabilities keeps each definition off the agents that lack one of its features or devices. It also lets
// refusals name an agent whose oversubscription is off, and applies Versions.RevocableWork.
func (b *Batch) ApplyAgentCapabilities(p Policy) {
	oversubscriptionOff := p.OversubscriptionOff // allocates, so it is not done for each offer
	for _, o := range b.offers {
		o.oversubscriptionOff = oversubscriptionOff
		if !o.spare.Empty() && !p.RevocableWork() {
			o.spare = resource.Limits{}
		}
	}
	needs := map[*definition.App]gate.Requirement{}
	b.setMissingFeature(func(n *Node, a *definition.App) string {
		need, ok := needs[a]
		if !ok {
			need = p.RequiredAgentFormat(a)
			needs[a] = need
		}
		if p.AgentSupports(n.Agent, need.Format) {
			return p.UnavailableDevice(a, n)
		}
		return outdated(need.Field)
	})
}

func outdated(feature string) string {
	return "its version of muster lacks " + feature + ": upgrade it"
}

func (b *Batch) setMissingFeature(missing func(n *Node, a *definition.App) string) *Batch {
	b.missingFeature = missing
	for _, o := range b.offers {
		o.missingFeature = missing
	}
	return b
}

// checkRelease returns a refusal if the offer's agent is too old for a definition, or lacks one of its devices.
func (o *Offer) checkRelease(a *definition.App) Refusal {
	if o.missingFeature == nil {
		return Refusal{}
	}
	if why := o.missingFeature(o.Node, a); why != "" {
		return Refusal{Reason: UnfulfilledConstraint, Text: why}
	}
	return Refusal{}
}
