package image

import (
	"context"
	"strings"

	"github.com/google/go-containerregistry/pkg/name"
)

// mayUseCached reports whether a request may use a cached image without resolving its name. A service or job in a group
// must not get an image merely because another group has pulled it, so it needs the credentials of that pull.
func (s *Store) mayUseCached(ctx context.Context, r Request, ref name.Reference, own credentials, entry nameEntry) bool {
	if !isInGroup(r.Workload) || s.isRetained(r.Workload, entry.Image) {
		return true
	}
	if entry.Source.isPushed() {
		// REGISTRY/NAME has the cache entry of NAME if that is the default registry, but is another pushed name.
		return s.origin.registry == "" || !strings.HasPrefix(r.Name, s.origin.registry+"/")
	}
	if entry.Access == "" {
		return true
	}
	if own == nil {
		own = s.credentialsFor(ctx, ref.Context().RegistryStr())
	}
	proof, err := accessProof(ref.Context(), own)
	return err == nil && proof == entry.Access // the pull reports the error
}

// isInGroup reports whether a result of isolate.WorkloadName may be that of a service or job in a group. Their names
// have dots between the group's segments.
func isInGroup(workload string) bool { return strings.Contains(workload, ".") }
