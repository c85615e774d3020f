package compose

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"sync"
	"time"

	"muster/cmd/muster/cli"
	"muster/cmd/muster/compose/translate"
	"muster/node/apitypes"
	"muster/node/frameworks/app"
	"muster/node/frameworks/placement"
	"muster/offers/pool"
)

const (
	inspectTimeout = 30 * time.Second
	maxInspectors  = 8 // nodes per image; each may send requests to the image registry
)

// inspectImage returns the VOLUME paths of an image. It queries one node and, if that fails, several others.
func (u *update) inspectImage(unit *translate.Unit, image string) ([]string, error) {
	peers, preferred := u.inspectors(unit)
	results, errs := make([]apitypes.ImageVolumes, len(peers)), make([]error, len(peers))
	pending, stop := context.WithCancel(u.cmd.Context())
	defer stop()
	query := func(i int) {
		ctx, cancel := context.WithTimeout(pending, inspectTimeout)
		defer cancel()
		route := cli.NodePath(apitypes.ImageVolumesPath, peers[i], url.Values{"name": {image}})
		if errs[i] = u.nodes.GetJSON(ctx, route, &results[i]); errs[i] == nil {
			stop()
		}
	}
	if query(0); errs[0] != nil {
		var queries sync.WaitGroup
		for i := 1; i < len(peers); i++ {
			queries.Go(func() { query(i) })
		}
		queries.Wait()
	}
	if i := slices.Index(errs, nil); i >= 0 {
		return results[i].Volumes, nil
	}
	// The failures of the other nodes do not count, because they may lack the cached image or the credentials.
	return nil, errs[max(0, slices.IndexFunc(errs[:preferred], inspectionSupported))]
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
	return peers[:min(len(peers), maxInspectors)], min(cmp.Or(len(used), len(eligible), len(peers)), maxInspectors)
}

// canRun returns a filter for the nodes that satisfy a unit's constraints and have its volumes, if there are any.
func (u *update) canRun(unit *translate.Unit) func(target) bool {
	hosts := u.hostsWithData([]*translate.Unit{unit})
	matches := placement.Matcher(&app.App{Constraints: unit.Constraints, Pools: unit.Pools})
	return func(t target) bool {
		return matches(t.properties) && (len(hosts) == 0 || slices.Contains(hosts, t.properties.Host))
	}
}

// inspectionSupported reports whether a failed inspection could have succeeded for this node and principal.
func inspectionSupported(failure error) bool {
	return !slices.ContainsFunc([]int{
		http.StatusUnauthorized, http.StatusForbidden,
		http.StatusNotFound, http.StatusMethodNotAllowed, http.StatusNotImplemented,
	}, func(code int) bool { return hasStatus(failure, code) })
}

// checkUninspected rejects a new service or a new image whose inspection has failed. A later pull could succeed, and
// the containers would then have no storage for a VOLUME.
func (u *update) checkUninspected(unit *translate.Unit, failure error) error {
	a := u.current.service(unit.ID)
	switch {
	case !slices.Contains(u.units, unit), !inspectionSupported(failure):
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
