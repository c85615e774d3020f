package compose

import (
	"slices"

	"muster/cmd/muster/compose/translate"
	"muster/cmd/muster/deffile"
	"muster/offers/registry/gate"
)

// networksDiffer reports whether a unit's network labels differ from those among the given labels.
func networksDiffer(unit *translate.Unit, labels map[string]string) bool {
	own, _ := unit.Definition["labels"].(map[string]any)
	return slices.ContainsFunc(translate.NetworkLabels, func(key string) bool {
		value, _ := own[key].(string)
		return value != labels[key]
	})
}

// warnOfUnsupportedNetworks warns if the cluster would store the network labels without applying them.
func (u *update) warnOfUnsupportedNetworks() error {
	if !slices.ContainsFunc(u.units, func(unit *translate.Unit) bool { return networksDiffer(unit, nil) }) {
		return nil
	}
	format, err := deffile.QuorumFormat(u.cmd.Context(), u.nodes)
	if err == nil && format < gate.V4 {
		u.warnOnce("networks, dns and network_mode none have no effect on nodes of an earlier release: upgrade all nodes")
	}
	return err
}
