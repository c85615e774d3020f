package isolate

import "muster/offers/mesos"

// CapabilityChanges holds the Docker parameters cap-add and cap-drop. Their order has no meaning.
type CapabilityChanges struct {
	Add, Drop       []mesos.CapabilityInfo_Capability // given by name
	AddAll, DropAll bool
}

// IsZero reports whether there are no changes.
func (c CapabilityChanges) IsZero() bool {
	return len(c.Add) == 0 && len(c.Drop) == 0 && !c.AddAll && !c.DropAll
}

// AllCapabilities returns every capability that Mesos's messages can name.
func AllCapabilities() *mesos.CapabilityInfo {
	all := &mesos.CapabilityInfo{}
	for c := mesos.CapabilityInfo_CHOWN; c <= mesos.CapabilityInfo_CHECKPOINT_RESTORE; c++ {
		all.Capabilities = append(all.Capabilities, c)
	}
	return all
}
