package upgrade

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"runtime"
	"sync"
	"time"

	"aead.dev/minisign"

	"muster/isolate/image/blob"
	"muster/node/feature"
	"muster/node/fleet/release"
	"muster/node/fleet/trial"
	"muster/offers/registry"
	"muster/offers/registry/gate"
)

// statusUnverified is the response to an instruction that the cluster has not signed for this node.
const statusUnverified = http.StatusUnprocessableEntity

// A download is retried, because its source or the leader may be restarting.
const (
	downloadAttempts = 6
	downloadBackoff  = 10 * time.Second
)

// Daemon restarts the node with another binary. trial.Daemon implements it.
type Daemon interface {
	Stage(trial.Change) error
	Status(trial.Kind) trial.Status
	OnTrial() bool
	OpenPrevious(operationKind int) (io.ReadCloser, error)
}

// InstallerConfig holds the dependencies of an Installer.
type InstallerConfig struct {
	Self   string // peer ID
	OptOut bool
	Keys   []minisign.PublicKey // if there are any, one of them must have signed a release
	Daemon Daemon
	// Verify decodes a document if the cluster's CA has signed it.
	Verify func(signed []byte, document any) error
	// Open downloads a tarball if necessary, and verifies its digest.
	Open func(ctx context.Context, image string, tarball blob.Ref) (io.ReadSeekCloser, error)
	Log  *slog.Logger
}

// Installer carries out the leader's instructions on one node. It stores nothing: after a restart, the leader repeats
// its instruction, and the Daemon knows the outcome.
type Installer struct {
	cfg  InstallerConfig
	work sync.WaitGroup

	mu     sync.Mutex
	latest report
	cancel context.CancelFunc // of the latest work
	closed bool
}

// NewInstaller returns an Installer. The caller must call Close.
func NewInstaller(cfg InstallerConfig) *Installer { return &Installer{cfg: cfg, cancel: func() {}} }

// Close stops a running download.
func (i *Installer) Close() {
	i.mu.Lock()
	i.closed = true
	i.cancel()
	i.mu.Unlock()
	i.work.Wait()
}

// Consent returns this node's value of Label.
func (i *Installer) Consent() string {
	switch {
	case i.cfg.Daemon.OnTrial():
		return onTrial
	case i.cfg.OptOut:
		return optedOut
	case len(i.cfg.Keys) > 0:
		return signedOnly
	}
	return accepting
}

// Routes returns the route that receives instructions.
func (i *Installer) Routes() []feature.Route {
	return []feature.Route{{
		Pattern: "POST " + instructionPath, Handle: feature.JSON(i.serveInstruction), At: feature.OnReceiver,
		Audience: feature.Members, Forwarders: feature.OnlyLeader,
	}}
}

func (i *Installer) serveInstruction(r *http.Request) (any, error) {
	signed, err := io.ReadAll(r.Body)
	if err != nil {
		return nil, err
	}
	var in instruction
	if err := i.cfg.Verify(signed, &in); err != nil {
		return nil, feature.Errorf(statusUnverified, "verify the cluster's signature: %w", err)
	}
	if in.Peer != i.cfg.Self || in.Tarball.Architecture != runtime.GOARCH {
		return nil, feature.Errorf(statusUnverified, "the release was signed for another node or architecture")
	}
	if s := i.cfg.Daemon.Status(trial.Binary); s.ID == in.Attempt {
		return reportOf(s), nil
	}
	if i.cfg.OptOut {
		return report{Attempt: in.Attempt, State: release.Failed, Reason: optOutReason}, nil
	}
	i.mu.Lock()
	defer i.mu.Unlock()
	switch {
	case i.closed:
	case i.latest.Attempt != in.Attempt:
		i.startWork(in, release.Downloading, i.download)
	case i.latest.State == release.Downloaded && in.Install:
		i.startWork(in, release.Restarting, i.install)
	}
	return i.latest, nil
}

func reportOf(s trial.Status) report {
	r := report{Attempt: s.ID, State: release.Failed}
	switch s.Phase {
	case trial.Pending:
		r.State = release.Restarting
	case trial.Confirmed:
		r.State = release.Upgraded
	case trial.Superseded:
		r.Reason = "another binary was installed on the machine during the upgrade"
	default:
		r.Reason = "rolled back: " + s.Cause
	}
	return r
}

// startWork replaces the background work. do returns the next state. The caller must hold mu.
func (i *Installer) startWork(
	in instruction, state release.State, do func(context.Context, instruction) (release.State, error),
) {
	i.cancel()
	ctx, cancel := context.WithCancel(context.Background())
	i.latest, i.cancel = report{Attempt: in.Attempt, State: state}, cancel
	i.cfg.Log.Info("upgrading", "step", state, "version", in.Tarball.Version, "digest", in.Tarball.Digest)
	i.work.Go(func() {
		next, err := do(ctx, in)
		i.mu.Lock()
		defer i.mu.Unlock()
		if ctx.Err() != nil {
			return
		}
		if i.latest.State = next; err != nil {
			i.latest.State, i.latest.Reason = release.Failed, err.Error()
		}
	})
}

func (i *Installer) download(ctx context.Context, in instruction) (release.State, error) {
	if in.Rollback {
		return release.Downloaded, nil
	}
	for attempt := 1; ; attempt++ {
		tarball, err := i.cfg.Open(ctx, in.Tarball.ImageName(), in.Tarball.Blob())
		if err == nil {
			return release.Downloaded, tarball.Close()
		}
		if attempt == downloadAttempts {
			return "", fmt.Errorf("download the release: %w", err)
		}
		select {
		case <-ctx.Done():
			return "", context.Cause(ctx)
		case <-time.After(downloadBackoff):
		}
	}
}

func (i *Installer) install(ctx context.Context, in instruction) (release.State, error) {
	if in.Rollback {
		binary, err := i.cfg.Daemon.OpenPrevious(max(in.Operations, registry.PreviousKind()))
		if err != nil {
			return "", err
		}
		defer binary.Close()
		return i.stage(in, binary)
	}
	tarball, err := i.cfg.Open(ctx, in.Tarball.ImageName(), in.Tarball.Blob())
	if err != nil {
		return "", fmt.Errorf("open the release: %w", err)
	}
	defer tarball.Close()
	if err := i.verifyRelease(in.Tarball, tarball); err != nil {
		return "", fmt.Errorf("%w: %w", release.ErrUnverified, err)
	}
	binary, err := release.OpenFile(tarball, release.BinaryFile)
	if err != nil {
		return "", err
	}
	return i.stage(in, binary)
}

// verifyRelease also rejects a release that is too old to be supported, which might ignore the setting release_keys.
func (i *Installer) verifyRelease(t release.Tarball, content io.ReadSeeker) error {
	switch {
	case len(i.cfg.Keys) == 0:
		return nil
	case t.Operations < registry.PreviousKind():
		return fmt.Errorf("release %s is older than %s", t.Version, gate.PreviousRelease)
	}
	return t.Verify(content, i.cfg.Keys)
}

func (i *Installer) stage(in instruction, binary io.Reader) (release.State, error) {
	err := i.cfg.Daemon.Stage(trial.Change{Kind: trial.Binary, ID: in.Attempt, Binary: binary, Timeout: in.HealthTimeout})
	if errors.Is(err, trial.ErrBusy) {
		return release.Downloaded, nil // the next instruction tries again
	}
	return release.Restarting, err
}
