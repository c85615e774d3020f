package job

import (
	"testing"

	"muster/node/frameworks/jobs"
	"muster/node/frameworks/placement/placementtest"
	"muster/offers/mesos"
	"muster/offers/registry"
)

func TestDryRunShowsChangesAndStoresNothing(t *testing.T) {
	const run = "run: {cmd: y, cpus: 1, mem: 32, disk: 0}"
	s := newServer(t, nil)
	s.expect("run --dry-run -", "[{id: a, "+run+"}, {id: b, dependencies: [{id: a}], "+run+"}]", "+ a (new)", "+ b (new)")
	s.expect("run --dry-run -", "{id: b, dependencies: [{id: a}], "+run+"}", "job b would not be applied")

	s.expect("run -", file, "job a created")
	s.expect("run --dry-run -", "{id: a, "+run+"}", `~ run.cmd: "x" => "y"`)
	s.expect("run --dry-run -", file, "no job would change")
	s.expect("run --dry-run -", "[{id: c, "+run+"}, {id: a, dependencies: [{id: c}], run: {cmd: x, cpus: 1, mem: 32}}]",
		"~ a", "dependencies")
}

func TestDryRunNamesAJobThatNoNodeCanRun(t *testing.T) {
	agent := &registry.Agent{Info: &mesos.AgentInfo{Id: &mesos.AgentID{Value: new("a")}, Hostname: new("a")}}
	cluster := &placementtest.Cluster{Agents: func() []*registry.Agent { return []*registry.Agent{agent} }}
	scheduler, err := jobs.New([32]byte{}, nil, placementtest.Policy(cluster))
	if err != nil {
		t.Fatal(err)
	}

	s := newServer(t, nil)
	s.scheduler = scheduler
	s.expect("run --dry-run -", file, "+ a (new)", "a run of a could not start: no node can ever run it")
}
