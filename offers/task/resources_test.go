package task

import (
	"testing"

	"google.golang.org/protobuf/proto"

	"muster/offers/mesos"
	"muster/offers/resource"
)

// If two tasks differ in only some of their resources, they must share the messages of the equal resources and keep
// separate messages for the rest.
func TestInternSharesEqualResources(t *testing.T) {
	var x Interner
	var last []*mesos.Resource
	for _, c := range []struct {
		text   string
		role   string
		shared []bool // whether each resource is shared with the previous task
	}{
		{"cpus:1;mem:32;ports:[31000-31000]", "", []bool{false, false, false}},
		{"cpus:1;mem:32;ports:[31001-31001]", "", []bool{true, true, false}},
		{"cpus:1;mem:64;ports:[31001-31001]", "", []bool{true, false, false}},
		{"cpus:1;mem:64;ports:[31001-31001]", "", []bool{true, true, true}},
		{"mem:64;ports:[31001-31001]", "", []bool{false, false}},
		{"mem:64;ports:[31002-31002]", "a", []bool{false, false}},
		{"mem:64;ports:[31003-31003]", "a", []bool{true, false}},
	} {
		r, err := resource.Parse(c.text)
		if err != nil {
			t.Fatal(err)
		}
		if c.role != "" {
			r = r.Allocate(c.role)
		}
		set, written := x.Intern(r, r.Proto())
		if !set.Equal(r) || !proto.Equal(&mesos.Offer{Resources: written}, &mesos.Offer{Resources: r.Proto()}) {
			t.Errorf("resources %s were interned as %v and %v, want them unchanged", c.text, set, written)
		}
		for i, shared := range c.shared {
			if (i < len(last) && written[i] == last[i]) != shared {
				t.Errorf("%s: resource %v is shared with the previous list = %v, want %v",
					c.text, written[i], !shared, shared)
			}
		}
		last = written
	}
}
