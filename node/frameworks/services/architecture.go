package services

import (
	"slices"

	"muster/node/frameworks/agents"
	"muster/node/frameworks/definition"
	"muster/node/frameworks/placement"
)

// ImagePlatformsChanged must be called when placement.Images.ImagePlatforms has a new result.
func (s *Scheduler) ImagePlatformsChanged() {
	for id := range s.globals {
		s.services[id].scope = scope{}
		s.changed[id] = true
	}
	s.driver.Revive()
}

// imageSupport returns where the images of one of the service's definitions can run. The definition may be nil.
func (sv *Service) imageSupport(a *definition.App) placement.ImageSupport {
	if a == nil {
		return nil
	}
	return sv.policy.ImageSupport(a, sv.pinsOf(a))
}

// imageSupportIfWaiting is imageSupport for a status. It starts no lookup for a service that has all its instances.
func (sv *Service) imageSupportIfWaiting() placement.ImageSupport {
	if sv.starts() == 0 {
		return nil
	}
	return sv.imageSupport(sv.App)
}

// leavesForArchitecture reports whether an update moves a service off an agent that cannot run the new images. That
// requires another node that can, and no data on the agent. Otherwise the old instance keeps running.
func (sv *Service) leavesForArchitecture(agent string) bool {
	a := sv.target()
	images := sv.imageSupport(a)
	if len(images) == 0 || hasWritableVolume(a) {
		return false
	}

	sv.agentTable.Refresh()
	current, known := sv.agentTable.ByID[agent]
	if !known || images.Mismatch(current.Node) == "" {
		return false
	}
	matches := placement.Matcher(a)
	return slices.ContainsFunc(sv.agentTable.List(), func(m agents.Member) bool {
		return m.State == agents.Active && matches(m.Node) && images.Mismatch(m.Node) == ""
	})
}

// launchObstacle returns why a node cannot start a definition although its constraints allow it: the node lacks a
// device, or has the wrong architecture.
func launchObstacle(a *definition.App, images placement.ImageSupport, n *placement.Node) string {
	if why := images.Mismatch(n); why != "" {
		return why
	}
	return n.UnavailableDevice(a)
}
