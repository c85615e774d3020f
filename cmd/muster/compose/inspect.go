package compose

import (
	"cmp"
	"fmt"
	"slices"

	"muster/cmd/muster/compose/translate"
	"muster/cmd/muster/imageclient"
	"muster/isolate/image/format"
	"muster/node/frameworks/definition"
	"muster/node/frameworks/placement"
	"muster/offers/extension/pool"
)

// inspection is one node's description of an image.
type inspection struct {
	format.Inspection
	peer string
}

// inspectImage describes an image of a unit.
func (u *update) inspectImage(unit *translate.Unit, image string) (inspection, error) {
	peers, preferred := u.inspectors(unit)
	return u.inspectOn(peers, preferred, unit, image)
}

// trustedInspection repeats an inspection that a confined node has made. Such a node must neither choose the health
// check command of containers on other nodes, nor restart them. The result has no digest if that fails or is not needed.
func (u *update) trustedInspection(unit *translate.Unit, found inspection) format.Inspection {
	confined := func(peer string) bool {
		return slices.ContainsFunc(u.targets, func(t target) bool { return string(t.Peer) == peer && t.Confined })
	}
	if !confined(found.peer) {
		return found.Inspection
	}
	if !u.needsTrustedInspection(unit, found.Inspection) {
		return format.Inspection{}
	}
	peers, _ := u.inspectors(unit)
	found, err := u.inspectOn(append(slices.DeleteFunc(peers, confined), ""), 1, unit, unit.Image())
	if err != nil {
		found.ResolveError = err.Error()
	}
	return found.Inspection
}

// inspectOn queries the first node and, if that fails, the others.
func (u *update) inspectOn(peers []string, preferred int, unit *translate.Unit, image string) (inspection, error) {
	deployed, _ := u.current.imageOf(unit.ID) // the scheduler resolves a service's new tag in the image registry
	resolve := image == unit.Image() && (u.pulls(unit) || image != deployed && unit.Kind == translate.Service)
	found, peer, err := imageclient.Inspect(u.cmd.Context(), u.nodes,
		imageclient.InspectRequest{Image: image, Resolve: resolve, Peers: peers, Preferred: preferred})
	return inspection{found, peer}, err
}

// inspectors returns the nodes to query: those that run a service, then those that can run it, then the others in
// its pools. The first of these groups that is not empty is peers[:preferred].
func (u *update) inspectors(unit *translate.Unit) (peers []string, preferred int) {
	var hosts []string
	if a := u.current.service(unit.ID); a != nil {
		for _, task := range *a.Tasks {
			hosts = append(hosts, task.Host)
		}
	}
	var used, eligible, others []string
	canRun := u.canRun(unit)
	for _, t := range u.targets {
		switch {
		case !pool.Selector(unit.Pools).Includes(t.properties.Pool()):
		case slices.Contains(hosts, t.properties.Host):
			used = append(used, string(t.Peer))
		case canRun(t):
			eligible = append(eligible, string(t.Peer))
		default:
			others = append(others, string(t.Peer))
		}
	}
	if peers = slices.Concat(used, eligible, others); len(peers) == 0 {
		peers = []string{""} // the node that receives the request
	}
	const limit = imageclient.MaxInspectors
	return peers[:min(len(peers), limit)], min(cmp.Or(len(used), len(eligible), len(peers)), limit)
}

// canRun returns a filter for the nodes that satisfy a unit's constraints and have its volumes, if there are any.
func (u *update) canRun(unit *translate.Unit) func(target) bool {
	hosts := u.hostsWithData([]*translate.Unit{unit})
	matches := placement.Matcher(&definition.App{Constraints: unit.Constraints, Pools: unit.Pools})
	return func(t target) bool {
		return matches(t.properties) && (len(hosts) == 0 || slices.Contains(hosts, t.properties.Host))
	}
}

// checkUninspected rejects a new service or a new image whose inspection has failed. A later pull could succeed, and
// the containers would then have no storage for a VOLUME.
func (u *update) checkUninspected(unit *translate.Unit, failure error) error {
	a := u.current.service(unit.ID)
	switch {
	case !slices.Contains(u.units, unit), !imageclient.InspectionPermitted(failure):
		return nil
	case a != nil && a.Image() == unit.Image() && (a.Labels[stoppedLabel] == "" || translate.ImageWasInspected(a.Labels)):
		return nil
	case unit.HasPullConfig():
		return nil // an inspection has only the node's credentials
	case !slices.ContainsFunc(u.targets, u.canRun(unit)):
		return nil // the image may be cached only at a site that is offline
	}
	return fmt.Errorf("services.%s.image: no node could inspect %s, so nothing was deployed: %v; check the name and "+
		"try again, or upload the image with `muster image push`", unit.Name, unit.Image(), failure)
}
