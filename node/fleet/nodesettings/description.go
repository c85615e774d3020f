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
	for _, key := range []string{"resources", "attributes", "region", "zone"} {
		if v, ok := values[key]; ok {
			description[key] = v.Text
		}
	}
	return description
}

// Approvals implements agentguard.Config.Approvals.
func (f *Feature) Approvals(peer string) (list []agentguard.Approval, err error) {
	record, found, err := f.records.Get(peer)
	if err != nil || !found {
		return nil, err
	}
	for _, description := range []map[string]string{record.Applied.Description, record.Attempt.Description} {
		cfg, err := config.ParseStored(description)
		if err != nil {
			return nil, err
		}
		var a agentguard.Approval
		if a.Resources, err = resource.Parse(cfg.Resources); err != nil {
			return nil, err
		}
		if a.Attributes, err = machine.Attributes(cfg.Attributes); err != nil {
			return nil, err
		}
		_, a.HasAttributes = description["attributes"]
		if _, ok := description["region"]; ok {
			a.Region = &cfg.Region
		}
		if _, ok := description["zone"]; ok {
			a.Zone = &cfg.Zone
		}
		list = append(list, a)
	}
	return list, nil
}
