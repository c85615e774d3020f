package services

import (
	"strings"
	"testing"
)

const (
	failingOffer = "offer a cpus:4;mem:4096;disk:1000;ports:[31000-32000] role=services"
	healthyOffer = "offer b cpus:4;mem:4096;disk:1000;ports:[31000-32000] role=services"
)

func TestInstanceLeavesFailedDiskAfterItsReplacementIsReady(t *testing.T) {
	w := newWorld(t)
	w.playLines(`run :: {"id":"/w","role":"services","cmd":"x","upgradeStrategy":{"minimumHealthCapacity":0,"maximumOverCapacity":1}}`,
		failingOffer, "is w#1 RUNNING")
	for range 10 {
		w.wantKills(0, "faildisk a", "wait 20s")
	}
	w.wantKills(0, healthyOffer)
	w.wantKills(1, "is w#2 RUNNING")
}

func TestInstancesThatStayOnFailedDisk(t *testing.T) {
	for _, fields := range []string{
		`"container":{"volumes":[{"containerPath":"data","persistent":{"size":100}}]}`,
		`"container":{"volumes":[{"containerPath":"data","hostPath":"/srv","mode":"RW"}]}`,
	} {
		w := newWorld(t)
		w.playLines(`run :: {"id":"/w","role":"services","cmd":"x",`+fields+`}`, failingOffer, "is w#1 RUNNING")
		if out := w.playLines("faildisk a", "wait 5s", healthyOffer); strings.Contains(out, "w#") {
			t.Errorf("the instance with %s is replaced:\n%s", fields, out)
		}
	}
}

func TestStopFirstInstanceLeavesFailedDiskOnceAnotherNodeIsEligible(t *testing.T) {
	w := newWorld(t)
	w.playLines("nodes a", `run :: {"id":"/w","role":"services","cmd":"x","constraints":[["hostname","UNLIKE","c"]],`+
		`"upgradeStrategy":{"minimumHealthCapacity":0,"maximumOverCapacity":0}}`, failingOffer, "is w#1 RUNNING")
	w.wantKills(0, "faildisk a", "wait 5s", "nodes a c", "wait 5s")
	w.wantKills(1, "faildisk a", "nodes a b c", "wait 5s")
	if out := w.playLines("is w#1 KILLED", healthyOffer); !strings.Contains(out, "w#2") {
		t.Errorf("the instance is not replaced:\n%s", out)
	}
}

func TestCanaryStaysOnFailedDisk(t *testing.T) {
	w := newWorld(t)
	w.playLines(`run :: {"id":"/w","role":"services","cmd":"x"}`, healthyOffer, "is w#1 RUNNING",
		`change /w force :: {"cmd":"new","upgradeStrategy":{"canary":1}}`, failingOffer, "is w#2 RUNNING")
	w.wantKills(0, "faildisk a", "wait 5s")
	w.wantKills(1, "drain a")
}
