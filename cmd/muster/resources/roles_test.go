package resources

import (
	"slices"
	"testing"

	"google.golang.org/protobuf/proto"

	"muster/cmd/muster/resolve"
	"muster/offers/mesos"
	"muster/offers/mesos/master"
	"muster/offers/mesos/quota"
)

func TestAmountsAreParsedAndFormatted(t *testing.T) {
	got, err := parseAmounts("cpus:4,mem:0")
	if err != nil || len(got) != 2 || got["cpus"].GetValue() != 4 || got["mem"] == nil {
		t.Errorf("got %v, %v", got, err)
	}
	for _, text := range []string{"cpus", "cpus:-1", "ports:[1-2]", "cpus:1,cpus:2"} {
		if _, err := parseAmounts(text); err == nil {
			t.Errorf("invalid amount %q was accepted", text)
		}
	}
	if got := amounts(map[string]float64{"cpus": 0, "mem": 1.5}, false); got != "mem:1.5" {
		t.Error(got)
	}
	if got := amounts(map[string]float64{"cpus": 0}, true); got != "cpus:0" {
		t.Error(got)
	}
}

func TestMisspeltResourcesOfAQuotaAreFound(t *testing.T) {
	one := &mesos.Value_Scalar{Value: proto.Float64(1)}
	q := &quota.QuotaConfig{
		Guarantees: map[string]*mesos.Value_Scalar{"cpus": one, "bandwith": one, "licences": one},
		Limits:     map[string]*mesos.Value_Scalar{"cpu": one, "mem": one, "disk": one, "gpus": one},
	}
	agents := []*master.Response_GetAgents_Agent{{TotalResources: []*mesos.Resource{{Name: new("licences")}, {Name: new("cpus")}}}}
	if got, want := resolve.UnknownResources(q, agents), []string{"bandwith", "cpu"}; !slices.Equal(got, want) {
		t.Errorf("found %v, want %v", got, want)
	}
}
