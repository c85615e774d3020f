package image

import (
	"context"
	"slices"
	"strings"

	"github.com/google/go-containerregistry/pkg/name"

	"muster/isolate/egress"
)

// cachedAs is like cached, but ignores an image that was pushed under a name other than text.
func (s *Store) cachedAs(text, key string) (*Image, nameEntry, func()) {
	img, entry, unpin := s.cached(key)
	if entry.Source.hasOtherName(text) {
		unpin()
		return nil, nameEntry{}, func() {}
	}
	return img, entry, unpin
}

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

// mayInspectCached reports whether the caller may read a cached image's configuration. A group may if one of its
// services runs the image, or if a new service without credentials of its own could.
func (s *Store) mayInspectCached(ctx context.Context, text string, ref name.Reference, entry nameEntry) bool {
	policy := egress.FromContext(ctx)
	if policy == nil {
		return true
	}
	segments := strings.Split(strings.Trim(policy.Group, "/"), "/")
	slices.Reverse(segments)
	suffix := "." + strings.Join(segments, ".") // of the names of the group's services
	if s.isRetainedByService(suffix, entry.Image) {
		return true
	}
	return s.mayUseCached(ctx, Request{Name: text, Workload: suffix}, ref, nil, entry) &&
		(entry.Source.isPushed() || s.transport.checkEgress(ctx, ref.Context().Registry) == nil)
}

// isRetainedByService is isRetained for all services whose discovery names have a suffix.
func (s *Store) isRetainedByService(suffix, id string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	for workload, ids := range s.catalog.Retained {
		if strings.HasPrefix(workload, "marathon/") && strings.Contains(workload, suffix+"/") && slices.Contains(ids, id) {
			return true
		}
	}
	return false
}

// isInGroup reports whether a result of isolate.WorkloadName may be that of a service or job in a group. Their names
// have dots between the group's segments.
func isInGroup(workload string) bool { return strings.Contains(workload, ".") }
