package compose

import (
	"fmt"
	"slices"
	"strings"

	"muster/cmd/muster/compose/allow"
	"muster/cmd/muster/compose/translate"
	"muster/node/frameworks/placement"
)

func devicesOf(units ...*translate.Unit) (paths []string) {
	for _, unit := range units {
		paths = append(paths, allow.DevicePaths(unit.Settings)...)
	}
	slices.Sort(paths)
	return slices.Compact(paths)
}

// selectByDevices returns the matching nodes that have the devices. If there are none, it returns those that permit
// them, or else all. The result absent is true if every matching node has reported that it lacks one.
func (u *update) selectByDevices(paths []string, matches func(*placement.Node) bool) (_ []target, absent bool) {
	all := slices.DeleteFunc(slices.Clone(u.targets), func(t target) bool { return !matches(t.properties) })
	if len(paths) == 0 || len(all) == 0 {
		return all, false
	}
	var needs []allow.Need
	for _, path := range paths {
		needs = append(needs, allow.Need{Setting: allow.HostDevices, Value: path})
	}
	var equipped, permitting []target
	absent = true
	for _, t := range all {
		n := u.settingsOf(t)
		known := n != nil
		absent = absent && known
		if n.HasDevices(paths) {
			equipped = append(equipped, t)
		} else if known && !n.Lacks(needs) {
			permitting = append(permitting, t)
		}
	}
	switch {
	case equipped != nil:
		return equipped, false
	case permitting != nil:
		return permitting, absent
	}
	return all, absent
}

// volumeCandidates returns the nodes that may get the new volumes of units. It does not guess where a device will be
// plugged in, because the volumes would keep the units on the wrong node.
func (u *update) volumeCandidates(units []*translate.Unit, matches func(*placement.Node) bool) ([]target, error) {
	paths := devicesOf(units...)
	candidates, absent := u.selectByDevices(paths, matches)
	if absent && len(candidates) > 1 {
		return nil, fmt.Errorf("cannot choose a node for the volumes of %s, because none has %s: connect the device, or "+
			"add a placement constraint such as `node.hostname == %s`",
			units[0].Name, strings.Join(paths, " and "), candidates[0].properties.Host)
	}
	return candidates, nil
}
