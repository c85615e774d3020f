package placement

import (
	"fmt"
	"strings"
	"testing"

	"muster/node/frameworks/definition"
	"muster/offers/mesos"
	"muster/offers/registry"
	"muster/offers/resource"
	"muster/offers/tenant"
)

func parseInShop(t *testing.T, fields string) *definition.App {
	t.Helper()
	raw, err := definition.Decode([]byte(`{"id":"/shop/web","networks":[{"mode":"container/bridge"}],` + fields + `}`))
	var a *definition.App
	if err == nil && definition.IsPod(raw) {
		a, err = definition.PodOf(raw)
	} else if err == nil {
		a, err = definition.Fields(raw).New()
	}
	if err != nil {
		t.Fatalf("%s: %v", fields, err)
	}
	return a
}

// The leader judges a definition, and a node judges the launched task. Both must reach the same result.
func TestDefinitionAndLaunchedTaskGetTheSameVerdict(t *testing.T) {
	image := func(name string) string { return `"container":{"docker":{"image":"` + name + `"}}` }
	docker := func(more string) string { return `"container":{"docker":{"image":"x",` + more + `}}` }
	volume := func(more string) string {
		return `"container":{"docker":{"image":"x"},"volumes":[{"containerPath":"/v",` + more + `}]}`
	}
	const (
		host     = `,"networks":[{"mode":"host"}]`
		lowPorts = `"parameters":[{"key":"sysctl","value":"net.ipv4.ip_unprivileged_port_start=0"}]`
		member   = `{"name":"a","resources":{},"image":{"id":"x"}}`
		foreign  = `,"secrets":{"s":{"source":"/bank/key"}}`
	)
	for _, c := range []struct {
		fields, want string
		allow        tenant.Allowance
	}{
		{fields: image("shop/web")}, {fields: image("base/alpine")}, {fields: image("example.test/bank/x")},
		{fields: docker(lowPorts)}, {fields: volume(`"groupVolume":"v"`)}, {fields: `"containers":[` + member + `]`},
		{fields: volume(`"secret":"s"`) + `,"secrets":{"s":{"source":"/shop/a/key"}}`},
		{fields: volume(`"hostPath":"volumes/bind..._data","initialize":"empty"`)},
		{image("x") + host, "the host network", ""},
		{image("x") + host, "", tenant.HostNetwork},
		{`"containers":[` + member + `]` + host, "the host network", ""},
		{image("x") + `,"networks":[{"mode":"container","name":"lan"}]`, "cni-networks", tenant.HostNetwork},
		{docker(lowPorts) + host, "sysctl", tenant.HostNetwork},
		{docker(`"parameters":[{"key":"device","value":"/dev/fuse"}]`), "device", ""},
		{docker(`"parameters":[{"key":"pid","value":"host"}]`), `"pid"`, ""},
		{docker(`"privileged":true`), "privileged", ""},
		{`"cmd":"x","user":"nobody"`, "no-image", ""},
		{`"cmd":"x","user":"nobody"`, "", tenant.NoImage},
		{`"cmd":"x"`, `"root" on the node's file system`, tenant.NoImage},
		{`"containers":[` + member + `,{"name":"b","resources":{},"exec":{"command":{"shell":"x"}}}]`, "no-image", ""},
		{image("x") + `,"pools":["shops"]`, "pools: shops", ""},
		{`"containers":[` + member + `],"scheduling":{"placement":{"pools":["all"]}}`, "pools: all", ""},
		{image("bank/x:1"), "another group", ""},
		{image("docker.io/bank/x@sha256:" + strings.Repeat("0", 64)), "another group", ""},
		{image("x") + `,"initSteps":[{"name":"a","cmd":"x","image":"bank/x"}]`, "another group", ""},
		{image("x") + `,"env":{"K":{"secret":"s"}}` + foreign, "/bank/key", ""},
		{volume(`"secret":"s"`) + foreign, "/bank/key", ""},
		{`"container":{"type":"MESOS","docker":{"image":"x","pullConfig":{"secret":"s"}}}` + foreign, "/bank/key", ""},
		{volume(`"config":"c"`) + `,"configs":{"c":{"source":"/bank/c"}}`, "/bank/c", ""},
		{volume(`"hostPath":"/etc"`), "hostPath", ""},
		{volume(`"external":{"name":"v","provider":"dvdi","options":{"dvdi/driver":"local"}}`), "external", ""},
		{image("x") + `,"fetch":[{"uri":"file:///etc/shadow"}]`, "fetch", ""},
		{image("x") + `,"cmd":"x","executor":"/bin/x"`, "custom executor", ""},
	} {
		directory := tenant.NewDirectory(tenant.Groups{"/shop": {Allow: []tenant.Allowance{c.allow}}, "/bank": {}}, nil)
		policy, a := policyWithGroups(directory), parseInShop(t, c.fields)
		operations, err := tryLaunch(a, sampleInstance(a))
		if err != nil {
			t.Fatal(err)
		}
		onNode, pod := tenant.Review{Rules: directory.Rules("/shop", a.ID)}, operations[0].GetLaunchGroup()
		for _, task := range append(operations[0].GetLaunch().GetTaskInfos(), pod.GetTaskGroup().GetTasks()...) {
			onNode.CheckTask(task, pod.GetExecutor())
		}
		for _, err := range []error{policy.CheckConfined("/shop", a.ID, a, ""), onNode.Err()} {
			if (err == nil) != (c.want == "") || !strings.Contains(fmt.Sprint(err), c.want) {
				t.Errorf("%s: got %v, want %q", c.fields, err, c.want)
			}
		}
	}
}

func TestGroupWithoutSettingsIsRestrictedOnlyInSecuredCluster(t *testing.T) {
	a := parseInShop(t, `"cmd":"x","user":"nobody","networks":[]`)
	for _, secured := range []bool{false, true} {
		policy := policyWithGroups(tenant.Directory{Secured: secured})
		if err := policy.CheckConfined("/shop", a.ID, a, ""); (err != nil) != secured {
			t.Errorf("secured = %t: got %v", secured, err)
		}
	}
}

func TestGroupCannotPublishPortsThatTrustedNodesOffer(t *testing.T) {
	var agents []*registry.Agent
	for peer, text := range map[string]string{"voter": "ports:[8000-8000]", "worker": "ports:[1-65535]"} {
		ports, err := resource.Parse(text)
		if err != nil {
			t.Fatal(err)
		}
		agents = append(agents, &registry.Agent{PeerId: &peer, Info: &mesos.AgentInfo{Resources: ports.Proto()}})
	}
	policy := Policy{Cluster: testCluster{agents: agents, confined: "worker"}}
	for port, allowed := range map[int]bool{8000: false, 31600: false, 9000: true} {
		a := parseInShop(t, fmt.Sprintf(`"container":{"docker":{"image":"x"}},"publish":[{"port":%d}]`, port))
		if err := policy.CheckConfined("/shop", a.ID, a, ""); (err == nil) != allowed {
			t.Errorf("port %d: got %v, want allowed = %t", port, err, allowed)
		}
		if err := policy.CheckTasksConfined("/shop", a.ID, a); err != nil {
			t.Errorf("port %d keeps the group from changing the secrets of a stored service: %v", port, err)
		}
	}
}

func TestGroupIsToldTheFirstForbiddenPortOfARange(t *testing.T) {
	for ports, want := range map[[2]int]string{
		{1024, 5049}: "", {5060, 6000}: "", {30000, 30999}: "", {32001, 33000}: "",
		{5000, 6000}:   "publish: the system port 5050",
		{5059, 6000}:   "publish: the system port 5059",
		{30000, 31000}: "publish: the port 31000, which nodes offer as a host port",
		{30000, 33000}: "publish: the port 31000, which nodes offer as a host port",
	} {
		a := parseInShop(t, fmt.Sprintf(`"container":{"docker":{"image":"x"}},
			"publish":[{"port":%d,"endPort":%d,"nodes":"instances"}]`, ports[0], ports[1]))
		err := emptyPolicy.CheckConfined("/shop", a.ID, a, "")
		if _, got, _ := strings.Cut(fmt.Sprint(err), "may not use "); strings.Split(got, " (")[0] != want {
			t.Errorf("%v: got %v, want %q", ports, err, want)
		}
	}
}

func TestQuotaCostOfPodCoversAllContainers(t *testing.T) {
	a := parseInShop(t, `"executorResources":{"cpus":0.5,"mem":32,"disk":10},"containers":[`+
		`{"name":"a","resources":{"cpus":1,"mem":100},"image":{"id":"x"}},`+
		`{"name":"b","resources":{"cpus":1,"mem":100},"resourceLimits":{"cpus":3},"image":{"id":"x"}}]`)
	if got, want := QuotaCost(a), tenant.NewAmounts(4.5, 232, 10, 0); got != want {
		t.Errorf("got %v, want %v", got.ByName(), want.ByName())
	}
}

// On a node outside the cluster network, the ingress would connect to that port of the node.
func TestLabelCannotTurnContainerPortIntoHostPort(t *testing.T) {
	a := parseInShop(t, `"container":{"docker":{"image":"x"}}`)
	port := taskPort{listen: 22, protocols: []string{"tcp"}, labels: map[string]string{"network-scope": "host"}}
	got := discovery(a, []taskPort{port}).GetPorts().GetPorts()[0].GetLabels().GetLabels()
	if len(got) != 1 || got[0].GetValue() != "container" {
		t.Errorf("got the labels %v, want the scope container", got)
	}
}

func TestIsolatedGroupCannotAdmitOutsideClients(t *testing.T) {
	directory := tenant.NewDirectory(tenant.Groups{"/shop": {ID: "/shop", Isolated: new(true)}}, nil)
	policy := policyWithGroups(directory)
	for client, allowed := range map[string]bool{"/": false, "/shopping": false, "/shop": true, "/shop/web": true} {
		a := parseInShop(t, `"container":{"docker":{"image":"x"}},"allowFrom":["`+client+`"]`)
		a.Networks = []definition.Network{{Mode: definition.BridgeNetwork}}
		if err := policy.CheckConfined("/shop", a.ID, a, ""); (err == nil) != allowed {
			t.Errorf("%s: got %v, want allowed = %t", client, err, allowed)
		}
	}
}

func TestIsolatedGroupNeedsAllowanceToOpenPorts(t *testing.T) {
	const container = `"container":{"docker":{"image":"x"},"portMappings":[{"name":"web","containerPort":80}]},`
	for _, fields := range []string{
		`"expose":[{"host":"shop.test"}]`, `"publish":[{"port":8080}]`, `"publish":[{"port":8080,"nodes":"instances"}]`,
	} {
		for _, c := range []struct {
			isolated, allowed bool
			allow             []tenant.Allowance
		}{{true, false, nil}, {false, true, nil}, {true, true, []tenant.Allowance{tenant.OutsideClients}}} {
			directory := tenant.NewDirectory(tenant.Groups{"/shop": {ID: "/shop", Isolated: &c.isolated, Allow: c.allow}}, nil)
			policy, a := policyWithGroups(directory), parseInShop(t, container+fields)
			if err := policy.CheckConfined("/shop", a.ID, a, ""); (err == nil) != c.allowed {
				t.Errorf("%s with %+v: got %v", fields, c, err)
			}
		}
	}
}

func TestDeployersRegularExpressionsAreLimited(t *testing.T) {
	constraints := func(n int, expr string) string {
		return `"constraints":[` + strings.Repeat(`,["path","UNLIKE","`+expr+`"]`, n)[1:] + `]`
	}
	const container = `"container":{"docker":{"image":"x"}`
	disk := `"persistent":{"type":"path","size":1,` + constraints(11, "a") + `}`
	pod := `"containers":[{"name":"a","resources":{},"image":{"id":"x"},"volumeMounts":[{"name":"v","mountPath":"v"}]}]`
	for _, c := range []struct {
		fields  string
		allowed bool
	}{
		{container + `},` + constraints(10, "gpu-.*"), true},
		{container + `},` + constraints(11, "a"), false},
		{container + `},` + constraints(5, "(.?){1000}"), false},
		{container + `,"volumes":[{"containerPath":"v",` + disk + `}]}`, false},
		{pod + `,"volumes":[{"name":"v",` + disk + `}]`, false},
	} {
		a := parseInShop(t, c.fields)
		if err := emptyPolicy.CheckConfined("/shop", a.ID, a, ""); (err == nil) != c.allowed {
			t.Errorf("%s: got %v, want allowed = %t", c.fields, err, c.allowed)
		}
	}
}
