package network

import (
	"slices"
	"testing"

	"muster/node/config"
)

func TestSSHPortIsReservedUnlessAllowed(t *testing.T) {
	var cfg config.Config
	for _, cfg.PublishSSHPort = range []bool{false, true} {
		got := forwarderConfig(cfg).Reserved
		if slices.Contains(got, 22) == cfg.PublishSSHPort || slices.Contains(got, dnsPort) {
			t.Errorf("allowed %v: got %v", cfg.PublishSSHPort, got)
		}
	}
}
