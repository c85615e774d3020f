package tenancy

import (
	"encoding/json"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"muster/node/frameworks/kubernetes/kubeapi"
	"muster/node/frameworks/kubernetes/kubeapi/kubeapitest"
	"muster/node/frameworks/kubernetes/spec"
	"muster/node/netmap"
	"muster/offers/tenant"
)

func newPlanner(settings tenant.Settings) planner {
	settings.ID = "/shop"
	service := func(id, address string) *netmap.Service {
		return &netmap.Service{ID: id, Backends: []netmap.Backend{
			{Address: netip.MustParseAddr(address), Own: true},
			{Address: netip.MustParseAddr("10.213.9.1")}, // in the host's network
		}}
	}
	p := planner{
		cluster: spec.Cluster{Name: "k", Namespaces: map[string]string{"shop": "/shop", "eu": "/shop/eu", "bank": "/bank"}},
		Environment: Environment{
			Directory: tenant.NewDirectory(tenant.Groups{"/shop": settings, "/bank": {ID: "/bank"}}, nil),
			Network: &netmap.Map{
				Ranges: netmap.Ranges{Tasks: []netip.Prefix{netip.MustParsePrefix("10.0.0.0/16")}},
				Services: map[string]*netmap.Service{
					"db": service("/shop/db", "10.0.0.2"), "other": service("/shopping/db", "10.0.0.3"),
					"pods": service("/shop/_kubernetes/k/shop", "10.0.0.4"),
				},
			},
		},
		existing: map[key]metadata{},
	}
	for _, name := range []string{"shop", "default", systemNamespace} {
		p.existing[key{namespaces, "", name}] = metadata{}
	}
	return p
}

// specOf returns the JSON of a planned object's specification, or "".
func specOf(t *testing.T, p planner, k key) string {
	t.Helper()
	for _, m := range p.manifests() {
		if m.key == k {
			text, err := json.Marshal(m.spec)
			if err != nil {
				t.Fatal(err)
			}
			return string(text)
		}
	}
	return ""
}

func TestDeniedPrefixesMatchTheGroupPolicy(t *testing.T) {
	tenants := []string{"/a.b", "/bank", "/library", "/shop", "/shop/eu", "/shop/us"}
	for _, group := range append([]string{"/kubernetes/k"}, tenants...) {
		rules := tenant.Rules{Group: group, Tenants: tenants}
		denied := deniedPrefixes(rules)
		for _, registry := range []string{"", "docker.io/", "index.docker.io/", "registry-1.docker.io/", "example.org/"} {
			for _, name := range strings.Fields("bank bank/x:1 banking/x shop/x shop/eu/x shop/us/x@sha256:0 library/x a.b/x") {
				image := registry + name
				matched := slices.ContainsFunc(denied, func(prefix string) bool { return strings.HasPrefix(image, prefix) })
				if matched == rules.AllowsImage(image) {
					t.Errorf("group %s, image %s: denied: %t", group, image, matched)
				}
			}
		}
	}
}

func TestOtherNamespacesAreRestrictedOnlyWithTheBaseline(t *testing.T) {
	p, policy := newPlanner(tenant.Settings{}), key{admissionPolicies, "", "muster-other-namespaces"}
	if got := specOf(t, p, policy); got != "" {
		t.Errorf("without the baseline: got %s", got)
	}
	p.cluster.Baseline = true
	got := specOf(t, p, policy)
	if !strings.Contains(got, `\"shop/\"`) ||
		!strings.Contains(got, `"NotIn","values":["bank","eu","shop","kube-system"]`) {
		t.Errorf("got %s", got)
	}
}

func TestQuotaGivesContainersDefaults(t *testing.T) {
	p := newPlanner(tenant.Settings{Quota: tenant.Quota{"mem": 1024}})
	p.RoleQuota = true
	for namespace, want := range map[string]string{
		"shop": `"default":{"memory":"256Mi"}`, "default": `"default":{},"defaultRequest":{"cpu"`, systemNamespace: "",
	} {
		got := specOf(t, p, key{limitRanges, namespace, limitRangeName})
		if !strings.Contains(got, want) || want == "" && got != "" {
			t.Errorf("%s: got %s, want %s", namespace, got, want)
		}
	}
	if got := specOf(t, p, key{admissionPolicies, "", "muster-namespace-shop"}); !strings.Contains(got, "resized") {
		t.Errorf("resizes are allowed: %s", got)
	}
	p.existing[key{limitRanges, "shop", "own"}] = metadata{}
	if got := specOf(t, p, key{limitRanges, "shop", limitRangeName}); got != "" {
		t.Errorf("next to another LimitRange: got %s", got)
	}
}

func TestNetworkPoliciesFollowTheGroupsSettings(t *testing.T) {
	const ingress = `{"ingress":[{"from":[{"ipBlock":{"cidr":"10.0.0.2/32"}},{"namespaceSelector":{"matchExpressions":` +
		`[{"key":"kubernetes.io/metadata.name","operator":"In","values":["eu","shop"]}]}}]}],` +
		`"podSelector":{},"policyTypes":["Ingress"]}`
	const egress = `{"egress":[{"to":[{"ipBlock":{"cidr":"10.0.0.0/16"}}]}`
	const end = `],"podSelector":{},"policyTypes":["Egress"]}`
	for _, test := range []struct {
		settings          tenant.Settings
		always, byDefault string
	}{
		{tenant.Settings{}, "", ""},
		{tenant.Settings{Isolated: new(true)}, ingress, ""},
		{tenant.Settings{Isolated: new(true), Allow: []tenant.Allowance{tenant.OutsideClients}}, "", ingress},
		{tenant.Settings{Egress: []string{"none"}}, egress + end, ""},
		{tenant.Settings{Egress: []string{"unreadable"}}, egress + end, ""},
		{
			tenant.Settings{Egress: []string{"255.255.255.252/30:443 except 255.255.255.252"}},
			egress + `,{"ports":[{"endPort":443,"port":443,"protocol":"TCP"}],"to":[{"ipBlock":{"cidr":"255.255.255.253/32"}},` +
				`{"ipBlock":{"cidr":"255.255.255.254/31"}}]}` + end, "",
		},
	} {
		for name, want := range map[string]string{"muster-group": test.always, "muster-group-default": test.byDefault} {
			if got := specOf(t, newPlanner(test.settings), key{networkPolicies, "shop", name}); got != want {
				t.Errorf("%+v: %s:\n got %s\nwant %s", test.settings, name, got, want)
			}
		}
	}
}

func TestPodsOfATeamReachOnlyTheLinkLocalAddressesThatItsGroupNames(t *testing.T) {
	const everywhere = `{"cidr":"0.0.0.0/0","except":["169.254.0.0/16","100.100.100.200/32","168.63.129.16/32"]}`
	for _, test := range []struct {
		settings tenant.Settings
		want     string
	}{
		{tenant.Settings{}, everywhere},
		{tenant.Settings{Egress: []string{"0.0.0.0/0:80"}}, everywhere},
		{tenant.Settings{Egress: []string{"169.254.169.254:80"}}, `{"cidr":"169.254.169.254/32"}`},
		{tenant.Settings{Allow: []tenant.Allowance{tenant.HostNetwork}}, ""},
	} {
		p := newPlanner(test.settings)
		p.Directory.Secured = true
		got := specOf(t, p, key{networkPolicies, "shop", "muster-group"})
		if !strings.Contains(got, test.want) || (got == "") != (test.want == "") {
			t.Errorf("%+v: got %s, want %s", test.settings, got, test.want)
		}
	}
}

func TestControllerSecuresRepairsAndReleasesANamespace(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var mu sync.Mutex
		api, p := kubeapitest.New(), newPlanner(tenant.Settings{Isolated: new(true)})
		cluster := spec.Cluster{Name: "k", Namespaces: map[string]string{"shop": "/shop"}}
		c := New(Config{
			API: kubeapi.Client{Transport: api},
			Cluster: func() spec.Cluster {
				mu.Lock()
				defer mu.Unlock()
				return cluster
			},
			Environment: func() (Environment, <-chan struct{}) { return p.Environment, nil },
		})
		expect := func(when string, applied bool, count int, label string) {
			t.Helper()
			time.Sleep(time.Minute) // virtual time
			synctest.Wait()
			objects := api.List(admissionPolicies.resource) + api.List(admissionBindings.resource) + api.List("networkpolicies")
			got, _ := c.Status()
			if got != applied || strings.Count(objects, managedLabel) != count ||
				!strings.Contains(api.List("namespaces"), label) {
				t.Errorf("%s: applied: %t; got %s and %s", when, got, objects, api.List("namespaces"))
			}
		}
		api.SetMode("networkpolicies", kubeapitest.Down)
		go c.Run(t.Context())
		expect("while a watch is down", false, 0, "null")
		api.SetMode("networkpolicies", kubeapitest.Healthy)
		expect("at first", true, 3, "baseline")

		api.Delete("networkpolicies", "muster-group")
		api.Put("namespaces", `{"metadata": {"name": "shop", "labels": {"`+enforceLabel+`": "privileged"}}}`)
		expect("after changes", true, 3, "baseline")
		api.Put("namespaces", `{"metadata": {"name": "shop", "labels": {"`+enforceLabel+`": "restricted"}}}`)
		expect("with a stricter level", true, 3, "restricted")

		mu.Lock()
		cluster.Namespaces = nil
		mu.Unlock()
		expect("without a group", true, 0, "restricted")
	})
}
