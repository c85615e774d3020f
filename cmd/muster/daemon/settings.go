package daemon

import (
	"github.com/spf13/cobra"

	"muster/cmd/muster/output"
	"muster/cmd/muster/settings"
	"muster/node/config"
	"muster/node/fleet/nodesettings"
	"muster/node/fleet/trial"
)

// readDaemonSettings returns the settings of this process. trials is nil if the daemon cannot restart itself.
func readDaemonSettings(c *cobra.Command, trials *trial.Daemon) (config.Config, nodesettings.Sources, error) {
	if trials != nil {
		return settings.ReadWithStored(c, func(string) ([]byte, error) { return trials.Settings(), nil })
	}
	cfg, sources, err := settings.ReadWithStored(c, trial.ReadSettings)
	sources.Preview = nil
	return cfg, sources, err
}

func validateSettings(c *cobra.Command) error {
	_, err := settings.Read(c)
	if err == nil {
		output.Notef(c, "The settings are valid for muster %s.", c.Root().Version)
	}
	return err
}
