package services

import (
	"errors"
	"maps"
	"strings"
	"testing"

	"muster/node/frameworks/definition"
	"muster/node/frameworks/gatetest"
	"muster/node/frameworks/placement"
	"muster/node/frameworks/placement/placementtest"
	"muster/node/frameworks/services/protection"
	"muster/offers/registry"
	"muster/offers/registry/gate"
	"muster/offers/tenant"
)

func TestNewFieldsHaveAReleaseTag(t *testing.T) {
	gatetest.CheckTags(t, definition.PodForm{}, serviceRecord{}, versionRecord{}, backupRecord{},
		emptyStart{}, groupVolumeCopy{}, volumeRecord{},
		Instance{}, protection.Move{}, Deployment{}, Group{}, past{})
}

func TestNewFieldIsRejectedBeforeItIsStored(t *testing.T) {
	w := newWorld(t)
	w.cluster.QuorumFormat = func() gate.Format { return gate.V1 }
	err := applyDefinitions(t, w, `{"id":"/a","cmd":"x","mode":"global"}`)
	if !errors.Is(err, registry.ErrTooNew) || !strings.Contains(err.Error(), `"mode"`) || w.s.App("/a") != nil {
		t.Errorf("got %v, want ErrTooNew for the field mode", err)
	}
}

// mixedWorld returns a world in which the node "old" runs release 0.2.0, and the image "pushed" was pushed.
func mixedWorld(t *testing.T) *world {
	w, formats := newWorld(t), map[string]gate.Format{"agent-old": gate.V1, "agent-new": gate.Current}
	w.cluster = placementtest.Cluster{
		AgentFormat: func(agent string) gate.Format { return formats[agent] },
		IsPushed:    func(image string) bool { return image == "pushed" },
	}
	w.play("> lead")
	return w
}

func TestPushedImagesAvoidAgentsOfEarlierReleases(t *testing.T) {
	got := mixedWorld(t).play(`> run :: {"id":"/a","container":{"docker":{"image":"pushed"}}}
> run :: {"id":"/b","container":{"docker":{"image":"other"}}}
> offer old cpus:4;mem:4096;ports:[31000-32000]
> show
> offer old,new cpus:4;mem:4096;ports:[31000-32000]`)
	for _, want := range []string{"lacks pushed images: upgrade it", "launch a#2 on new", "launch b#1 on old"} {
		if !strings.Contains(got, want) {
			t.Errorf("want %q in\n%s", want, got)
		}
	}
}

const gatedDatabase = `"id":"/db","cmd":"x","container":{"volumes":[{"containerPath":"d","persistent":{"size":10}}]}`

func TestUpdateThatAnInstancesNodeCannotRunIsRejected(t *testing.T) {
	w := mixedWorld(t)
	w.play("> run :: {" + gatedDatabase + "}\n> offer old" + moveResources)
	err := applyDefinitions(t, w, `{`+gatedDatabase+`,"initSteps":[{"name":"a","cmd":"x"}]}`)
	if err == nil || !strings.Contains(err.Error(), "must stay on old") {
		t.Errorf("got %v, want a rejection that names the node", err)
	}
}

func TestLeaderWithoutIndexesDoesNotPermuteVolumes(t *testing.T) {
	for name, history := range map[string][]string{
		"restart":    {"is db#1 FAILED", "wait 1m", "offer a,b,c" + moveResources},
		"scale down": {"shrink db#1 db#2", "is db#1 db#2 KILLED"},
	} {
		w := moveWorld{newWorld(t)}
		w.steps(`run :: {"instances":3,`+gatedDatabase+`}`, "offer a,b,c"+moveResources, "is db#1 db#2 db#3 RUNNING")
		w.steps(history...)
		want := InstanceIndexes(w.entries)
		w.downgrade()
		out := w.steps("lead", "offer a,b,c"+moveResources)
		if got := InstanceIndexes(w.entries); !maps.Equal(got, want) {
			t.Errorf("%s: got the indexes %v, want %v", name, got, want)
		}
		if strings.Contains(out, "kill") || strings.Contains(out, "launch") {
			t.Errorf("%s: instances were restarted:\n%s", name, out)
		}
	}
}

func TestMoveNeedsAnUpgradedQuorum(t *testing.T) {
	w := newMoveWorld(t, gate.V1)
	targets := []placement.Machine{w.machine("b", moveResources)}
	_, err := w.s.StartMove(w.now, MoveRequest{Kind: protection.Relocation, Service: "/db"}, targets)
	if !errors.Is(err, registry.ErrTooNew) {
		t.Errorf("got %v, want ErrTooNew", err)
	}
}

func TestRevertDoesNotReplaceAnotherInstance(t *testing.T) {
	w := newMoveWorld(t, gate.V3).beginLastPass()
	w.report(protection.Finalized)
	w.s.services["/db"].residentAt(0).Index = 1
	err := w.s.RevertMove(w.now, w.move().ID, []placement.Machine{w.machine("a", moveResources)})
	if err == nil || !strings.Contains(err.Error(), "now belong to instance 1") {
		t.Errorf("got %v, want a rejection", err)
	}
}

func TestGlobalUpdateThatANodeCannotRunIsRejected(t *testing.T) {
	w := mixedWorld(t)
	const global = `{"id":"/a","cmd":"x","mode":"global"`
	moveWorld{w}.steps("nodes old", "run :: "+global+"}", "offer old cpus:4;mem:4096;ports:[1-9]", "is a#1 RUNNING")
	err := applyDefinitions(t, w, global+`,"initSteps":[{"name":"a","cmd":"x"}]}`)
	if err == nil || !strings.Contains(err.Error(), "must stay on old") {
		t.Errorf("got %v, want a rejection that names the node", err)
	}
}

func TestEgressRulesNeedTheBridgeAndAnUpgradedAgent(t *testing.T) {
	const bridge = `"networks":[{"mode":"container/bridge"}]`
	w, database := mixedWorld(t), strings.Replace(gatedDatabase, "/db", "/shop/db", 1)+","+bridge
	w.play("> run :: {" + database + "}\n> offer old" + moveResources)
	directory := tenant.NewDirectory(tenant.Groups{"/shop": {ID: "/shop", Egress: []string{"none"}}}, nil)
	w.cluster.Tenants = func() tenant.Directory { return directory }
	for definition, want := range map[string]string{
		`{` + database + `,"env":{"A":"b"}}`:                      "must stay on old",
		`{"id":"/shop/b","cmd":"x","networks":[{"mode":"host"}]}`: "require the mode container/bridge",
	} {
		if err := applyDefinitions(t, w, definition); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", definition, err, want)
		}
	}
	got := w.play(`> run :: {"id":"/shop/a","cmd":"x",` + bridge + `}
> offer old cpus:4;mem:4096;ports:[31000-32000]
> show`)
	if !strings.Contains(got, "lacks egress rules: upgrade it") {
		t.Errorf("the agent was not refused:\n%s", got)
	}
}
