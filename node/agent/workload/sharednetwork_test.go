package workload

import (
	"testing"
	"uuid"

	"muster/isolate"
	"muster/node/agent/checkpoint"
	"muster/offers/acl"
	"muster/offers/extension/composelabel"
	"muster/offers/mesos"
)

func addLabeledTask(w *Workload, service, key, value string) *Task {
	id := uuid.New().String()
	t := &Task{
		Key: checkpoint.Key{Task: service + ".instance-" + id + "._app.1"}, Phase: Running, Executor: &Executor{},
		Framework: NewFramework("f", &mesos.FrameworkInfo{Name: new("marathon"), Principal: new(acl.BuiltInPrincipal)}),
		Launch: &checkpoint.Launch{ContainerId: &id, Task: &mesos.TaskInfo{
			Labels: &mesos.Labels{Labels: []*mesos.Label{{Key: &key, Value: &value}}},
		}},
	}
	w.Tasks[t.Key] = t
	return t
}

func TestTaskJoinsOnlyOfferedNetworkOfItsGroup(t *testing.T) {
	for _, c := range []struct {
		name, service, shared string
		want                  bool
	}{
		{"vpn", "a_vpn", "true", true},
		{"vpn", "a_vpn", "", false},
		{"vpn", "b_vpn", "true", false},
		{"../b/vpn", "b_vpn", "true", false},
		{"sub/vpn", "a_sub_vpn", "true", false},
		{"vpn", "a_sub_vpn", "true", false},
	} {
		w := New(Config{})
		addLabeledTask(w, c.service, composelabel.NetworkShared, c.shared)
		if _, owner := w.NetworkOwner(addLabeledTask(w, "a_app", composelabel.NetworkOf, c.name)); (owner != nil) != c.want {
			t.Errorf("%+v: got the owner %v", c, owner)
		}
	}
}

func TestNetworkIsReplacedOnceItsOwnerHasASuccessor(t *testing.T) {
	w := New(Config{})
	app := addLabeledTask(w, "a_app", composelabel.NetworkOf, "vpn")
	old := addLabeledTask(w, "a_vpn", composelabel.NetworkShared, "true")
	next := addLabeledTask(w, "a_vpn", composelabel.NetworkShared, "true")
	app.Container.Networks = []*mesos.NetworkInfo{{Name: new(isolate.JoinedNetworkPrefix + old.ContainerPath())}}
	for phases, want := range map[[2]Phase]int{{Running, Running}: 0, {Terminated, Starting}: 0, {Terminated, Running}: 1} {
		old.Phase, next.Phase = phases[0], phases[1]
		if got := len(w.InReplacedNetworks(next)); got != want {
			t.Errorf("phases %v: got %d tasks, want %d", phases, got, want)
		}
	}
}

func TestExternalFrameworkCannotJoinANetworkOfItsGroup(t *testing.T) {
	w := New(Config{})
	addLabeledTask(w, "a_vpn", composelabel.NetworkShared, "true")
	app := addLabeledTask(w, "a_app", composelabel.NetworkOf, "vpn")
	app.Framework.Info.Principal = new("alice")
	app.Framework.Info.Labels = &mesos.Labels{Labels: []*mesos.Label{{Key: new(acl.GroupLabel), Value: new("/a")}}}
	if name, owner := w.NetworkOwner(app); name != "" || owner != nil {
		t.Errorf("got the service %q (has a task: %v), want the label to be ignored", name, owner != nil)
	}
}
