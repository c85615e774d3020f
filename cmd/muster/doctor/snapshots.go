package doctor

import (
	"fmt"
	"time"

	"github.com/spf13/cobra"
	"golang.org/x/sys/unix"

	"muster/cmd/muster/output"
	"muster/node/client"
	"muster/node/config"
)

// examineSnapshots checks that periodic snapshots are being saved. It returns nil if they are not configured.
func examineSnapshots(c *cobra.Command, nodes *client.Client, cfg config.Config) []finding {
	var reported map[string]float64
	if err := nodes.GetJSON(c.Context(), "/metrics/snapshot", &reported); err != nil {
		return nil // the API check reports this error
	}
	overdue, keeps := reported["snapshots/overdue_secs"]
	if !keeps {
		return nil
	}
	return []finding{evaluateSnapshots(time.Duration(overdue*float64(time.Second)), onOneDisk(cfg.Dir, cfg.SnapshotDir))}
}

func evaluateSnapshots(overdue time.Duration, oneDisk bool) finding {
	f := finding{Check: "snapshots", Verdict: fine, What: "snapshots are saved on schedule"}
	switch {
	case overdue > time.Minute:
		f.Verdict, f.What = trouble, fmt.Sprintf("the next snapshot is overdue by %s", output.Duration(overdue))
		f.Do = "see the daemon's log: snapshot_dir may be full, not writable, or on an unresponsive server"
	case oneDisk:
		f.Verdict, f.What = warning, "snapshots are on the same disk as the node's data and would be lost with it"
		f.Do = "check that the intended file system is mounted at snapshot_dir, or set snapshot_dir to network storage"
	}
	return f
}

// onOneDisk reports whether both directories exist and are on the same file system.
func onOneDisk(a, b string) bool {
	var x, y unix.Stat_t
	return b != "" && unix.Stat(a, &x) == nil && unix.Stat(b, &y) == nil && x.Dev == y.Dev
}
