package services

import (
	"strings"
	"testing"

	"muster/node/frameworks/definition"
	"muster/node/frameworks/gatetest"
	"muster/node/frameworks/placement"
	"muster/node/frameworks/storage"
	"muster/offers/tenant"
)

func TestNewFieldsHaveAReleaseTag(t *testing.T) {
	gatetest.CheckTags(t, definition.PodForm{}, serviceRecord{}, versionRecord{}, emptyStart{}, groupVolumeCopy{},
		Instance{}, Deployment{}, Group{}, past{})
}

func TestRevertDoesNotReplaceAnotherInstance(t *testing.T) {
	w := newMoveWorld(t).beginLastPass()
	w.report(storage.Finalized)
	w.reloadWith(w.keyOfCopy(w.copyOn("b")), "index", 1)
	err := w.s.Storage().RevertMove(w.now, w.move().ID, []placement.Machine{w.machine("a", moveResources)})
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
