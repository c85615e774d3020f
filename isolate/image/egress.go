package image

import (
	"context"
	"net/url"
	"slices"
	"time"

	"github.com/google/go-containerregistry/pkg/name"

	"muster/isolate/egress"
	"muster/isolate/image/registryconfig"
)

// egressLookupTimeout limits the delay with which a cached image starts at a site whose DNS server is unreachable.
const egressLookupTimeout = time.Second

// policyFor returns the egress policy for a request. A registry that the node's settings name may be on the node.
// As in Kubernetes, egress rules do not apply to images: registries redirect to addresses that cannot be listed.
func (w *registryTransport) policyFor(ctx context.Context, host string) *egress.Policy {
	policy := egress.FromContext(ctx).AllowingUnlisted()
	if host == w.origin || slices.Contains(w.insecure, host) {
		return policy.AllowingLocal()
	}
	return policy
}

// checkEgress returns an error if a task may not connect to a registry, and so may not use its cached images.
func (w *registryTransport) checkEgress(ctx context.Context, r name.Registry) error {
	host := r.RegistryStr()
	if registryconfig.IsDockerHub(host) {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, egressLookupTimeout)
	defer cancel()
	return w.policyFor(ctx, host).CheckURL(ctx, &url.URL{Scheme: r.Scheme(), Host: host})
}
