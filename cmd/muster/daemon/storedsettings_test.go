package daemon

import (
	"log/slog"
	"net"
	"testing"

	"muster/node/config"
	"muster/node/fleet/nodesettings"
	"muster/node/fleet/profile"
)

func TestOnlyBusyStoredMeshPortIsReplaced(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	busy := l.Addr().(*net.TCPAddr).Port
	for _, c := range []struct {
		source     string
		port, want int
	}{{"profile shops", busy, 1}, {"profile shops", 0, 0}, {"file", busy, busy}} {
		var cfg, own config.Config
		cfg.Listen, cfg.MeshPort, cfg.AdvertisePort, own.MeshPort = "127.0.0.1", c.port, c.port, 1
		err := replaceBusyStoredPort(&cfg, nodesettings.Sources{
			Settings: []profile.Setting{{Key: "mesh_port", Source: c.source}},
			Preview:  func(profile.Values) (config.Config, error) { return own, nil },
		}, slog.New(slog.DiscardHandler))
		if err != nil || cfg.MeshPort != c.want || cfg.AdvertisePort != c.want {
			t.Errorf("%+v: got %d and %d, %v", c, cfg.MeshPort, cfg.AdvertisePort, err)
		}
	}
}
