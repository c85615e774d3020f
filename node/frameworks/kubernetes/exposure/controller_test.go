package exposure

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"muster/node/feature"
	"muster/node/feature/featuretest"
	"muster/node/frameworks/kubernetes/kubeapi"
	"muster/node/frameworks/kubernetes/kubeapi/kubeapitest"
	"muster/node/frameworks/kubernetes/spec"
	"muster/node/netmap/exposed"
	"muster/node/netmap/route"
	"muster/offers/extension/pool"
	"muster/offers/registry"
)

type harness struct {
	*testing.T
	*kubeapitest.Server
	table      *feature.Table[exposed.Service]
	controller *Controller
	stop       func()
	writes     int
	tenantPort uint64
}

func testEnvironment() Environment {
	claims := exposed.Claims{}
	claims.Add("/shop", []route.Published{{Port: 5432}}, []route.Route{{Host: "shop.test"}, {Host: "*.preview.test"}})
	return Environment{
		CheckGroup: func(_, host string, port uint16) error {
			if port == 80 || strings.Contains(host, "*") {
				return errors.New("denied by the group")
			}
			return nil
		},
		Claims: claims, IsOffered: func(port uint16) bool { return port == 31000 }, IngressPorts: []uint16{443},
		Machines: []Machine{
			{"gateway", "", netip.MustParseAddr("192.0.2.1"), true, true},
			{"voter", "", netip.MustParseAddr("192.0.2.2"), false, true},
			{"worker", "", netip.MustParseAddr("192.0.2.3"), true, false},
		},
		GroupPools: func(string) pool.Selector { return nil },
	}
}

func runTest(t *testing.T, test func(*harness)) {
	synctest.Test(t, func(t *testing.T) {
		h, log := &harness{T: t, Server: kubeapitest.New(), stop: func() {}}, featuretest.NewLog()
		log.Before = func(*registry.Op) error { h.writes++; return nil }
		h.table = feature.NewTable[exposed.Service](featuretest.Leading(t, log), exposed.Store)
		defer func() { h.stop() }()
		h.restart(exposing(spec.ExposeAll))
		test(h)
	})
}

func exposing(kinds ...string) spec.Cluster { return spec.Cluster{Name: "k", Expose: kinds} }

// restart replaces the controller, as a new leader does.
func (h *harness) restart(cluster spec.Cluster) {
	h.stop()
	tenantPort := h.tenantPort
	c := New(Config{
		API: kubeapi.Client{Transport: h.Server}, Cluster: func() spec.Cluster { return cluster },
		Table: h.table,
		Environment: func() Environment {
			env := testEnvironment()
			env.TenantPorts = func() map[uint64]bool { return map[uint64]bool{tenantPort: true} }
			env.ReservePorts = h.reservePorts
			return env
		},
		PodAgents: func(context.Context) (map[string]string, error) {
			return map[string]string{"a": "worker", "b": "voter"}, nil
		},
	})
	ctx, cancel := context.WithCancel(h.Context())
	var running sync.WaitGroup
	running.Go(func() { c.Run(ctx) })
	h.controller, h.stop = c, func() { cancel(); running.Wait() }
	advance(time.Second)
}

func advance(d time.Duration) {
	time.Sleep(d) // virtual time
	synctest.Wait()
}

func (h *harness) apply(kind, name, spec string, annotations ...string) {
	h.Put(kind, fmt.Sprintf(`{"metadata": {"namespace": "ns", "name": %q, "uid": %[1]q, "annotations": {%s}}, "spec": {%s}}`,
		name, strings.Join(annotations, ","), spec))
	advance(time.Second)
}

func (h *harness) record(name string) exposed.Service {
	s, _, err := h.table.Get(name + ".ns.kubernetes-k.l4lb.thisdcos.directory")
	if err != nil {
		h.Fatal(err)
	}
	return s
}

func (h *harness) ports(name string) (all []uint16) {
	for _, p := range h.record(name).Published {
		all = append(all, p.Port)
	}
	return all
}

func (h *harness) addresses(kind, name string) (all []string) {
	var o struct{ Status status }
	if err := h.controller.cfg.API.Get(h.Context(), "/v1/"+kind+"/"+name, &o); err != nil {
		h.Fatal(err)
	}
	for _, a := range o.Status.LoadBalancer.Ingress {
		all = append(all, strings.TrimPrefix(a.IP, "192.0.2.")+a.IPMode)
	}
	return all
}

func (h *harness) expect(what string, got any, want string) {
	h.Helper()
	if fmt.Sprint(got) != want {
		h.Errorf("%s: got %v, want %s", what, got, want)
	}
}

// expectProblem checks the status and the events. An empty text means that there is no problem.
func (h *harness) expectProblem(text string) {
	h.Helper()
	problems, _ := h.controller.Status()
	if text == "" && len(problems) > 0 || !strings.Contains(fmt.Sprint(problems), text) || !strings.Contains(h.List("events"), text) {
		h.Errorf("got the problems %q and the events %s, want %q", problems, h.List("events"), text)
	}
}

const (
	loadBalancer = `"type": "LoadBalancer", "selector": {"a": "b"}, `
	webPort      = `"ports": [{"name": "http", "port": 80, "nodePort": 30080}]`
)

func TestServicesBecomePublishedPorts(t *testing.T) {
	for _, c := range []struct{ spec, ports, addresses, problem string }{
		{webPort, "[]", "[]", ""},
		{`"type": "NodePort", ` + webPort, "[30080]", "[]", ""},
		{`"type": "NodePort", "ports": [{"port": 80, "nodePort": 31000}]`, "[31000]", "[]", ""},
		{loadBalancer + `"ports": [{"port": 31000}]`, "[]", "[]", "offers it to tasks"},
		{loadBalancer + webPort, "[80 30080]", "[1Proxy 2Proxy]", ""},
		{loadBalancer + `"ports": [{"port": 80, "nodePort": 31000}]`, "[80 31000]", "[1Proxy 2Proxy]", ""},
		{loadBalancer + `"ports": [{"port": 5432}]`, "[]", "[]", "/shop uses it"},
		{loadBalancer + `"ports": [{"port": 5432, "protocol": "UDP"}]`, "[5432]", "[1Proxy 2Proxy]", ""},
		{loadBalancer + `"ports": [{"port": 443}]`, "[443]", "[2Proxy]", "closed on the ingress nodes"},
		{loadBalancer + `"ports": [{"port": 80, "protocol": "SCTP"}]`, "[]", "[]", "only TCP and UDP"},
		{loadBalancer + `"loadBalancerClass": "other", ` + webPort, "[]", "[]", ""},
		{loadBalancer + `"loadBalancerIP": "192.0.2.9", ` + webPort, "[80]", "[9Proxy]", ""},
		{loadBalancer + `"loadBalancerIP": "x", ` + webPort, "[]", "[]", "loadBalancerIP"},
		{loadBalancer + `"loadBalancerSourceRanges": ["10.0.0.0/8"], ` + webPort, "[]", "[]", "loadBalancerSourceRanges"},
		{loadBalancer + `"loadBalancerSourceRanges": ["0.0.0.0/0", "2001:db8::/32"], ` + webPort, "[]", "[]", "SourceRanges"},
		{loadBalancer + `"loadBalancerSourceRanges": ["0.0.0.0/0", "::/0"], ` + webPort, "[80 30080]", "[1Proxy 2Proxy]", ""},
		{loadBalancer + `"loadBalancerSourceRanges": ["0.0.0.0/0"], ` + webPort, "[80 30080]", "[1Proxy 2Proxy]", ""},
	} {
		runTest(t, func(h *harness) {
			h.apply("services", "web", c.spec)
			h.expect(c.spec, h.ports("web"), c.ports)
			h.expect(c.spec, h.addresses("services", "web"), c.addresses)
			h.expectProblem(c.problem)
		})
	}
}

func TestPortKeepsItsOwner(t *testing.T) {
	runTest(t, func(h *harness) {
		h.apply("services", "web", loadBalancer+webPort)
		h.apply("services", "earlier", loadBalancer+webPort)
		h.expectProblem("the Service ns/web uses it")
		h.Delete("services", "web")
		advance(time.Second)
		h.expect("released ports", h.ports("earlier"), "[80 30080]")
		h.expect("deleted Service", h.ports("web"), "[]")
		h.restart(spec.Cluster{Name: "other", Expose: []string{spec.ExposeAll}})
		h.expectProblem("the Kubernetes cluster k uses it")
	})
}

func TestOnlyServingScheduledPodsAreEndpoints(t *testing.T) {
	runTest(t, func(h *harness) {
		h.apply("services", "web", loadBalancer+`"externalTrafficPolicy": "Local", `+webPort)
		for _, c := range []struct{ ready, want, addresses string }{
			{"true", "[{a worker 10.0.0.1 [{tcp 80 8080}] false} {b voter 10.0.0.2 [{tcp 80 8080}] true}]", "[3Proxy]"},
			{"false", "[{b voter 10.0.0.2 [{tcp 80 8080}] false}]", "[2Proxy]"},
		} {
			h.Put("endpointslices", `{"metadata": {"namespace": "ns", "name": "s", "labels": {"kubernetes.io/service-name": "web"}},
				"ports": [{"name": "http", "port": 8080}], "endpoints": [
				{"addresses": ["10.0.0.1"], "targetRef": {"name": "a", "uid": "a"}, "conditions": {"ready": `+c.ready+`}},
				{"addresses": ["10.0.0.2"], "targetRef": {"name": "b", "uid": "b"}, "conditions": {"ready": false, "serving": true}},
				{"addresses": ["10.0.0.3"], "targetRef": {"name": "mirror", "uid": "mirror"}}, {"addresses": ["10.0.0.4"]}]}`)
			advance(time.Second)
			h.expect("endpoints", h.record("web").Endpoints, c.want)
			h.expect("addresses", h.addresses("services", "web"), c.addresses)
		}
	})
}

func TestOutageWithdrawsPortsOnlyOnRequest(t *testing.T) {
	for _, closed := range []spec.Cluster{exposing(spec.ExposeNone), {Name: "k", Expose: []string{spec.ExposeAll}, Deleting: true}} {
		runTest(t, func(h *harness) {
			h.apply("services", "web", loadBalancer+webPort)
			advance(time.Minute)
			h.SetMode("services", kubeapitest.Down)
			h.restart(exposing(spec.ExposeAll))
			advance(time.Minute)
			problems, _ := h.controller.Status()
			h.expect("ports, writes and problems", []any{h.ports("web"), h.writes, len(problems)}, "[[80 30080] 1 1]")
			h.restart(closed)
			h.expect("ports", h.ports("web"), "[]")
		})
	}
}

func TestHostPortOfTenantBlocksOnlyNewNodePort(t *testing.T) {
	runTest(t, func(h *harness) {
		h.stop()
		h.apply("services", "web", `"type": "NodePort", "ports": [{"port": 80, "nodePort": 31500}]`)
		for _, c := range []struct {
			tenantPort uint64
			want       string
		}{{31500, "[]"}, {31501, "[31500]"}, {31500, "[31500]"}} {
			h.tenantPort = c.tenantPort
			h.restart(exposing(spec.ExposeAll))
			h.expect("ports", h.ports("web"), c.want)
		}
	})
}

func TestEndpointLimitPrefersReadyPods(t *testing.T) {
	runTest(t, func(h *harness) {
		const pod = `{"addresses": ["10.0.0.1"], "targetRef": {"name": %q, "uid": "a"}, "conditions": {"ready": %t, "serving": true}}`
		h.Put("endpointslices", `{"metadata": {"namespace": "ns", "name": "s", "labels": {"kubernetes.io/service-name": "web"}},
			"endpoints": [`+strings.Repeat(fmt.Sprintf(pod, "old", false)+",", maxEndpointPorts)+fmt.Sprintf(pod, "ready", true)+`]}`)
		h.apply("services", "web", loadBalancer+webPort)
		all := h.record("web").Endpoints
		h.expect("endpoints", []any{len(all), all[0].Pod, all[1].Draining}, "[2000 ready true]")
	})
}

func TestIngressOfMissingClassGetsWarning(t *testing.T) {
	runTest(t, func(h *harness) {
		h.apply("ingresses", "in", `"ingressClassName": "traefik"`)
		h.expect("event", strings.Contains(h.List("events"), "install its controller"), "true")
		h.apply("ingressclasses", "traefik", `"controller": "other"`)
		_, warnings := h.controller.Status()
		h.expect("warnings once the class exists", warnings, "[]")
	})
}

func TestLargeChangeClosesPathsInItsFirstCommit(t *testing.T) {
	records := map[string]*exposed.Service{"admin": {Name: "admin", Routes: []route.Route{{PortIndex: -1}}}}
	for n := range 100 {
		records[fmt.Sprint(n)] = &exposed.Service{Name: fmt.Sprint(n), Object: strings.Repeat("x", maxCommitBytes/2)}
	}
	log, commits := featuretest.NewLog(), 0
	table := feature.NewTable[exposed.Service](featuretest.Leading(t, log), exposed.Store)
	log.Before = func(*registry.Op) error {
		if commits++; commits > 1 {
			return context.Canceled
		}
		return nil
	}
	failure := table.Update(t.Context(), func(tx *feature.Tx[exposed.Service]) error { return putChanged(t.Context(), tx, records) })
	if _, found, err := table.Get("admin"); failure == nil || !found {
		t.Errorf("after the update returned %v: found the closing record: %t, %v", failure, found, err)
	}
}

// contestedPort is the host port that a tenant gets just before the reservation.
const contestedPort = 31777

func (h *harness) reservePorts(_ context.Context, ports []route.Published) (map[uint64]bool, func(), error) {
	before := h.writes
	return map[uint64]bool{contestedPort: true}, func() {
		if h.writes == before && ports[0].Port != contestedPort {
			h.Errorf("%v were released before they were stored", ports)
		}
	}, nil
}

func TestNodePortStaysClosedIfTenantGetsItDuringThePlan(t *testing.T) {
	runTest(t, func(h *harness) {
		h.apply("services", "web", fmt.Sprintf(`"type": "NodePort",
			"ports": [{"port": 80, "nodePort": %d}, {"port": 81, "nodePort": 31500}]`, contestedPort))
		h.expect("ports", h.ports("web"), "[31500]")
		h.expectProblem("has it as a host port")
	})
}

func TestExternalIPsGetAWarning(t *testing.T) {
	runTest(t, func(h *harness) {
		h.apply("services", "web", `"externalIPs": ["192.0.2.1"], `+webPort)
		h.expect("event", strings.Contains(h.List("events"), "only pods reach its externalIPs"), "true")
	})
}
