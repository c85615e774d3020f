package placement

import (
	"fmt"
	"slices"
	"testing"

	"muster/node/frameworks/definition"
	"muster/offers/mesos"
)

// launchSample returns the definition with the given ID from testdata, and the operation that launches it.
func launchSample(t *testing.T, id string) (*definition.App, *mesos.Offer_Operation) {
	t.Helper()
	for _, body := range sampleDefinitions(t) {
		a, err := acceptDefinition(body, nil)
		if err != nil || a.ID != id {
			continue
		}
		operations, err := tryLaunch(a, sampleInstance(a))
		if err != nil {
			t.Fatal(err)
		}
		return a, operations[len(operations)-1]
	}
	t.Fatalf("there is no valid definition %s", id)
	return nil, nil
}

func sampleTask(t *testing.T, id string) *mesos.TaskInfo {
	t.Helper()
	_, op := launchSample(t, id)
	return op.GetLaunch().GetTaskInfos()[0]
}

func TestReadinessCheckAndCheckRunTogether(t *testing.T) {
	task := sampleTask(t, "/shop/web")
	readiness, second := task.GetCheck().GetHttp(), task.GetCheck().GetSecond().GetHttp()
	if readiness.GetScheme() != "https" || readiness.GetPath() != "/up" || second.GetPort() != 80 {
		t.Errorf("got %v", task.GetCheck())
	}
	if path := task.GetHealthCheck().GetHttp().GetPath(); path != "/health" {
		t.Errorf("the health check's path is %q, want /health", path)
	}
}

func TestChecksDoNotFollowRedirectsToOtherServers(t *testing.T) {
	task := sampleTask(t, "/shop/web")
	if !task.GetHealthCheck().GetHttp().GetSameOrigin() || !task.GetCheck().GetHttp().GetSameOrigin() {
		t.Errorf("got %v and %v, want same_origin in both", task.GetHealthCheck(), task.GetCheck())
	}
	if shown := task.GetHealthCheck().Told(); shown.GetHttp().SameOrigin != nil {
		t.Errorf("Mesos clients get a field that they do not know: %v", shown)
	}
}

// taskOf returns the first task of an instance of a definition, which may be a pod.
func taskOf(t *testing.T, a *definition.App) *mesos.TaskInfo {
	t.Helper()
	operations, err := tryLaunch(a, sampleInstance(a))
	if err != nil {
		t.Fatal(err)
	}
	op := operations[len(operations)-1]
	return slices.Concat(op.GetLaunch().GetTaskInfos(), op.GetLaunchGroup().GetTaskGroup().GetTasks())[0]
}

func TestEveryKindOfCheckHasAStartInterval(t *testing.T) {
	app, _ := launchSample(t, "/shop/web")
	app.ReadinessChecks[0].Interval = 30
	pod, _ := launchSample(t, "/pair")
	pod.Pod.Containers[0].Check.Interval = 30

	readiness := taskOf(t, app).GetCheck()
	for _, c := range []*mesos.CheckInfo{readiness, readiness.GetSecond(), taskOf(t, pod).GetCheck()} {
		if c.GetStartIntervalSeconds() != defaultStartInterval {
			t.Errorf("got %v, want a start interval", c)
		}
	}
	if got := readiness.GetHttp().GetStatuses(); !slices.Equal(got, []uint32{204}) {
		t.Errorf("the statuses %v end the start, want those that count as ready", got)
	}
}

func TestChecksKnowTheHostOfTheFirstRoute(t *testing.T) {
	a, _ := launchSample(t, "/shop/web")
	for host, want := range map[string]string{"shop.example.org": "shop.example.org", "*.example.org": "www.example.org"} {
		a.Expose = []definition.Expose{{Listen: 2222}, {Host: host}, {Host: "other.example.org"}}
		task := taskOf(t, a)
		if task.GetHealthCheck().GetHttp().GetPublicHost() != want || task.GetCheck().GetHttp().GetPublicHost() != want {
			t.Errorf("got %v and %v, want %s in both", task.GetHealthCheck(), task.GetCheck(), want)
		}
		if shown := task.GetHealthCheck().Told(); shown.GetHttp().PublicHost != nil {
			t.Errorf("Mesos clients get a field that they do not know: %v", shown)
		}
	}
}

func TestAgentChecksTheTaskOfACustomExecutor(t *testing.T) {
	task := sampleTask(t, "/db")
	if !task.GetAgentRunsChecks() || task.GetHealthCheck().GetHttp().GetPort() != firstAssignedContainerPort {
		t.Errorf("got %v", task)
	}
}

func TestTCPAndUDPMappingsShareAHostPort(t *testing.T) {
	task := sampleTask(t, "/dns")
	var got []string
	for _, m := range task.GetContainer().GetDocker().GetPortMappings() {
		got = append(got, fmt.Sprint(m.GetHostPort(), "/", m.GetProtocol()))
	}
	if !slices.Equal(got, []string{"53/tcp", "53/udp"}) || task.GetHealthCheck().GetTcp().GetPort() != 5353 {
		t.Errorf("unexpected port mappings %v or health check %v", got, task.GetHealthCheck())
	}
}

func TestBridgeWithoutPortsIsNotTheHostNetwork(t *testing.T) {
	if n := sampleTask(t, "/quiet").GetContainer().GetNetworkInfos(); len(n) != 1 || n[0].GetName() != bridgeName {
		t.Errorf("got %v", n)
	}
}

func TestPodFieldsReachTheTasks(t *testing.T) {
	_, op := launchSample(t, "/pair")
	executor, tasks := op.GetLaunchGroup().GetExecutor().GetContainer(), op.GetLaunchGroup().GetTaskGroup().GetTasks()
	mappings := executor.GetNetworkInfos()[0].GetPortMappings()
	if len(mappings) != 1 || mappings[0].GetProtocol() != "tcp" {
		t.Errorf("got port mappings %v, want one TCP mapping", mappings)
	}
	if executor.GetLinuxInfo().GetShmSize() != 8 || !tasks[0].GetContainer().GetLinuxInfo().GetSeccomp().GetUnconfined() {
		t.Errorf("linuxInfo is missing in %v", op)
	}
	if tasks[0].GetCheck().GetTcp().GetPort() != 81 || tasks[1].GetCheck().GetHttp().GetPort() != 80 {
		t.Errorf("unexpected checks %v and %v", tasks[0].GetCheck(), tasks[1].GetCheck())
	}
}

func TestPodContainersHaveTheirOwnLimits(t *testing.T) {
	for _, c := range []struct {
		id     string
		shared bool
	}{{"/pair", false}, {"/single", false}, {"/single", true}} {
		a, _ := launchSample(t, c.id)
		a.Pod.LegacySharedCgroups = c.shared
		operations, err := tryLaunch(a, sampleInstance(a))
		if err != nil {
			t.Fatalf("%+v: %v", c, err)
		}
		for _, task := range operations[len(operations)-1].GetLaunchGroup().GetTaskGroup().GetTasks() {
			if l := task.GetContainer().GetLinuxInfo(); (l == nil || l.ShareCgroups == nil || *l.ShareCgroups) != c.shared {
				t.Errorf("%+v: container %s has LinuxInfo %v, want shared cgroups = %t", c, task.GetName(), l, c.shared)
			}
		}
	}
}

func TestStoredDurationsSaturate(t *testing.T) {
	a, _ := launchSample(t, "/shop/web")
	a.KillGracePeriod, a.HealthChecks[0].Interval = new(1e30), 1e30
	operations, err := tryLaunch(a, sampleInstance(a))
	if err != nil {
		t.Fatal(err)
	}
	task := operations[0].GetLaunch().GetTaskInfos()[0]
	if task.GetKillPolicy().GetGracePeriod().GetNanoseconds() != definition.MaxSeconds*1e9 ||
		task.GetHealthCheck().GetIntervalSeconds() != definition.MaxSeconds {
		t.Errorf("got kill policy %v and health check %v, want their durations capped at MaxSeconds",
			task.GetKillPolicy(), task.GetHealthCheck())
	}
}

func TestLikeConstraintSupportsLookahead(t *testing.T) {
	r := &Request{App: &definition.App{Constraints: []definition.Constraint{{"hostname", "LIKE", "(?!gpu).*"}}}}
	if why := r.unmetConstraint(&Node{Host: "web1"}); why != "" {
		t.Errorf("web1: %s", why)
	}
	if r.unmetConstraint(&Node{Host: "gpu1"}) == "" {
		t.Error("host gpu1 satisfies the LIKE constraint, want it excluded")
	}
}
