package nodesettings

import (
	"muster/node/agent/machine"
	"muster/node/agentguard"
	"muster/node/config"
	"muster/node/fleet/profile"
	"muster/offers/resource"
)

// descriptionOf returns the values that a secured cluster pins.
func descriptionOf(values profile.Values) map[string]string {
	description := map[string]string{}
	for _, key := range []string{"resources", "attributes", "region", "zone", "privileged_roles"} {
		if v, ok := values[key]; ok {
			description[key] = v.Text
		}
	}
	return description
}

// ownValues returns the node's description without stored settings. It returns nil if the node cannot run without them.
func (rc *Receiver) ownValues() map[string]string {
	own, err := rc.Sources.Preview(nil)
	if err != nil {
		return nil
	}
	total, err := detectResources(&own)
	if err != nil {
		return nil
	}
	return map[string]string{
		"resources": total.String(), "attributes": own.Attributes, "region": own.Region, "zone": own.Zone,
		"privileged_roles": own.PrivilegedRoles,
	}
}

// maxOwnValue limits the text that a node can have stored, in bytes.
const maxOwnValue = 2048

// validOwnValues returns the reported values for the keys of a description, or nil if any is missing or invalid.
func validOwnValues(description, reported map[string]string) map[string]string {
	own := map[string]string{}
	for key := range description {
		text, ok := reported[key]
		if !ok || len(text) > maxOwnValue {
			return nil
		}
		own[key] = text
	}
	if _, err := parseApproval(own); err != nil {
		return nil
	}
	return own
}

// Approvals implements agentguard.Config.Approvals.
func (f *Feature) Approvals(peer string) (list []agentguard.Approval, err error) {
	record, found, err := f.records.Get(peer)
	if err != nil || !found {
		return nil, err
	}
	for _, revision := range []profile.Revision{record.Applied, record.Attempt} {
		a, err := parseApproval(revision.Description)
		if err == nil && len(revision.Own) > 0 {
			a.Own = new(agentguard.Approval)
			*a.Own, err = parseApproval(revision.Own)
		}
		if err != nil {
			return nil, err
		}
		list = append(list, a)
	}
	return list, nil
}

func parseApproval(description map[string]string) (a agentguard.Approval, err error) {
	cfg, err := config.ParseStored(description)
	if err != nil {
		return a, err
	}
	if a.Resources, err = resource.Parse(cfg.Resources); err != nil {
		return a, err
	}
	if a.Attributes, err = machine.Attributes(cfg.Attributes); err != nil {
		return a, err
	}
	_, a.HasAttributes = description["attributes"]
	_, a.HasPrivilegedRoles = description["privileged_roles"]
	if _, ok := description["region"]; ok {
		a.Region = &cfg.Region
	}
	if _, ok := description["zone"]; ok {
		a.Zone = &cfg.Zone
	}
	a.PrivilegedRoles, err = cfg.RolesWithPrivilege()
	return a, err
}
