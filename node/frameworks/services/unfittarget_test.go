package services

import (
	"strings"
	"testing"

	"muster/node/frameworks/placement"
	"muster/node/frameworks/storage"
	"muster/offers/extension/fitness"
	"muster/offers/extension/nodearch"
	"muster/offers/mesos"
	"muster/offers/resource"
)

// machineWith returns a machine with the given attributes.
func (w moveWorld) machineWith(host string, attributes ...*mesos.Attribute) placement.Machine {
	free, err := resource.Parse(strings.Fields(moveResources)[0])
	if err != nil {
		w.t.Fatal(err)
	}
	id := "agent-" + host
	info := &mesos.AgentInfo{Id: &mesos.AgentID{Value: &id}, Hostname: &host, Resources: free.Proto(), Attributes: attributes}
	return placement.MachineOf(info, free.Add(w.reserved[id].Unallocate()).Proto()...)
}

// newBridgedDatabase runs a service with a volume and a container network on the node a.
func newBridgedDatabase(t *testing.T) moveWorld {
	w := moveWorld{newWorld(t)}
	w.steps("lead", "nodes a b c", `run :: {"id":"/db","networks":[{"mode":"container/bridge"}],"container":{`+
		`"type":"DOCKER","docker":{"image":"x"},"volumes":[{"containerPath":"data","mode":"RW","persistent":{"size":100}}]}}`,
		"offer a"+moveResources, "is db#1 RUNNING")
	return w
}

func TestGroupVolumeDoesNotMoveWhereItsUserCannotRun(t *testing.T) {
	w := newFilesWorld(newWorld(t))
	w.cluster.ImagePlatforms = func(string) placement.ImagePlatforms {
		return placement.ImagePlatforms{Platforms: []string{"linux/amd64"}, RunsOn: []string{"amd64"}}
	}
	w.steps(`run :: {"id":"/shop/web","container":{"type":"DOCKER","docker":{"image":"x"},` +
		`"volumes":[{"containerPath":"/files","mode":"RW","groupVolume":"files"}]}}`)
	w.runOnA()

	machines := []placement.Machine{w.machineWith("b_1", nodearch.Attributes("arm64")...), w.machineWith("a")}
	_, err := w.s.Storage().StartMove(w.now, storage.MoveRequest{Kind: storage.Relocation, Service: filesID}, machines)
	if err == nil || !strings.Contains(err.Error(), "amd64") {
		t.Errorf("got %v, want an error that names the image's architecture", err)
	}
}

func TestRecoveryAvoidsAStandbyNodeWithoutANetwork(t *testing.T) {
	w := newBridgedDatabase(t)
	w.steps(`change /db :: {"standby":{}}`)
	w.placeCopy("a,b")
	w.finishPass()

	machines := []placement.Machine{w.machineWith("b", fitness.Attribute("no veth")), w.machineWith("c")}
	m, err := w.s.Storage().StartMove(w.now, storage.MoveRequest{Kind: storage.Recovery, Service: "/db", Unavailable: w.copyOn("a")}, machines)
	if err != nil || m.Host != "c" {
		t.Errorf("got the target %q and the error %v, want c", m.Host, err)
	}
}

func TestUpdateKeepsAnInstanceThatCouldNotGetANetworkAgain(t *testing.T) {
	w := newBridgedDatabase(t)
	w.s.images.pulling = false
	w.setAgents([]string{"a", "b", "c"})
	w.members[0].Info.Attributes = []*mesos.Attribute{fitness.Attribute("no veth")}

	if got := w.steps(`change /db :: {"env":{"A":"1"}}`, "wait 1m"); strings.Contains(strings.ToLower(got), "kill") {
		t.Errorf("the instance was stopped:\n%s", got)
	}
	w.setAgents([]string{"a", "b", "c"})
	if got := w.steps("wait 1m"); !strings.Contains(strings.ToLower(got), "kill") {
		t.Errorf("the update did not continue after the repair:\n%s", got)
	}
}
