package services

import (
	"strings"
	"testing"

	"muster/offers/extension/device"
)

const (
	deviceOffer  = " cpus:4;mem:4096;ports:[31000-32000]"
	permitsProbe = " " + device.PermittedAttribute + "=/dev/probe"
	hasProbe     = permitsProbe + " " + device.PresentAttribute + "=/dev/probe"
)

func runWithDevice(request, fields string) string {
	return `run :: {"id":"/w",` + fields + `"container":{"type":"DOCKER","docker":{"image":"x",` +
		`"parameters":[{"key":"device","value":"` + request + `"}]}}}`
}

func TestServiceWaitsForItsDevice(t *testing.T) {
	for _, c := range [][3]string{ // request, attributes, result
		{"/dev/probe", "", "/dev/probe is not permitted"},
		{"/dev/probe", permitsProbe, "/dev/probe is missing"},
		{"/dev/probe:/dev/a", hasProbe, "launch w#1"},
	} {
		got := moveWorld{newWorld(t)}.steps(runWithDevice(c[0], ""), "offer a"+deviceOffer+c[1], "show")
		if !strings.Contains(got, c[2]) {
			t.Errorf("%q: got\n%s", c, got)
		}
	}
}

func TestGlobalServiceRunsWhereItsDeviceIs(t *testing.T) {
	w := moveWorld{newWorld(t)}
	w.setAgents([]string{"a", "b"})
	w.members[0].Info.Attributes = device.Inventory{Permitted: "/dev/probe", Present: "/dev/probe"}.Attributes()
	w.steps(runWithDevice("/dev/probe", `"mode":"global",`), "offer a"+deviceOffer+hasProbe, "is w#1 RUNNING")
	const want = "one instance on 1 matching node; the device /dev/probe is not permitted by host_devices: b"
	if got := w.s.services["/w"].globalStatus(w.now).Message; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
	if got := w.steps("nodes a b", "wait 1m"); strings.Contains(got, "kill") {
		t.Errorf("unplugging the device stopped the instance:\n%s", got)
	}
}
