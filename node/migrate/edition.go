package migrate

import (
	"strconv"

	"muster/offers/registry"
	"muster/p2p/identity"
)

// Up to 0.7.0, a cluster kept the defaults of the release that had created it, until an admin adopted later ones. An
// edition numbers those sets of defaults. Clusters from before 0.5.0 have edition 0.
const (
	edition050 = 1
	edition060 = 2
	edition070 = 3
)

// changedSettings lists the settings whose default an edition changed.
var changedSettings = map[string]struct {
	edition int
	value   string // the default since that edition
	closed  string // the default before, if the new one can open a port
}{
	"oversubscription":           {edition: edition050, value: "auto"},
	"cgroups_separate_revocable": {edition: edition050, value: "true"},
	"lost_volumes":               {edition: edition050, value: "wait"},
	"container_ipv6":             {edition: edition060, value: "true", closed: "false"},
	"port_forwarding":            {edition: edition060, value: "auto", closed: "relay"},
	"api":                        {edition: edition070, value: "[::]:5050", closed: "127.0.0.1:5050"},
	"docker_user_rules":          {edition: edition070, value: "true", closed: "false"},
}

// editionsOf returns the edition with which a cluster was created, and the one that it had last.
func editionsOf(s *registry.State) (created, last int) {
	created, _ = identity.EditionOf(s.Cluster().GetCaCertificate())   // no mesh starts with an invalid certificate
	adopted, _ := strconv.Atoi(string(s.Entry("version", "edition"))) // 0 if there is no entry
	return created, max(created, adopted)
}

// AdoptedSettings returns the defaults that a cluster has adopted under 0.7.0 or earlier. A node of 0.7.0 has them only
// for as long as the leader sends them along with its profiles.
func AdoptedSettings(s *registry.State) map[string]string {
	created, last := editionsOf(s)
	adopted := map[string]string{}
	for key, setting := range changedSettings {
		if created < setting.edition && setting.edition <= last {
			adopted[key] = setting.value
		}
	}
	return adopted
}
