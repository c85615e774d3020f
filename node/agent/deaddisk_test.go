package agent

import (
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"muster/isolate"
	"muster/isolate/isolatetest"
)

// An agent with a dead disk must no longer be offered, but must still report task exits. Unlike a full disk, a dead
// disk does not recover, so failed tasks would otherwise never be replaced.
func TestDeadDiskStopsOffersButReportsExits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, nil).ready()
		defer r.end()
		offered := func(want bool) {
			t.Helper()
			all := r.leader.Registrations()
			last := all[len(all)-1]
			if last.GetDiskFull() == want || strings.Contains(strings.Join(last.GetWithheld(), ""), "cannot be written to (read-only file system)") == want {
				t.Errorf("offered: %v, %q; want %v", !last.GetDiskFull(), last.GetWithheld(), want)
			}
		}
		r.launch(frameworkInfo(), command("a"))
		r.world.fillDisk(syscall.EROFS)
		r.launch(frameworkInfo(), command("b"))
		r.wantStates("b", lost)
		offered(false)
		// No write is queued, so only the journal's probe can notice that the disk has recovered.
		r.world.fillDisk(nil)
		time.Sleep(2 * time.Second)
		r.settle()
		offered(true)

		r.world.fillDisk(syscall.EROFS)
		r.exit("a", isolate.Exit{Code: 2})
		r.wantStates("a", starting, runs)
		time.Sleep(time.Minute)
		r.settle()
		r.wantStates("a", starting, runs, failed)
		offered(false)
		r.world.fillDisk(nil)
		time.Sleep(2 * time.Second)
		r.settle()
		r.wantStates("a", starting, runs, failed)
		offered(true)
		if n := len(r.agent.State().Tasks); n != 0 || len(r.driver.Running()) != 0 {
			t.Errorf("%d tasks remain and containers %v are running, want none", n, r.driver.Running())
		}
	})
}

func TestUncheckpointedExitIsListedAsEndedInRegistration(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, nil).ready()
		defer r.end()
		r.launch(frameworkInfo(), command("a"))
		r.world.fillDisk(syscall.EROFS)
		r.exit("a", isolate.Exit{Code: 2})
		time.Sleep(time.Minute)
		r.settle()
		r.wantStates("a", starting, runs, failed)

		before := len(r.leader.Registrations())
		r.leader.Term++
		r.connect()
		r.world.fillDisk(nil) // the recovery of the disk causes another registration
		time.Sleep(2 * time.Second)
		r.settle()
		since := r.leader.Registrations()[before:]
		if len(since) < 2 {
			t.Fatalf("the agent registered %d times, want at least 2", len(since))
		}
		for _, m := range since {
			if len(m.GetTasks()) != 0 || len(m.GetEnded()) != 1 {
				t.Errorf("the agent registered with running tasks %v and completed tasks %v, want no running and "+
					"one completed",
					m.GetTasks(), m.GetEnded())
			}
		}
	})
}

func TestLaunchIsRejectedAfterHangingWriteFails(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, nil).ready()
		defer r.end()
		hung := make(chan struct{})
		r.world.during = func() { <-hung }
		r.launch(frameworkInfo(), command("a"))
		time.Sleep(time.Minute)
		r.settle()
		r.wantStates("a", starting)
		close(hung)
		time.Sleep(2 * time.Second)
		r.settle()
		r.wantStates("a", starting, lost)
		if n := len(r.agent.State().Tasks); n != 0 {
			t.Errorf("the agent still has %d tasks, want 0", n)
		}
	})
}

func TestKillProceedsWhileDiskHangs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, nil).ready()
		defer r.end()
		r.launch(frameworkInfo(), command("a"))
		hung := make(chan struct{})
		defer close(hung)
		r.world.during = func() { <-hung }
		r.killTask("a", nil)
		time.Sleep(time.Minute)
		r.settle()
		r.wantStates("a", starting, runs, wasKilled)
	})
}

func TestOnlyLastingFailureRequestsEvacuation(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, nil).ready()
		defer r.end()
		after := func(err error, d time.Duration, want bool) {
			t.Helper()
			r.world.fillDisk(err)
			time.Sleep(d)
			r.settle()
			if all := r.leader.Registrations(); all[len(all)-1].GetDiskFailed() != want {
				t.Errorf("after %v with error %v, DiskFailed is not %t", d, err, want)
			}
		}
		r.launch(frameworkInfo(), command("a"))
		r.world.fillDisk(syscall.ENOSPC)
		r.exit("a", isolate.Exit{Code: 2})
		after(syscall.ENOSPC, fullJournalTimeout+time.Second, false)
		r.wantStates("a", starting, runs, failed)
		after(syscall.EIO, 6*time.Second, false)
		after(syscall.ENOSPC, 2*time.Second, false)
		after(syscall.EIO, 6*time.Second, false)
		after(syscall.EIO, 6*time.Second, true)
		after(nil, 3*time.Second, false)
	})
}

func TestOnlyLongStallIsDiskFailure(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, nil).ready()
		defer r.end()
		hung := make(chan struct{})
		defer close(hung)
		r.world.during = func() { <-hung }
		r.launch(frameworkInfo(), command("a"))
		for _, want := range []bool{false, true} {
			time.Sleep(100 * time.Second)
			r.settle()
			all := r.leader.Registrations()
			if got, why := all[len(all)-1].GetDiskFailed(), r.agent.DiskFailure(); got != want || (why != "") != want {
				t.Errorf("DiskFailed is %t with the cause %q, want %t", got, why, want)
			}
		}
	})
}

func TestIdleAgentDetectsDiskFailureAndRecovery(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, nil)
		r.cfg.ProbeDisk = true
		defer r.ready().end()
		probe := filepath.Join(r.cfg.Dir, "checkpoint", "journal.probe")
		after := func(err error, want string) {
			t.Helper()
			time.Sleep(11 * time.Second)
			if got := r.agent.DiskFailure(); err != nil || got != want {
				t.Fatalf("DiskFailure() = %q, want %q; error: %v", got, want, err)
			}
		}
		after(os.Mkdir(probe, 0o700), "")
		after(nil, "is a directory")
		after(os.Remove(probe), "")
	})
}

func TestAgentRestartsOnReadOnlyDisk(t *testing.T) {
	disk := t.TempDir()
	isolatetest.SmallDisk(t, disk, "size=64m")
	synctest.Test(t, func(t *testing.T) {
		remount := func(flags uintptr) {
			if err := syscall.Mount("", disk, "", syscall.MS_REMOUNT|flags, ""); err != nil {
				t.Fatal(err)
			}
		}
		r := newRig(t, nil)
		r.cfg.Dir = disk
		r.ready()
		defer func() { r.end() }()
		r.launch(frameworkInfo(), command("a"))
		r.kill()
		remount(syscall.MS_RDONLY)
		r.ready()
		r.exit("a", isolate.Exit{Code: 2})
		time.Sleep(3 * time.Second)
		r.settle()
		r.wantStates("a", starting, runs, failed)
		remount(0)
		time.Sleep(3 * time.Second)
		r.launch(frameworkInfo(), command("b"))
		r.wantStates("b", starting, runs)
	})
}
