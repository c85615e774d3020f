package monitoring

import (
	"context"
	"net/http"
	"net/url"
	"time"

	"muster/node/agent/oversubscribe"
	"muster/node/agent/state"
	"muster/node/api/nodetable"
	"muster/node/apitypes"
	"muster/node/feature"
	"muster/node/link"
	"muster/node/master/zookeeper"
	"muster/node/netmap"
	"muster/node/peers"
	"muster/offers/acl"
	"muster/p2p"
	"muster/telemetry"
)

// Feature holds the components that the reports describe. Only Announcer may be nil.
type Feature struct {
	Name           string
	Mesh           *p2p.Mesh
	Peers          *peers.Peers
	Views          *link.Views
	Map            func() *netmap.Map
	Facts          func(context.Context) *nodetable.Facts
	Agent          interface{ State() *state.Agent }
	Monitor        *telemetry.Monitor
	Oversubscriber *oversubscribe.Oversubscriber
	Announcer      *zookeeper.Announcer
	ACLs           *acl.Rules
	HasACLFile     bool
}

// Routes declares the reports.
func (f *Feature) Routes() []feature.Route {
	series := feature.NodeReportRoute("/muster/v1/usage/series", f.usageSeries)
	series.Audience, series.Authorize = feature.Everyone, f.authorizeSeries
	usage := peers.OpenToGroups(feature.NodeReportRoute("/muster/v1/usage", f.usageReport), f.ACLs, restrictUsage)
	usage.Authorize = f.authorizeUsage
	awaited := feature.NodeReportRoute("/muster/v1/awaited", func(url.Values) (apitypes.AwaitedAgentsView, error) {
		return f.awaitedView()
	})
	awaited.At = feature.OnNamedNode // a query of all nodes would make each of them fetch the cluster view
	quorum := feature.NodeReportRoute("/muster/v1/quorum", func(url.Values) (apitypes.QuorumView, error) {
		return f.Peers.QuorumStatus(), nil
	})
	clock := feature.NodeReportRoute("/muster/v1/clock", func(url.Values) (apitypes.ClockView, error) {
		return apitypes.ClockView{Peer: f.Mesh.ID(), Node: f.Name, Time: time.Now().UTC()}, nil
	})
	quorum.AllowConfined, clock.AllowConfined = true, true // a worker needs them to diagnose its own connection
	return append(f.browseRoutes(), series, usage, awaited, quorum, clock,
		feature.NodeReportRoute("/muster/v1/usage/container", f.containerUsageHistory),
		feature.NodeReportRoute("/muster/v1/oversubscription", f.oversubscription),
		feature.NodeReportRoute("/muster/v1/announced", func(url.Values) (apitypes.ZooKeeperView, error) {
			return f.announced(), nil
		}),
		feature.Route{
			Pattern: "GET /muster/v1/usage/history", Handle: feature.FromHTTPHandler(http.HandlerFunc(f.usageHistory)),
			At: feature.OnNamedNode, Audience: feature.ClusterReaders, Forwarders: feature.AnyMember,
		},
		feature.Route{
			Pattern: "GET /muster/v1/nodes", At: feature.OnReceiver, Audience: feature.Everyone,
			Handle: feature.JSON(func(r *http.Request) (any, error) { return f.Peers.Nodes(r.Context()), nil }),
		},
		feature.Route{
			Pattern: "GET " + apitypes.EndpointsPath, At: feature.OnReceiver, Audience: feature.Everyone,
			Handle: feature.JSON(f.endpoints),
		},
	)
}

func (*Feature) Lead(*feature.Term) {}

// endpoints fails on a removed node that is still running, so that clients move on instead of saving its stale list.
func (f *Feature) endpoints(*http.Request) (any, error) {
	if f.Mesh.WasRemoved() {
		return nil, feature.Errorf(http.StatusGone, "this node was removed from the cluster: use another node")
	}
	return f.Peers.Endpoints(), nil
}

func (f *Feature) announced() apitypes.ZooKeeperView {
	out := apitypes.ZooKeeperView{Node: f.Name}
	if f.Announcer != nil {
		s := f.Announcer.State()
		out.Place, out.Kept, out.Since, out.Error = f.Announcer.Location().String(), s.Registered, s.Since, s.Err
	}
	return out
}
