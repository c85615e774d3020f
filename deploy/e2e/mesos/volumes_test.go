package mesos

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	"muster/deploy/e2e"
	"muster/node/client"
	"muster/offers/mesos"
	"muster/offers/mesos/master"
)

// A volume is created and used in one ACCEPT call. The volume survives the end of its task, a daemon restart and a
// leader change. A later task can use it, and the DESTROY operation removes it.
func TestVolumeOutlivesTasksDaemonAndLeader_Long(t *testing.T) {
	t.Parallel()
	c := e2e.StartCluster(t, 3)
	leader := c.AwaitLeader()
	home := c.OtherNode(leader)
	keeper := func(info *mesos.FrameworkInfo) {
		info.Roles = []string{"keeper"}
		info.Capabilities = append(info.Capabilities, &mesos.FrameworkInfo_Capability{Type: mesos.FrameworkInfo_Capability_RESERVATION_REFINEMENT.Enum()})
	}
	f := e2e.Subscribe(t, home, client.JSON, keeper)
	o := f.TakeOffer(home.IP)
	cpus, volume := e2e.ReservedResource("keeper", "cpus", 0.1), e2e.PersistentVolume("keeper", "v1", 16)
	writes := e2e.ShellTask(o, "writes", "echo kept > data/file; cat data/file")
	writes.Resources = []*mesos.Resource{cpus, e2e.ReservedResource("keeper", "mem", 32), volume}
	f.ApplyOperations(o, &mesos.Offer_Operation{Type: mesos.Offer_Operation_RESERVE.Enum(), Id: &mesos.OperationID{Value: new("reserve")},
		Reserve: &mesos.Offer_Operation_Reserve{Resources: []*mesos.Resource{cpus, e2e.ReservedResource("keeper", "mem", 32), e2e.ReservedResource("keeper", "disk", 16)}}},
		&mesos.Offer_Operation{Type: mesos.Offer_Operation_CREATE.Enum(), Id: &mesos.OperationID{Value: new("create")},
			Create: &mesos.Offer_Operation_Create{Volumes: []*mesos.Resource{volume}}},
		&mesos.Offer_Operation{Type: mesos.Offer_Operation_LAUNCH.Enum(), Launch: &mesos.Offer_Operation_Launch{TaskInfos: []*mesos.TaskInfo{writes}}})
	f.AwaitState(mesos.TaskState_TASK_FINISHED, "writes")
	home.AwaitSandboxFile(f.ID(), "writes", "stdout", "kept\n")
	dir := filepath.Join(home.Dir, "agent", "volumes", "roles", "keeper", "v1")
	if b, err := os.ReadFile(filepath.Join(dir, "file")); string(b) != "kept\n" {
		t.Fatalf("%q, %v", b, err)
	}

	home.Kill()
	home.MustStart()
	leader.Kill()
	leader.MustStart()
	c.AwaitLeader()
	g := e2e.Subscribe(t, leader, client.Protobuf, keeper)
	o = offerOf(g, home.IP, "v1")
	reads := e2e.ShellTask(o, "reads", "cat data/file; touch data/more")
	reads.Resources = writes.Resources
	g.ApplyOperations(o, &mesos.Offer_Operation{Type: mesos.Offer_Operation_LAUNCH.Enum(), Launch: &mesos.Offer_Operation_Launch{TaskInfos: []*mesos.TaskInfo{reads}}})
	g.AwaitState(mesos.TaskState_TASK_FINISHED, "reads")
	home.AwaitSandboxFile(g.ID(), "reads", "stdout", "kept\n")

	// Destroy the volume through the v0 endpoint. Retry, because the request conflicts with outstanding offers.
	body, err := json.Marshal([]any{json.RawMessage(asJSON(t, volume))})
	if err != nil {
		t.Fatal(err)
	}
	e2e.Await(t, "the volume to be free", func() bool {
		code, _ := e2e.Post(t, home.URL()+"/master/destroy-volumes", "",
			url.Values{"slaveId": {o.GetAgentId().GetValue()}, "volumes": {string(body)}}.Encode())
		return code == http.StatusAccepted
	})
	e2e.Await(t, "the volume to be gone", func() bool { _, err := os.Stat(dir); return os.IsNotExist(err) })
	call := fmt.Sprintf(`{"type":"UNRESERVE_RESOURCES","unreserve_resources":{"agent_id":{"value":%q},"resources":[%s]}}`,
		o.GetAgentId().GetValue(), asJSON(t, e2e.ReservedResource("keeper", "disk", 16)))
	if code, text := e2e.Post(t, leader.URL()+"/api/v1", "", call); code != http.StatusAccepted {
		t.Errorf("UNRESERVE_RESOURCES: %d %s", code, text)
	}
	e2e.Await(t, "operations to be acknowledged", func() bool {
		r, err := home.ClientAt(home.API(), client.JSON).Get(t.Context(), master.Call_GET_OPERATIONS)
		return err == nil && len(r.GetGetOperations().GetOperations()) == 0
	})
}

// Two concurrent tasks share one volume. Each task exits only after it has read what the other task wrote.
func TestTasksShareVolume(t *testing.T) {
	t.Parallel()
	c := e2e.StartCluster(t, 1)
	d := c.AwaitLeader()
	f := e2e.Subscribe(t, d, client.Protobuf, func(info *mesos.FrameworkInfo) {
		info.Roles = []string{"keeper"}
		for _, can := range []mesos.FrameworkInfo_Capability_Type{mesos.FrameworkInfo_Capability_RESERVATION_REFINEMENT, mesos.FrameworkInfo_Capability_SHARED_RESOURCES} {
			info.Capabilities = append(info.Capabilities, &mesos.FrameworkInfo_Capability{Type: can.Enum()})
		}
	})
	o := f.TakeOffer(d.IP)
	volume := e2e.PersistentVolume("keeper", "shared", 16)
	volume.Shared = &mesos.Resource_SharedInfo{}
	meets := func(own, other string) *mesos.TaskInfo {
		t := e2e.ShellTask(o, own, fmt.Sprintf("echo of %s > data/%[1]s; until grep . data/%s 2>/dev/null; do sleep .1; done", own, other))
		t.Resources = append(t.Resources, volume)
		return t
	}
	f.ApplyOperations(o, &mesos.Offer_Operation{Type: mesos.Offer_Operation_RESERVE.Enum(),
		Reserve: &mesos.Offer_Operation_Reserve{Resources: []*mesos.Resource{e2e.ReservedResource("keeper", "disk", 16)}}},
		&mesos.Offer_Operation{Type: mesos.Offer_Operation_CREATE.Enum(), Create: &mesos.Offer_Operation_Create{Volumes: []*mesos.Resource{volume}}},
		&mesos.Offer_Operation{Type: mesos.Offer_Operation_LAUNCH.Enum(),
			Launch: &mesos.Offer_Operation_Launch{TaskInfos: []*mesos.TaskInfo{meets("one", "two"), meets("two", "one")}}})
	f.AwaitState(mesos.TaskState_TASK_FINISHED, "one", "two")
	d.AwaitSandboxFile(f.ID(), "one", "stdout", "of two\n")
	d.AwaitSandboxFile(f.ID(), "two", "stdout", "of one\n")
}

// An operator reserves resources, creates, resizes and destroys a volume, and unreserves the resources.
func TestOperatorReservesAndMakesVolumes(t *testing.T) {
	t.Parallel()
	c := e2e.StartCluster(t, 1)
	d := c.AwaitLeader()
	e2e.Await(t, "the agent to be listed", func() bool {
		_, err := e2e.TryCLI("node", "resources", d.Name, "--api", d.API())
		return err == nil
	})
	type amounts map[string]float64
	is := func(reserved, free, volume float64) {
		t.Helper()
		var list []struct {
			Reserved []struct {
				Role      string
				Principal string
				Resources amounts
				Free      amounts
			}
			Volumes []struct {
				ID     string
				SizeMB float64 `json:"size_mb"`
				Path   string  `json:"container_path"`
				InUse  bool    `json:"in_use"`
			}
		}
		e2e.ParseJSON(t, d.CLI("node", "resources", d.Name, "--api", d.API(), "-o", "json"), &list)
		got, size := list[0], 0.0
		for _, v := range got.Volumes {
			size += v.SizeMB
			if v.ID != "v1" || v.Path != "data" || v.InUse {
				t.Errorf("volume %+v", v)
			}
		}
		var has, left float64
		for _, r := range got.Reserved {
			has, left = has+r.Resources["disk"], left+r.Free["disk"]
			if r.Role != "keeper" || r.Principal != "admin" {
				t.Errorf("reservation %+v", r)
			}
		}
		if has != reserved || left != free || size != volume {
			t.Errorf("got %g reserved, %g free and %g in volumes; want %g, %g and %g",
				has, left, size, reserved, free, volume)
		}
	}
	do := func(args ...string) { t.Helper(); d.AsAdmin(args...) }
	refused := func(why string, args ...string) {
		t.Helper()
		if _, err := d.TryAs(d.Token, args...); err == nil || !strings.Contains(err.Error(), why) {
			t.Errorf("%v: %v, want %s", args, err, why)
		}
	}
	is(0, 0, 0)
	do("role", "reserve", d.Name, "keeper", "cpus:0.1,disk:64,ports:[31000-31001]")
	do("volume", "create", d.Name, "keeper", "v1", "32", "--path", "data")
	is(64, 32, 32)
	do("volume", "resize", d.Name, "v1", "48")
	is(64, 16, 48)
	do("volume", "resize", d.Name, "v1", "16")
	is(64, 48, 16)
	refused("already has a volume v1 of keeper", "volume", "create", d.Name, "keeper", "v1", "8")
	refused("muster role reserve "+d.Name+" keeper disk:52", "volume", "create", d.Name, "keeper", "v2", "100")
	refused("muster role reserve "+d.Name+" keeper disk:984", "volume", "resize", d.Name, "v1", "1000")
	refused("unreserved and not in use, less than 100000", "role", "reserve", d.Name, "keeper", "cpus:100000")
	refused("or run `muster volume destroy`", "role", "unreserve", d.Name, "keeper", "disk:64")
	refused(`has no volume "v9"`, "volume", "destroy", d.Name, "v9")
	do("volume", "destroy", d.Name, "v1")
	do("role", "unreserve", d.Name, "keeper", "cpus:0.1,disk:64,ports:[31000-31001]")
	is(0, 0, 0)
}

func asJSON(t *testing.T, m proto.Message) string {
	b, err := mesos.MarshalJSON(m)
	if err != nil {
		t.Fatal(err)
	}
	return string(b)
}

// offerOf waits for an offer from host that contains the volume, or for a later offer.
func offerOf(f *e2e.Framework, host, volume string) (found *mesos.Offer) {
	f.T.Helper()
	e2e.Await(f.T, "an offer of volume "+volume, func() bool {
		f.Mu.Lock()
		defer f.Mu.Unlock()
		for _, o := range f.Offers {
			for _, r := range o.GetResources() {
				if o.GetHostname() == host && r.GetDisk().GetPersistence().GetId() == volume {
					found = o
				}
			}
		}
		return found != nil
	})
	return found
}
