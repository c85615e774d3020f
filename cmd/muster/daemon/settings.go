package daemon

import (
	"log/slog"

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
	// The configuration comes from a pipe, so runRestartable could not find the directory to prepare it.
	cfg, sources, err := settings.ReadWithStored(c, func(dir string) ([]byte, error) {
		checkFiles(dir)
		if err := migrateFiles(dir); err != nil {
			return nil, err
		}
		return trial.ReadSettings(dir)
	})
	sources.Preview = nil
	return cfg, sources, err
}

// restartForNewAPI restarts the process if a change of the node's role has changed the default of api, and reports
// whether it does. Creating a new Node would not be enough, because the DNS server has the address too.
func restartForNewAPI(c *cobra.Command, trials *trial.Daemon, api string, log *slog.Logger) bool {
	if trials == nil { // the settings came from a pipe
		return false
	}
	next, _, err := readDaemonSettings(c, trials)
	switch {
	case err != nil:
		log.Warn("failed to read the settings, so the daemon keeps its API address", "api", api, "err", err)
		return false
	case next.API == api:
		return false
	case trials.OnTrial():
		log.Warn("the daemon is on trial, so it keeps its API address until its next start", "api", api)
		return false
	}
	log.Info("restarting daemon with a new API address", "api", next.API)
	trials.Restart()
	return true
}

func validateSettings(c *cobra.Command) error {
	cfg, err := settings.Read(c)
	if err != nil {
		return err
	}
	if _, err := cfg.Snapshots.EncryptionKey(); err != nil {
		return err
	}
	output.Notef(c, "The settings are valid for muster %s.", c.Root().Version)
	return nil
}
