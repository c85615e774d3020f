package daemon

import (
	"fmt"
	"log/slog"
	"os"
	"slices"
	"strings"

	"muster/node/config"
	"muster/node/fleet/profile"
	"muster/offers/mesos"
)

// omitMissingStoredDevices removes unplugged devices from an allowed_devices that comes from a profile. They would keep
// the daemon from starting, and so from receiving a corrected profile.
func omitMissingStoredDevices(cfg *config.Config, settings []profile.Setting, log *slog.Logger) error {
	if cfg.AllowedDevices == "" || !slices.ContainsFunc(settings, func(s profile.Setting) bool {
		return s.Key == "allowed_devices" && strings.HasPrefix(s.Source, "profile ")
	}) {
		return nil
	}
	list := &mesos.DeviceWhitelist{}
	if err := mesos.UnmarshalSetting(cfg.AllowedDevices, list); err != nil {
		return fmt.Errorf("%w: allowed_devices: %w", config.ErrConfig, err)
	}
	list.AllowedDevices = slices.DeleteFunc(list.AllowedDevices, func(d *mesos.DeviceAccess) bool {
		_, err := os.Stat(d.GetDevice().GetPath())
		if err != nil {
			log.Warn("ignoring a device in allowed_devices until the daemon restarts", "err", err)
		}
		return err != nil
	})
	text, err := mesos.MarshalJSON(list)
	cfg.AllowedDevices = string(text)
	return err
}
