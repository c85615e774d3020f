package publisher

import (
	"cmp"
	"context"
	"net/http"
	"slices"
	"sync"
	"time"

	"muster/node/frameworks/kubernetes/kubeapi"
	"muster/node/frameworks/kubernetes/networkpolicy"
)

const (
	batchInterval = 100 * time.Millisecond // minimum time between two passes
	retryInterval = 2 * time.Second
)

// Publisher maintains the peer sets of one cluster.
type Publisher struct {
	api     kubeapi.Client
	changed chan struct{}

	mu       sync.Mutex
	failures map[string]failure // by node name, or "" for the leader's own
	warnings []string
}

// New returns a Publisher, which is inactive until Run is called. The client must be an administrator.
func New(api kubeapi.Client) *Publisher { return &Publisher{api: api, changed: make(chan struct{}, 1)} }

// Run works until ctx is canceled. While there are no policies, it watches nothing else.
func (p *Publisher) Run(ctx context.Context) {
	policies := kubeapi.StartCache[networkpolicy.Policy](ctx, p.api, networkpolicy.PoliciesPath, p.changed)
	defer policies.Stop()
	for p.awaitChange(ctx, nil) {
		if len(policies.Snapshot().Objects) > 0 {
			p.publishWhileInUse(ctx, policies)
		}
	}
}

// publishWhileInUse returns when all policies and peer sets have been deleted.
func (p *Publisher) publishWhileInUse(ctx context.Context, policyCache *kubeapi.Cache[networkpolicy.Policy]) {
	podCache := kubeapi.StartCache[networkpolicy.Pod](ctx, p.api, "/api/v1/pods", p.changed)
	defer podCache.Stop()
	namespaceCache := kubeapi.StartCache[networkpolicy.Namespace](ctx, p.api, "/api/v1/namespaces", p.changed)
	defer namespaceCache.Stop()
	nodeCache := kubeapi.StartCache[node](ctx, p.api, "/api/v1/nodes", p.changed)
	defer nodeCache.Stop()
	serviceCache := kubeapi.StartCache[networkpolicy.Service](ctx, p.api, "/api/v1/services", p.changed)
	defer serviceCache.Stop()
	setCache := kubeapi.StartCache[networkpolicy.PeerSet](ctx, p.api, networkpolicy.PeersQuery, p.changed)
	defer setCache.Stop()
	defer p.recordStatus(nil, nil, false, nil)

	for err := error(nil); p.awaitChange(ctx, err); {
		policies, namespaces, pods := policyCache.Snapshot(), namespaceCache.Snapshot(), podCache.Snapshot()
		sets, nodes, services := setCache.Snapshot(), nodeCache.Snapshot(), serviceCache.Snapshot()
		err = cmp.Or(policies.Err, namespaces.Err, pods.Err, sets.Err)
		if policies.Current() && namespaces.Current() && pods.Current() && sets.Current() {
			if len(policies.Objects)+len(sets.Objects) == 0 {
				return
			}
			err = p.writeSets(ctx, networkpolicy.Resolve(policies.Objects, namespaces.Objects, pods.Objects), sets.Objects)
		}
		p.recordStatus(cmp.Or(err, nodes.Err, services.Err), nodes.Objects,
			slices.ContainsFunc(policies.Objects, (*networkpolicy.Policy).IsOfGroup),
			networkpolicy.Exceptions(policies.Objects, namespaces.Objects, pods.Objects, services.Objects))
	}
}

// awaitChange waits until a cache has changed, or a failure is due to be retried. It returns false if ctx is canceled.
func (p *Publisher) awaitChange(ctx context.Context, failure error) bool {
	var retry <-chan time.Time
	if failure != nil {
		retry = time.After(retryInterval)
	}
	select {
	case <-ctx.Done():
	case <-time.After(batchInterval):
	}
	select {
	case <-ctx.Done():
	case <-p.changed:
	case <-retry:
	}
	return ctx.Err() == nil
}

// writeSets changes the existing sets into the wanted ones. It continues after a failure, and returns the first.
func (p *Publisher) writeSets(ctx context.Context, want map[string]string, sets []*networkpolicy.PeerSet) (err error) {
	for _, set := range sets {
		if members, wanted := want[set.Name]; !wanted {
			err = cmp.Or(err, p.api.Delete(ctx, networkpolicy.PeersPath+"/"+set.Name, nil))
		} else if members != set.Data.Members {
			err = cmp.Or(err, p.api.Patch(ctx, networkpolicy.PeersPath+"/"+set.Name, configMap(set.Name, members)))
		}
		delete(want, set.Name)
	}
	for name, members := range want {
		err = cmp.Or(err, p.createSet(ctx, name, members))
	}
	return err
}

func (p *Publisher) createSet(ctx context.Context, name, members string) error {
	err := p.api.Create(ctx, networkpolicy.PeersPath, configMap(name, members))
	if kubeapi.HasCode(err, http.StatusConflict) { // the cache lags, or the label was removed
		return p.api.Patch(ctx, networkpolicy.PeersPath+"/"+name, configMap(name, members))
	}
	return err
}

func configMap(name, members string) kubeapi.Object {
	return kubeapi.Object{
		"metadata": kubeapi.Object{"name": name, "labels": kubeapi.Object{networkpolicy.PeersLabel: "true"}},
		"data":     kubeapi.Object{"members": members},
	}
}
