package builtin

import (
	"strings"
	"testing"

	"muster/offers/mesos"
)

func TestRequestsAreBlockedOnlyIfNoneFitsANode(t *testing.T) {
	cpus := func(n float64) []*mesos.Resource {
		return []*mesos.Resource{{Name: new("cpus"), Type: mesos.Value_SCALAR.Enum(), Scalar: &mesos.Value_Scalar{Value: &n}}}
	}
	small, large := &mesos.AgentID{Value: new("S1")}, &mesos.AgentID{Value: new("S2")}
	agents := []*mesos.AgentInfo{
		{Id: small, Hostname: new("small"), Resources: cpus(2)}, {Id: large, Hostname: new("large"), Resources: cpus(4)},
	}
	for _, c := range []struct {
		requests []*mesos.Request
		want     string
	}{
		{[]*mesos.Request{{Resources: cpus(4)}}, ""},
		{[]*mesos.Request{{Resources: cpus(8)}, {Resources: cpus(1)}}, ""},
		{[]*mesos.Request{{Resources: cpus(8)}}, "no node can ever run it: large (cpus: the node has 4 in total"},
		{[]*mesos.Request{{Resources: cpus(4), AgentId: small}}, "no node can ever run it: small (cpus"},
	} {
		got := NodeObstacle(&mesos.FrameworkInfo{}, "*", c.requests, agents)
		if !strings.HasPrefix(got, c.want) || (got == "") != (c.want == "") {
			t.Errorf("%v: got %q, want %q", c.requests, got, c.want)
		}
	}
}
