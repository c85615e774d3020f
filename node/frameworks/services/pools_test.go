package services

import (
	"errors"
	"slices"
	"testing"

	"muster/node/frameworks/definition"
	"muster/node/frameworks/placement/placementtest"
	"muster/node/frameworks/runner/driver"
	"muster/node/frameworks/storage"
	"muster/offers/extension/pool"
	"muster/offers/mesos"
	"muster/offers/registry"
)

func TestNodeInAnotherPoolGetsNoPull(t *testing.T) {
	agents := []*registry.Agent{{Info: &mesos.AgentInfo{
		Id: &mesos.AgentID{Value: new("shop")},
		Attributes: []*mesos.Attribute{
			{Name: new(pool.Attribute), Type: mesos.Value_TEXT.Enum(), Text: &mesos.Value_Text{Value: new("shops")}},
		},
	}}}
	policy := placementtest.Policy(&placementtest.Cluster{Agents: func() []*registry.Agent { return agents }})
	s := newState(driver.New("services", Store, [32]byte{}), policy)
	a := &definition.App{ID: "/a", Container: &definition.Container{Docker: &definition.Docker{Image: "private"}}}
	if sv := (&Service{App: a, Active: a}); !(&images{state: s, pulling: true}).hasImages(sv, "shop", "shop") || len(sv.pulls) > 0 {
		t.Error("the node was asked to pull the image")
	}
}

// moveToOtherPool takes a node out of the default pool.
func (w moveWorld) moveToOtherPool(host string) {
	at := slices.IndexFunc(w.members, func(a *registry.Agent) bool { return a.Info.GetHostname() == host })
	w.members[at].Info.Attributes = []*mesos.Attribute{
		{Name: new(pool.Attribute), Type: mesos.Value_TEXT.Enum(), Text: &mesos.Value_Text{Value: new("shops")}},
	}
	w.steps("lead")
}

func TestOrphanOutsideThePoolsIsTransferred(t *testing.T) {
	w := newStandbyWorld(t)
	orphan := w.copyOn("b")
	delete(w.entries, standbyKeys+orphan)
	w.steps("lead", `change /db :: {"standby":null}`)
	w.moveToOtherPool("b")

	err := w.s.Storage().AttachVolumes(w.now, orphan, 0, asUsed(w.machines("a", "b")))
	if !errors.Is(err, storage.ErrNeedsMove) {
		t.Errorf("got %v, want %v", err, storage.ErrNeedsMove)
	}
}

func TestSpareOutsideThePoolsIsNotAttached(t *testing.T) {
	w := newStandbyWorld(t)
	spare, orphan := w.copyOn("a"), w.copyOn("b")
	delete(w.entries, standbyKeys+orphan)
	w.steps("lead")
	w.must(w.s.Storage().AttachVolumes(w.now, orphan, 0, asUsed(w.machines("b"))))
	w.steps("is db#1 KILLED")
	w.moveToOtherPool("a")
	w.wantRefusal(w.s.Storage().AttachVolumes(w.now, spare, 0, w.machines("a", "b")), "cannot start on a")
}
