package subprocess

import (
	"bytes"
	"context"
	"encoding/gob"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"time"

	"muster/cmd/muster/doctor/findings"
	"muster/node/config"
	"muster/node/fleet/trial"
)

// StdinFlag is the hidden flag with which a daemon passes its own settings, which may come from flags or the cluster.
const StdinFlag = "settings-from-stdin"

// Run returns the findings for a running daemon as JSON. A separate process keeps the test containers and a
// hung disk away from the daemon.
func Run(ctx context.Context, cfg config.Config) ([]byte, error) {
	return runBinary(ctx, "/proc/self/exe", cfg)
}

// containersOnlyVariable limits doctor to the test containers. The binary may be another release's.
const containersOnlyVariable = "_MUSTER_DOCTOR_CONTAINERS"

// ChecksOnlyContainers reports whether RunTestContainers has started this process.
func ChecksOnlyContainers() bool { return os.Getenv(containersOnlyVariable) != "" }

// RunTestContainers runs the test containers of a muster binary, which may be of another release. The error is
// trial.ErrContainers if they fail.
func RunTestContainers(ctx context.Context, binary string, cfg config.Config) error {
	var found []findings.Finding
	out, err := runBinary(ctx, binary, cfg, containersOnlyVariable+"=1")
	if err == nil {
		err = json.Unmarshal(out, &found)
	}
	if err != nil {
		return fmt.Errorf("failed to run the test containers: %w", err)
	}
	for _, f := range found {
		// A failed disk skips the containers.
		if f.Verdict == findings.Failed && (f.Check == "containers" || f.Check == "disk") {
			return fmt.Errorf("%w: %s", trial.ErrContainers, f.What)
		}
	}
	return nil
}

const (
	timeout   = 90 * time.Second // three times the limit that doctor sets for its checks
	waitDelay = 5 * time.Second  // between the interrupt and SIGKILL
)

func runBinary(ctx context.Context, binary string, cfg config.Config, env ...string) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	var stdin, stderr bytes.Buffer
	if err := gob.NewEncoder(&stdin).Encode(cfg); err != nil {
		return nil, err
	}
	cmd := exec.CommandContext(ctx, binary, "doctor", "--"+StdinFlag, "-o", "json")
	cmd.Args[0], cmd.Stdin, cmd.Stderr, cmd.WaitDelay = os.Args[0], &stdin, &stderr, waitDelay
	cmd.Env = append(os.Environ(), env...)
	cmd.Cancel = func() error { return cmd.Process.Signal(os.Interrupt) } // lets it remove the test containers
	out, err := cmd.Output()
	if !json.Valid(out) { // a failed check also sets the exit code
		return nil, fmt.Errorf("run doctor: %v: %.1000s", err, &stderr)
	}
	return out, nil
}
