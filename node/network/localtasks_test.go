package network

import (
	"reflect"
	"testing"

	"muster/isolate/network/cluster"
	"muster/node/agent/state"
	"muster/node/frameworks/placement"
	"muster/node/network/rules"
	"muster/offers/acl"
	"muster/offers/mesos"
	"muster/offers/resource"
)

func TestStartingPodIsALocalTask(t *testing.T) {
	const instance = "shop_db.instance-00000000-0000-0000-0000-000000000000"
	ports, err := resource.Parse("ports:[80-80]")
	if err != nil {
		t.Fatal(err)
	}
	got, ok := new(Feature).localTask(&state.Task{
		Framework: &mesos.FrameworkInfo{Name: new("marathon"), Principal: new(acl.BuiltInPrincipal)},
		Task:      &mesos.Task{TaskId: &mesos.TaskID{Value: new(instance + ".main.1")}},
		Info:      &mesos.TaskInfo{Labels: &mesos.Labels{Labels: []*mesos.Label{{Key: new(placement.RestrictedLabel)}}}},
		Executor:  &mesos.ExecutorInfo{Resources: ports.Proto()}, ContainerID: "outer.inner",
	})
	want := rules.LocalTask{
		Backend: instance, Path: "/shop/db", Container: "outer", Restricted: true,
		HostPorts: []cluster.Port{{Protocol: "tcp", Number: 80}, {Protocol: "udp", Number: 80}},
	}
	if !ok || !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, want %+v", got, want)
	}
}
