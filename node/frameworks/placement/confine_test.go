package placement

import (
	"fmt"
	"strings"
	"testing"

	"muster/node/frameworks/app"
	"muster/node/frameworks/tenant"
)

func parseInShop(t *testing.T, fields string) *app.App {
	t.Helper()
	raw, err := app.Decode([]byte(`{"id":"/shop/web","networks":[{"mode":"container/bridge"}],` + fields + `}`))
	var a *app.App
	if err == nil && app.IsPod(raw) {
		a, err = app.PodOf(raw)
	} else if err == nil {
		a, err = app.Fields(raw).New()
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
		{image("x") + host, "the host network", ""},
		{image("x") + host, "", tenant.HostNetwork},
		{`"containers":[` + member + `]` + host, "the host network", ""},
		{image("x") + `,"networks":[{"mode":"container","name":"lan"}]`, "cni-networks", tenant.HostNetwork},
		{docker(lowPorts) + host, "sysctl", tenant.HostNetwork},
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
		{volume(`"config":"c"`) + `,"configs":{"c":{"source":"/bank/c"}}`, "/bank/c", ""},
		{volume(`"hostPath":"/etc"`), "hostPath", ""},
		{volume(`"external":{"name":"v","provider":"dvdi","options":{"dvdi/driver":"x"}}`), "external", ""},
		{image("x") + `,"fetch":[{"uri":"file:///etc/shadow"}]`, "fetch", ""},
		{image("x") + `,"cmd":"x","executor":"/bin/x"`, "custom executor", ""},
	} {
		directory := tenant.NewDirectory(tenant.Groups{"/shop": {Allow: []tenant.Allowance{c.allow}}, "/bank": {}}, nil)
		policy, a := Policy{Tenants: func() tenant.Directory { return directory }}, parseInShop(t, c.fields)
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
		policy := Policy{Tenants: func() tenant.Directory { return tenant.Directory{Secured: secured} }}
		if err := policy.CheckConfined("/shop", a.ID, a, ""); (err != nil) != secured {
			t.Errorf("secured = %t: got %v", secured, err)
		}
	}
}
