package agent

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"muster/isolate"
	"muster/isolate/logs"
	"muster/node/agent/outputs"
	"muster/offers/mesos"
)

// withVariables sets the environment of a task's command from pairs of names and values, and returns the task.
func withVariables(t *mesos.TaskInfo, pairs ...string) *mesos.TaskInfo {
	env := &mesos.Environment{}
	for i := 0; i < len(pairs); i += 2 {
		env.Variables = append(env.Variables, &mesos.Environment_Variable{Name: &pairs[i], Value: &pairs[i+1]})
	}
	t.Command.Environment = env
	return t
}

// appendOutput appends kb kilobytes to one of a container's output files.
func appendOutput(t *testing.T, dir, name string, kb int) {
	t.Helper()
	f, err := os.OpenFile(filepath.Join(dir, name), os.O_WRONLY|os.O_APPEND, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	if _, err := f.WriteString(strings.Repeat("x", kb<<10)); err != nil {
		t.Fatal(err)
	}
}

func sizeOf(dir, name string) int64 {
	info, err := os.Stat(filepath.Join(dir, name))
	if err != nil {
		return -1
	}
	return info.Size()
}

func TestOutputsAreRotatedWhileRunningAndOnExit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, nil)
		r.cfg.Logs = outputs.Rules{Stdout: logs.Limit{Size: 64 << 10, Keep: 2}, Stderr: logs.Limit{Size: 128 << 10, Keep: 1}}
		r.ready()
		defer r.end()
		r.launch(frameworkInfo(), command("t"), withVariables(command("own"), "CONTAINER_LOGGER_MAX_STDOUT_SIZE", "16KB",
			"CONTAINER_LOGGER_LOGROTATE_STDOUT_OPTIONS", "rotate 1"), withVariables(command("free"), "CONTAINER_LOGGER_MAX_STDOUT_SIZE", "0B"))
		dirs := map[string]string{}
		for _, id := range []string{"t", "own", "free"} {
			spec, _ := r.driver.Spec(r.container(id))
			dirs[id] = spec.Sandbox
			appendOutput(t, spec.Sandbox, "stdout", 100)
			appendOutput(t, spec.Sandbox, "stderr", 100)
		}
		time.Sleep(1500 * time.Millisecond)
		r.settle()
		for _, c := range []struct {
			task, file string
			least      int64
		}{
			{"t", "stdout.1", 90 << 10}, {"t", "stderr.1", -1}, {"own", "stdout.1", 12 << 10}, {"free", "stdout.1", -1}, {"free", "stdout", 100 << 10},
		} {
			if n := sizeOf(dirs[c.task], c.file); n < c.least || c.least < 0 && n != -1 {
				t.Errorf("file %s of task %s has %d bytes, want at least %d (-1 means no file)",
					c.file, c.task, n, c.least)
			}
		}
		if n := sizeOf(dirs["own"], "stdout.1"); n > 16<<10 {
			t.Errorf("the rotated file stdout.1 has %d bytes, want at most 16 KB", n)
		}
		appendOutput(t, dirs["t"], "stderr", 100) // the task exits before the next poll
		r.exit("t", isolate.Exit{})
		time.Sleep(1500 * time.Millisecond)
		r.settle()
		if n := sizeOf(dirs["t"], "stderr.1"); n < 124<<10 {
			t.Errorf("stderr.1 has %d bytes after the task exited, want at least 124 KB", n)
		}
	})
}

// The next daemon completes an interrupted rotation, even if the task has exited in the meantime.
func TestInterruptedRotationResumesAfterRestart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, nil)
		r.cfg.Logs = outputs.Rules{Stdout: logs.Limit{Size: 64 << 10, Keep: 2}}
		r.ready()
		r.launch(frameworkInfo(), command("t"))
		spec, _ := r.driver.Spec(r.container("t"))
		appendOutput(t, spec.Sandbox, "stdout", 20)
		time.Sleep(1500 * time.Millisecond)
		r.kill()
		if err := os.WriteFile(filepath.Join(spec.Sandbox, ".stdout.cut"), []byte("cut off before"), 0o644); err != nil {
			t.Fatal(err)
		}
		r.driver.Exit(spec.ID, isolate.Exit{})
		r.ready()
		defer r.end()
		time.Sleep(1500 * time.Millisecond)
		r.settle()
		if n := sizeOf(spec.Sandbox, "stdout.1"); n != int64(len("cut off before")) {
			t.Errorf("stdout.1 has %d bytes, want %d", n, len("cut off before"))
		}
	})
}

func TestInvalidOutputLimitIsRejected(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, nil).ready()
		defer r.end()
		r.launch(frameworkInfo(), withVariables(command("t"), "CONTAINER_LOGGER_MAX_STDERR_SIZE", "lots"))
		s := r.last("t")
		if s.GetState() != mesos.TaskState_TASK_ERROR || !strings.Contains(s.GetMessage(), "CONTAINER_LOGGER_MAX_STDERR_SIZE") {
			t.Errorf("task status = %v, want TASK_ERROR that names CONTAINER_LOGGER_MAX_STDERR_SIZE", s)
		}
	})
}
