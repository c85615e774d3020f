package mesos

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	"muster/deploy/e2e"
	"muster/deploy/testbed"
	"muster/node/client"
	"muster/offers/mesos"
	"muster/offers/mesos/master"
	"muster/offers/mesos/scheduler"
)

// An agent in a remote region is offered only to region-aware frameworks. When it restarts with fewer resources and
// different attributes, it keeps its identity and its tasks.
func TestRemoteRegionAndAgentReconfiguration(t *testing.T) {
	t.Parallel()
	c := e2e.StartCluster(t, 2)
	near, far := c.Nodes[0], c.Nodes[1]
	near.RestartWith("--region", "near", "--zone", "a", "--home-region", "near")
	far.RestartWith("--region", "far", "--zone", "b", "--home-region", "near", "--attributes", "rack:x")
	c.AwaitLeader()
	plain := e2e.Subscribe(t, near, client.JSON, nil)
	here := plain.TakeOffer("")
	if text := string(near.CLI("framework", "explain", plain.ID(), "--node", far.IP, "--api", near.API())); !strings.Contains(text, "REGION_AWARE") {
		t.Errorf("muster explain does not mention REGION_AWARE: %s", text)
	}
	aware := e2e.Subscribe(t, near, client.JSON, func(info *mesos.FrameworkInfo) {
		info.Capabilities = append(info.Capabilities, &mesos.FrameworkInfo_Capability{Type: mesos.FrameworkInfo_Capability_REGION_AWARE.Enum()})
	})
	there := aware.TakeOffer("")
	for o, want := range map[*mesos.Offer]string{here: near.IP + " near/a", there: far.IP + " far/b"} {
		domain := o.GetDomain().GetFaultDomain()
		if got := o.GetHostname() + " " + domain.GetRegion().GetName() + "/" + domain.GetZone().GetName(); got != want {
			t.Errorf("got an offer from %s, want %s", got, want)
		}
	}
	if err := aware.Session.Accept(t.Context(), 0, []*mesos.OfferID{there.GetId()}, client.Launch(e2e.ShellTask(there, "stays", "sleep 1000"))); err != nil {
		t.Fatal(err)
	}
	aware.AwaitState(mesos.TaskState_TASK_RUNNING, "stays")
	before := e2e.AwaitUsage(t, far, "stays")

	far.RestartWith("--region", "far", "--zone", "c", "--home-region", "near", "--attributes", "rack:y;disk:ssd", "--resources", "cpus:2;mem:512;disk:512")
	c.AwaitLeader()
	var agent *master.Response_GetAgents_Agent
	e2e.Await(t, "the agent's updated configuration", func() bool {
		r, err := near.ClientAt(near.API(), client.JSON).Get(t.Context(), master.Call_GET_AGENTS)
		for _, a := range r.GetGetAgents().GetAgents() {
			if a.GetAgentInfo().GetHostname() == far.IP && len(a.GetAgentInfo().GetAttributes()) == 2 {
				agent = a
			}
		}
		return err == nil && agent != nil
	})
	if id := agent.GetAgentInfo().GetId().GetValue(); id != there.GetAgentId().GetValue() {
		t.Errorf("the agent ID changed from %s to %s", there.GetAgentId().GetValue(), id)
	}
	if after := e2e.AwaitUsage(t, far, "stays"); after["stays"].PID != before["stays"].PID {
		t.Errorf("the task's PID changed from %d to %d", before["stays"].PID, after["stays"].PID)
	}
	o := aware.TakeOffer(far.IP)
	if cpus, mem := e2e.Scalar(o, "cpus"), e2e.Scalar(o, "mem"); cpus != 1.95 || mem != 480 || o.GetDomain().GetFaultDomain().GetZone().GetName() != "c" {
		t.Errorf("unexpected offer: cpus %g, mem %g, %v", cpus, mem, o.GetDomain())
	}
}

// A PATH disk can be divided into volumes, while a MOUNT disk becomes a single volume. Tasks can write to both.
func TestVolumesOnOtherDisks(t *testing.T) {
	t.Parallel()
	mounted, divided := t.TempDir(), t.TempDir()
	whole := func(kind, root string) string {
		return fmt.Sprintf(`{"name":"disk","type":"SCALAR","scalar":{"value":512},"disk":{"source":{"type":"%s","%s":{"root":"%s"}}}}`,
			strings.ToUpper(kind), kind, root)
	}
	c := e2e.StartClusterWith(t, testbed.Config{Nodes: 1, Resources: `[{"name":"cpus","type":"SCALAR","scalar":{"value":2}},
	 {"name":"mem","type":"SCALAR","scalar":{"value":512}},` + whole("mount", mounted) + `,` + whole("path", divided) + `]`})
	d := c.Nodes[0]
	f := e2e.Subscribe(t, d, client.JSON, func(info *mesos.FrameworkInfo) {
		info.Roles = []string{"keeper"}
		info.Capabilities = append(info.Capabilities, &mesos.FrameworkInfo_Capability{Type: mesos.FrameworkInfo_Capability_RESERVATION_REFINEMENT.Enum()})
	})
	o := f.TakeOffer("")
	on := func(r *mesos.Resource, kind mesos.Resource_DiskInfo_Source_Type) *mesos.Resource {
		if r.Disk == nil {
			r.Disk = &mesos.Resource_DiskInfo{}
		}
		r.Disk.Source = &mesos.Resource_DiskInfo_Source{Type: &kind}
		if kind == mesos.Resource_DiskInfo_Source_MOUNT {
			r.Disk.Source.Mount = &mesos.Resource_DiskInfo_Source_Mount{Root: &mounted}
			r.Disk.Volume = at(r.Disk.Volume, "mounted")
		} else {
			r.Disk.Source.Path = &mesos.Resource_DiskInfo_Source_Path{Root: &divided}
			r.Disk.Volume = at(r.Disk.Volume, "divided")
		}
		return r
	}
	const mount, path = mesos.Resource_DiskInfo_Source_MOUNT, mesos.Resource_DiskInfo_Source_PATH
	disks := []*mesos.Resource{on(e2e.ReservedResource("keeper", "disk", 512), mount), on(e2e.ReservedResource("keeper", "disk", 512), path)}
	volumes := []*mesos.Resource{on(e2e.PersistentVolume("keeper", "m", 512), mount), on(e2e.PersistentVolume("keeper", "p", 100), path)}
	writes := e2e.ShellTask(o, "writes", "echo kept > mounted/file && echo kept > divided/file")
	writes.Resources = append(writes.Resources, volumes...)
	f.ApplyOperations(o,
		&mesos.Offer_Operation{Type: mesos.Offer_Operation_RESERVE.Enum(), Reserve: &mesos.Offer_Operation_Reserve{Resources: disks}},
		&mesos.Offer_Operation{Type: mesos.Offer_Operation_CREATE.Enum(), Create: &mesos.Offer_Operation_Create{Volumes: []*mesos.Resource{on(e2e.PersistentVolume("keeper", "part", 100), mount)}}},
		&mesos.Offer_Operation{Type: mesos.Offer_Operation_CREATE.Enum(), Create: &mesos.Offer_Operation_Create{Volumes: volumes}},
		&mesos.Offer_Operation{Type: mesos.Offer_Operation_LAUNCH.Enum(), Launch: &mesos.Offer_Operation_Launch{TaskInfos: []*mesos.TaskInfo{writes}}})
	f.AwaitState(mesos.TaskState_TASK_FINISHED, "writes")
	for _, file := range []string{filepath.Join(mounted, "file"), filepath.Join(divided, "volumes", "roles", "keeper", "p", "file")} {
		if b, err := os.ReadFile(file); string(b) != "kept\n" {
			t.Errorf("%q, %v", b, err)
		}
	}
	code, text := e2e.Get(t, d.URL()+"/slaves")
	if code != http.StatusOK || strings.Contains(text, `"id":"part"`) || !strings.Contains(text, `"id":"m"`) || !strings.Contains(text, `"id":"p"`) {
		t.Errorf("/slaves: %d %s", code, text)
	}
}

func at(v *mesos.Volume, path string) *mesos.Volume {
	if v != nil {
		v.ContainerPath = &path
	}
	return v
}

// With split_offers, the resources of a single agent are divided between two frameworks that hold no resources yet.
func TestSplitOffersSharesAgent(t *testing.T) {
	t.Parallel()
	c := e2e.StartCluster(t, 1)
	d := c.Nodes[0]
	d.RestartWith("--split-offers", "cpus:1;mem:64")
	c.AwaitLeader()
	holder := e2e.Subscribe(t, d, client.JSON, nil)
	all := holder.TakeOffer("")
	first, second := e2e.Subscribe(t, d, client.JSON, nil), e2e.Subscribe(t, d, client.Protobuf, nil)
	err := holder.Session.Call(t.Context(), &scheduler.Call{Type: scheduler.Call_DECLINE.Enum(), Decline: &scheduler.Call_Decline{
		OfferIds: []*mesos.OfferID{all.GetId()}, Filters: &mesos.Filters{RefuseSeconds: proto.Float64(1000)}}})
	if err != nil {
		t.Fatal(err)
	}
	for _, f := range []*e2e.Framework{first, second} {
		if o := f.TakeOffer(""); e2e.Scalar(o, "cpus") != 4 || e2e.Scalar(o, "mem") != 2048 {
			t.Errorf("got an offer of cpus %g and mem %g, want 4 and 2048; the agent has %g and %g",
				e2e.Scalar(o, "cpus"), e2e.Scalar(o, "mem"), e2e.Scalar(all, "cpus"), e2e.Scalar(all, "mem"))
		}
	}
}

// An agent keeps its reservations and volumes when its settings change. If its new resources are too small for those
// reservations and volumes, the agent refuses to start and reports what is missing.
func TestAgentKeepsReservationsWhenSettingsChange(t *testing.T) {
	t.Parallel()
	c := e2e.StartCluster(t, 1)
	d := c.Nodes[0]
	d.CLI("role", "reserve", d.Name, "keeper", "cpus:2,disk:2000", "--api", d.API())
	d.CLI("volume", "create", d.Name, "keeper", "v1", "1000", "--path", "data", "--api", d.API())
	e2e.Await(t, "the volume to appear on its agent", func() bool {
		_, text := e2e.Get(t, d.AgentURL()+"/state")
		return strings.Contains(text, `"persistence":{"id":"v1"`)
	})
	d.RestartWith("--resources", "cpus:8;mem:4096;disk:512")
	if err := d.WaitForExit(t.Context()); err != nil {
		t.Fatal(err)
	}
	if log := d.LogTail(2000); !strings.Contains(log, "no longer fit the configured resources") || !strings.Contains(log, "which lacks disk:1488") {
		t.Errorf("the daemon's log does not name the missing disk space: %s", log)
	}
	d.Args = []string{"--resources", "cpus:4;mem:2048;disk:4096;gold:3", "--attributes", "rack:b"}
	d.MustStart()
	c.AwaitLeader()
	got := string(d.CLI("node", "resources", d.Name, "--api", d.API()))
	for _, want := range []string{"gold:3", "cpus:2 disk:2000", "v1"} {
		if !strings.Contains(got, want) {
			t.Errorf("resources do not contain %q:\n%s", want, got)
		}
	}
}
