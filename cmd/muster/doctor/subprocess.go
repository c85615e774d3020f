package doctor

import (
	"bytes"
	"context"
	"encoding/gob"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"strings"

	"github.com/spf13/cobra"

	"muster/cmd/muster/settings"
	"muster/node/config"
)

// stdinFlag is the hidden flag with which a daemon passes its own settings, which may come from flags or the cluster.
const stdinFlag = "settings-from-stdin"

func readSettings(c *cobra.Command) (cfg config.Config, err error) {
	if c.Flags().Changed(stdinFlag) {
		err = gob.NewDecoder(c.InOrStdin()).Decode(&cfg)
		return cfg, err
	}
	// A list is meant for the commands that call any node. It cannot be this node's setting.
	if strings.Contains(os.Getenv("MUSTER_API"), ",") {
		if err := os.Unsetenv("MUSTER_API"); err != nil {
			return cfg, err
		}
	}
	return settings.Read(c)
}

// RunSubprocess returns the findings for a running daemon as JSON. A separate process keeps the test containers and a
// hung disk away from the daemon.
func RunSubprocess(ctx context.Context, cfg config.Config) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, 3*doctorTimeout)
	defer cancel()
	var stdin, stderr bytes.Buffer
	if err := gob.NewEncoder(&stdin).Encode(cfg); err != nil {
		return nil, err
	}
	cmd := exec.CommandContext(ctx, "/proc/self/exe", "doctor", "--"+stdinFlag, "-o", "json")
	cmd.Args[0], cmd.Stdin, cmd.Stderr, cmd.WaitDelay = os.Args[0], &stdin, &stderr, daemonTimeout
	out, err := cmd.Output()
	if !json.Valid(out) { // a failed check also sets the exit code
		return nil, fmt.Errorf("run doctor: %v: %.1000s", err, &stderr)
	}
	return out, nil
}
