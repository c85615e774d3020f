package ingress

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
	"syscall"

	"muster/isolate/lib/durable"
	"muster/node/network/companion"
	"muster/node/network/ingress/accesslog"
	"muster/node/network/ingress/certs"
	"muster/node/network/ingress/ingressstatus"
	"muster/node/network/ingress/login"
	"muster/node/network/ingress/proxy"
	"muster/node/network/ingress/traffic"
)

const (
	// ProcessName is the name of the ingress proxy process. The process's control socket and log file are named after
	// it.
	ProcessName = "muster-ingress"
	// Command is the hidden muster subcommand that runs the ingress proxy.
	Command = "ingress-proxy"
)

// Config configures an Ingress. New sets the Dir fields of its parts, and Certificates.Listening.
type Config struct {
	Proxy        proxy.Config
	Certificates certs.Config
	Login        login.Config
	Leader       traffic.Leader      // receives the request metrics
	Detach       func(pid int) error // see companion.Config
}

// Ingress supervises a node's ingress proxy and keeps its certificates up to date.
type Ingress struct {
	cfg     proxy.Config
	process *companion.Supervisor
	syncer  *certs.Syncer
	logins  *login.Syncer
	metrics *traffic.Reporter
}

// filesDir returns the directory that holds the certificates and the proxy's status file.
func filesDir(networkDir string) string { return filepath.Join(networkDir, "ingress") }

// AccessLogDir returns the directory that holds the access logs.
func AccessLogDir(networkDir string) string { return accesslog.Dir(filesDir(networkDir)) }

// New returns an Ingress, and creates its directory.
func New(cfg Config, log *slog.Logger) (*Ingress, error) {
	cfg.Proxy.Dir = filesDir(cfg.Proxy.MapDir)
	if err := os.MkdirAll(cfg.Proxy.Dir, 0o700); err != nil {
		return nil, fmt.Errorf("ingress: %w", err)
	}
	argument, err := json.Marshal(cfg.Proxy)
	if err != nil {
		return nil, err
	}
	i := &Ingress{cfg: cfg.Proxy, process: companion.New(companion.Config{
		Dir: cfg.Proxy.MapDir, Name: ProcessName, Args: []string{Command, string(argument)},
		Detach: cfg.Detach, Log: log,
	})}
	cfg.Certificates.Dir = cfg.Proxy.Dir
	cfg.Certificates.Listening = func() bool { return slices.Contains(i.proxyStatus().Ports, i.cfg.HTTPPort) }
	i.syncer = certs.NewSyncer(cfg.Certificates, log)
	cfg.Login.Dir = cfg.Proxy.Dir
	i.logins = login.NewSyncer(cfg.Login, log)
	i.metrics = traffic.NewReporter(cfg.Leader, log)
	return i, nil
}

// Run supervises the proxy and synchronizes its certificates until ctx is done. The proxy process keeps running
// afterwards.
func (i *Ingress) Run(ctx context.Context) {
	var syncing sync.WaitGroup
	defer syncing.Wait()
	syncing.Go(func() { i.syncer.Run(ctx) })
	syncing.Go(func() { i.logins.Run(ctx) })
	syncing.Go(func() { i.metrics.Run(ctx) })
	syncing.Go(func() { proxy.ReadMetrics(ctx, i.cfg.Dir, i.metrics.Add) })
	_ = i.process.Run(ctx) // logs its failures and always returns nil
}

// Status returns the current state of the proxy and the certificates.
func (i *Ingress) Status() Status {
	p := i.proxyStatus()
	hosts, problems := i.syncer.Status()
	problems = slices.Concat(p.Problems, problems, i.logins.Problems())
	s := Status{Process: i.process.Status(), Ports: p.Ports, Certificates: hosts, Problems: problems}
	if s.Process.Error != "" {
		s.Problems = append(s.Problems, s.Process.Error)
	}
	return s
}

// proxyStatus returns the status that the proxy has reported, or an empty status if the proxy is not running.
func (i *Ingress) proxyStatus() (s proxy.Status) {
	if !i.process.Status().Running {
		return s
	}
	data, err := os.ReadFile(filepath.Join(i.cfg.Dir, proxy.StatusFile))
	if err == nil {
		err = json.Unmarshal(data, &s)
	}
	if err != nil {
		s.Problems = []string{"failed to read the status of the proxy: " + err.Error()}
	}
	return s
}

// Stop stops the ingress proxy but keeps its certificates. The node's daemon must not be running.
func Stop(ctx context.Context, networkDir string) error {
	if _, err := os.Stat(filesDir(networkDir)); errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return companion.Stop(ctx, networkDir, ProcessName)
}

// ReleasePorts stops a proxy that listens on one of the ports. No Ingress may be running.
func ReleasePorts(ctx context.Context, networkDir string, ports []uint16) error {
	var status proxy.Status
	data, err := os.ReadFile(filepath.Join(filesDir(networkDir), proxy.StatusFile))
	conflicts := func(port uint16) bool { return slices.Contains(ports, port) }
	if err == nil && json.Unmarshal(data, &status) == nil && !slices.ContainsFunc(status.Ports, conflicts) {
		return nil
	}
	return Stop(ctx, networkDir)
}

// Remove stops the proxy of a node that is no longer an ingress node, and deletes its certificates and access logs.
// It keeps all other files, because ingress_cert_dir may be in the same directory.
func Remove(ctx context.Context, networkDir string) error {
	if err := Stop(ctx, networkDir); err != nil {
		return err
	}
	dir := filesDir(networkDir)
	if err := login.DeleteSaved(dir); err != nil {
		return err
	}
	if err := errors.Join(certs.DeleteSaved(dir), durable.Remove(filepath.Join(dir, proxy.StatusFile))); err != nil {
		return err
	}
	if err := os.RemoveAll(AccessLogDir(networkDir)); err != nil {
		return err
	}
	if err := durable.Remove(filepath.Join(dir, proxy.MetricsSocket)); err != nil {
		return err
	}
	_ = syscall.Rmdir(dir) // fails if it has other files, or is a link or a mount point
	return nil
}

// Main is the entry point of the proxy process. argument is the command-line argument that follows the subcommand.
func Main(ctx context.Context, argument string) error {
	var cfg proxy.Config
	if err := json.Unmarshal([]byte(argument), &cfg); err != nil {
		return fmt.Errorf("configuration of the ingress proxy: %w", err)
	}
	ctx, process, err := companion.Attach(ctx, cfg.MapDir, ProcessName)
	if err != nil {
		return err
	}
	return proxy.New(cfg, process, slog.New(slog.NewTextHandler(os.Stderr, nil))).Run(ctx)
}

// Status describes this node's ingress.
type Status = ingressstatus.Status
