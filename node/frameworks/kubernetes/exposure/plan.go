package exposure

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"net/netip"
	"slices"

	"muster/node/frameworks/kubernetes/spec"
	"muster/node/netmap"
	"muster/node/netmap/exposed"
	"muster/node/netmap/route"
	"muster/offers/extension/pool"
)

const maxAddresses = 16 // in the status of an object

// Environment is the state of the muster cluster that a plan depends on.
type Environment struct {
	Claims       exposed.Claims         // of muster and its services
	IsOffered    func(port uint16) bool // whether a task can get the port as a host port
	TenantPorts  func() map[uint64]bool // the host ports of tenants' services
	IngressPorts []uint16
	Machines     []Machine

	CheckGroup func(group, host string, port uint16) error // see placement.Policy.CheckExposure
	GroupPools func(group string) pool.Selector            // the pools that a group may use

	// ReservePorts keeps tenants from getting the ports until release is called. It returns the host ports that they
	// have got before. Calls must not overlap.
	ReservePorts func(context.Context, []route.Published) (tenantPorts map[uint64]bool, release func(), err error)
}

// Machine is a responsive node of the cluster network whose address is known to be its own.
type Machine struct {
	Agent   string
	Pool    string
	Address netip.Addr
	Ingress bool
	Trusted bool // it may receive the traffic of other nodes' pods
}

// objects holds what a plan needs from Kubernetes.
type objects struct {
	services  []*service
	ingresses []*ingress // only those that muster serves
	foreign   []*ingress // the others
	unclaimed []*ingress // see lacksController
	retained  []*ingress // served only because they were before another controller was installed
	slices    []*endpointSlice
	secrets   []*secret
	pods      []*pod // only if a namespace belongs to a group
	podAgents map[string]string
}

// finding is a part of an object that does not work as specified.
type finding struct {
	subject
	message string
	problem bool // a port or route is closed
}

type statusChange struct{ have, want []address }

// plan is the desired state of one cluster's records and statuses.
type plan struct {
	Environment
	objects
	cluster spec.Cluster
	byName  map[string]*service // by NAMESPACE/NAME

	records      map[string]*exposed.Service // by name in the network map
	statuses     map[subject]statusChange
	newNodePorts []route.Published // those that are not stored yet
	findings     []finding
	ingressBytes map[string]int // by namespace
	hostGroups   hostGroups
}

// newPlan computes a plan. stored holds the records of all clusters.
func newPlan(cluster spec.Cluster, o objects, env Environment, stored []exposed.Service) *plan {
	env.Claims = maps.Clone(env.Claims)
	p := &plan{
		Environment: env, objects: o, cluster: cluster, byName: map[string]*service{},
		records: map[string]*exposed.Service{}, statuses: map[subject]statusChange{}, ingressBytes: map[string]int{},
	}
	p.hostGroups = p.newHostGroups(stored)
	slices.SortStableFunc(o.services, func(a, b *service) int { return cmp.Compare(a.CreationTimestamp, b.CreationTimestamp) })
	slices.SortStableFunc(o.ingresses, func(a, b *ingress) int { return cmp.Compare(a.CreationTimestamp, b.CreationTimestamp) })
	for _, s := range o.services {
		p.byName[s.Ref().String()] = s
	}
	held := exposed.Claims{}
	for _, s := range stored {
		if s.Cluster == cluster.Name {
			held.Add(s.Object, s.Published, s.Routes)
		} else {
			p.Claims.AddClusters(s)
		}
	}
	p.addPorts(held)
	if cluster.Exposes(spec.Ingresses) {
		p.addIngresses(held)
	}
	p.addEndpoints()
	p.addGroupPods()
	if cluster.Exposes(spec.LoadBalancers) {
		p.addLoadBalancerStatuses()
	}
	return p
}

func (p *plan) warn(s subject, format string, args ...any) {
	p.findings = append(p.findings, finding{s, fmt.Sprintf(format, args...), false})
}

func (p *plan) reject(s subject, format string, args ...any) {
	p.findings = append(p.findings, finding{s, fmt.Sprintf(format, args...), true})
}

func (p *plan) recordName(namespace, name string) string {
	return name + "." + namespace + "." + p.cluster.FrameworkName() + "." + netmap.VIPDomain
}

// record returns the record of a Service, and creates it if necessary.
func (p *plan) record(namespace, name string) *exposed.Service {
	key, ref := p.recordName(namespace, name), namespace+"/"+name
	if p.records[key] != nil {
		return p.records[key]
	}
	p.records[key] = &exposed.Service{Name: key, Cluster: p.cluster.Name, Object: ref, Expose: p.cluster.Expose}
	switch s := p.byName[ref]; {
	case s == nil:
	case len(s.Spec.Selector) == 0:
		p.warn(s.subject(), "it has no selector, and clients outside Kubernetes reach only endpoints that are pods")
	case s.Spec.SessionAffinity == "ClientIP":
		p.warn(s.subject(), "sessionAffinity does not apply to clients outside Kubernetes")
	}
	return p.records[key]
}

// addresses returns the status entries for the selected machines.
func (p *plan) addresses(mode string, selected func(Machine) bool) (all []address) {
	for _, m := range p.Machines {
		a := address{m.Address.String(), mode}
		if len(all) < maxAddresses && selected(m) && !slices.Contains(all, a) {
			all = append(all, a)
		}
	}
	return all
}
