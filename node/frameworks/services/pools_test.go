package services

import (
	"testing"

	"muster/node/frameworks/definition"
	"muster/node/frameworks/placement/placementtest"
	"muster/node/frameworks/runner/driver"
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
