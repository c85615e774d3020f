package trial

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"slices"
	"strconv"
	"syscall"
	"testing"
	"time"
)

// The test binary doubles as a daemon. Most other releases are scripts that start it with another $VERSION.
func TestMain(m *testing.M) {
	if dir := os.Getenv("TRIAL_TEST_DIR"); dir != "" {
		if err := fakeDaemon(dir); err != nil {
			fmt.Fprintln(os.Stderr, err)
			os.Exit(1)
		}
		return
	}
	m.Run()
}

// request makes the fake daemon stage a change.
type request struct {
	Change
	File string // the binary
}

// greeting is printed by a fake daemon that is not on trial, when it has started or has failed to stage a change.
type greeting struct {
	Version, Settings, Error string
	Last                     map[Kind]Status
	PID, Child               int
	DeathSignal              int32
}

func fakeDaemon(dir string) error {
	probeInterval, stopTimeout, afterStep = time.Millisecond, 200*time.Millisecond, crashIfDue
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	g := greeting{Version: os.Getenv("VERSION"), PID: os.Getpid(), DeathSignal: parentDeathSignal}
	out := json.NewEncoder(os.Stdout)
	if os.Getenv("DELEGATE") != "" {
		check(Delegate(ctx, dir))
		return out.Encode(g)
	}
	d, err := Open(ctx, Config{Dir: dir, OperationKind: 7, CheckStopped: func() error { return nil }, Log: slog.Default()})
	if err != nil {
		return err
	}
	g.Settings, g.Last = string(d.Settings()), map[Kind]Status{Binary: d.Status(Binary), Settings: d.Status(Settings)}
	if g.Settings == "bad" || os.Getenv("DERIVED") != "" || d.OnTrial() != (d.LimitOperationKind(8) == 7) {
		return fmt.Errorf("settings %q, $DERIVED %q, kind %d", g.Settings, os.Getenv("DERIVED"), d.LimitOperationKind(8))
	}
	check(os.Setenv("DERIVED", "from the settings"))
	return d.Run(ctx, slog.Default(), func(ctx context.Context) error {
		if d.OnTrial() {
			return d.WatchHealth(ctx, func() Health { return Health{NotReady: os.Getenv("NOT_READY")} }, nil)
		}
		if os.Getenv("SHIM") != "" && g.Version == "" {
			g.Child = must(os.StartProcess(must(exec.LookPath("sleep")), []string{"sleep", "600"}, &os.ProcAttr{})).Pid
		}
		for {
			check(out.Encode(g))
			var r request
			if err := json.NewDecoder(os.Stdin).Decode(&r); err != nil {
				return err
			}
			if r.File != "" {
				r.Binary = must(os.Open(r.File))
			}
			if err := d.Stage(r.Change); err != nil {
				g.Error = err.Error()
				continue
			}
			if os.Getenv("HANG_ON_STOP") != "" {
				select {}
			}
			<-ctx.Done()
			return nil
		}
	})
}

// crashIfDue counts down in a file, which survives exec, and kills the process at zero.
func crashIfDue() {
	if file := os.Getenv("COUNTDOWN"); file != "" {
		left := must(strconv.Atoi(string(must(os.ReadFile(file)))))
		if left == 0 {
			check(syscall.Kill(os.Getpid(), syscall.SIGKILL))
			select {}
		}
		check(os.WriteFile(file, []byte(strconv.Itoa(left-1)), 0o600))
	}
}

func check(err error) {
	if err != nil {
		panic(err)
	}
}

func must[T any](v T, err error) T {
	check(err)
	return v
}

var testBinary = must(os.Executable())

// tempFile returns an executable file.
func tempFile(t *testing.T, content string) string {
	path := filepath.Join(t.TempDir(), "muster")
	syscall.ForkLock.RLock() // a concurrent fork would keep the file open for writing, and exec would fail
	defer syscall.ForkLock.RUnlock()
	check(os.WriteFile(path, []byte(content), 0o700))
	return path
}

// release returns a script that runs some shell commands, and then the fake daemon.
func release(version, commands string) string {
	return fmt.Sprintf("#!/bin/sh\n%s\nVERSION=%s exec %q\n", commands, version, testBinary)
}

func upgrade(t *testing.T, id, binary string) request {
	return request{Change{Kind: Binary, ID: id}, tempFile(t, binary)}
}

func configure(settings string) request {
	return request{Kind: Settings, ID: settings, Settings: []byte(settings)}
}

// process is a running fake daemon.
type process struct {
	t   *testing.T
	cmd *exec.Cmd
	in  io.Writer
	out *json.Decoder
}

func start(t *testing.T, installed, dir string, env ...string) *process {
	cmd := exec.Command(installed)
	cmd.Env = append(env, "TRIAL_TEST_DIR="+dir, "PATH="+os.Getenv("PATH"), "GORACE=atexit_sleep_ms=0")
	cmd.Stderr, cmd.SysProcAttr = t.Output(), &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	p := &process{t, cmd, must(cmd.StdinPipe()), json.NewDecoder(must(cmd.StdoutPipe()))}
	check(cmd.Start())
	t.Cleanup(func() { p.stop(syscall.SIGKILL) })
	return p
}

// startUpgraded returns a daemon that has been upgraded to v2.
func startUpgraded(t *testing.T, dir string, env ...string) *process {
	p := start(t, testBinary, dir, env...)
	p.expect("", Binary, "")
	p.send(upgrade(t, "v2", release("v2", ""))).expect("v2", Binary, Confirmed)
	return p
}

func (p *process) stop(s syscall.Signal) {
	_, _ = p.cmd.Process.Signal(s), p.cmd.Wait() // it may have exited already
}

func (p *process) send(r request) *process {
	check(json.NewEncoder(p.in).Encode(r))
	return p
}

func (p *process) next() (g greeting, alive bool) {
	err := p.out.Decode(&g)
	return g, err == nil
}

func (p *process) expect(version string, kind Kind, phase Phase) greeting {
	p.t.Helper()
	g, _ := p.next()
	if g.Version != version || g.Last[kind].Phase != phase || g.PID != p.cmd.Process.Pid {
		p.t.Fatalf("got %+v, want version %q, %s %q and PID %d", g, version, kind, phase, p.cmd.Process.Pid)
	}
	return g
}

func expectFiles(t *testing.T, dir string, count int) {
	t.Helper()
	files := slices.DeleteFunc(must(filepath.Glob(storeIn(dir).path("*"))), func(name string) bool {
		return filepath.Base(name) == stateFile+".copy"
	})
	if len(files) != count {
		t.Errorf("got the files %q, want %d", files, count)
	}
}

func eventually(t *testing.T, what string, met func() bool) {
	t.Helper()
	for deadline := time.Now().Add(time.Minute); !met(); time.Sleep(5 * time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatal("timed out waiting until", what)
		}
	}
}
