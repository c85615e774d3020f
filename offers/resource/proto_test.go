package resource

import (
	"testing"

	"google.golang.org/protobuf/proto"
	"pgregory.net/rapid"

	"muster/offers/mesos"
)

func sameResources(a, b []*mesos.Resource) bool {
	return proto.Equal(&mesos.Offer{Resources: a}, &mesos.Offer{Resources: b})
}

func TestWrittenAsMatchesOnlyProtoOutput(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		rs := resources(t, "resources")
		s, err := FromProto(rs)
		if err != nil {
			t.Skip() // rapid discards this input and generates another
		}
		if s.WrittenAs(rs) && !sameResources(s.Proto(), rs) {
			t.Fatalf("WrittenAs(%v) = true for set %v, but Proto() returns a different list", rs, s)
		}
		if !sameResources(s.ProtoLike(rs), s.Proto()) {
			t.Fatalf("ProtoLike returned %v, which differs from %v", s, s.Proto())
		}
	})
}

func TestProtoLikeReusesEqualList(t *testing.T) {
	s, err := Parse("cpus:24;mem:65536;disk:100000;ports:[31000-32000]")
	if err != nil {
		t.Fatal(err)
	}
	rs := s.Proto()
	if got := s.ProtoLike(rs); &got[0] != &rs[0] {
		t.Error("ProtoLike copied the list unnecessarily")
	}
	for name, change := range map[string]func(*mesos.Resource){
		"amount":         func(r *mesos.Resource) { r.Scalar = &mesos.Value_Scalar{Value: proto.Float64(1)} },
		"name":           func(r *mesos.Resource) { r.Name = new("gpus") },
		"role":           func(r *mesos.Resource) { r.Role = new("*") },
		"allocation":     func(r *mesos.Resource) { r.AllocationInfo = &mesos.Resource_AllocationInfo{Role: new("*")} },
		"unknown fields": func(r *mesos.Resource) { r.ProtoReflect().SetUnknown([]byte{0x98, 0x6, 1}) },
	} {
		rs := s.Proto()
		if change(rs[0]); s.WrittenAs(rs) {
			t.Errorf("WrittenAs() = true after changing %s, want false", name)
		}
	}
	if allocated := s.Allocate("a"); !allocated.WrittenAs(allocated.Proto()) || allocated.WrittenAs(s.Allocate("b").Proto()) {
		t.Error("expected WrittenAs to return true only if the allocation role matches")
	}
	if s.WrittenAs(rs[1:]) || s.WrittenAs(rs[:3]) || s.WrittenAs(nil) || s.Allocate("a").WrittenAs(rs) {
		t.Error("WrittenAs() = true for a list with missing resources or allocation info, want false")
	}
}
