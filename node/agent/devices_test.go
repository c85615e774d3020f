package agent

import (
	"os"
	"path/filepath"
	"slices"
	"testing"
	"testing/synctest"

	"muster/offers/extension/device"
)

func TestAgentRegistersAgainOnlyWhenDevicesChange(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, dir := newRig(t, nil), t.TempDir()
		r.cfg.Devices = device.List(dir)
		first, second := filepath.Join(dir, "a"), filepath.Join(dir, "b")
		check := func(err error) {
			t.Helper()
			if err != nil {
				t.Fatal(err)
			}
		}
		pollAndExpect := func(registrations int, present ...string) {
			t.Helper()
			synctest.Sleep(devicePollInterval)
			r.settle()
			all := r.leader.Registrations()
			if len(all) != registrations {
				t.Fatalf("got %d registrations, want %d", len(all), registrations)
			}
			if m := all[len(all)-1]; !slices.Equal(m.Devices, present) || !slices.Equal(m.PermittedDevices, []string{dir}) {
				t.Fatalf("got the devices %v of %v, want %v of %s", m.Devices, m.PermittedDevices, present, dir)
			}
		}
		check(os.Symlink(os.DevNull, first))
		defer r.ready().end()
		pollAndExpect(1, first)

		check(os.Symlink(os.DevNull, second))
		pollAndExpect(2, first, second)
		pollAndExpect(2, first, second)

		check(os.Remove(first))
		check(os.Remove(second))
		pollAndExpect(3)
	})
}
