package placement

import (
	"strings"
	"testing"
	"time"

	"muster/node/frameworks/definition"
	"muster/offers/mesos"
	"muster/offers/registry"
	"muster/offers/tenant"
)

// storedAgents is a cluster whose pool "cloud" has temporary nodes.
type storedAgents struct {
	EmptyCluster
	agents []*registry.Agent
}

func (c storedAgents) Agents() []*registry.Agent      { return c.agents }
func (storedAgents) IsTemporaryPool(name string) bool { return name == "cloud" }

func policyWithAgents(agents ...*registry.Agent) Policy {
	return Policy{Cluster: storedAgents{agents: agents}}
}

func agentWithCPUs(host string, cpus float64, status registry.Agent_Status) *registry.Agent {
	return &registry.Agent{Status: &status, Info: &mesos.AgentInfo{
		Id: &mesos.AgentID{Value: &host}, Hostname: &host, Resources: []*mesos.Resource{
			{Name: new("cpus"), Type: mesos.Value_SCALAR.Enum(), Scalar: &mesos.Value_Scalar{Value: &cpus}},
		},
	}}
}

func TestObstacleIsFoundOnlyIfNoNodeThatMayReturnFits(t *testing.T) {
	p := policyWithAgents(agentWithCPUs("a", 2, registry.Agent_ADMITTED),
		agentWithCPUs("away", 4, registry.Agent_UNREACHABLE), agentWithCPUs("gone", 64, registry.Agent_GONE))
	onHost := func(c ...string) []definition.Constraint {
		return []definition.Constraint{append([]string{"hostname"}, c...)}
	}
	forARM := ImageSupport{{Image: "x", Platforms: []string{"linux/arm64"}, RunsOn: []string{"arm64"}}}

	for name, test := range map[string]struct {
		app    definition.App
		images ImageSupport
		tasks  int
		kind   ObstacleKind
		cause  string
	}{
		"offline node":        {app: definition.App{CPUs: 4}},
		"exactly full":        {app: definition.App{CPUs: 2}, tasks: 3},
		"dynamic reservation": {app: definition.App{CPUs: 1, AcceptedResourceRoles: []string{"db"}}},
		"image lookup":        {images: ImageSupport{{Pending: true}}},
		"too large":           {app: definition.App{CPUs: 16}, kind: ObstacleSize, cause: "has 4 in total, but 16"},
		"too many":            {app: definition.App{CPUs: 2}, tasks: 4, kind: ObstacleSize, cause: "3 of its 4"},
		"unique":              {app: definition.App{Constraints: onHost("UNIQUE")}, tasks: 3, kind: ObstacleSize},
		"no match":            {app: definition.App{Constraints: onHost("IS", "b")}, kind: ObstacleConstraints},
		"small match":         {app: definition.App{CPUs: 3, Constraints: onHost("IS", "a")}, kind: ObstacleSize},
		"image":               {images: forARM, kind: ObstacleImage, cause: "linux/arm64"},
	} {
		test.app.Role = "*"
		w := Waiting{App: &test.app, Images: test.images, Tasks: max(test.tasks, 1)}
		got := new(ObstacleFinder).Find(p, w, new(ObstacleCache))
		if got.Final() != (test.kind != "") {
			t.Errorf("%s: got %v, want the kind %q", name, got, test.kind)
		} else if got != nil && (got.Kind != test.kind || !strings.Contains(got.Cause, test.cause) || got.Remedy == "") {
			t.Errorf("%s: got %s: %v", name, got.Kind, got)
		}
	}
}

func TestObstacleFollowsNodesAndDefinition(t *testing.T) {
	var finder ObstacleFinder
	var cache ObstacleCache
	find := func(a definition.App, agents ...*registry.Agent) *Obstacle {
		return finder.Find(policyWithAgents(agents...), Waiting{App: &a, Tasks: 1}, &cache)
	}
	a := definition.App{Role: "*", CPUs: 8}
	small := agentWithCPUs("a", 2, registry.Agent_ADMITTED)
	large := agentWithCPUs("b", 8, registry.Agent_ADMITTED)

	if got := find(a); got != nil {
		t.Errorf("before the first node: %v", got)
	}
	if !find(a, small).Final() {
		t.Error("a small node is no obstacle")
	}
	if got := find(a, small, large); got != nil {
		t.Errorf("after a large node has joined: %v", got)
	}
	a.Pools = []string{"cloud"}
	if got := find(a, small, large); got == nil || got.Final() {
		t.Errorf("in an empty pool of temporary nodes: %#v", got)
	}
}

func TestQuotaIsAnObstacleOnlyIfAllOfItIsTooSmall(t *testing.T) {
	group := tenant.Settings{ID: "/shop", Quota: tenant.Quota{"mem": 100}}
	if got := QuotaObstacle(tenant.Quotas{group}, tenant.NewAmounts(1000, 100, 0, 0)); got != nil {
		t.Error(got)
	}
	if got := QuotaObstacle(tenant.Quotas{group}, tenant.NewAmounts(1, 101, 0, 0)); !got.Final() || !strings.Contains(got.Cause, "mem") {
		t.Error(got)
	}
}

func TestExplainNamesTheFaultOfAnUnfitNode(t *testing.T) {
	const fault = "it cannot run tasks"
	m := MachineOf(agentWithCPUs("a", 2, registry.Agent_ADMITTED).GetInfo())
	m = m.WithFaults([]string{fault}).WithUsage(nil, true)
	a := &definition.App{Role: "*", CPUs: 1}
	got := Explain(a, nil, []Refusal{{Agent: "a", Reason: InsufficientCPUs}}, []Machine{m}, time.Time{})
	if len(got) != 1 || got[0].Text != fault {
		t.Errorf("got %+v", got)
	}
}

func TestWaitNamesTheOnlySuitableNodeIfItIsOutOfService(t *testing.T) {
	small := agentWithCPUs("small", 2, registry.Agent_ADMITTED)
	large := agentWithCPUs("large", 8, registry.Agent_ADMITTED)
	large.Deactivated = new(true)
	machines := []Machine{MachineOf(small.GetInfo()), MachineOf(large.GetInfo()).WithUsage(nil, true)}

	for cpus, named := range map[float64]bool{1: false, 4: true, 16: false} {
		a := &definition.App{Role: "*", CPUs: cpus}
		var cache ObstacleCache
		new(ObstacleFinder).Find(policyWithAgents(large, small), Waiting{App: a, Tasks: 1}, &cache)

		for _, got := range []string{cache.AbsentNodes(), ListRefusals(Explain(a, nil, nil, machines, time.Time{}), nil)} {
			if strings.Contains(got, "large ("+outOfService) != named {
				t.Errorf("%g CPUs: got %q", cpus, got)
			}
		}
	}
}
