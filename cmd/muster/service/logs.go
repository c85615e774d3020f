package service

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/spf13/cobra"
	"golang.org/x/sync/errgroup"

	"muster/cmd/muster/cli"
	"muster/cmd/muster/output"
	"muster/cmd/muster/resolve"
	"muster/node/apitypes"
	"muster/node/client"
	"muster/node/frameworks/placement"
	"muster/node/frameworks/services/marathon"
	"muster/offers/mesos"
)

func logsCommand() *cobra.Command {
	var follow, stderr bool
	c := command("logs SERVICE", "Print the output of a service's instances", cli.ExactlyOneArg("SERVICE"), func(c *cobra.Command, nodes *client.Client, args []string) error {
		a, err := getApp(c, nodes, args[0])
		if err != nil {
			return err
		}
		stream := "stdout"
		if stderr {
			stream = "stderr"
		}
		return PrintLogs(c, nodes, a, stream, follow)
	})
	c.Long = `Prints the output of a service's current instances. If they have printed nothing, for example because the service
keeps crashing, it prints the output of the instance that failed last.`
	c.Flags().BoolVarP(&follow, "follow", "f", false, "keep printing new output, including that of new instances")
	cli.AddSinceFlag(c)
	c.Flags().BoolVar(&stderr, "stderr", false, "print standard error instead of standard output")
	return c
}

const (
	readInterval     = 200 * time.Millisecond
	instanceInterval = time.Second // interval between checks for new instances
)

// logPrinter copies the log files of a service's instances to the command's output.
type logPrinter struct {
	cmd               *cobra.Command
	nodes             *client.Client
	framework, stream string

	mu      sync.Mutex // serializes output
	printed atomic.Uint64
}

// printOnce prints the output that the service's current instances have written so far. If they have written nothing,
// it prints the output of the last failed instance.
func (p *logPrinter) printOnce(a *marathon.App) error {
	var all errgroup.Group
	var files []logFile
	for _, t := range tasksWithLogs(a) {
		files = append(files, p.filesOf(a, t)...)
	}
	for _, f := range files {
		if len(files) == 1 {
			f.label = ""
		}
		all.Go(func() error { return ignoreNotFound(p.copy(f, p.stream, p.cmd.OutOrStdout(), closed())) })
	}
	if err := all.Wait(); err != nil || p.printed.Load() > 0 {
		return err
	}
	switch {
	case a.LastFailure != nil:
		return p.printFailure(a)
	case len(files) == 0:
		p.notef("%s has no instances", a.ID)
	default:
		p.notef("the instances of %s have written nothing to %s", a.ID, p.stream)
	}
	return nil
}

// printFailure prints the output of the instance that failed last. It includes standard error, which
// usually has the reason.
func (p *logPrinter) printFailure(a *marathon.App) error {
	f := a.LastFailure
	p.notef("output of the instance that failed on %s at %s (%s):", f.Host, f.Timestamp, cmp.Or(f.Message, f.State))
	for _, file := range p.filesOf(a, failedTask(a)) {
		if a.Pod == nil {
			file.label = ""
		}
		err := p.copy(file, p.stream, p.cmd.OutOrStdout(), closed())
		if err == nil && p.stream == "stdout" {
			err = p.copy(file, "stderr", p.cmd.ErrOrStderr(), closed())
		}
		if err != nil && p.printKeptOutput(f.TaskID) {
			return nil
		}
		if isNotFound(err) {
			p.notef("no output is available: the task never started, or its sandbox has been deleted")
		} else if err != nil {
			return err
		}
	}
	return nil
}

// printKeptOutput prints the latest output that the cluster has kept for the service of a task.
func (p *logPrinter) printKeptOutput(task string) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return cli.PrintKeptOutput(p.cmd, p.nodes, p.stream, func(f apitypes.TaskFailure) bool {
		return f.Framework == p.framework && placement.ServiceOf(f.Task) == placement.ServiceOf(task)
	})
}

// tasksWithLogs returns the current instances, and those that the restart policy keeps stopped.
func tasksWithLogs(a *marathon.App) (list []marathon.Task) {
	for _, e := range a.Exited {
		list = append(list, marathon.Task{ID: e.Task, SlaveID: e.Agent, Host: e.Host})
	}
	return append(list, *a.Tasks...)
}

// failedTask describes the instance that failed last.
func failedTask(a *marathon.App) marathon.Task {
	t := marathon.Task{ID: a.LastFailure.TaskID, SlaveID: a.LastFailure.SlaveID, Host: a.LastFailure.Host}
	if a.Pod != nil {
		id, incarnation := placement.SplitTaskID(t.ID)
		for n, task := range placement.NewInstance(a.App, id, incarnation).Members {
			t.Containers = append(t.Containers, marathon.Container{Name: a.Pod.Containers[n].Name, Task: task})
		}
	}
	return t
}

func (p *logPrinter) failedSandbox(a *marathon.App) string { return p.filesOf(a, failedTask(a))[0].dir }

// follow prints the output of current and future instances until the user interrupts it or the service is deleted.
func (p *logPrinter) follow(a *marathon.App) error {
	var readers sync.WaitGroup
	defer readers.Wait()
	active := map[string]chan struct{}{} // keyed by sandbox; each channel is closed when its task is gone
	defer func() {
		for _, done := range active {
			close(done)
		}
	}()
	seen := map[string]bool{}
	if a.LastFailure != nil && len(*a.Tasks) >= a.Instances {
		seen[p.failedSandbox(a)] = true // the service has recovered since that failure
	}
	for {
		current := map[string]bool{}
		for _, t := range tasksWithLogs(a) {
			files := p.filesOf(a, t)
			key := files[0].dir
			if current[key] = true; seen[key] || t.State == mesos.TaskState_TASK_STAGING.String() {
				continue
			}
			done := make(chan struct{})
			seen[key], active[key] = true, done
			for _, f := range files {
				if a.Instances <= 1 && len(t.Containers) <= 1 {
					f.label = ""
				}
				readers.Go(func() { p.warn(p.copyWhenCreated(f, done)) })
			}
		}
		for key, done := range active {
			if !current[key] {
				close(done)
				delete(active, key)
			}
		}
		if a.LastFailure != nil && !seen[p.failedSandbox(a)] { // the failed task ran too briefly to be listed
			seen[p.failedSandbox(a)] = true
			p.warn(p.printFailure(a))
		}
		select {
		case <-p.cmd.Context().Done():
			return nil
		case <-time.After(instanceInterval):
		}
		switch next, err := getApp(p.cmd, p.nodes, a.ID); {
		case err == nil:
			a = next
		case !client.Temporary(err) && p.cmd.Context().Err() == nil:
			return ignoreNotFound(err)
		}
	}
}

// copyWhenCreated follows a file that a starting task may not have created yet.
func (p *logPrinter) copyWhenCreated(f logFile, done <-chan struct{}) error {
	for {
		if err := p.copy(f, p.stream, p.cmd.OutOrStdout(), done); !isNotFound(err) {
			return err
		}
		select {
		case <-done:
			return ignoreNotFound(p.copy(f, p.stream, p.cmd.OutOrStdout(), done))
		case <-time.After(instanceInterval):
		}
	}
}

// copy copies one stream of a task to w, and keeps following it until done is closed.
func (p *logPrinter) copy(f logFile, stream string, w io.Writer, done <-chan struct{}) error {
	agent, err := resolve.AgentClient(p.cmd, p.nodes, f.agent)
	if err != nil {
		return err
	}
	out := &lineWriter{to: w, mu: &p.mu}
	if f.label != "" {
		out.prefix = output.Escape(f.label) + "  "
	}
	n, err := cli.FollowOutput(p.cmd, agent, f.dir+stream, out, readInterval, done)
	out.flush()
	p.printed.Add(n)
	return err
}

func (p *logPrinter) notef(format string, args ...any) {
	p.mu.Lock()
	defer p.mu.Unlock()
	output.Notef(p.cmd, "muster: "+format, args...)
}

// warn reports a problem with one instance, which does not stop the others from being followed.
func (p *logPrinter) warn(err error) {
	if err != nil && p.cmd.Context().Err() == nil {
		p.notef("warning: %v", err)
	}
}

func closed() <-chan struct{} {
	done := make(chan struct{})
	close(done)
	return done
}

func isNotFound(err error) bool {
	status, ok := errors.AsType[*client.StatusError](err)
	return ok && status.Code == http.StatusNotFound
}

func ignoreNotFound(err error) error {
	if isNotFound(err) {
		return nil
	}
	return err
}

// logFile locates the output of an instance, or of one container of a pod.
type logFile struct{ agent, dir, label string }

func (p *logPrinter) filesOf(a *marathon.App, t marathon.Task) (files []logFile) {
	executor := t.ID
	switch {
	case len(t.Containers) > 0:
		// A pod's executor ID contains the pod's incarnation number. The task IDs of the pod's containers end in the
		// same number.
		instance, _ := placement.SplitTaskID(t.ID)
		first := t.Containers[0]
		// The incarnation is 0 if the task ID does not end in a number.
		incarnation, _ := strconv.Atoi(first.Task[strings.LastIndexByte(first.Task, '.')+1:])
		executor = placement.NewInstance(a.App, instance, incarnation).Executor
	case a.HasCustomExecutor():
		executor = placement.ExecutorOf(t.ID)
	}
	run := fmt.Sprintf("/frameworks/%s/executors/%s/runs/latest/", p.framework, executor)
	if len(t.Containers) == 0 {
		return []logFile{{t.SlaveID, run, label(t)}}
	}
	for _, c := range t.Containers {
		files = append(files, logFile{t.SlaveID, run + "tasks/" + c.Task + "/", label(t) + " " + c.Name})
	}
	return files
}

// label identifies an instance by its host and first port.
func label(t marathon.Task) string {
	if len(t.Ports) > 0 {
		return fmt.Sprintf("%s:%d", t.Host, t.Ports[0])
	}
	return t.Host
}

// lineWriter writes complete lines, each with a prefix.
type lineWriter struct {
	to     io.Writer
	mu     *sync.Mutex // shared by all writers to the same output
	prefix string
	rest   []byte
}

func (l *lineWriter) Write(b []byte) (int, error) {
	l.rest = append(l.rest, b...)
	end := bytes.LastIndexByte(l.rest, '\n') + 1
	whole := l.rest[:end]
	l.rest = append([]byte(nil), l.rest[end:]...)
	return len(b), l.print(whole)
}

func (l *lineWriter) print(text []byte) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	for line := range bytes.Lines(text) {
		if _, err := fmt.Fprintf(l.to, "%s%s", l.prefix, line); err != nil {
			return err
		}
	}
	return nil
}

// flush writes the last line if it has no trailing newline.
func (l *lineWriter) flush() {
	if len(l.rest) > 0 {
		_ = l.print(append(l.rest, '\n')) // there is no caller to return the error to
		l.rest = nil
	}
}
