package node

import (
	"fmt"
	"strings"
	"testing"

	"muster/node/config"
	"muster/node/fleet/waves"
)

func TestNodeRejectsRebootIfOptedOutOrOnLoopback(t *testing.T) {
	for want, cfg := range map[string]config.Config{
		"no_upgrades": {Listen: "192.0.2.1", NoUpgrades: true},
		"loopback":    {Listen: "127.0.0.2"},
		"<nil>":       {Listen: "192.0.2.1"},
	} {
		n := &Node{cfg: cfg}
		n.machine.Reboot = func() error { return nil }
		id, uptime, err := n.restartMethods()[waves.Reboot].Instance()
		if !strings.Contains(fmt.Sprint(err), want) || (id != "" && uptime > 0) != (err == nil) {
			t.Errorf("got %q, %v and the error %v, want %s", id, uptime, err, want)
		}
	}
}
