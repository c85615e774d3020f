package agentguard

import (
	"testing"

	"muster/offers/mesos"
	"muster/offers/privilege"
)

func TestWorkerMayReportOnlyApprovedChanges(t *testing.T) {
	rack := func(name string) []*mesos.Attribute {
		return []*mesos.Attribute{{Name: new("rack"), Type: mesos.Value_TEXT.Enum(), Text: &mesos.Value_Text{Value: &name}}}
	}
	domain := func(region, zone string) *mesos.DomainInfo {
		return &mesos.DomainInfo{FaultDomain: &mesos.DomainInfo_FaultDomain{
			Region: &mesos.DomainInfo_FaultDomain_RegionInfo{Name: &region},
			Zone:   &mesos.DomainInfo_FaultDomain_ZoneInfo{Name: &zone},
		}}
	}
	for _, c := range []struct {
		resources  string
		attributes []*mesos.Attribute
		domain     *mesos.DomainInfo
		accepted   bool
	}{
		{"cpus:8;mem:1000", rack("a"), domain("", "z"), true},
		{testResources, nil, nil, true}, // the node has reverted the change
		{"cpus:9", nil, nil, false},
		{"cpus:8;mem:2000", nil, nil, false},
		{"cpus:8", rack("b"), nil, false},
		{"cpus:8", append(rack("a"), privilege.Roles{"r"}.Attributes()...), nil, false},
		{"cpus:8", nil, domain("", "other"), false},
		{"cpus:8", nil, domain("other", "z"), false},
	} {
		simulate(t, true, func(w *world) {
			a := w.worker("a")
			w.guard.cfg.Approvals = func(string) ([]Approval, error) {
				return []Approval{{Resources: w.resources("cpus:8"), Attributes: rack("a"), HasAttributes: true, Zone: new("z")}}, nil
			}
			r := a.registrationWith(c.resources)
			r.Agent.Attributes, r.Agent.Domain = c.attributes, c.domain
			if got := a.register(r); len(got.Withheld) == 0 != c.accepted {
				w.Errorf("%v: got %v, %q", c, got.Agent, got.Withheld)
			}
		})
	}
}
