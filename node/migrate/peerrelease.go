package migrate

import (
	"slices"
	"strings"

	"muster/offers/registry/gate"
	"muster/p2p/host"
)

// ReleaseRule returns the rule by which handshakes and joins reject the releases before the previous one.
func ReleaseRule() host.ReleaseRule {
	return host.ReleaseRule{
		Own:    host.Release{Name: gate.CurrentRelease, Format: int(gate.Current)},
		Oldest: host.Release{Name: gate.PreviousRelease, Format: int(gate.Previous)},
		Infer:  inferRelease,
	}
}

// unstatedReleases lists the releases whose handshakes do not name them, newest first, each with a protocol that it
// introduced and that all its daemons serve. The list is complete, because later releases name themselves.
var unstatedReleases = []struct {
	protocol string
	release  host.Release
}{
	{"witness/1", host.Release{Name: "0.7.0", Format: 7}},
	{"removed/2", host.Release{Name: "0.6.0", Format: 6}},
	{"shutdown/1", host.Release{Name: "0.5.0", Format: 5}},
	{"network-lookup/1", host.Release{Name: "0.4.0", Format: 4}},
	{"session/1", host.Release{Name: "0.3.0", Format: 3}},
	{"agent/1", host.Release{Name: "0.2.0", Format: 1}},
}

// inferRelease tells the release of a daemon from its protocols. Commands, such as a join or the report of a shutdown,
// look the same in several releases, so they count as the newest of them.
func inferRelease(protocols []string) host.Release {
	serves := func(name string) bool {
		return slices.ContainsFunc(protocols, func(id string) bool { return strings.HasSuffix(id, "/"+name) })
	}
	isDaemon := serves("agent/1")
	for _, r := range unstatedReleases {
		if isDaemon && serves(r.protocol) {
			return r.release
		}
	}
	return host.Release{Name: "0.7.0 or earlier", Format: 7}
}
