package servicemetrics

import (
	"context"
	"maps"
	"net/http"
	"net/netip"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"muster/node/feature"
	"muster/node/frameworks/definition"
	"muster/node/netmap"
	"muster/offers/acl/mask"
	"muster/offers/extension/composelabel"
)

// targetGroup is an element of the response to Prometheus's http_sd_configs.
type targetGroup struct {
	Targets []string          `json:"targets"`
	Labels  map[string]string `json:"labels"`
}

const metaPrefix = "__meta_muster_"

var errNoMap = feature.Errorf(http.StatusServiceUnavailable,
	"the addresses of instances are not known: the leader is starting, or no node has the setting cluster_network")

// serveTargets serves TargetsPath. It lists each TCP port of each instance.
func (f *Feature) serveTargets(c *collector, w http.ResponseWriter, r *http.Request) error {
	if r.URL.RawQuery != "" {
		return feature.Errorf(http.StatusBadRequest, "there are no parameters: select targets with relabel_configs")
	}
	m := f.cfg.Map()
	if m.Scope != nil || len(m.Nodes)+len(m.Services) == 0 { // an empty list would make Prometheus drop its targets
		return errNoMap
	}
	states, err := c.targets.get(r.Context(), c, m)
	if err != nil {
		return err
	}

	grant, masked := f.grant(r), mask.Applies(f.cfg.ACLs, feature.Principal(r))
	groups := []targetGroup{}
	for _, name := range slices.Sorted(maps.Keys(m.Services)) {
		service := m.Services[name]
		state, exists := states[service.ID]
		if !exists || !grant.Covers(service.ID) {
			continue
		}
		common := serviceLabels(state.app, masked)
		for _, b := range service.Backends {
			labels := instanceLabels(m, b, state.versions[b.Task])
			maps.Copy(labels, common)
			groups = append(groups, portTargets(b, labels)...)
		}
	}
	return feature.WriteJSON(w, groups)
}

var invalidInLabelName = regexp.MustCompile(`\W`)

func serviceLabels(a *definition.App, masked bool) map[string]string {
	labels := map[string]string{metaPrefix + "service": a.ID}
	if project := a.Labels[composelabel.Project]; project != "" {
		labels[metaPrefix+"project"] = project
	}
	own := a.Labels
	if masked {
		own = definition.MaskedLabels(own)
	}
	for _, key := range slices.Sorted(maps.Keys(own)) { // several keys can map to one name
		if !strings.HasPrefix(key, "muster.") {
			labels[metaPrefix+"label_"+invalidInLabelName.ReplaceAllString(key, "_")] = own[key]
		}
	}
	return labels
}

func instanceLabels(m *netmap.Map, b netmap.Backend, version int) map[string]string {
	labels := map[string]string{
		metaPrefix + "task": b.Task, metaPrefix + "state": string(b.State), metaPrefix + "version": versionLabel(version),
	}
	if b.Index != nil {
		labels[metaPrefix+"index"] = strconv.Itoa(*b.Index)
	}
	if node := m.Nodes[b.Node]; node != nil {
		labels[metaPrefix+"node"] = node.Name
		if node.Machine.IsValid() {
			labels[metaPrefix+"node_address"] = node.Machine.String()
		}
	}
	return labels
}

// portTargets returns a target for each TCP port of an instance. An instance that has its own address and declares no
// such port gets a target without a port, which relabeling can complete.
func portTargets(b netmap.Backend, labels map[string]string) (groups []targetGroup) {
	for _, p := range b.Ports {
		if p.Protocol != "tcp" {
			continue
		}
		own := maps.Clone(labels)
		own[metaPrefix+"port_name"] = p.Name
		own[metaPrefix+"port_number"] = strconv.Itoa(int(p.Virtual))
		if !b.Own {
			own[metaPrefix+"host_port"] = strconv.Itoa(int(p.Target))
		} else if p.Host != 0 {
			own[metaPrefix+"host_port"] = strconv.Itoa(int(p.Host))
		}
		groups = append(groups, targetGroup{[]string{netip.AddrPortFrom(b.Address, p.Target).String()}, own})
	}
	if len(groups) == 0 && b.Own {
		return []targetGroup{{[]string{b.Address.String()}, labels}}
	}
	return groups
}

// stateCache holds the state of the services in the network map. However many clients discover targets, the scheduler
// copies it at most once a second.
type stateCache struct {
	mu      sync.Mutex // held during the fetch, so that concurrent callers share it
	fetched time.Time
	states  map[string]serviceState
}

func (s *stateCache) get(ctx context.Context, c *collector, m *netmap.Map) (map[string]serviceState, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if time.Since(s.fetched) < time.Second {
		return s.states, nil
	}
	var ids []string
	for _, service := range m.Services {
		ids = append(ids, service.ID)
	}
	states, err := c.fetchStates(ctx, ids)
	if err != nil {
		return nil, err
	}
	s.states = states
	s.fetched = time.Now()
	return states, nil
}
