package inventory

import (
	"errors"
	"fmt"
	"testing"

	"muster/isolate"
	"muster/offers/mesos"
	"muster/offers/resource"
)

func parse(t *testing.T, text string) resource.Set {
	t.Helper()
	set, err := resource.Parse(text)
	if err != nil {
		t.Fatal(err)
	}
	return set
}

func claim(t *testing.T, text string) *Claim {
	t.Helper()
	c, err := NewClaim("/work", "task", parse(t, text).Allocate("*").Proto())
	if err != nil {
		t.Fatal(err)
	}
	return c
}

func of(t *testing.T, own string) *Inventory {
	t.Helper()
	return New(parse(t, own), parse(t, own))
}

func TestReleaseFreesClaimedResources(t *testing.T) {
	i := of(t, "cpus:2;mem:100")
	i.Revocable = parse(t, "cpus{REV}:1")
	c := claim(t, "cpus:1.5;mem:60;cpus{REV}:1")
	for range 2 {
		if !i.Fits(c) || !i.HasRevocable(c.Revocable) {
			t.Fatalf("claim %v does not fit with %v already in use, want it to fit", c.All, i.Used())
		}
		i.Acquire(c, c)
		if other := claim(t, "cpus:1"); i.Fits(other) || i.HasRevocable(c.Revocable) {
			t.Errorf("another claim fits although all resources (%v) are in use, want it rejected", i.Used())
		}
		if !i.Release(c) || i.Release(c) || !i.Used().Empty() || !i.RevocableUsed().Empty() {
			t.Errorf("after Release(), resources %v and revocable resources %v are in use, want none and only the "+
				"first Release() to succeed", i.Used(), i.RevocableUsed())
		}
	}
}

func TestEmptyClaimIsNotStored(t *testing.T) {
	i, c := of(t, "cpus:2"), new(Claim)
	if i.Acquire(c); !c.Acquired() || len(i.claims) != 0 {
		t.Errorf("an empty claim has Taken() = %v and %d claims are stored, want true and 0", c.Acquired(), len(i.claims))
	}
}

// When a framework is removed, the leader immediately offers the resources of its tasks again. A new task that is
// launched on those resources waits until they are released, and has priority over later tasks.
func TestLeavingResourcesFitOnlyOneWaitingClaim(t *testing.T) {
	i := of(t, "cpus:2")
	old, next, late := claim(t, "cpus:2"), claim(t, "cpus:2"), claim(t, "cpus:1")
	i.Acquire(old)
	if i.WillFit(next.Resources, nil, true) {
		t.Error("WillFit() = true for resources that another task still holds, want false")
	}
	old.FrameworkRemoved = true
	if i.Fits(next) || !i.WillFit(next.Resources, nil, true) || i.WillFit(late.Resources, []*Claim{next, next}, true) {
		t.Errorf("Fits() = %t, WillFit() = %t, WillFit() behind pending claims = %t; want false, true, false",
			i.Fits(next), i.WillFit(next.Resources, nil, true), i.WillFit(late.Resources, []*Claim{next}, true))
	}
}

func volumeOf(t *testing.T, id string, shared bool) []*mesos.Resource {
	r := parse(t, "disk:10").Allocate("*").Proto()
	target, mode := "data", mesos.Volume_RW
	r[0].Disk = &mesos.Resource_DiskInfo{Persistence: &mesos.Resource_DiskInfo_Persistence{Id: &id},
		Volume: &mesos.Volume{ContainerPath: &target, Mode: &mode}}
	if shared {
		r[0].Shared = &mesos.Resource_SharedInfo{}
	}
	return r
}

func TestVolumeIsExclusiveUnlessShared(t *testing.T) {
	for _, shared := range []bool{false, true} {
		i := of(t, "cpus:1;disk:100")
		var claims []*Claim
		for range 2 {
			c, err := NewClaim("/work", "task", volumeOf(t, "v", shared))
			if err != nil {
				t.Fatal(err)
			}
			claims = append(claims, c)
		}
		i.Acquire(claims[0])
		if i.Fits(claims[1]) != shared || !i.InUse(claims[1].Volumes[0]) || i.InUse(claims[1].Volumes[0], claims[0]) {
			t.Errorf("with shared = %t, Fits() = %t for a second claim; want it to fit only if the volume is shared",
				shared, i.Fits(claims[1]))
		}
	}
}

// A container that cannot be destroyed keeps all its resources. If its processes have exited, it keeps only its ports.
func TestLeftoverResourcesAreNotOffered(t *testing.T) {
	i := of(t, "cpus:2;mem:100;ports:[1-9]")
	has := parse(t, "cpus:1;mem:10;ports:[2-3]").Allocate("*").Proto()
	for _, c := range []struct {
		why  error
		want string
	}{{errors.New("the write is not completing"), "cpus:1;mem:90;ports:[1-1,4-9]"}, {fmt.Errorf("rules: %w", isolate.ErrCleanup), "cpus:2;mem:100;ports:[1-1,4-9]"}} {
		left, known := i.Retain("c", has, c.why)
		if known {
			t.Fatalf("Retain() with reason %v reported no change, want a change", c.why)
		}
		i.SetLeftover("c", left)
		if _, again := i.Retain("c", has, c.why); !again || !i.Offerable().Equal(parse(t, c.want)) ||
			len(i.LeftoverMessages()) != 1 {
			t.Errorf("after Retain() with reason %v, offerable resources = %v and withheld = %q; want %s and one "+
				"reason", c.why, i.Offerable(), i.LeftoverMessages(), c.want)
		}
	}
	i.SetLeftover("c", Leftover{})
	if !i.Used().Empty() || len(i.Leftovers()) != 0 {
		t.Errorf("resources %v are still in use, want none and no leftovers", i.Used())
	}
}
