package exposure

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"muster/node/frameworks/kubernetes/kubeapi"
	"muster/node/frameworks/kubernetes/object"
	"muster/node/frameworks/kubernetes/spec"
)

var errNotListed = errors.New("the objects have not been read yet")

// watches holds the caches. Each is nil while no object needs it.
type watches struct {
	api     kubeapi.Client
	changed chan struct{}
	err     error // of the current read

	loadClassless func() (map[string]bool, error)

	services  watch[service, *service]
	ingresses watch[ingress, *ingress]
	classes   watch[ingressClass, *ingressClass]
	slices    watch[endpointSlice, *endpointSlice]
	secrets   watch[secret, *secret]
	pods      watch[pod, *pod]
}

type watch[T any, P interface {
	*T
	Ref() object.Ref
}] struct{ *kubeapi.Cache[T] }

// list starts or stops a watch, and returns its objects. It sets all.err if they are not current.
func (w *watch[T, P]) list(ctx context.Context, all *watches, path string, needed bool) []*T {
	if !needed {
		w.Stop()
		w.Cache = nil
		return nil
	}
	if w.Cache == nil {
		w.Cache = kubeapi.StartCache[T, P](ctx, all.api, path, all.changed)
	}
	s := w.Snapshot()
	if !s.Current() {
		all.err = cmp.Or(all.err, s.Err, errNotListed)
	}
	return s.Objects
}

// read returns the objects, and whether any of them needs a record.
func (w *watches) read(ctx context.Context, cluster spec.Cluster) (o objects, inUse bool, err error) {
	w.err = nil
	o.services = w.services.list(ctx, w, "/api/v1/services", true)
	ingresses := w.ingresses.list(ctx, w, networkingAPI+"/ingresses", cluster.Exposes(spec.Ingresses))
	classes := w.classes.list(ctx, w, ClassesPath, len(ingresses) > 0)
	w.err = cmp.Or(w.err, o.assignIngresses(ingresses, classes, w.loadClassless))

	inUse = len(o.ingresses) > 0 || slices.ContainsFunc(o.services, (*service).isExternal)
	o.slices = w.slices.list(ctx, w, "/apis/discovery.k8s.io/v1/endpointslices", inUse)
	hasTLS := slices.ContainsFunc(o.ingresses, func(i *ingress) bool { return len(i.Spec.TLS) > 0 })
	o.secrets = w.secrets.list(ctx, w, "/api/v1/secrets?fieldSelector=type%3Dkubernetes.io%2Ftls", inUse && hasTLS)
	o.pods = w.pods.list(ctx, w, "/api/v1/pods", len(cluster.Namespaces) > 0)
	return o, inUse || len(cluster.Namespaces) > 0, w.err
}

func (w *watches) stop() {
	w.services.Stop()
	w.ingresses.Stop()
	w.classes.Stop()
	w.slices.Stop()
	w.secrets.Stop()
	w.pods.Stop()
}
