package daemon

import (
	"time"

	"github.com/spf13/cobra"

	"muster/cmd/muster/cli"
	"muster/cmd/muster/lock"
	"muster/cmd/muster/machine"
	"muster/cmd/muster/output"
	"muster/cmd/muster/settings"
	"muster/node"
	"muster/node/config"
)

// cleanupSettings lists the settings needed to find a node's containers and their cgroups and networks.
var cleanupSettings = []string{
	"dir", "cgroups_root", "container_subnet", "network_cni_config_dir", "network_cni_plugins_dir", "local_volumes",
}

func purgeCommand() *cobra.Command {
	var grace time.Duration
	c := &cobra.Command{
		Use: "purge", Short: "Kill the tasks that a stopped daemon left running", Args: cobra.NoArgs,
		Example: `  muster node purge --grace 30s`,
		Long: `Kills the tasks that a stopped daemon left running. Tasks outlive their daemon so that it can be
upgraded; use purge if you will not restart it. The command fails while the daemon is running.

With --grace, as at a shutdown, tasks finish their requests, get their own grace period if it is longer,
and stop in reverse order of depends_on. The leader replaces the stateless instances immediately.
Without --grace, the node's access logs are deleted too.`,
		RunE: func(c *cobra.Command, _ []string) error {
			if err := delegateToUpgraded(c); err != nil {
				return err
			}
			// Read only the required settings. This command runs during package removal and shutdown, where a mistake
			// in an unrelated setting must not stop it.
			cfg, err := settings.ReadSubset(c, cleanupSettings...)
			if err != nil {
				first := err
				if cfg, err = settings.ReadSubset(c, "dir"); err != nil {
					return err
				}
				output.Notef(c, "muster: warning: %v; ignoring all settings except dir", first)
			}
			unlock, err := lock.Dir(cfg.Dir)
			if err != nil {
				return err
			}
			defer unlock()
			if err := cli.ApproveEffects(c, "kill all tasks of the node in "+cfg.Dir); err != nil {
				return err
			}

			if grace > 0 {
				defer reportShutdown(c, cfg)()
			}
			n, err := destroyContainers(c, cfg, grace)
			if err != nil && n == 0 { // DestroyContainers failed before it found any container
				output.Notef(c, "muster: warning: %v; retrying with all settings except dir ignored", err)
				if cfg, err = settings.ReadSubset(c, "dir"); err == nil {
					n, err = destroyContainers(c, cfg, grace)
				}
			}
			if err != nil {
				return err
			}
			return output.Result(c, map[string]int{"containers": n}, "Removed %s.", output.Count(n, "container"))
		},
	}
	settings.AddFlags(c, "dir")
	c.Flags().DurationVar(&grace, "grace", 0, "send SIGTERM first, and wait at least this long")
	output.AddFlag(c)
	return cli.MarkDestructive(c)
}

func destroyContainers(c *cobra.Command, cfg config.Config, grace time.Duration) (int, error) {
	warn := func(err error) { output.Notef(c, "muster: warning: %v", err) }
	return machine.DestroyContainers(c.Context(), cfg, grace, warn)
}

// reportShutdown notifies the leader in the background, so that neither an unreachable leader nor a slow task delays the
// other. It returns a function that waits for the result.
func reportShutdown(c *cobra.Command, cfg config.Config) (wait func()) {
	done := make(chan error, 1)
	go func() { done <- node.ReportShutdown(c.Context(), cfg) }()
	return func() {
		if err := <-done; err != nil {
			output.Notef(c, "muster: warning: the tasks are replaced only after the node has timed out: %v", err)
		}
	}
}
