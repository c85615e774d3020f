package publish

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"sync"

	"muster/node/netmap"
	"muster/node/network/companion"
	"muster/node/network/publish/portstatus"
)

const (
	// Command is the hidden muster subcommand that runs the forwarder.
	Command = "port-forwarder"

	processName = "muster-ports"
	statusFile  = processName + ".json"
)

// Config configures the forwarder. The daemon passes it to the process as JSON.
type Config struct {
	Dir      string   `json:"dir"`      // holds the network map and the forwarder's files
	Reserved []uint16 `json:"reserved"` // ports that are never opened
	IPv6     bool     `json:"ipv6"`     // UDP ports accept IPv6 too

	Kernel          bool `json:"kernel"` // see Forwards; ranges do not depend on it
	YieldToFirewall bool `json:"-"`      // see cluster.Forward
}

// Supervisor runs the forwarder while the network map has published ports.
type Supervisor struct {
	dir     string
	process *companion.Supervisor
	log     *slog.Logger
}

// NewSupervisor returns a Supervisor. For detach, see companion.Config.
func NewSupervisor(cfg Config, detach func(pid int) error, log *slog.Logger) (*Supervisor, error) {
	argument, err := json.Marshal(cfg)
	if err != nil {
		return nil, err
	}
	return &Supervisor{dir: cfg.Dir, log: log, process: companion.New(companion.Config{
		Dir: cfg.Dir, Name: processName, Args: []string{Command, string(argument)}, Detach: detach, Log: log,
	})}, nil
}

// Run starts and stops the forwarder until ctx is done, and then leaves it as it is. The function maps returns the
// current network map, and a channel that is closed when the map changes.
func (s *Supervisor) Run(ctx context.Context, maps func() (*netmap.Map, <-chan struct{})) {
	await := func(needed bool) {
		for m, changed := maps(); ctx.Err() == nil && (len(wantedPorts(m)) > 0) != needed; m, changed = maps() {
			select {
			case <-changed:
			case <-ctx.Done():
			}
		}
	}
	for ctx.Err() == nil {
		if m, _ := maps(); len(wantedPorts(m)) == 0 {
			if err := Stop(ctx, s.dir); err != nil && ctx.Err() == nil {
				s.log.Warn("failed to close published ports", "err", err)
			}
		}
		if await(true); ctx.Err() != nil {
			return
		}
		supervising, cancel := context.WithCancel(ctx)
		var running sync.WaitGroup
		running.Go(func() { _ = s.process.Run(supervising) }) // logs its failures and always returns nil
		await(false)
		cancel()
		running.Wait()
	}
}

// Status returns the state of the ports that the node should have open according to m. It omits ports that the
// forwarder has not tried to open yet.
func (s *Supervisor) Status(m *netmap.Map) []Port {
	var ranges []Port
	for key, t := range publishedPorts(m) {
		if t.port.End != 0 { // the status of the cluster network has their errors
			ranges = append(ranges, key.status(t.service, nil))
		}
	}
	return sorted(append(s.socketStatus(wantedPorts(m)), ranges...))
}

func (s *Supervisor) socketStatus(wanted map[socketKey]target) (ports []Port) {
	if len(wanted) == 0 {
		return nil
	}
	data, err := os.ReadFile(filepath.Join(s.dir, statusFile))
	if process := s.process.Status(); !process.Running && process.Error != "" {
		err = errors.New(process.Error)
	} else if err == nil {
		err = json.Unmarshal(data, &ports)
	}
	if err == nil || errors.Is(err, fs.ErrNotExist) {
		return ports
	}
	for key, t := range wanted {
		ports = append(ports, key.status(t.service, err))
	}
	return ports
}

// IsOpen reports whether the forwarder has reported a port as open. Unlike Status, it includes ports that it is about
// to close.
func (s *Supervisor) IsOpen(port uint16) bool {
	var status []Port
	data, err := os.ReadFile(filepath.Join(s.dir, statusFile))
	return err == nil && json.Unmarshal(data, &status) == nil &&
		slices.ContainsFunc(status, func(p Port) bool { return p.Port == port && p.Error == "" })
}

// Stop stops the forwarder, if it runs. No Supervisor may be running.
func Stop(ctx context.Context, dir string) error {
	status := filepath.Join(dir, statusFile)
	if _, err := os.Stat(status); errors.Is(err, fs.ErrNotExist) {
		return nil // the forwarder writes this file before it opens a port
	}
	if err := companion.Stop(ctx, dir, processName); err != nil {
		return err
	}
	return os.Remove(status)
}

// ReleasePorts stops a forwarder that has one of the ports open. No Supervisor may be running.
func ReleasePorts(ctx context.Context, dir string, ports []uint16) error {
	var status []Port
	data, err := os.ReadFile(filepath.Join(dir, statusFile))
	conflicts := func(p Port) bool { return p.Error == "" && slices.Contains(ports, p.Port) }
	if err == nil && json.Unmarshal(data, &status) == nil && !slices.ContainsFunc(status, conflicts) {
		return nil
	}
	return Stop(ctx, dir)
}

// Main is the entry point of the forwarder process. argument is the command-line argument that follows the subcommand.
func Main(ctx context.Context, argument string) error {
	var cfg Config
	if err := json.Unmarshal([]byte(argument), &cfg); err != nil {
		return fmt.Errorf("configuration of the port forwarder: %w", err)
	}
	ctx, process, err := companion.Attach(ctx, cfg.Dir, processName)
	if err != nil {
		return err
	}
	return newForwarder(cfg, process, slog.New(slog.NewTextHandler(os.Stderr, nil))).run(ctx)
}

// Port describes a published port on this node.
type Port = portstatus.Port
