package exposure

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"muster/node/netmap/route"
)

// challengeLabel marks the temporary Ingress with which cert-manager responds to an ACME challenge.
const challengeLabel = "acme.cert-manager.io/http01-solver"

// checkAnnotations reports the annotations of an Ingress and its Services. It returns false if one may restrict access.
func (p *plan) checkAnnotations(i *ingress) bool {
	const notEnforced = "it is not served, because muster does not enforce the annotation %s: " +
		"remove it, or set ingressClassName to its controller's class"
	for _, key := range slices.Sorted(maps.Keys(i.Annotations)) {
		switch kind := classifyAnnotation(key, i.Annotations[key]); {
		case kind == accessAnnotation:
			p.reject(i.subject(), notEnforced, key)
			return false
		case kind == unknownAnnotation && i.className() == "":
			p.reject(i.subject(), "it is not served, because it has no class and the unknown annotation %s: "+
				"if that restricts no access, set ingressClassName to %s", key, ClassName)
			return false
		case kind == harmlessAnnotation:
			p.warn(i.subject(), "muster ignores the annotation %s", key)
		}
	}
	for _, name := range i.backends() {
		s := cmp.Or(p.byName[name], &service{})
		for _, key := range slices.Sorted(maps.Keys(s.Annotations)) {
			if classifyAnnotation(key, s.Annotations[key]) == accessAnnotation {
				p.reject(i.subject(), notEnforced, key+" of the Service "+s.Name)
				return false
			}
		}
	}
	return true
}

// backends returns the Services of an Ingress as NAMESPACE/NAME.
func (i *ingress) backends() (names []string) {
	if b := i.Spec.DefaultBackend; b != nil {
		names = append(names, i.Namespace+"/"+b.Service.Name)
	}
	for _, rule := range i.Spec.Rules {
		for _, path := range rule.HTTP.Paths {
			names = append(names, i.Namespace+"/"+path.Backend.Service.Name)
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// isFallback reports whether no rule of an Ingress names a host or a path, so that any rule for a host takes precedence.
func (i *ingress) isFallback() bool {
	for _, rule := range i.Spec.Rules {
		for _, path := range rule.HTTP.Paths {
			if rule.Host != "" || strings.Trim(path.Path, "/") != "" {
				return false
			}
		}
	}
	return true
}

// blockers holds, by host, the Ingresses whose access rules muster cannot enforce or cannot see.
type blockers map[string][]blocker

type blocker struct {
	*ingress
	services []string
	foreign  bool // it belongs to another controller
	fallback bool // see isFallback
}

func (all blockers) add(i *ingress, foreign bool) {
	b, added := blocker{i, i.backends(), foreign, i.isFallback()}, map[string]bool{}
	for _, rule := range i.Spec.Rules {
		if host := cmp.Or(rule.Host, route.AnyHost); !added[host] {
			all[host], added[host] = append(all[host], b), true
		}
	}
}

// find returns an Ingress whose rules may apply to a route of i. Paths do not matter: controllers differ in how they
// match them, and some rules apply to a whole host. A namespace cannot close another's older routes, nor any route of
// another group. groups maps namespaces to their groups.
func (all blockers) find(i *ingress, host, service string, groups map[string]string) (blocker, bool) {
	for _, b := range all[host] {
		sameGroup := groups[b.Namespace] == groups[i.Namespace]
		if b.Namespace == i.Namespace || sameGroup && !b.foreign && b.CreationTimestamp <= i.CreationTimestamp {
			return b, true
		}
	}
	_, parent, _ := strings.Cut(host, ".")
	for _, b := range slices.Concat(all["*."+parent], all[route.AnyHost]) {
		if slices.Contains(b.services, service) && (!b.foreign || !b.fallback) {
			return b, true
		}
	}
	return blocker{}, false
}

// closeBlockedRoutes makes the routes that may serve a restricted path respond with 503. It returns the Ingresses that
// one of muster's own Ingresses blocks.
func (r router) closeBlockedRoutes() map[*ingress]bool {
	all, blocked := blockers{}, map[*ingress]bool{}
	for _, i := range r.ingresses {
		if r.restricted[i] {
			all.add(i, false)
		}
	}
	for _, i := range r.foreign {
		if i.Labels[challengeLabel] == "" {
			all.add(i, true)
		}
	}
	for _, record := range r.records {
		for n, at := range record.Routes {
			i := r.owners[[2]string{at.Host, at.Path}]
			if b, found := all.find(i, at.Host, record.Object, r.cluster.Namespaces); found && !r.restricted[i] {
				record.Routes[n] = route.Route{Host: at.Host, Path: at.Path, PortIndex: -1}
				r.reject(i.subject(), "%s is not served, because the Ingress %s %s", at.Host, b.Ref(), b.reason())
				blocked[i] = blocked[i] || !b.foreign
			}
		}
	}
	return blocked
}

func (b blocker) reason() string {
	if b.foreign {
		return "has another controller, which may restrict access to it: give both the same class, or different hosts"
	}
	return "may restrict access to it: see that Ingress's events, or give it another host"
}
