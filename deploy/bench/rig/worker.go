package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"time"

	"muster/isolate"
	"muster/isolate/isolatetest"
	"muster/isolate/lib/durable"
	"muster/isolate/secret"
	"muster/node"
	"muster/node/agent/checkpoint"
	"muster/node/config"
	"muster/node/fleet/nodesettings"
	"muster/node/fleet/profile"
	"muster/node/fleet/trial"
	"muster/node/network"
	"muster/node/network/dns/nameserver"
	"muster/offers/registry"
	"muster/p2p/identity"
	"muster/telemetry"
)

func workerName(i int) string { return fmt.Sprintf("rig%d", i) }

// workerIP returns an address in 127.1.0.0/16, which package cluster does not use for daemons.
func workerIP(i int) string { return fmt.Sprintf("127.1.%d.%d", i/250, i%250+1) }

// worker is a simulated machine. Its containers and its kernel outlive restarts of its node.
type worker struct {
	name, ip, dir string
	site          string
	resolvConf    string
	log           *slog.Logger
	driver        *isolatetest.Driver
	kernel        fakeKernel
	fault         faultState
	names         *nameserver.Server // of the running node
}

// errNewSettings stops a node that must restart.
var errNewSettings = errors.New("the node has new settings")

// run is like `muster join` followed by `muster daemon`. It does not retry a failed join, because an installation script
// would not retry either.
func (w *worker) run(ctx context.Context, token string) error {
	cfg, err := w.config(nil)
	if err != nil {
		return err
	}
	if _, err = node.Membership(cfg); errors.Is(err, identity.ErrNoIdentity) {
		_, err = node.Join(ctx, cfg, token)
	}
	if err != nil {
		return err
	}
	w.driver = isolatetest.NewDriver(w.prepareContainer)
	for {
		if err := w.runNode(ctx); !errors.Is(err, errNewSettings) && !errors.Is(err, errOffline) {
			return err
		}
	}
}

func (w *worker) config(stored profile.Values) (config.Config, error) {
	cfg := config.Config{
		Dir: w.dir, Name: w.name, Hostname: w.name, Role: registry.RoleWorker, NoMDNS: true,
		Listen: w.ip, API: w.ip + ":5050", AgentAPI: w.ip + ":5051", Version: "rig",
		Resources: "cpus:8;mem:16384;disk:1024",
	}
	cfg.Site = w.site
	for _, s := range config.Settings() {
		if v, ok := stored[s.Key]; ok {
			if err := s.Set(&cfg, v.Text); err != nil {
				return cfg, fmt.Errorf("%s: %w", s.Key, err)
			}
		}
	}
	return cfg.WithDefaults()
}

func (w *worker) runNode(ctx context.Context) error {
	ctx, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	w.fault.awaitOnline(ctx, stop)
	settings := &settingsFile{path: filepath.Join(w.dir, "stored-settings.json"), stop: stop}
	if err := settings.load(); err != nil {
		return err
	}
	cfg, err := w.config(settings.Values)
	if err != nil {
		return err
	}
	w.names, err = nameserver.NewServer(nameserver.Config{
		Explicit: netip.MustParseAddr(w.ip), ResolvConf: w.resolvConf, Dir: cfg.ClusterNetworkDir(),
		ClusterNetwork: true, API: netip.MustParseAddrPort(cfg.API),
	}, w.log)
	if err != nil {
		return err
	}
	secrets := secret.NewCache(filepath.Join(w.dir, "secrets"))
	n, err := node.New(cfg, node.Machine{
		Driver: isolate.WithSteps(w.driver, secret.Step{Cache: secrets}), Control: w.driver,
		Source: idleSource{w.driver}, Secrets: secrets,
		WrapJournal: func(f checkpoint.File) checkpoint.File { return unreservedFile{f} },
		Settings:    nodesettings.Sources{Revision: settings.ID, Preview: w.config}, SettingsTrial: settings,
		Network: network.Machine{
			ClusterNetwork: true, Kernel: &w.kernel, Names: w.names,
			NetProcess: &netProcess{dir: cfg.ClusterNetworkDir(), log: w.log, fail: stop},
		},
	}, w.log)
	if err == nil {
		err = n.Run(ctx)
	}
	return cmp.Or(errors.Join(err, w.names.Close()), context.Cause(ctx))
}

// prepareContainer notifies the name server, as the real network step does. It fails a task that lacks its secret.
func (w *worker) prepareContainer(spec isolate.Spec) (b isolatetest.Behavior) {
	if spec.Parent != "" { // a health check
		return isolatetest.Behavior{Exit: &isolate.Exit{}}
	}
	w.names.AddressFor(netip.Addr{})
	if !slices.Contains(spec.Env, secretVariable+"="+secretValue) {
		b.StartErr = fmt.Errorf("%w: the task did not get its secret", isolate.ErrStart)
	}
	if w.crashes(spec.Command.GetValue()) {
		b.Exit = &isolate.Exit{Code: 1}
		err := os.WriteFile(filepath.Join(spec.Sandbox, "stderr"), []byte("crashed on "+w.name+"\n"), 0o644)
		b.StartErr = errors.Join(b.StartErr, err)
	}
	return b
}

// mountedFiles returns the content of the secrets and configs that the running containers have mounted.
func (w *worker) mountedFiles() (contents []string) {
	for _, id := range w.driver.Running() {
		spec, _ := w.driver.Spec(id) // empty if the container was just destroyed
		if spec.Parent != "" {
			continue
		}
		for _, files := range spec.SecretFiles {
			contents = append(contents, string(files.List[0].Data))
		}
	}
	return contents
}

// settingsFile replaces package trial, which needs a process for each node. A change restarts the node once, and is
// never rolled back.
type settingsFile struct {
	nodesettings.Stored
	path string
	stop context.CancelCauseFunc
}

func (f *settingsFile) load() error {
	data, err := os.ReadFile(f.path)
	if err == nil || errors.Is(err, fs.ErrNotExist) {
		f.Stored, err = nodesettings.DecodeStored(data)
	}
	return err
}

func (f *settingsFile) Stage(c trial.Change) error {
	defer f.stop(errNewSettings)
	return durable.WriteFile(f.path, c.Settings, 0o600)
}

func (f *settingsFile) Status(trial.Kind) trial.Status {
	return trial.Status{ID: f.ID, Phase: trial.Confirmed}
}

func (*settingsFile) OnTrial() bool { return false }

// unreservedFile preallocates no disk space, which on a tmpfs would take 1 MB of memory for each worker.
type unreservedFile struct{ checkpoint.File }

func (unreservedFile) Reserve(int64) error { return nil }

// idleSource reports that the containers of a fake driver use no resources.
type idleSource struct{ driver *isolatetest.Driver }

func (idleSource) Name() string                  { return "rig" }
func (idleSource) Add(telemetry.Container) error { return nil }
func (idleSource) Remove(string)                 {}
func (idleSource) Close() error                  { return nil }

func (s idleSource) Read() (map[string]telemetry.Sample, error) {
	running := s.driver.Running()
	samples := make(map[string]telemetry.Sample, len(running))
	for _, id := range running {
		samples[string(id)] = telemetry.Sample{At: time.Now()}
	}
	return samples, nil
}

// ReadOne makes a single sample cheap, as it is with the real sources.
func (s idleSource) ReadOne(id string) (telemetry.Sample, bool) {
	_, err := s.driver.Status(isolate.ID(id))
	return telemetry.Sample{At: time.Now()}, err == nil
}
