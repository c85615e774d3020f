package services

import (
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
