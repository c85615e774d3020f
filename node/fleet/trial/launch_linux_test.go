package trial

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"muster/isolate/isolatetest"
)

func TestChangesAccumulateAndSurviveRestart(t *testing.T) {
	dir := t.TempDir()
	p := startUpgraded(t, dir)
	p.send(configure("good")).expect("v2", Settings, Confirmed)
	p.send(configure("bad")).expect("v2", Settings, RolledBack)
	p.send(upgrade(t, "v3", release("v3", ""))).expect("v3", Binary, Confirmed)
	expectFiles(t, dir, 2)
	p.stop(syscall.SIGKILL)
	p = start(t, testBinary, dir)
	if g := p.expect("v3", Settings, RolledBack); g.Settings != "good" || string(must(ReadSettings(dir))) != "good" {
		t.Errorf("the confirmed settings are lost: %+v", g)
	}
	p.stop(syscall.SIGKILL)
	check(Reset(dir))
	if g := start(t, testBinary, dir).expect("v3", Settings, ""); g.Settings != "" {
		t.Errorf("settings %q survived Reset", g.Settings)
	}
}

func TestBadBinariesAreRolledBack(t *testing.T) {
	dir := t.TempDir()
	p := startUpgraded(t, dir)
	for _, test := range []struct {
		name, binary, cause string
		timeout             time.Duration
	}{
		{"fails", release("v3", "seq 5000; echo broken >&2; exit 3"), "5000\nbroken", 0},
		{"exits", release("v3", "exit 0"), "exit status 0", 0},
		{"crashes when healthy", release("v3", `echo '{"healthy":true}' >&3; kill -9 $$`), "killed", 0},
		{"hangs", release("v3", "trap '' TERM; sleep 600"), "did not finish starting", 200 * time.Millisecond},
		{"cannot connect", release("v3", "export NOT_READY=offline"), "not healthy within", 300 * time.Millisecond},
		{"other CPU", "\x7fELF" + strings.Repeat("\x01", 60), "architecture", 0},
		{"empty", "", "exec format error", 0},
	} {
		r := upgrade(t, test.name, test.binary)
		r.Timeout = test.timeout
		got := p.send(r).expect("v2", Binary, RolledBack).Last[Binary]
		if got.ID != test.name || !strings.Contains(got.Cause, test.cause) || len(got.Cause) > 2500 {
			t.Errorf("%s: got %+v, want the cause %q", test.name, got, test.cause)
		}
		expectFiles(t, dir, 2)
	}
}

func TestCrashAtEveryStep_Long(t *testing.T) {
	for _, fault := range []string{"kill", "power cut"} {
		t.Run(fault, func(t *testing.T) {
			disk := t.TempDir()
			afterCrash := func() string { return disk }
			if fault == "power cut" {
				disk, afterCrash = isolatetest.PowerCutDisk(t)
			}
			crashAtEveryStep(t, disk, afterCrash, upgrade(t, "v3", release("v3", "")), "v3", Confirmed)
			crashAtEveryStep(t, disk, afterCrash, upgrade(t, "v4", release("v4", "exit 1")), "v2", RolledBack)
			crashAtEveryStep(t, disk, afterCrash, configure("good"), "v2", Confirmed)
		})
	}
}

func crashAtEveryStep(t *testing.T, disk string, afterCrash func() string, r request, version string, phase Phase) {
	for step, finished := 0, false; !finished; step++ {
		name, countdown := fmt.Sprint(r.ID, "-", step), tempFile(t, "-1")
		dir := filepath.Join(disk, name)
		p := startUpgraded(t, dir, "COUNTDOWN="+countdown)
		check(os.WriteFile(countdown, []byte(strconv.Itoa(step)), 0o600))
		_, finished = p.send(r).next()
		p.stop(syscall.SIGKILL)
		current, change, err := storeIn(dir).load()
		check(err)
		t.Log("restarting", name)
		dir = filepath.Join(afterCrash(), name)
		p = start(t, testBinary, dir)
		if change == nil && current.Last[r.Kind].ID != r.ID { // Stage had not finished
			p.expect("v2", Binary, Confirmed)
		} else if g := p.expect(version, r.Kind, phase); g.Settings != string(r.Settings) {
			t.Errorf("%s: got settings %q, want %q", name, g.Settings, r.Settings)
		}
		expectFiles(t, dir, 2)
		p.stop(syscall.SIGKILL)
	}
}

func TestInterruptedTrialIsRetriedAndThenRolledBack(t *testing.T) {
	dir, pids := t.TempDir(), tempFile(t, "")
	p := startUpgraded(t, dir).send(upgrade(t, "v3", release("v3", "echo $$ >>"+pids+"; exec sleep 600")))
	started := func() []string { return strings.Fields(string(must(os.ReadFile(pids)))) }
	for i, signal := range [maxAttempts]syscall.Signal{syscall.SIGKILL, syscall.SIGTERM, syscall.SIGKILL} {
		eventually(t, "the trial starts", func() bool { return len(started()) > i })
		p.stop(signal)
		eventually(t, "the daemon on trial exits", func() bool {
			_, err := os.Readlink("/proc/" + started()[i] + "/exe")
			return err != nil
		})
		p = start(t, testBinary, dir)
	}
	if cause := p.expect("v2", Binary, RolledBack).Last[Binary].Cause; !strings.Contains(cause, "3 attempts") {
		t.Errorf("got the cause %q", cause)
	}
}

func TestSecondDaemonLeavesChangeAlone(t *testing.T) {
	dir, running := t.TempDir(), errors.New("running")
	check(newDaemon(dir).Stage(configure("good").Change))
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	cfg := Config{Dir: dir, CheckStopped: func() error { return running }, Log: slog.Default()}
	if _, err := Open(ctx, cfg); !errors.Is(err, running) {
		t.Errorf("next to a daemon: got %v", err)
	}
	supervisor := must(os.Open(string(storeIn(dir))))
	defer supervisor.Close()
	check(syscall.Flock(int(supervisor.Fd()), syscall.LOCK_EX))
	if _, err := Open(ctx, cfg); !errors.Is(err, syscall.EWOULDBLOCK) {
		t.Errorf("next to a supervisor: got %v", err)
	}
}

func TestLaterInstallationWins(t *testing.T) {
	dir, other := t.TempDir(), tempFile(t, string(must(os.ReadFile(testBinary)))+"another package")
	p := startUpgraded(t, dir)
	p.send(configure("good")).expect("v2", Settings, Confirmed)
	p.send(upgrade(t, "v3", release("v3", "kill -9 $PPID"))).next()
	p.stop(syscall.SIGKILL)
	start(t, testBinary, dir, "DELEGATE=1").expect("v2", Binary, "")
	start(t, other, dir, "DELEGATE=1").expect("", Binary, "")
	if g := start(t, other, dir).expect("", Binary, Superseded); g.Settings != "good" || g.Last[Binary].ID != "v3" {
		t.Errorf("got %+v", g)
	}
	expectFiles(t, dir, 1)
}

func TestCorruptBinaryFallsBackToInstalled(t *testing.T) {
	dir := t.TempDir()
	startUpgraded(t, dir).stop(syscall.SIGKILL)
	check(os.Truncate(must(filepath.Glob(storeIn(dir).path(binaryPrefix + "*")))[0], 10))
	start(t, testBinary, dir).expect("", Binary, RolledBack)
}

func TestFullDisk(t *testing.T) {
	dir := t.TempDir()
	isolatetest.SmallDisk(t, dir, "size=128k")
	filler := filepath.Join(dir, "filler")
	fill := "rm -f " + storeIn(dir).path(stateFile+".copy") + "; cat /dev/zero >>" + filler // the copy would make room
	p := startUpgraded(t, dir)
	g := p.send(upgrade(t, "large", strings.Repeat("x", 1<<20))).expect("v2", Binary, Confirmed)
	if !strings.Contains(g.Error, "no space left") {
		t.Errorf("got the error %q", g.Error)
	}
	expectFiles(t, dir, 2)
	for id, commands := range map[string]string{"healthy": fill, "broken": fill + "; exit 1"} {
		p.send(upgrade(t, id, release("v3", commands))).expect("v2", Binary, RolledBack)
		p.stop(syscall.SIGKILL)
		p = start(t, testBinary, dir)
		if got := p.expect("v2", Binary, RolledBack).Last[Binary]; got.ID != id {
			t.Errorf("the outcome of %s was not stored: %+v", id, got)
		}
		check(os.Remove(filler))
	}
}

func TestReadOnlyDiskRunsConfirmedBinary(t *testing.T) {
	dir := t.TempDir()
	isolatetest.SmallDisk(t, dir, "size=128k")
	p := startUpgraded(t, dir)
	p.send(upgrade(t, "v3", release("v3", "kill -9 $PPID"))).next()
	p.stop(syscall.SIGKILL)
	check(syscall.Mount("", dir, "", syscall.MS_REMOUNT|syscall.MS_RDONLY, ""))
	start(t, testBinary, dir).expect("v2", Binary, RolledBack)
}

func TestNoexecDirectory(t *testing.T) {
	dir := t.TempDir()
	isolatetest.SmallDisk(t, dir, "size=128m")
	check(syscall.Mount("", dir, "", syscall.MS_REMOUNT|syscall.MS_NOEXEC, ""))
	p := start(t, testBinary, dir)
	p.expect("", Binary, "")
	p.send(request{Change{Kind: Binary, ID: "v2"}, testBinary}).expect("", Binary, Confirmed)
	g := p.send(configure("good")).expect("", Settings, Confirmed)
	if exe := must(os.Readlink(fmt.Sprintf("/proc/%d/exe", g.PID))); !strings.HasPrefix(exe, "/memfd:") {
		t.Errorf("the daemon runs %s", exe)
	}
}

func TestRestartKeepsTiesToParentAndChildren(t *testing.T) {
	p := start(t, testBinary, t.TempDir(), "SHIM=1", "HANG_ON_STOP=1")
	shim := p.expect("", Binary, "").Child
	g := p.send(upgrade(t, "v2", release("v2", ""))).expect("v2", Binary, Confirmed)
	if syscall.Signal(g.DeathSignal) != syscall.SIGKILL {
		t.Errorf("the parent death signal is %d", g.DeathSignal)
	}
	check(syscall.Kill(shim, syscall.SIGKILL))
	eventually(t, "the shim is reaped", func() bool { return syscall.Kill(shim, 0) != nil })
}
