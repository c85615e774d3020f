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
	"muster/node/fleet/trial"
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
	return runBinary(ctx, "/proc/self/exe", cfg)
}

// containersOnlyVariable limits doctor to the test containers. Earlier releases ignore it, but would reject a flag.
const containersOnlyVariable = "_MUSTER_DOCTOR_CONTAINERS"

func checksOnlyContainers() bool { return os.Getenv(containersOnlyVariable) != "" }

// RunTestContainers runs the test containers of a muster binary, which may be of another release. The error is
// trial.ErrContainers if they fail.
func RunTestContainers(ctx context.Context, binary string, cfg config.Config) error {
	var found []finding
	out, err := runBinary(ctx, binary, cfg, containersOnlyVariable+"=1")
	if err == nil {
		err = json.Unmarshal(out, &found)
	}
	if err != nil {
		return fmt.Errorf("failed to run the test containers: %w", err)
	}
	for _, f := range found {
		if f.Verdict == trouble && (f.Check == "containers" || f.Check == "disk") { // a failed disk skips the containers
			return fmt.Errorf("%w: %s", trial.ErrContainers, f.What)
		}
	}
	return nil
}

func runBinary(ctx context.Context, binary string, cfg config.Config, env ...string) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, 3*doctorTimeout)
	defer cancel()
	var stdin, stderr bytes.Buffer
	if err := gob.NewEncoder(&stdin).Encode(cfg); err != nil {
		return nil, err
	}
	cmd := exec.CommandContext(ctx, binary, "doctor", "--"+stdinFlag, "-o", "json")
	cmd.Args[0], cmd.Stdin, cmd.Stderr, cmd.WaitDelay = os.Args[0], &stdin, &stderr, daemonTimeout
	cmd.Env = append(os.Environ(), env...)
	cmd.Cancel = func() error { return cmd.Process.Signal(os.Interrupt) } // lets it remove the test containers
	out, err := cmd.Output()
	if !json.Valid(out) { // a failed check also sets the exit code
		return nil, fmt.Errorf("run doctor: %v: %.1000s", err, &stderr)
	}
	return out, nil
}
