package daemon

import (
	"errors"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"strings"
	"syscall"

	"muster/node/config"
	"muster/node/fleet/nodesettings"
	"muster/node/fleet/profile"
)

// replaceBusyStoredPort selects the node's own mesh_port if another process listens on the one from a profile.
func replaceBusyStoredPort(cfg *config.Config, sources nodesettings.Sources, log *slog.Logger) error {
	if !isStored(sources.Settings, "mesh_port") || sources.Preview == nil {
		return nil
	}
	l, err := net.Listen("tcp", cfg.MeshListen()[0])
	if err == nil {
		return l.Close()
	}
	if !errors.Is(err, syscall.EADDRINUSE) {
		return nil // the mesh reports it
	}
	own, previewErr := sources.Preview(nil)
	if previewErr != nil {
		return errors.Join(err, previewErr)
	}
	log.Warn("ignoring the stored mesh_port until the daemon restarts", "port", own.MeshPort, "err", err)
	profile.MarkIgnored(sources.Settings, "mesh_port", err)
	if cfg.AdvertisePort == cfg.MeshPort {
		cfg.AdvertisePort = own.MeshPort
	}
	cfg.MeshPort = own.MeshPort
	return nil
}

func markMissingGPUs(settings []profile.Setting, missing int) {
	if missing > 0 {
		profile.MarkIgnored(settings, "resources", fmt.Errorf("the machine lacks %d of the GPUs", missing))
	}
}

// isStored reports whether the value of a setting comes from a profile.
func isStored(settings []profile.Setting, key string) bool {
	return slices.ContainsFunc(settings, func(s profile.Setting) bool {
		return s.Key == key && strings.HasPrefix(s.Source, "profile ")
	})
}
