package exposure

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"muster/node/netmap/exposed"
	"muster/node/netmap/route"
)

// The IngressClass of muster's ingress.
const (
	ClassName      = "muster"
	ControllerName = "muster/ingress"
	ClassesPath    = networkingAPI + "/ingressclasses"
)

const (
	// maxIngressBytes limits what the routes and certificates of one namespace add to the replicated state.
	maxIngressBytes = 4 << 20
	routeBytes      = 512 // counted for each route in addition to its host and path
)

var errTooLarge = fmt.Errorf("the routes and certificates of its namespace exceed %d MiB", maxIngressBytes>>20)

// reserveBytes reports whether the namespace of an Ingress stays within maxIngressBytes.
func (p *plan) reserveBytes(i *ingress, size int) bool {
	if p.ingressBytes[i.Namespace]+size > maxIngressBytes {
		return false
	}
	p.ingressBytes[i.Namespace] += size
	return true
}

func (i *ingress) className() string {
	return cmp.Or(i.Spec.IngressClassName, i.Annotations["kubernetes.io/ingress.class"])
}

// lacksController reports whether another controller's Ingress names no existing class, and has got no address.
func (i *ingress) lacksController(classes []*ingressClass) bool {
	return len(i.Status.LoadBalancer.Ingress) == 0 && !slices.ContainsFunc(classes, i.hasClass)
}

func (i *ingress) hasClass(c *ingressClass) bool {
	name := i.className()
	return c.Name == name || name == "" && c.Annotations["ingressclass.kubernetes.io/is-default-class"] == "true"
}

// usesMuster reports whether muster serves an Ingress. Without a class and a default, it does so only as the sole
// controller, because another one may serve the Ingress too, with access rules from its own configuration.
func (i *ingress) usesMuster(classes []*ingressClass) bool {
	if n := slices.IndexFunc(classes, i.hasClass); n >= 0 {
		return !classes[n].isForeign()
	}
	return i.className() == ClassName || i.className() == "" && !slices.ContainsFunc(classes, (*ingressClass).isForeign)
}

func (c *ingressClass) isForeign() bool { return c.Spec.Controller != ControllerName }

// router assigns each path of a host to the first Ingress that requests it.
type router struct {
	*plan
	held   exposed.Claims
	owners map[[2]string]*ingress // by host and path
	hosts  map[*ingress][]string  // on which an Ingress has a route

	backends map[[2]string]ingressBackend // by host and path

	restricted map[*ingress]bool // by an access rule that muster cannot enforce; their routes respond with 503
}

func (p *plan) addIngresses(held exposed.Claims) {
	r := router{
		plan: p, held: held, owners: map[[2]string]*ingress{}, hosts: map[*ingress][]string{},
		backends: map[[2]string]ingressBackend{}, restricted: map[*ingress]bool{},
	}
	for _, i := range p.unclaimed {
		if i.className() == "" {
			p.reject(i.subject(), "it is not served, because it has no class and there are several controllers: "+
				"set ingressClassName, or make one IngressClass the default")
			continue
		}
		p.warn(i.subject(), "it is not served, because the IngressClass %.80q does not exist: "+
			"create it with the controller %s, use the class %s, or install its controller",
			i.className(), ControllerName, ClassName)
	}
	for _, i := range p.retained {
		p.warn(i.subject(), "it has no class, so muster serves it until another controller gives it an address, "+
			"and without that controller's access rules: set ingressClassName")
	}
	var accepted []*ingress
	for _, i := range p.ingresses {
		if p.checkAnnotations(i) {
			accepted = append(accepted, i)
		} else {
			r.restricted[i] = true
		}
	}
	for _, i := range canariesLast(p.ingresses) {
		if r.addRules(i); r.restricted[i] {
			delete(r.hosts, i) // it gets no address and no certificate
		}
	}
	for _, i := range accepted {
		r.addDefaultBackend(i)
	}
	blocked := r.closeBlockedRoutes()
	r.recordClassless(blocked)
	p.addCertificates(r.hosts)
	addresses := p.addresses("", Machine.servesIngress)
	for _, i := range p.ingresses {
		change := statusChange{have: i.Status.LoadBalancer.Ingress}
		if len(r.hosts[i]) > 0 {
			change.want = addresses
		}
		if p.statuses[i.subject()] = change; len(addresses) == 0 {
			p.warn(i.subject(), "it has no address, because no trusted ingress node is running: "+
				"run `muster node settings set ingress --node NAME ingress=true`")
		}
	}
}

// canariesLast keeps an Ingress that should get only some requests from taking the paths of its main Ingress.
func canariesLast(all []*ingress) []*ingress {
	var others, canaries []*ingress
	for _, i := range all {
		if i.Annotations["nginx.ingress.kubernetes.io/canary"] == "true" {
			canaries = append(canaries, i)
		} else {
			others = append(others, i)
		}
	}
	return append(others, canaries...)
}

func (r router) addRules(i *ingress) {
	for _, rule := range i.Spec.Rules {
		for _, path := range rule.HTTP.Paths {
			at := route.Route{Host: cmp.Or(rule.Host, route.AnyHost), Path: strings.TrimRight(path.Path, "/")}
			if path.PathType == "Exact" {
				at.Path = route.ExactPath + path.Path
			} else if !r.restricted[i] && strings.ContainsAny(path.Path, "*(") {
				r.warn(i.subject(), "the path %.80q is matched as a literal prefix, not as a pattern", path.Path)
			}
			r.addRoute(i, at, path.Backend)
		}
	}
	if len(i.Spec.Rules) == 0 && i.Spec.DefaultBackend != nil {
		r.addRoute(i, route.Route{Host: route.AnyHost}, *i.Spec.DefaultBackend)
	}
}

// addDefaultBackend routes the remaining paths of an Ingress's hosts, and the remaining hosts.
func (r router) addDefaultBackend(i *ingress) {
	if i.Spec.DefaultBackend == nil {
		return
	}
	for _, rule := range i.Spec.Rules {
		if rule.Host != "" && r.owners[[2]string{rule.Host}] == nil {
			r.addRoute(i, route.Route{Host: rule.Host}, *i.Spec.DefaultBackend)
		}
	}
	if at := (route.Route{Host: route.AnyHost}); r.ownerOf(at) == "" && r.cluster.Namespaces[i.Namespace] == "" {
		r.addRoute(i, at, *i.Spec.DefaultBackend)
	}
}

func (r router) ownerOf(at route.Route) string {
	if other := r.owners[[2]string{at.Host, at.Path}]; other != nil {
		return "the Ingress " + other.Ref().String()
	}
	if r.held.HasRoute(at) && !r.Claims.HasRoute(at) { // a later wildcard does not displace a host
		return ""
	}
	return r.Claims.RouteOwner(at)
}

func (r router) addRoute(i *ingress, at route.Route, backend ingressBackend) {
	name := at.Host + cmp.Or(strings.TrimPrefix(at.Path, route.ExactPath), "/")
	key := [2]string{at.Host, at.Path}
	if err := r.checkHost(i, at.Host); err != nil {
		r.reject(i.subject(), "%.300s is not routed: %v", name, err)
		return
	}
	// Traefik's users repeat a route in two Ingresses, for HTTP and for HTTPS. The later one may have the certificate.
	if first := r.owners[key]; first != nil && !r.restricted[first] && first.Namespace == i.Namespace && r.backends[key] == backend {
		r.hosts[i] = append(r.hosts[i], at.Host)
		return
	}
	if owner := r.ownerOf(at); owner != "" {
		r.reject(i.subject(), "%.300s is not routed, because %s uses it: choose another host", name, owner)
		return
	}
	if backend.Service.Name == "" {
		r.reject(i.subject(), "%.300s is not routed, because its backend is not a Service", name)
		return
	}
	if !r.reserveBytes(i, routeBytes+len(name)) {
		r.reject(i.subject(), "some paths are not routed, because %v", errTooLarge)
		return
	}
	if r.restricted[i] {
		at.PortIndex = -1
	} else if port, found := r.backendPort(i.Namespace, backend); found {
		at.Port, at.H2C = port.Port, port.AppProtocol == "kubernetes.io/h2c"
	} else { // respond with 503, instead of passing the requests to a shorter path
		at.PortIndex = -1
		r.warn(i.subject(), "%.300s has no backend: the Service %s or its TCP port does not exist", name, backend.Service.Name)
	}
	record := r.record(i.Namespace, backend.Service.Name)
	record.Routes, r.hostGroups.chosen[at.Host] = append(record.Routes, at), r.cluster.Namespaces[i.Namespace]
	r.owners[key], r.backends[key], r.hosts[i] = i, backend, append(r.hosts[i], at.Host)
}

func (p *plan) backendPort(namespace string, backend ingressBackend) (servicePort, bool) {
	if s, want := p.byName[namespace+"/"+backend.Service.Name], backend.Service.Port; s != nil {
		for _, port := range s.Spec.Ports {
			if port.protocol() == "tcp" && (port.Port == want.Number || want.Name != "" && port.Name == want.Name) {
				return port, true
			}
		}
	}
	return servicePort{}, false
}
