package services

import (
	"slices"
	"strings"
	"time"

	"muster/node/volumes/backups"
	"muster/offers/registry/gate"
)

// The name of a backup has "-" for each unsafe character of its host, so it can stand for several hosts.

// resolveBackupHosts assigns the backups that a search has found to the nodes that are about to get an instance of a
// global service. Other nodes must not affect it. Hosts that share a name each get a lost instance, once.
func (s *Scheduler) resolveBackupHosts(now time.Time, sv *Service) {
	r := s.backups[sv.id]
	if r == nil || len(sv.placed.onAgent[unknownAgent])+len(r.FoundHosts) == 0 {
		return
	}
	found, hasVolume := map[string]*Instance{}, map[string]bool{}
	for _, i := range sv.sortedInstances() {
		if i.Agent == unknownAgent {
			found[backups.SafeHost(i.Host)] = i
		}
		hasVolume[i.Host] = hasVolume[i.Host] || i.resident()
	}
	changed := false
	for _, m := range s.agentTable.list() {
		name := backups.SafeHost(m.Host)
		i, shared := found[name], len(r.FoundHosts[name]) > 0
		if sv.global.waiting[m.Agent] == nil || i == nil && !shared || !r.addFoundHost(m.Host) {
			continue
		}
		manual := shared && s.policy.SupportsFormat(gate.V4)
		if changed = true; shared && !hasVolume[m.Host] {
			s.addLostInstance(now, sv, sv.unusedIndexes(1)[0], m.Host, manual)
		}
		if i != nil {
			if i.ManualRestore = i.ManualRestore || manual; !shared {
				i.Host, hasVolume[name] = m.Host, name == m.Host
			}
			s.storeInstance(i)
		}
	}
	if changed {
		s.changed[sv.id], sv.global.predecessors = true, s.predecessors(sv)
		s.storeBackups(sv.id)
	}
}

// addFoundHost returns false if a host is already in FoundHosts, or cannot share its name.
func (r *backupRecord) addFoundHost(host string) bool {
	name := backups.SafeHost(host)
	if !strings.Contains(name, "-") || slices.Contains(r.FoundHosts[name], host) {
		return false
	}
	if r.FoundHosts == nil {
		r.FoundHosts = map[string][]string{}
	}
	r.FoundHosts[name] = append(r.FoundHosts[name], host)
	return true
}
