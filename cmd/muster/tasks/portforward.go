package tasks

import (
	"cmp"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"

	"github.com/spf13/cobra"

	"muster/cmd/muster/cli"
	"muster/cmd/muster/output"
	"muster/cmd/muster/resolve"
	"muster/cmd/muster/taskclient"
	"muster/node/apitypes"
	"muster/node/client"
	"muster/node/frameworks/placement"
	"muster/offers/mesos"
)

func portForwardCommand() *cobra.Command {
	var f portForwarder
	c := &cobra.Command{
		Use: "port-forward TASK [LOCAL:]PORT…", Short: "Forward local TCP ports to a task or service",
		Args: cobra.MinimumNArgs(2),
		Long: `Listens on local ports until Ctrl-C, and forwards each connection through the cluster to a task.
It needs the same permission as "muster task exec".

TASK is a task or a service. For a service, one running instance is used until it stops. PORT is a
port's name, or the number on which the task listens. LOCAL defaults to that number, and 0 picks a
free port.`,
		Example: `  muster task port-forward retail/db 5432
  muster task port-forward retail/till 8080:http --node shop1`,
	}
	c.Flags().StringVar(&f.address, "address", "127.0.0.1", "local address to listen on; its clients need no credentials")
	return f.Bind(c, func(args []string) error {
		f.name = args[0]
		return cli.DescribeError(f.run(args[1:]), f.Nodes)
	})
}

type portForwarder struct {
	taskclient.Finder
	name, address string
	target        atomic.Pointer[forwardTarget]
}

type forwardTarget struct {
	task  *mesos.Task
	agent *client.Client
}

func (t *forwardTarget) path(port string) string {
	return apitypes.PortForwardPath + "?" + url.Values{
		"framework": {t.task.GetFrameworkId().GetValue()}, "task": {t.task.GetTaskId().GetValue()}, "port": {port},
	}.Encode()
}

// acceptsReplacement reports whether connections may move from t, which is nil at first, to a task. While a service is
// down, its name can match another group's task, which must not receive the clients' passwords.
func (t *forwardTarget) acceptsReplacement(next *mesos.Task) bool {
	owner := func(task *mesos.Task) [2]string {
		id := task.GetTaskId().GetValue()
		return [2]string{task.GetFrameworkId().GetValue(), cmp.Or(placement.ServiceOf(id), id)}
	}
	return t == nil || owner(t.task) == owner(next)
}

func (f *portForwarder) run(mappings []string) error {
	cli.LearnAddresses(f.Cmd.Context())
	t, err := f.selectTarget()
	if err != nil {
		return err
	}
	failed := make(chan error, len(mappings))
	for _, mapping := range mappings {
		local, port := splitPortMapping(mapping)
		if err := t.agent.SendJSON(f.Cmd.Context(), http.MethodPost, t.path(port)+"&check=true", nil, nil); err != nil {
			return err
		}
		l, err := net.Listen("tcp", net.JoinHostPort(f.address, local))
		if err != nil {
			return fmt.Errorf("%w: choose another local port, as in 0:%s", err, port)
		}
		defer l.Close()
		output.Fprintf(f.Cmd.OutOrStdout(), "Forwarding %s to port %s of %s\n", l.Addr(), port, t.task.GetTaskId().GetValue())
		go func() { failed <- f.acceptLoop(l, port) }()
	}
	select {
	case err := <-failed:
		return err
	case <-f.Cmd.Context().Done():
		return nil
	}
}

func splitPortMapping(text string) (local, port string) {
	if local, port, found := strings.Cut(text, ":"); found {
		return local, port
	}
	if _, err := strconv.Atoi(text); err != nil {
		return "0", text
	}
	return text, text
}

func (f *portForwarder) acceptLoop(l net.Listener, port string) error {
	for {
		conn, err := l.Accept()
		if err != nil {
			return err
		}
		go func() {
			defer conn.Close()
			ctx := f.Cmd.Context()
			err := f.forward(conn.(*net.TCPConn), port)
			if cli.Failover(ctx, err) {
				output.Notef(f.Cmd, "muster: port %s: lost a connection; new ones use another node", port)
			} else if err != nil && ctx.Err() == nil {
				output.Notef(f.Cmd, "muster: port %s: %v", port, cli.DescribeError(err, f.Nodes))
			}
		}()
	}
}

func (f *portForwarder) forward(conn *net.TCPConn, port string) error {
	ctx, t := f.Cmd.Context(), f.target.Load()
	relay := cli.CurrentAddress(f.Cmd, f.Nodes)
	s, err := t.agent.OpenDuplex(ctx, t.path(port))
	if cli.Failover(ctx, err) || (err != nil && cli.CurrentAddress(f.Cmd, f.Nodes) != relay) {
		s, err = t.agent.OpenDuplex(ctx, t.path(port)) // nothing has been read from conn yet
	}
	if cli.HasStatus(err, http.StatusGone, http.StatusServiceUnavailable) {
		if t, err = f.selectTarget(); err == nil {
			output.Notef(f.Cmd, "muster: now forwarding to %s", t.task.GetTaskId().GetValue())
			s, err = t.agent.OpenDuplex(ctx, t.path(port))
		}
	}
	if err != nil {
		return err
	}
	defer s.Close()
	if err = s.Splice(ctx, conn); err == nil {
		s.AwaitEnd()
	}
	return err
}

// selectTarget finds the named task, or a running instance of the named service on a responsive node.
func (f *portForwarder) selectTarget() (*forwardTarget, error) {
	candidates, err := f.findCandidates()
	if err != nil {
		return nil, err
	}
	if err = fmt.Errorf("%s is not running on any node: see `muster task list`", f.name); f.On.Filtered {
		err = fmt.Errorf("%s is not running on %s", f.name, f.On.DescribeMiss(taskclient.AgentsOf(candidates...)))
	}
	for _, task := range candidates {
		agent := task.GetAgentId().GetValue()
		if task.GetState() != mesos.TaskState_TASK_RUNNING || !f.On.Includes(agent) ||
			!f.target.Load().acceptsReplacement(task) {
			continue
		}
		t := &forwardTarget{task: task}
		if t.agent, err = resolve.AgentClient(f.Cmd, f.Nodes, agent); err == nil {
			f.target.Store(t)
			return t, nil
		}
	}
	return nil, err
}

func (f *portForwarder) findCandidates() ([]*mesos.Task, error) {
	live, err := taskclient.LiveTasks(f.Cmd.Context(), f.Nodes, f.name)
	if err != nil && !cli.HasStatus(err, http.StatusServiceUnavailable) {
		return nil, err
	}
	if live = slices.DeleteFunc(live, func(t *mesos.Task) bool {
		return placement.ServiceOf(t.GetTaskId().GetValue()) != "/"+strings.TrimPrefix(f.name, "/")
	}); len(live) > 0 {
		return live, nil
	}
	t, err := f.Find(f.name)
	return []*mesos.Task{t}, err
}
