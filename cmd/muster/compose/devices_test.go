package compose

import (
	"testing"

	"muster/cmd/muster/compose/allow"
	"muster/cmd/muster/compose/translate"
	"muster/node/frameworks/placement"
)

func TestVolumesGoToTheNodeWithTheDevice(t *testing.T) {
	u := &update{settings: map[string]*allow.Node{}}
	for _, name := range []string{"a", "b"} {
		u.targets = append(u.targets, target{Name: name, properties: &placement.Node{}})
		u.settings[name] = &allow.Node{Devices: map[string]bool{"/dev/x": false}}
	}
	units := []*translate.Unit{{Settings: []allow.Need{{Setting: allow.HostDevices, Value: "/dev/x"}}}}
	anyNode := func(*placement.Node) bool { return true }
	if got, err := u.volumeCandidates(units, anyNode); err == nil {
		t.Errorf("got %v, although no node has the device", got)
	}
	u.settings["b"].Devices["/dev/x"] = true
	if got, err := u.volumeCandidates(units, anyNode); err != nil || len(got) != 1 || got[0].Name != "b" {
		t.Errorf("got %v, %v; want only b", got, err)
	}
}
