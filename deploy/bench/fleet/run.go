package fleet

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
)

// ChildArg is the command-line argument that Run passes when it re-executes the current binary. When main sees this
// argument, it must call Child.
const ChildArg = "fleet-child"

// request is the input of the child process.
type request struct {
	Config
	Cgroup string // name of the cgroup that contains all cgroups of the scenario
}

// Run runs a scenario in a child process that has its own network and mount namespaces. It returns the results of the
// phases that ran, even with an error. No phase runs after one that timed out.
func Run(ctx context.Context, cfg Config) (results []Result, err error) {
	if err := cfg.validate(); err != nil {
		return nil, err
	}
	req := request{Config: cfg.withDefaults(), Cgroup: fmt.Sprintf("muster-fleet-%d", os.Getpid())}
	if cfg.Dir == "" {
		if req.Dir, err = os.MkdirTemp("", "muster-fleet-"); err != nil {
			return nil, err
		}
		defer func() { err = errors.Join(err, os.RemoveAll(req.Dir)) }()
	} else {
		if req.Dir, err = filepath.Abs(cfg.Dir); err != nil {
			return nil, err
		}
		if err := os.Mkdir(req.Dir, 0o755); err != nil {
			return nil, err
		}
	}
	// Remove Nomad's cgroups afterwards. If they exist already, they belong to another Nomad agent and must be left
	// alone.
	if cfg.Nomad && len(findCgroups(nomadCgroup)) == 0 {
		defer func() { err = errors.Join(err, removeCgroups(nomadCgroup)) }()
	}
	// Both this process and the child clean up the cgroups, because either may be killed.
	defer func() { err = errors.Join(err, killCgroups(req.Cgroup), removeCgroups(req.Cgroup)) }()
	return runChild(ctx, req)
}

func runChild(ctx context.Context, req request) (results []Result, err error) {
	input, err := json.Marshal(req)
	if err != nil {
		return nil, err
	}
	cmd := exec.CommandContext(ctx, "/proc/self/exe", ChildArg)
	cmd.Stdin, cmd.Stderr = bytes.NewReader(input), os.Stderr
	cmd.SysProcAttr = &syscall.SysProcAttr{
		Unshareflags: syscall.CLONE_NEWNS | syscall.CLONE_NEWNET, // os/exec also makes all mounts private
		Pdeathsig:    syscall.SIGTERM,
	}
	cmd.Cancel = func() error { return cmd.Process.Signal(syscall.SIGTERM) } // the child has to stop its daemons
	output, runErr := cmd.Output()
	var resp response
	if err := json.Unmarshal(output, &resp); err != nil {
		return nil, fmt.Errorf("scenario process: %w", errors.Join(runErr, err))
	}
	if resp.Error != "" {
		return resp.Results, errors.New(resp.Error)
	}
	return resp.Results, runErr
}

// response is the output of the child process.
type response struct {
	Results []Result
	Error   string
}

// Child runs the scenario that Run writes to its standard input.
func Child(ctx context.Context) error {
	var req request
	if err := json.NewDecoder(os.Stdin).Decode(&req); err != nil {
		return fmt.Errorf("read scenario: %w", err)
	}
	results, err := runScenario(ctx, req)
	resp := response{Results: results}
	if err != nil {
		resp.Error = err.Error()
	}
	return json.NewEncoder(os.Stdout).Encode(resp)
}
