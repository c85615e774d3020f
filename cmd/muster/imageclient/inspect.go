package imageclient

import (
	"context"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"sync"
	"time"

	"muster/cmd/muster/cli"
	"muster/isolate/image/format"
	"muster/node/apitypes"
	"muster/node/client"
)

const inspectTimeout = 30 * time.Second

// MaxInspectors limits the nodes that inspect one image, because each may send requests to the image registry.
const MaxInspectors = 8

// InspectRequest asks nodes to describe an image.
type InspectRequest struct {
	Image   string
	Resolve bool // look up the tag in the image registry, even if the node has cached it

	Peers []string // must not be empty; "" is the node that receives the request
	// Preferred is the number of peers, from the first, whose failures count. The other nodes may lack the cached image
	// or the credentials.
	Preferred int
}

// Inspect queries the first node and, if that fails, the others. It also returns the node that has responded.
func Inspect(ctx context.Context, nodes *client.Client, r InspectRequest) (_ format.Inspection, peer string, _ error) {
	results := make([]apitypes.ImageVolumes, len(r.Peers))
	errs := make([]error, len(r.Peers))
	pending, stop := context.WithCancel(ctx)
	defer stop()
	query := func(i int) {
		ctx, cancel := context.WithTimeout(pending, inspectTimeout)
		defer cancel()
		route := cli.NodePath(apitypes.ImageVolumesPath, r.Peers[i],
			url.Values{"name": {r.Image}, "resolve": {strconv.FormatBool(r.Resolve)}})
		errs[i] = nodes.GetJSON(ctx, route, &results[i])
		if errs[i] == nil {
			stop()
		}
	}

	query(0)
	if errs[0] != nil {
		var queries sync.WaitGroup
		for i := 1; i < len(r.Peers); i++ {
			queries.Go(func() { query(i) })
		}
		queries.Wait()
	}
	if i := slices.Index(errs, nil); i >= 0 {
		return results[i], r.Peers[i], nil
	}
	return format.Inspection{}, "", errs[max(0, slices.IndexFunc(errs[:r.Preferred], InspectionPermitted))]
}

// InspectionPermitted reports whether a failed inspection could have succeeded for this principal.
func InspectionPermitted(failure error) bool {
	return !cli.HasStatus(failure, http.StatusUnauthorized, http.StatusForbidden)
}
