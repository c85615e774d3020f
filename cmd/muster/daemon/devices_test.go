package daemon

import (
	"log/slog"
	"strings"
	"testing"

	"muster/node/config"
	"muster/node/fleet/profile"
)

func TestOnlyStoredDevicesMayBeMissing(t *testing.T) {
	for source, kept := range map[string]bool{"profile shops": false, "file": true} {
		var cfg config.Config
		cfg.AllowedDevices = `{"allowed_devices":[{"device":{"path":"/dev/null"},"access":{"read":true}},
			{"device":{"path":"/dev/unplugged"},"access":{"read":true}}]}`
		settings := []profile.Setting{{Key: "allowed_devices", Source: source}}
		err := omitMissingStoredDevices(&cfg, settings, slog.New(slog.DiscardHandler))
		if got := cfg.AllowedDevices; err != nil || !strings.Contains(got, "null") || strings.Contains(got, "unplugged") != kept {
			t.Errorf("%s: got %s, %v", source, got, err)
		}
	}
}
