package agentguard

import (
	"testing"

	"muster/offers/extension/privilege"
	"muster/offers/mesos"
)

func rackAttributes(name string) []*mesos.Attribute {
	return []*mesos.Attribute{{Name: new("rack"), Type: mesos.Value_TEXT.Enum(), Text: &mesos.Value_Text{Value: &name}}}
}

func faultDomain(region, zone string) *mesos.DomainInfo {
	return &mesos.DomainInfo{FaultDomain: &mesos.DomainInfo_FaultDomain{
		Region: &mesos.DomainInfo_FaultDomain_RegionInfo{Name: &region},
		Zone:   &mesos.DomainInfo_FaultDomain_ZoneInfo{Name: &zone},
	}}
}

func TestWorkerMayReportOnlyApprovedChanges(t *testing.T) {
	for _, c := range []struct {
		resources  string
		attributes []*mesos.Attribute
		domain     *mesos.DomainInfo
		accepted   bool
	}{
		{"cpus:8;mem:1000", rackAttributes("a"), faultDomain("", "z"), true},
		{testResources, nil, nil, true}, // the node has reverted the change
		{"cpus:8", privilege.Roles{"k"}.Attributes(), nil, true},
		{"cpus:9", nil, nil, false},
		{"cpus:8;mem:2000", nil, nil, false},
		{"cpus:8", rackAttributes("b"), nil, false},
		{"cpus:8", append(rackAttributes("a"), privilege.Roles{"r"}.Attributes()...), nil, false},
		{"cpus:8", nil, faultDomain("", "other"), false},
		{"cpus:8", nil, faultDomain("other", "z"), false},
	} {
		simulate(t, true, func(w *world) {
			a := w.worker("a")
			w.guard.cfg.Approvals = func(string) ([]Approval, error) {
				return []Approval{w.approval()}, nil
			}
			r := a.registrationWith(c.resources)
			r.Agent.Attributes, r.Agent.Domain = c.attributes, c.domain
			if got := a.register(r); len(got.Withheld) == 0 != c.accepted {
				w.Errorf("%v: got %v, %q", c, got.Agent, got.Withheld)
			}
		})
	}
}

func (w *world) approval() Approval {
	return Approval{
		Resources: w.resources("cpus:8"), Attributes: rackAttributes("a"), HasAttributes: true, Zone: new("z"),
		PrivilegedRoles: privilege.Roles{"k"}, HasPrivilegedRoles: true,
	}
}

func TestPinLeavesOutApprovedValues(t *testing.T) {
	simulate(t, true, func(w *world) {
		a := w.worker("a")
		w.guard.cfg.Approvals = func(string) ([]Approval, error) { return []Approval{w.approval()}, nil }
		a.acceptResources()
		r := a.registrationWith("cpus:8")
		r.Agent.Attributes = append(rackAttributes("a"), privilege.Roles{"k"}.Attributes()...)
		r.Agent.Domain = faultDomain("", "z")
		if got := a.register(r); len(got.Withheld) > 0 {
			w.Errorf("with the profile: got %q", got.Withheld)
		}
		w.guard.cfg.Approvals = nil
		if got := a.register(a.registrationWith("cpus:16")); len(got.Withheld) == 0 {
			w.Errorf("the node has grown beyond the resources that the admin saw: %v", got.Agent)
		}
		if got := a.register(a.registrationWith("cpus:8")); len(got.Withheld) > 0 {
			w.Errorf("without the profile: got %q", got.Withheld)
		}
		r = a.registrationWith("cpus:16")
		r.Agent.Attributes = privilege.Roles{"k"}.Attributes()
		if got := a.register(r); len(got.Agent.Attributes) > 0 {
			w.Errorf("the node has kept %v", got.Agent.Attributes)
		}
	})
}

func TestTypedFormOfNumericAttributesIsPinned(t *testing.T) {
	simulate(t, true, func(w *world) {
		a := w.worker("a")
		register := func(typed, want string) {
			w.Helper()
			r := a.registrationWith(testResources)
			r.Agent.Attributes = []*mesos.Attribute{{Name: new("shop"), Scalar: &mesos.Value_Scalar{Value: new(7.)}}}
			if typed != "" {
				r.AttributeTexts = map[string]string{"shop": typed}
			}
			if got := a.register(r); got.AttributeTexts["shop"] != want || (len(got.Withheld) == 0) != (typed == want) {
				w.Errorf("%q: got %v and the problems %q, want %q", typed, got.AttributeTexts, got.Withheld, want)
			}
		}
		a.acceptResources()
		register("", "") // pins the description without the texts
		register("007", "007")
		register("7.0", "007")
		a.acceptResources()
		register("7.0", "7.0")
		w.guard.cfg.Approvals = func(string) ([]Approval, error) {
			return []Approval{{AttributeTexts: map[string]string{"shop": "07"}}}, nil
		}
		register("07", "07")
	})
}
