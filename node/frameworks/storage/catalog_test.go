package storage

import (
	"fmt"

	"muster/node/frameworks/agents"
	"muster/node/frameworks/definition"
	"muster/node/frameworks/instance"
	"muster/node/frameworks/placement"
	"muster/node/frameworks/placement/placementtest"
	"muster/node/frameworks/runner/driver"
	"muster/offers/lib/timers"
)

// newCatalog returns a catalog without a scheduler. The tests that need one are in package services. The peer "worker"
// is confined.
func newCatalog() *Catalog {
	d := driver.New("services", "services", [32]byte{})
	policy := placementtest.Policy(&placementtest.Cluster{IsConfined: func(peer string) bool { return peer == "worker" }})
	policy.GroupVolumes = &placement.GroupVolumes{}
	return New(Config{
		Driver: d, Demand: driver.NewDemand(d), Policy: &policy, Agents: agents.NewTable(&policy, func(string) {}),
		Timers: &timers.Queue{},
	})
}

// fakeService is a stopped service with the volume "data". It stores its instances as the scheduler does. The methods
// that it lacks panic.
type fakeService struct {
	Service
	vol *Volume
	app *definition.App
}

func addService(cat *Catalog, id string) *Volume {
	volumes := []definition.Volume{{ContainerPath: "data", Persistent: &definition.Persistent{}}}
	sv := &fakeService{app: &definition.App{ID: id, Container: &definition.Container{Volumes: volumes}}}
	sv.vol = cat.Register(id, sv)
	return sv.vol
}

func (sv *fakeService) Latest() *definition.App   { return sv.app }
func (sv *fakeService) InEffect() *definition.App { return sv.app }
func (sv *fakeService) Add(*instance.Instance)    {}
func (sv *fakeService) MarkChanged()              {}
func (sv *fakeService) InvalidateUsage(int)       {}

func (sv *fakeService) Remove(*instance.Instance)              {}
func (sv *fakeService) KeepIndex(*instance.Instance, bool)     {}
func (sv *fakeService) Inherit(_, _ *instance.Instance, _ int) {}

func (sv *fakeService) Store(i *instance.Instance) {
	sv.vol.driver.Write(instanceKeys+i.Task, sv.vol.InstanceRecord(i))
}

// addCopy adds a copy of an index on a host.
func addCopy(vol *Volume, index int, host string, p position) *Copy {
	id := placement.InstanceID(vol.id, fmt.Sprintf("%08d-0000-4000-8000-000000000000", len(vol.copies)))
	c := copyOfInstance(&instance.Instance{
		Service: vol.id, Index: index, Task: placement.TaskID(id, 1), Agent: "agent-" + host, Host: host,
		Volumes: []placement.Volume{{Path: "data"}}, Dormant: true,
	})
	if vol.isDirectory {
		c.user = nil
	}
	if p == standby {
		c.passRecord = &passRecord{Source: vol.liveAt(index).id}
	}
	vol.loadCopy(c, p)
	return c
}

func (sv *fakeService) AllInstances() []*instance.Instance   { return nil }
func (sv *fakeService) InstancesAt(int) []*instance.Instance { return nil }
