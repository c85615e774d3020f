package instances

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/spf13/cobra"

	"muster/cmd/muster/cli"
	"muster/cmd/muster/output"
	"muster/cmd/muster/resolve"
	"muster/cmd/muster/service"
	"muster/node/apitypes"
	"muster/node/client"
	"muster/node/frameworks/placement"
)

// concurrentReads limits the requests for output that are in progress.
const concurrentReads = 32

func logsCommand() *cobra.Command {
	var follow, stderr bool
	var filter cli.NodeFilter
	run := func(c *cobra.Command, nodes *client.Client, args []string) error {
		s, err := selectNodes(c, nodes, args[0], &filter)
		if err != nil {
			return err
		}
		var info struct{ FrameworkID string }
		if err := cmp.Or(s.check(c), nodes.GetJSON(c.Context(), "/v2/info", &info)); err != nil {
			return err
		}
		p := &logPrinter{
			cmd: c, nodes: nodes, framework: info.FrameworkID, stream: "stdout", follow: follow,
			slots: make(chan struct{}, concurrentReads),
		}
		if stderr {
			p.stream = "stderr"
		}
		if follow {
			return p.followAll(s, &filter)
		}
		return p.printOnce(s)
	}
	c := service.Command("logs SERVICE", "Print or search a service's output", cli.ExactlyOneArg("SERVICE"), run)
	c.Long = `Prints the output of a service's instances. Where the service is failing, it adds the instance that failed last,
whose standard error goes to standard error. It exits with 1 if a task or a selected node is offline.`
	c.Example = `  muster service logs retail/till --in-pool shops --grep 'printer|scanner'`
	c.Flags().BoolVarP(&follow, "follow", "f", false, "keep printing new output, including that of new instances")
	c.Flags().BoolVar(&stderr, "stderr", false, "print standard error instead of standard output")
	cli.AddSinceFlag(c)
	cli.AddGrepFlag(c)
	cli.AddNodeFilterFlags(c, &filter)
	return c
}

// logPrinter copies the log files of a service's instances to the command's output.
type logPrinter struct {
	cmd               *cobra.Command
	nodes             *client.Client
	framework, stream string
	follow            bool

	slots     chan struct{} // holds a value for each read in progress
	mu        sync.Mutex    // serializes output
	hasOutput atomic.Bool   // some file is not empty
}

// printOnce prints the output that the selected instances have written so far.
func (p *logPrinter) printOnce(s *selection) error {
	files, byNode := p.listFiles(s), map[string][]logFile{}
	for _, f := range files {
		byNode[f.node] = append(byNode[f.node], f)
	}
	var all sync.WaitGroup
	failures := make(chan string, len(byNode)+1)
	for node, files := range byNode {
		all.Go(func() {
			if err := p.printFiles(s, files); err != nil {
				failures <- fmt.Sprintf("%s: %v", node, err)
			}
		})
	}
	all.Wait()
	close(failures)
	var missing []string
	if offline := s.offlineNodes(); len(offline) > 0 && (s.filtered || s.hasOfflineTask()) {
		missing = append(missing, describeOffline(offline))
	} else if len(offline) > 0 {
		p.notef("warning: %s", describeOffline(offline))
	}
	for text := range failures {
		missing = append(missing, text)
	}
	var err error
	if len(missing) > 0 {
		err = fmt.Errorf("the output is incomplete: %s", output.JoinTruncated(missing, "; "))
	}
	switch last := p.lastFailureFiles(s); {
	case p.hasOutput.Load() || slices.ContainsFunc(files, func(f logFile) bool { return f.failure != "" }):
	case len(last) > 0:
		return cmp.Or(p.printLastFailure(s, last), err)
	case err != nil:
	case len(files) == 0 && s.filtered:
		p.notef("no instance has started on these nodes: `muster service show %s` shows why", s.app.ID)
	case len(files) == 0:
		p.notef("%s has no instances", s.app.ID)
	default:
		p.notef("the instances of %s have written nothing to %s", s.app.ID, p.stream)
	}
	return err
}

func describeOffline(names []string) string {
	return fmt.Sprintf("skipped %s (%s)", output.Count(len(names), "offline node"), output.JoinTruncated(names, ", "))
}

// printFiles prints the files of one node.
func (p *logPrinter) printFiles(s *selection, files []logFile) error {
	for _, f := range files {
		p.noteFailure(f)
		err := p.printFile(s, f)
		if err != nil && f.failure != "" && f.stream == p.stream && !p.printKeptOutput(f, true) && isNotFound(err) {
			p.notef("%s: %s", f.node, noOutput)
		}
		if ignoreNotFound(err) != nil && !errors.Is(err, errOffline) {
			return err
		}
	}
	return nil
}

const noOutput = "no output is available: the task never started, or its sandbox has been deleted"

// printLastFailure prints the result of lastFailureFiles.
func (p *logPrinter) printLastFailure(s *selection, files []logFile) error {
	last := s.app.LastFailure
	p.notef("output of the instance that failed on %s at %s (%s):", last.Host, last.Timestamp, files[0].failure)
	for _, f := range files {
		switch err := p.printFile(s, f); {
		case err == nil:
		case p.printKeptOutput(f, s.filtered):
			return nil
		case !isNotFound(err):
			return err
		case f.stream == p.stream:
			p.notef(noOutput)
		}
	}
	return nil
}

// printKeptOutput prints the latest output that the cluster has kept for the service of a file.
func (p *logPrinter) printKeptOutput(file logFile, sameNode bool) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return cli.PrintKeptOutput(p.cmd, p.nodes, p.stream, func(f apitypes.TaskFailure) bool {
		return f.Framework == p.framework && placement.ServiceOf(f.Task) == placement.ServiceOf(file.task) &&
			(!sameNode || f.Node == file.node || f.Task == file.task)
	})
}

var errOffline = errors.New("the node is offline")

func (p *logPrinter) printFile(s *selection, f logFile) error {
	if s.byAgent[f.agent].offline {
		return errOffline
	}
	r := p.newReader(s, f)
	return cmp.Or(p.readToEnd(r), r.out.Flush())
}

// logReader is the progress in one file.
type logReader struct {
	logFile
	view     apitypes.NodesView
	out      output.LogWriter
	client   *client.Client // nil until the file's first position is known
	position uint64
}

func (p *logPrinter) newReader(s *selection, f logFile) *logReader {
	out := output.LogWriter{To: p.cmd.OutOrStdout(), Lock: &p.mu, Prefix: f.prefix, Pattern: cli.Grep(p.cmd)}
	if f.stream != p.stream && out.Pattern == nil { // all matches belong to the result
		out.To = p.cmd.ErrOrStderr()
	}
	return &logReader{logFile: f, view: s.view, out: out}
}

// readToEnd prints the output that a file has received since the previous call.
func (p *logPrinter) readToEnd(r *logReader) (err error) {
	p.slots <- struct{}{}
	defer func() { <-p.slots }()
	if r.client == nil {
		agent, err := resolve.AgentClientIn(p.cmd, p.nodes, r.view, r.agent)
		if err != nil {
			return err
		}
		if r.position, err = cli.StartPosition(p.cmd, agent, r.path); err != nil {
			return err
		}
		r.client, r.view = agent.WithOutputFilter(r.out.Pattern), apitypes.NodesView{}
	}
	done := make(chan struct{})
	close(done)
	if r.position, err = r.client.Follow(p.cmd.Context(), r.path, r.position, &r.out, readInterval, done); r.position > 0 {
		p.hasOutput.Store(true)
	}
	return err
}

// noteFailure names a failing task, once for both of its streams.
func (p *logPrinter) noteFailure(f logFile) {
	if f.failure != "" && f.stream == "stderr" {
		p.notef("%s is failing on %s: %s", placement.ServiceOf(f.task), f.node, f.failure)
	}
}

func (p *logPrinter) notef(format string, args ...any) {
	p.mu.Lock()
	defer p.mu.Unlock()
	output.Notef(p.cmd, "muster: "+format, args...)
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
