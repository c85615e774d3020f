package services

import (
	"encoding/json"
	"path"
	"slices"
	"strings"

	"muster/node/frameworks/agents"
	"muster/node/frameworks/definition"
	"muster/offers/extension/generation"
)

// A deleted service of 0.7.0 has left a record of the untracked copies that may still be missing. The record is deleted
// when a service has run on the copy.

const awaitedKeys = "awaited/" // followed by the host name and the volume's path

// groupVolumeCopy identifies a node's copy of a group volume.
type groupVolumeCopy struct {
	Group  string `json:"group"`
	Volume string `json:"volume"`
	Host   string `json:"host"`
}

func (c groupVolumeCopy) key() string { return awaitedKeys + c.Host + c.Group + "/@" + c.Volume }

// groupVolumeOn returns a host's copy of the volume that contains dir.
func (sv *Service) groupVolumeOn(host, dir string) groupVolumeCopy {
	volume, _ := generation.SplitGroupPath(dir)
	return groupVolumeCopy{path.Dir(sv.id), volume, host}
}

func (s *state) loadAwaitedCopy(value []byte) error {
	var c groupVolumeCopy
	if err := json.Unmarshal(value, &c); err != nil {
		return err
	}
	setKey(&s.awaitedCopies, c, true)
	return nil
}

func (s *state) stopAwaitingCopy(c groupVolumeCopy) {
	if s.awaitedCopies[c] {
		delete(s.awaitedCopies, c)
		s.write(c.key(), nil)
	}
}

func (s *state) reachableHosts() map[string]bool {
	s.agentTable.Refresh()
	hosts := map[string]bool{}
	for _, m := range s.agentTable.ByID {
		hosts[m.Host] = hosts[m.Host] || m.State != agents.Unreachable
	}
	return hosts
}

// replacesLostCopy reports whether a task on a new host would take the place of one whose copy of a group volume is on
// a missing node. Compose pins its services, unless the file asks for separate copies.
func (sv *Service) replacesLostCopy(a *definition.App, dir string) bool {
	hosts := sv.groupVolumeHosts[dir]
	if !sv.protectsVolumes() || a.IsGlobal() || optionsOf(a).KeepEmptyVolumes || len(hosts) < a.Instances {
		return false
	}
	reachable := sv.reachableHosts()
	return len(slices.DeleteFunc(slices.Clone(hosts), func(host string) bool { return !reachable[host] })) < a.Instances
}

func (sv *Service) failedForGroupVolume() bool {
	return sv.LastFailure != nil && sv.LastFailure.GroupVolume != ""
}

// missingGroupVolume returns the name of the group volume for which the service has last failed.
func (sv *Service) missingGroupVolume() string {
	group, dir := path.Dir(sv.id), sv.LastFailure.GroupVolume
	volume, _ := generation.SplitGroupPath(strings.TrimPrefix(strings.TrimPrefix(path.Join("/", dir), group), "/"))
	return path.Join(group, volume)
}

// awaitingGroupVolume returns the instance that has last failed for a missing group volume, unless it runs again.
func (sv *Service) awaitingGroupVolume() *Instance {
	if !sv.failedForGroupVolume() {
		return nil
	}
	for _, i := range sv.placed.OnAgent[sv.LastFailure.Agent] {
		if !i.Spare && i.Started.IsZero() && i.Version == sv.LastFailure.Version {
			return i
		}
	}
	return nil
}
