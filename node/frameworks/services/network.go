package services

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"muster/node/frameworks/definition"
	"muster/node/frameworks/placement"
	"muster/node/netmap/route"
)

// NetworkDefinition holds the fields of a service's definition that configure the cluster network.
type NetworkDefinition struct {
	ID        string
	AllowFrom []string
	AllowAll  bool
	Team      string // the innermost group that has had a deployer while the service existed
	Routes    []route.Route
	Ports     []DeclaredPort
	Published []route.Published
	Selectors map[string]placement.Selector // those of Published, by key
	Aliases   []string
	FailOpen  bool
	Locality  string

	CanaryConfig string // the version in the DiscoveryInfo of the canaries; empty unless an update awaits promotion

	LeftBehind []string // IDs of tasks that must get no connections, because their instance continues from a copy

	ComposeLabels map[string]string // nil unless the service belongs to a Compose project
	Single        bool              // that service has one instance
	WasTenant     bool              // that service has belonged to a tenant
}

// recordTenant permanently stores a service's team, and marks a tenant's Compose service. When the group loses its last
// deployer or its settings, the service must not open, and its names must not become trusted.
func (sv *Service) recordTenant() {
	tenants := sv.policy.Directory()
	if !sv.wasTenant && optionsOf(sv.App).ProjectNetworks && tenants.Owner(sv.id) != "" {
		sv.wasTenant = true
		sv.store()
	}
	if team := tenants.TeamOf(sv.id); sv.App != nil && len(team) > len(sv.team) {
		sv.team = team
		sv.store()
	}
}

// RecordTenants must be called after the tenants have changed.
func (s *Scheduler) RecordTenants() {
	for _, id := range slices.Sorted(maps.Keys(s.services)) {
		s.services[id].recordTenant()
	}
}

// DeclaredPort is one of a service's portDefinitions.
type DeclaredPort struct {
	Name string `json:"name"`
	Port uint16 `json:"port"`
}

// HostNetworkPort returns the declared port number that corresponds to a port of a task on the host network, or 0. The
// declared port is found by name, or by position if the task's port has no name.
func (d NetworkDefinition) HostNetworkPort(name string, position int) uint16 {
	for i, p := range d.Ports {
		if p.Name == name && (name != "" || i == position) {
			return p.Port
		}
	}
	return 0
}

// NetworkDefinitions returns the definition of every service in the scheduler's stored entries, sorted by ID.
func NetworkDefinitions(entries map[string][]byte) (out []NetworkDefinition) {
	for key, value := range entries {
		if d, ok := NetworkDefinitionOf(key, value); ok {
			out = append(out, d)
		}
	}
	slices.SortFunc(out, func(a, b NetworkDefinition) int { return cmp.Compare(a.ID, b.ID) })
	return out
}

// DefinitionKeyPrefix starts the keys of the service definitions in Store, which also has an entry for each instance.
const DefinitionKeyPrefix = serviceKeys + "/"

// NetworkDefinitionOf is like NetworkDefinitions, but for a single entry. It also reports whether the entry holds a
// service.
func NetworkDefinitionOf(key string, value []byte) (NetworkDefinition, bool) {
	if !strings.HasPrefix(key, DefinitionKeyPrefix) {
		return NetworkDefinition{}, false
	}
	d := NetworkDefinition{ID: key[len(serviceKeys):]}
	var r serviceRecord
	switch {
	case json.Unmarshal(value, &r) != nil: // unreadable entry: keep other services out until it is fixed
		d.AllowFrom = []string{d.ID}
	case r.App != nil:
		d.AllowFrom, d.Routes, d.Locality = r.App.AllowFrom, routes(r.App), r.App.Locality
		d.Published, d.Selectors = publishedPorts(r.App), portSelectors(r.App)
		d.Aliases, d.FailOpen = r.App.Aliases, r.App.FailOpen
		if awaitsPromotion(r.CanaryConfig, r.App, r.Active) {
			d.CanaryConfig = r.CanaryConfig
		}
	case r.Active != nil: // the service is being deleted; another service may already use its hosts
		d.AllowFrom, d.Locality = r.Active.AllowFrom, r.Active.Locality
	}
	d.LeftBehind = r.LeftBehind
	a := cmp.Or(r.App, r.Active, &definition.App{})
	d.AllowAll, d.Team = a.AllowAll, r.Team
	for _, p := range a.PortDefinitions {
		d.Ports = append(d.Ports, DeclaredPort{p.Name, uint16(p.Port)})
	}
	if optionsOf(a).ProjectNetworks {
		d.WasTenant = r.WasTenant
		d.ComposeLabels, d.Single = a.Labels, a.Instances <= 1 && !a.IsGlobal() && a.Autoscale == nil
	}
	return d, true
}

func routes(a *definition.App) (out []route.Route) {
	for _, e := range a.Expose {
		port, ok := a.TCPPort(e.Port)
		if !ok {
			continue // validation rejects such a definition
		}
		out = append(out, route.Route{
			Host: e.Host, Path: e.Path, Listen: uint16(e.Listen),
			PortName: port.Name, Port: uint16(port.Number), PortIndex: port.Index,
			H2C: e.Protocol == "h2c", RedirectHTTP: e.RequiresHTTPS(),
			Certificate: route.CertificateSource(e.CertificateSource()), Options: routeOptions(e),
		})
	}
	return out
}

func routeOptions(e definition.Expose) route.Options {
	o := route.Options{
		AllowAddresses: e.AllowedNetworks(), Login: e.Login,
		RedirectTo: e.RedirectTo, StripPath: e.StripPath, Sticky: e.Sticky, CanaryPercent: e.CanaryPercent,
		NoAccessLog: e.AccessLog != nil && !*e.AccessLog,
	}
	if e.CertificateSecret != "" {
		o.CertificateSecret = definition.Path(e.CertificateSecret, "/")
	}
	if e.PasswordSecret != "" {
		o.PasswordSecret = definition.Path(e.PasswordSecret, "/")
	}
	if l := e.RateLimit; l != nil {
		o.RateLimit = route.RateLimit{PerSecond: l.PerSecond, Burst: l.EffectiveBurst()}
	}
	return o
}

// checkExposeConflicts rejects a change that would give two services the same ingress address. It also rejects a change
// that would give one host two different certificates.
func (ns *namespace) checkExposeConflicts(c Change) error {
	var changed []*definition.App
	for _, id := range slices.Sorted(maps.Keys(c)) {
		if c[id] != nil && len(c[id].Expose) > 0 {
			changed = append(changed, c[id])
		}
	}
	if len(changed) == 0 {
		return nil
	}
	type hostUse struct{ service, certificate string }
	addresses, hosts := map[string]string{}, map[string]hostUse{}
	claim := func(id string, e definition.Expose) {
		addresses[e.Address()] = id
		if first, ok := hosts[e.Host]; e.Host != "" && (!ok || id < first.service) { // independent of map order
			hosts[e.Host] = hostUse{id, describeCertificate(e)}
		}
	}
	for _, a := range ns.addressRivals(c) {
		for _, e := range a.Expose {
			claim(a.ID, e)
		}
	}
	for _, a := range changed {
		for i, e := range a.Expose {
			at, certificate := fmt.Sprintf("/expose(%d)", i), describeCertificate(e)
			if other, taken := addresses[e.Address()]; taken {
				return invalid(at, "%s cannot use %s, because %s already exposes it", a.ID, e.Address(), other)
			}
			if other, shared := hosts[e.Host]; shared && other.certificate != certificate {
				field := "/certificate"
				if e.CertificateSecret != "" {
					field = "/certificateSecret"
				}
				return invalid(at+field, "%s has %s for %s, but %s has %s: a host has one certificate",
					a.ID, certificate, e.Host, other.service, other.certificate)
			}
			claim(a.ID, e)
		}
	}
	return nil
}

// describeCertificate returns the same text for two routes only if they have the same certificate.
func describeCertificate(e definition.Expose) string {
	if e.CertificateSecret != "" {
		return "the secret " + definition.Path(e.CertificateSecret, "/")
	}
	return strconv.Quote(e.CertificateSource())
}
