package holders

import (
	"strings"
	"testing"

	"muster/node/frameworks/placement"
	"muster/offers/acl"
	"muster/offers/allocator"
	"muster/offers/mesos"
	"muster/offers/mesos/master"
	"muster/offers/resource"
	"muster/offers/view"
)

type grantVisibility struct{ acl.Grant }

func (g grantVisibility) Framework(f *mesos.FrameworkInfo) bool {
	return f.GetPrincipal() == acl.BuiltInPrincipal || g.CoversFramework(f)
}

func (g grantVisibility) Task(f *mesos.FrameworkInfo, t *mesos.Task) bool {
	return g.CoversTask(f, t.GetTaskId().GetValue())
}

func (grantVisibility) Executor(*mesos.FrameworkInfo, *mesos.ExecutorInfo) bool { return false }

func TestHoldersAreNamedOnlyToReadersWhoMaySeeThem(t *testing.T) {
	resources := func(text string) []*mesos.Resource {
		set, err := resource.Parse(text)
		if err != nil {
			t.Fatal(err)
		}
		return set.Proto()
	}
	v, agent := view.New(), &mesos.AgentID{Value: new("a")}
	jobs := &mesos.FrameworkInfo{Id: &mesos.FrameworkID{Value: new("1")}, Name: new("metronome"), Principal: new(acl.BuiltInPrincipal)}
	cache := &mesos.FrameworkInfo{Id: &mesos.FrameworkID{Value: new("2")}, Name: new("cache\x1b[2J"), Labels: &mesos.Labels{
		Labels: []*mesos.Label{{Key: new(acl.GroupLabel), Value: new("/shop")}},
	}}
	for _, f := range []*mesos.FrameworkInfo{jobs, cache} {
		v.Apply(view.FrameworkEvent(&master.Response_GetFrameworks_Framework{FrameworkInfo: f}))
	}
	for _, id := range []string{"lab.sweep_1", "lab.sweep_2", "etl.load_1"} {
		v.Apply(view.TaskEvent(&mesos.Task{
			TaskId: &mesos.TaskID{Value: &id}, FrameworkId: jobs.Id, AgentId: agent, Resources: resources("cpus:1"),
			State: mesos.TaskState_TASK_RUNNING.Enum(),
		}, nil, false))
	}
	v.Apply(view.OfferEvent(&mesos.Offer{
		Id: &mesos.OfferID{Value: new("o")}, FrameworkId: cache.Id, AgentId: agent, Resources: resources("ports:[1-500]"),
	}))
	x := NewIndex(v, allocator.Competitors{{Name: "/lab", Share: 0.5, Held: []string{"a"}}, {Name: "/etl", Share: 0.25}})
	for _, c := range []struct{ group, agent, reason, want string }{
		{"", "a", placement.InsufficientCPUs, "; in use by job lab.sweep, job etl.load; held for the next task of group /lab"},
		{"/etl", "a", placement.InsufficientCPUs, "; in use by other groups, job etl.load; held for the next task of another group"},
		{"", "a", placement.InsufficientPorts, `; offered to framework "cache\x1b[2J" of /shop; held for the next task of group /lab`},
		{"/etl", "a", placement.InsufficientPorts, "; offered to other groups; held for the next task of another group"},
		{"", "", "", "; the cluster is used by group /lab, group /etl"},
		{"/etl", "", "", "; the cluster is used by other groups, group /etl"},
	} {
		grant := acl.Grant{Group: c.group}
		if got := x.Describe(placement.Refusal{Agent: c.agent, Reason: c.reason}, Reader{grantVisibility{grant}, grant}); got != c.want {
			t.Errorf("reader %q: got %q, want %q", c.group, got, c.want)
		}
	}

	for port, named := range map[uint64]bool{500: true, 501: false} {
		refusal := placement.Refusal{Agent: "a", Reason: placement.InsufficientPorts, Port: port}
		if got := x.Describe(refusal, Reader{Visibility: grantVisibility{}}); strings.Contains(got, "cache") != named {
			t.Errorf("port %d: got %q", port, got)
		}
	}
}
