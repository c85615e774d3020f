package resource_test

import (
	"slices"
	"testing"

	"google.golang.org/protobuf/proto"

	"muster/offers/mesos"
	"muster/offers/resource"
)

func TestRefinedAndFromProviderSelectResources(t *testing.T) {
	scalar := func(name string, roles ...string) *mesos.Resource {
		r := &mesos.Resource{Name: &name, Type: mesos.Value_SCALAR.Enum(), Scalar: &mesos.Value_Scalar{Value: proto.Float64(1)}}
		for _, role := range roles {
			r.Reservations = append(r.Reservations,
				&mesos.Resource_ReservationInfo{Type: mesos.Resource_ReservationInfo_DYNAMIC.Enum(), Role: &role})
		}
		return r
	}
	disk := scalar("disk", "a")
	disk.ProviderId = &mesos.ResourceProviderID{Value: new("p")}
	set := resource.Of(scalar("cpus"), scalar("mem", "a", "a/b"), disk)
	for name, c := range map[string]struct {
		got  resource.Set
		want []string
	}{
		"refined":        {set.Refined(), []string{"mem"}},
		"provider":       {set.FromProvider("p"), []string{"disk"}},
		"agent":          {set.FromProvider(""), []string{"cpus", "mem"}},
		"other provider": {set.FromProvider("q"), nil},
	} {
		if got := c.got.Names(); !slices.Equal(got, c.want) {
			t.Errorf("%s: got %v, want %v", name, got, c.want)
		}
	}
}
