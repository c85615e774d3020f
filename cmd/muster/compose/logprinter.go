package compose

import (
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/spf13/cobra"

	"muster/cmd/muster/cli"
	"muster/cmd/muster/compose/logmerge"
	"muster/cmd/muster/output"
	"muster/cmd/muster/resolve"
	"muster/cmd/muster/tasks"
	"muster/node/apitypes"
	"muster/node/client"
)

// logPrinter prints the output of a project's containers.
type logPrinter struct {
	logFlags
	cmd     *cobra.Command
	nodes   *client.Client
	logs    map[string]*taskLog // by task ID
	untimed sync.Once

	mu    sync.Mutex // guards width and the output
	width int
}

// taskLog is the progress of reading one task's output. Only one goroutine at a time uses it.
type taskLog struct {
	reader *logmerge.Reader
	done   bool
	warned bool
}

// print prints the existing output of each replica in turn.
func (p *logPrinter) print(d *deployed) (failures error) {
	replicas, err := p.findReplicas(d)
	for _, sources := range replicas {
		var last []logmerge.Line
		emit := func(line logmerge.Line) error {
			if p.tail < 0 {
				return p.printLine(sources[0].prefix, line)
			}
			last = append(last, line)
			last = last[max(len(last)-p.tail, 0):]
			return nil
		}
		for _, s := range sources {
			failures = errors.Join(failures, p.read(s, p.tail, emit))
		}
		for _, line := range last {
			if err := p.printLine(sources[0].prefix, line); err != nil {
				return err
			}
		}
	}
	return errors.Join(err, failures)
}

// findReplicas returns the sources of each replica, oldest first.
func (p *logPrinter) findReplicas(d *deployed) (replicas [][]logSource, err error) {
	sources, err := p.findSources(d)
	p.mu.Lock()
	defer p.mu.Unlock()
	for i, s := range sources {
		if i == 0 || s.prefix != sources[i-1].prefix {
			replicas = append(replicas, nil)
		}
		id := s.GetTaskId().GetValue()
		if p.logs[id] == nil {
			p.logs[id] = &taskLog{}
		}
		s.log, p.width = p.logs[id], max(p.width, len(s.prefix))
		replicas[len(replicas)-1] = append(replicas[len(replicas)-1], s)
	}
	return replicas, err
}

// followAll prints new output until no container is left that runs or is going to.
func (p *logPrinter) followAll(project string, names []string) error {
	var readers sync.WaitGroup
	defer readers.Wait()
	var replicas [][]logSource
	var known map[string]string
	var busy sync.Map // of replicas that are being read; an unresponsive node must not delay the others
	wait := cli.Wait{MaxOutage: cli.Forever}
	return wait.Await(p.cmd.Context(), func() (bool, error) {
		d, err := fetchDeployed(p.cmd.Context(), p.nodes, project)
		if err != nil {
			return false, err
		}
		if len(names) > 0 {
			d = d.named(names)
		}
		over := !d.mayRun() || !p.until.IsZero() && time.Now().After(p.until)
		if over || !maps.Equal(known, d.logTasks()) {
			next, err := p.findReplicas(d)
			if err != nil {
				return false, err
			}
			readers.Wait()
			p.follow = !over
			p.readNew(slices.Concat(replicas...)) // the last output of the tasks that an update has replaced
			replicas, known = next, d.logTasks()
		}
		for _, sources := range replicas {
			key := sources[0].prefix
			if over {
				p.readNew(sources)
			} else if _, running := busy.LoadOrStore(key, true); !running {
				readers.Go(func() {
					defer busy.Delete(key)
					p.readNew(sources)
				})
			}
		}
		return over, nil
	})
}

// mayRun reports whether any container runs or is going to.
func (d *deployed) mayRun() bool {
	return slices.ContainsFunc(d.containers(), func(c container) bool { return c.State != stateExited }) ||
		slices.ContainsFunc(d.jobs, func(j *job) bool { return len(j.ActiveRuns)+len(j.Schedules) > 0 })
}

func (p *logPrinter) readNew(sources []logSource) {
	for _, s := range sources {
		err := p.read(s, -1, func(line logmerge.Line) error { return p.printLine(s.prefix, line) })
		if err != nil && !s.log.warned && p.cmd.Context().Err() == nil {
			warnf(p.cmd, "%v", err)
		}
		s.log.warned = err != nil
	}
}

// read passes the selected new lines of a task to emit. Unless tail is negative, only that many are needed.
func (p *logPrinter) read(s logSource, tail int, emit func(logmerge.Line) error) error {
	if s.log.done {
		return nil
	}
	err := p.open(s, tail)
	if s.log.done = s.GetState().Terminal(); err == nil {
		err = s.log.reader.Read(p.cmd.Context(), s.log.done || !p.follow, func(line logmerge.Line) error {
			if !p.selects(line) {
				return nil
			}
			return emit(line)
		})
	}
	if err != nil && s.log.done { // its sandbox has been deleted, or its node is lost
		err = p.readKeptOutput(s, emit, err)
	}
	if err == nil || cli.HasStatus(err, http.StatusNotFound) { // a task that is starting has no files yet
		return nil
	}
	return fmt.Errorf("%s: %w", s.prefix, err)
}

func (p *logPrinter) open(s logSource, tail int) error {
	if s.log.reader != nil {
		return nil
	}
	agent, err := resolve.AgentClient(p.cmd, p.nodes, s.GetAgentId().GetValue())
	if err != nil {
		return err
	}
	if s.log.reader = logmerge.NewReader(agent, tasks.SandboxPath(s.Task)); tail < 0 || !p.until.IsZero() {
		return nil
	}
	return s.log.reader.SkipToTail(p.cmd.Context(), tail)
}

// readKeptOutput passes on the end of a failed task's output if the cluster has kept it, and otherwise warns of cause.
func (p *logPrinter) readKeptOutput(s logSource, emit func(logmerge.Line) error, cause error) error {
	var kept []apitypes.TaskFailure
	route := apitypes.FailuresPath + "?task=" + url.QueryEscape(s.GetTaskId().GetValue())
	if err := p.nodes.GetJSON(p.cmd.Context(), route, &kept); err != nil || len(kept) == 0 {
		warnf(p.cmd, "%s: the output of an earlier container is not available: %v", s.prefix, cause)
		return p.cmd.Context().Err()
	}
	for text := range strings.Lines(string(kept[0].Stdout) + string(kept[0].Stderr)) {
		line := logmerge.Line{Text: output.Escape(strings.TrimSuffix(text, "\n")), Time: kept[0].Time}
		if p.selects(line) {
			if err := emit(line); err != nil {
				return err
			}
		}
	}
	return nil
}

func (p *logPrinter) selects(line logmerge.Line) bool {
	if !line.Time.IsZero() {
		return !line.Time.Before(p.since) && (p.until.IsZero() || line.Time.Before(p.until))
	}
	if p.timestamps || !p.since.IsZero() || !p.until.IsZero() {
		p.untimed.Do(func() {
			warnf(p.cmd, "--since, --until and --timestamps do not apply to nodes that run an earlier release")
		})
	}
	return true
}

func (p *logPrinter) printLine(prefix string, line logmerge.Line) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.timestamps && !line.Time.IsZero() {
		line.Text = line.Time.UTC().Format("2006-01-02T15:04:05.000000000Z ") + line.Text
	}
	if !p.noPrefix {
		line.Text = fmt.Sprintf("%-*s | %s", p.width, output.Escape(prefix), line.Text)
	}
	_, err := fmt.Fprint(p.cmd.OutOrStdout(), output.EscapeLog(p.cmd.OutOrStdout(), line.Text+"\n"))
	return err
}
