package services

import (
	"maps"
	"strings"
	"testing"

	"muster/node/frameworks/definition"
	"muster/node/frameworks/gatetest"
	"muster/node/frameworks/placement"
	"muster/node/frameworks/services/protection"
	"muster/offers/tenant"
)

func TestNewFieldsHaveAReleaseTag(t *testing.T) {
	gatetest.CheckTags(t, definition.PodForm{}, serviceRecord{}, versionRecord{}, backupRecord{},
		emptyStart{}, groupVolumeCopy{}, volumeRecord{},
		Instance{}, protection.Move{}, Deployment{}, Group{}, past{})
}

const gatedDatabase = `"id":"/db","cmd":"x","container":{"volumes":[{"containerPath":"d","persistent":{"size":10}}]}`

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

func TestRevertDoesNotReplaceAnotherInstance(t *testing.T) {
	w := newMoveWorld(t).beginLastPass()
	w.report(protection.Finalized)
	w.s.services["/db"].residentAt(0).Index = 1
	err := w.s.RevertMove(w.now, w.move().ID, []placement.Machine{w.machine("a", moveResources)})
	if err == nil || !strings.Contains(err.Error(), "now belong to instance 1") {
		t.Errorf("got %v, want a rejection", err)
	}
}

func TestEgressRulesNeedTheBridge(t *testing.T) {
	w := newWorld(t)
	directory := tenant.NewDirectory(tenant.Groups{"/shop": {ID: "/shop", Egress: []string{"none"}}}, nil)
	w.cluster.Tenants = func() tenant.Directory { return directory }
	err := applyDefinitions(t, w, `{"id":"/shop/a","cmd":"x","networks":[{"mode":"host"}]}`)
	if err == nil || !strings.Contains(err.Error(), "require the mode container/bridge") {
		t.Errorf("got %v for the host network, want a rejection", err)
	}
	if err := applyDefinitions(t, w, `{"id":"/shop/a","cmd":"x","networks":[{"mode":"container/bridge"}]}`); err != nil {
		t.Error(err)
	}
}
