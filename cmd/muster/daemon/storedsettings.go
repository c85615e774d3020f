package daemon

import (
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"slices"
	"strings"
	"syscall"

	"muster/node/config"
	"muster/node/fleet/nodesettings"
	"muster/node/fleet/profile"
	"muster/offers/mesos"
)

// omitMissingStoredDevices removes unplugged devices from an allowed_devices that comes from a profile. They would keep
// the daemon from starting, and so from receiving a corrected profile.
func omitMissingStoredDevices(cfg *config.Config, settings []profile.Setting, log *slog.Logger) error {
	if cfg.AllowedDevices == "" || !isStored(settings, "allowed_devices") {
		return nil
	}
	list := &mesos.DeviceWhitelist{}
	if err := mesos.UnmarshalSetting(cfg.AllowedDevices, list); err != nil {
		return fmt.Errorf("%w: allowed_devices: %w", config.ErrConfig, err)
	}
	list.AllowedDevices = slices.DeleteFunc(list.AllowedDevices, func(d *mesos.DeviceAccess) bool {
		info, err := os.Stat(d.GetDevice().GetPath())
		if err == nil && info.Mode()&os.ModeDevice == 0 { // a write to an unplugged device creates a regular file
			err = fmt.Errorf("%s is not a device", d.GetDevice().GetPath())
		}
		if err != nil {
			log.Warn("ignoring a device in allowed_devices until the daemon restarts", "err", err)
			profile.MarkIgnored(settings, "allowed_devices", err)
		}
		return err != nil
	})
	text, err := mesos.MarshalJSON(list)
	cfg.AllowedDevices = string(text)
	return err
}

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
