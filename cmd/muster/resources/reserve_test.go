package resources

import (
	"strings"
	"testing"

	"muster/offers/mesos"
	"muster/offers/resource"
)

func parsed(t *testing.T, text string) resource.Set {
	t.Helper()
	s, err := resource.Parse(text)
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func TestParseResources(t *testing.T) {
	got, err := parseResources("cpus:2,ports:[31000-31002, 31005-31005],mem:512")
	if want := parsed(t, "cpus:2;mem:512;ports:[31000-31002,31005-31005]"); err != nil || !got.Equal(want) {
		t.Errorf("%v, %v; want %v", got, err, want)
	}
	for _, text := range []string{"", "cpus", "cpus:0", "cpus:1,", "cpus:-1", "ports:[2-1]", "ports:[1-2", "cpus(web):1", "cpus{REV}:1"} {
		if got, err := parseResources(text); err == nil {
			t.Errorf("%q is %v", text, got)
		}
	}
}

// The test unreserves resources that two principals have reserved.
func TestPortsAreFoundInReservations(t *testing.T) {
	by := func(principal, text string) resource.Set {
		s, err := parsed(t, text).Reserve(&mesos.Resource_ReservationInfo{
			Type: mesos.Resource_ReservationInfo_DYNAMIC.Enum(), Role: new("web"), Principal: &principal,
		})
		if err != nil {
			t.Fatal(err)
		}
		return s
	}
	h := agentResources{ID: "S1", total: parsed(t, "cpus:4;ports:[1-9]").Add(by("ann", "cpus:2;ports:[10-19]")).Add(by("bob", "cpus:1;ports:[20-29]"))}
	h.used = by("ann", "ports:[10-10]")
	found, err := reservations(h, "web", parsed(t, "cpus:2.5;ports:[18-21]"))
	if err != nil {
		t.Fatal(err)
	}
	got, err := resource.FromProto(found)
	if want := by("ann", "cpus:2;ports:[18-19]").Add(by("bob", "cpus:0.5;ports:[20-21]")); err != nil || !got.Equal(want) {
		t.Errorf("%v, %v; want %v", got, err, want)
	}
	for text, want := range map[string]string{
		"cpus:4":         "S1 has cpus:3 reserved for web and not in use, less than 4",
		"ports:[9-11]":   "S1 has no ports:[9-10] reserved for web and not in use",
		"licences:{a,b}": "S1 has no licences:{a, b} reserved for web and not in use",
	} {
		if _, err := reservations(h, "web", parsed(t, text)); err == nil || !strings.HasPrefix(err.Error(), want) {
			t.Errorf("%s: %v, want %s", text, err, want)
		}
	}
	v := h.view()
	if len(v.Reserved) != 2 || v.Ports != "1-9" || v.Reserved[0].Ports != "10-19" || v.Reserved[0].FreePorts != "11-19" || v.Reserved[1].FreePorts != "20-29" {
		t.Errorf("unexpected resource view, want two reservations with free ports 11-19 and 20-29: %+v", v)
	}
}
