package tasks

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"os/user"
	"slices"
	"sync"
	"time"
	"uuid"

	"github.com/spf13/cobra"
	"google.golang.org/protobuf/proto"

	"muster/cmd/muster/cli"
	"muster/cmd/muster/logs"
	"muster/cmd/muster/nodewarnings"
	"muster/cmd/muster/output"
	"muster/cmd/muster/taskclient"
	"muster/node/api/logsource"
	"muster/node/apitypes"
	"muster/node/client"
	"muster/offers/extension/pool"
	"muster/offers/mesos"
	"muster/offers/mesos/master"
	"muster/offers/mesos/scheduler"
	"muster/offers/resource"
)

// RunCommand returns `muster run`.
func RunCommand() *cobra.Command {
	var o runOptions
	c := &cobra.Command{
		Use: "run [flags] [--] [CMD [ARG…]]", Short: "Run a command as one or more tasks and wait for them",
		Long: `Launches CMD as one or more tasks, prints their state changes, and waits for them to exit. The exit
code is 0 if all tasks finish successfully and 1 otherwise. Ctrl-C kills the tasks. The command
registers as a framework while it runs.

With -i or -t, CMD is connected to this command's input or terminal, and the exit code is CMD's. Its
output is not stored. With --image, it runs as the image's user unless --user is given.

With --image and no CMD, the image's default command runs. With --detach, the cluster keeps the
tasks running as a service; see "muster service". CMD is then passed to the image's entrypoint, if it
has one, and each VOLUME of the image is stored in a persistent volume.

With --image, each task has its own address in the cluster network, and opens no port on its node.
--network host uses the node's network instead. With --detach, --network container/bridge gives each
--port a host port. An existing service keeps its network unless --network is given.`,
		Example: `  muster run --follow -- echo hello
  muster run -it --image debian:12 -- bash
  muster run --follow --shell -- 'for i in 1 2 3; do echo $i; sleep 1; done'
  muster run --instances 20 --cpus 0.1 --mem 32 -- sleep 60
  muster run --revocable --cpus 2 -- make world
  muster run --image debian:12 --follow -- cat /etc/os-release
  muster run --detach --instances 3 --port http --check / --shell -- 'python3 -m http.server $PORT_HTTP'`,
		RunE: func(c *cobra.Command, args []string) error {
			if len(args) == 0 && (o.image == "" || o.shell) {
				return errors.New("no command given; for example: muster run --follow -- echo hello")
			}
			o.argv = args
			if o.detach && o.follow {
				return errors.New("--detach cannot be combined with --follow: use `muster service logs --follow`")
			}
			if err := o.checkServiceNetwork(); err != nil {
				return err
			}
			if !o.detach && (len(o.ports) > 0 || o.check != "") {
				return errors.New("--port and --check require --detach")
			}
			if err := o.checkCPUClass(); err != nil {
				return err
			}
			if err := o.checkInteractive(c); err != nil {
				return err
			}
			nodes, err := cli.Connect(c)
			if err != nil {
				return err
			}
			if err := o.resolveNode(c.Context(), nodes); err != nil {
				return err
			}
			if err := o.expandImage(c.Context(), nodes); err != nil {
				return cli.DescribeError(err, nodes)
			}
			if o.detach {
				return cli.DescribeError(o.runAsService(c, nodes), nodes)
			}
			r, err := newRun(c, nodes, o)
			if err != nil {
				return err
			}
			defer context.AfterFunc(c.Context(), exitOnNextInterrupt)()
			if o.isInteractive() {
				return cli.DescribeError(r.runInteractive(c.Context()), nodes)
			}
			return cli.DescribeError(r.run(c.Context()), nodes)
		},
	}
	f := c.Flags()
	f.SetInterspersed(false) // flags after CMD belong to CMD
	f.Float64Var(&o.cpus, "cpus", 0.1, "CPUs per task")
	f.Float64Var(&o.mem, "mem", 64, "memory per task, in MB")
	f.Float64Var(&o.disk, "disk", 0, "disk space per task, in MB; 0 requests none")
	f.StringVar(&o.name, "name", "", "task name (default: the command name)")
	f.IntVarP(&o.instances, "instances", "n", 1, "number of tasks")
	f.StringArrayVarP(&o.env, "env", "e", nil, "set an environment variable as NAME=value; may be repeated")
	f.StringVar(&o.user, "user", "", "user to run as (default: the current user, or the image's user if you are root or in a group)")
	f.StringVar(&o.role, "role", "*", "resource role to request offers for")
	cli.AddNamesFlag(c, &o.pools, "pool", "node pools to run in, or all (default: the pool default)")
	cli.AddConditionFlag(c, &o.node, "node", "run only on this node; changes the default of --pool to all")
	f.StringVar(&o.image, "image", "", "container image, as registry/name:tag (default: the host's file system, read-only)")
	f.StringVar(&o.network, "network", "", "muster, host, container/bridge or a CNI network (default: muster; without --image, host if you may use it)")
	f.BoolVar(&o.revocable, "revocable", false, "use idle resources; tasks may be throttled, frozen or killed in favor of other tasks")
	f.StringVar(&o.cpuClass, "cpu-class", "", "CPU class: service, or batch to yield the CPU to services (default: service)")
	f.BoolVar(&o.shell, "shell", false, "run CMD with /bin/sh -c")
	f.BoolVarP(&o.follow, "follow", "f", false, "print the output of the tasks")
	f.BoolVarP(&o.stdin, "stdin", "i", false, "forward standard input to CMD")
	f.BoolVarP(&o.terminal, "tty", "t", false, "allocate a terminal for CMD")
	f.BoolVarP(&o.detach, "detach", "d", false, "run the tasks as a service, which replaces tasks that exit")
	f.StringArrayVar(&o.ports, "port", nil, "service port as NAME or NAME=NUMBER, passed in $PORT_NAME; may be repeated (requires --detach)")
	f.StringVar(&o.check, "check", "", "health check: an HTTP path or a command (requires --detach)")
	cli.AddFlags(c)
	output.AddFlag(c)
	return c
}

// exitOnNextInterrupt lets a second Ctrl-C terminate the process during the teardown. It waits briefly, because wrappers
// such as timeout(1) deliver one interrupt twice: to the process and to its group.
func exitOnNextInterrupt() {
	time.AfterFunc(500*time.Millisecond, func() { signal.Reset(os.Interrupt) })
}

// run is the framework that `muster run` registers. Only the goroutine that handles events may access its fields,
// except in requestWaitingTask.
type run struct {
	handling sync.Mutex      // held while an event is handled
	session  *client.Session // of the last subscription
	overdue  bool            // the wait has lasted long enough for a hint

	requested bool // the leader knows the size of the waiting tasks
	o         runOptions
	command   *mesos.CommandInfo
	need      resource.Set
	out       *events
	cmd       *cobra.Command
	nodes     *client.Client

	id                 string    // framework ID
	disconnectedAt     time.Time // when the session was lost; zero while connected
	disconnectReported bool
	nodeChecked        bool
	nodeErr            error // result of checkNode

	networkChecked bool

	imageChecked  bool
	architectures []string // of the nodes that can run the image; empty if that is unknown

	waiting []string            // names of tasks to launch
	tasks   map[string]*runTask // launched tasks, by task ID
	failed  int
	ended   int
	output  *logs.Attachment       // nil until a task's output is followed
	running chan *mesos.TaskStatus // receives the update TASK_RUNNING of an interactive run

	warnings *nodewarnings.Printer
}

type runTask struct {
	name   string
	agent  string // agent ID
	host   string
	states []mesos.TaskState // states in the order received
}

func newRun(c *cobra.Command, nodes *client.Client, o runOptions) (*run, error) {
	if o.instances < 1 {
		return nil, fmt.Errorf("--instances must be at least 1, got %d", o.instances)
	}
	if o.cpus <= 0 || o.mem <= 0 {
		return nil, errors.New("--cpus and --mem must be greater than 0")
	}
	if o.disk < 0 {
		return nil, fmt.Errorf("--disk must not be negative, got %g", o.disk)
	}

	who, _ := cli.Identity(c.Context(), nodes) // a failure shows when the framework subscribes
	if who.Group != "" {
		o.env = append([]string{"MUSTER_DNS_GROUP=" + who.Group}, o.env...)
	}

	if o.owner = o.user; o.owner == "" {
		u, err := user.Current()
		if err != nil {
			return nil, err
		}
		o.owner = u.Username
		if o.image != "" && u.Uid != "0" && who.Group != "" {
			o.owner = "root" // selects the image's user, as for the group's services
		}
	}
	need, err := o.taskResources()
	if err != nil {
		return nil, err
	}
	r := &run{o: o, need: need, cmd: c, nodes: nodes, out: newEvents(c), tasks: map[string]*runTask{}}
	if err := r.checkQuota(c.Context(), who.Group); err != nil {
		return nil, err
	}

	r.warnings = nodewarnings.New(c, nodes)
	if r.command, err = o.command(); err != nil {
		return nil, err
	}
	name := o.taskName()
	for i := range o.instances {
		n := name
		if o.instances > 1 {
			n = fmt.Sprintf("%s-%d", name, i)
		}
		r.waiting = append(r.waiting, n)
	}
	return r, nil
}

var errTasksKilled = errors.New("interrupted: the tasks were killed")

// run subscribes and returns when all tasks have terminated.
func (r *run) run(ctx context.Context) error {
	info := &mesos.FrameworkInfo{
		User: &r.o.owner, Name: new(r.o.frameworkName()), Roles: []string{r.o.role},
		FailoverTimeout: proto.Float64(60),
	}
	for _, c := range []mesos.FrameworkInfo_Capability_Type{
		mesos.FrameworkInfo_Capability_MULTI_ROLE, mesos.FrameworkInfo_Capability_PARTITION_AWARE,
		mesos.FrameworkInfo_Capability_TASK_KILLING_STATE, mesos.FrameworkInfo_Capability_RESERVATION_REFINEMENT,
	} {
		info.Capabilities = append(info.Capabilities, &mesos.FrameworkInfo_Capability{Type: c.Enum()})
	}
	if r.o.revocable {
		info.Capabilities = append(info.Capabilities, &mesos.FrameworkInfo_Capability{Type: mesos.FrameworkInfo_Capability_REVOCABLE_RESOURCES.Enum()})
	}
	if r.o.node != "" { // the node may be in another region, or have GPUs
		info.Capabilities = append(info.Capabilities,
			&mesos.FrameworkInfo_Capability{Type: mesos.FrameworkInfo_Capability_REGION_AWARE.Enum()},
			&mesos.FrameworkInfo_Capability{Type: mesos.FrameworkInfo_Capability_GPU_RESOURCES.Enum()})
	}
	if len(r.o.pools) > 0 {
		info.Labels = pool.Selector(r.o.pools).Labels()
	}
	hint := time.AfterFunc(5*time.Second, func() {
		r.out.note("%s", r.whyWaiting(ctx))
		for _, line := range nodewarnings.ExplainWait(ctx, r.nodes) {
			r.out.note("%s", line)
		}
	})
	defer hint.Stop()
	session, cancel := context.WithCancel(ctx)
	defer cancel()
	lost := func(err error) {
		if r.checkNode(ctx, err) != nil {
			cancel() // the framework would keep reconnecting to a wrong address
			return
		}
		r.onDisconnect(err)
	}
	err := client.Run(session, client.Framework{Info: info, Teardown: true, Lost: lost, Handle: func(ctx context.Context, s *client.Session, e *scheduler.Event) error {
		if len(r.tasks) > 0 {
			hint.Stop()
		}
		return r.handle(ctx, s, e)
	}}, r.nodes)
	r.stopFollowing(ctx)
	switch {
	case errors.Is(err, client.ErrLeft):
		return taskclient.Interrupted(fmt.Errorf("interrupted, but the cluster is unreachable: the tasks keep running until the framework's failover timeout expires; to kill them sooner, run `muster framework rm %s`", r.id))
	case ctx.Err() != nil && len(r.tasks) == 0:
		return taskclient.Interrupted(errors.New("interrupted: no task was launched"))
	case ctx.Err() != nil:
		return taskclient.Interrupted(errTasksKilled)
	case err != nil:
		return cmp.Or(r.checkNode(ctx, err), err)
	case r.failed > 0:
		return fmt.Errorf("%d of %s did not finish successfully", r.failed, output.Count(r.o.instances, "task"))
	}
	return nil
}

// checkNode returns an error if the first subscription has failed because there is no usable node at the address.
func (r *run) checkNode(ctx context.Context, failure error) error {
	if r.id == "" && !r.nodeChecked {
		r.nodeChecked, r.nodeErr = true, failure
		if !errors.Is(failure, client.ErrFrozen) {
			_, r.nodeErr = r.nodes.Get(ctx, master.Call_GET_HEALTH)
		}
	}
	return r.nodeErr
}

// whyWaiting returns a hint about why no task has been launched yet.
func (r *run) whyWaiting(ctx context.Context) string {
	var view apitypes.NodesView
	if err := r.nodes.GetJSON(ctx, "/muster/v1/nodes", &view); err == nil && cli.LeaderName(view) == "" {
		return "no leader is known, so no resources are offered: see `muster cluster quorum`"
	}
	if cause := r.lastingCause(ctx); cause != "" {
		return fmt.Sprintf("still waiting for an offer with %s, but %s", r.need, cause)
	}
	if r.o.node != "" {
		return fmt.Sprintf("still waiting for an offer with %s from %s: see `muster node list`", r.need, r.o.node)
	}
	if r.o.revocable {
		return fmt.Sprintf("still waiting for a revocable offer with %s: see `muster node oversubscription`", r.need)
	}
	return fmt.Sprintf("still waiting for an offer with %s (--pool %s): see `muster node list` and "+
		"`muster framework explain %s`", r.need, pool.Selector(r.o.pools), r.o.frameworkName())
}

// onDisconnect prints one notice if the connection stays down for longer than a leader election takes.
func (r *run) onDisconnect(err error) {
	switch {
	case r.disconnectedAt.IsZero():
		r.disconnectedAt = time.Now()
	case !r.disconnectReported && time.Since(r.disconnectedAt) > 2*time.Second:
		if r.disconnectReported = true; r.id == "" {
			r.out.note("failed to subscribe, retrying for one minute (%v)", err)
			return
		}
		r.out.note("connection lost, retrying for one minute; the tasks keep running (%v)", err)
	}
}

func (r *run) handle(ctx context.Context, s *client.Session, e *scheduler.Event) error {
	r.handling.Lock()
	defer r.handling.Unlock()
	switch e.GetType() {
	case scheduler.Event_SUBSCRIBED:
		r.session = s
		if r.disconnectReported {
			r.out.note("reconnected")
		}
		r.id, r.disconnectedAt, r.disconnectReported = s.FrameworkID().GetValue(), time.Time{}, false
		r.requested = false
		if r.overdue && len(r.waiting) > 0 {
			return r.requestResources(ctx, s)
		}
	case scheduler.Event_OFFERS:
		return r.handleOffers(ctx, s, e.GetOffers().GetOffers())
	case scheduler.Event_UPDATE:
		return r.handleUpdate(ctx, s, e.GetUpdate().GetStatus())
	}
	return nil
}

// handleOffers spreads the waiting tasks across the offers, launches those that fit, and declines unused offers.
func (r *run) handleOffers(ctx context.Context, s *client.Session, offers []*mesos.Offer) error {
	if err := r.checkImage(); err != nil {
		return err
	}
	places := make([]*offerPlan, len(offers))
	for i, offer := range offers {
		free, err := resource.FromProto(offer.GetResources())
		if err != nil {
			return fmt.Errorf("offer %s: %w", offer.GetId().GetValue(), err)
		}
		places[i] = &offerPlan{offer: offer, free: free}
		if r.lacksNetwork(offer) {
			if err := r.checkNetwork(ctx); err != nil {
				return err
			}
		}
	}
	share := (len(r.waiting) + len(places) - 1) / max(len(places), 1)
	for _, most := range []int{share, len(r.waiting)} { // spread evenly first, then use any remaining capacity
		for _, p := range places {
			r.fill(p, most)
		}
	}
	var used []string
	for _, p := range places {
		if err := p.acceptOrDecline(ctx, s); err != nil {
			return err
		}
		if len(p.tasks) > 0 {
			used = append(used, p.offer.GetAgentId().GetValue())
		}
	}
	if len(used) > 0 {
		defer r.warnings.Print(used) // last, so that the tasks start and the offers stop in the meantime
	}
	if len(r.waiting) == 0 {
		r.requested = false
		return s.Suppress(ctx)
	}
	if r.need.NonRevocable().Empty() { // no node is held for revocable tasks
		return nil
	}
	return r.requestResources(ctx, s)
}

// requestResources names the size of the waiting tasks once, so that a node can be held for them.
func (r *run) requestResources(ctx context.Context, s *client.Session) error {
	if r.requested {
		return nil
	}
	r.requested = true
	request := &mesos.Request{Resources: r.need.Proto()}
	if r.o.node != "" {
		request.AgentId = &mesos.AgentID{Value: &r.o.target.ID}
	}
	return s.Call(ctx, &scheduler.Call{
		Type: scheduler.Call_REQUEST.Enum(), Request: &scheduler.Call_Request{Requests: []*mesos.Request{request}},
	})
}

// offerPlan is an offer with the tasks to launch on it.
type offerPlan struct {
	offer *mesos.Offer
	free  resource.Set
	tasks []*mesos.TaskInfo
}

func (p *offerPlan) acceptOrDecline(ctx context.Context, s *client.Session) error {
	if len(p.tasks) == 0 {
		return s.Decline(ctx, 5, p.offer.GetId())
	}
	return s.Accept(ctx, 5, []*mesos.OfferID{p.offer.GetId()}, client.Launch(p.tasks...))
}

// fill assigns waiting tasks to an offer until its resources run out. The argument most limits the number of tasks on
// the offer.
func (r *run) fill(p *offerPlan, most int) {
	if r.o.node != "" && p.offer.GetAgentId().GetValue() != r.o.target.ID {
		return
	}
	if !r.imageRunsOn(p.offer) || r.lacksNetwork(p.offer) {
		return
	}
	need := r.need.Allocate(p.offer.GetAllocationInfo().GetRole())
	for len(r.waiting) > 0 && len(p.tasks) < most && p.free.Contains(need) {
		name := r.waiting[0]
		r.waiting = r.waiting[1:]
		p.free = p.free.Sub(need)
		id := name + "." + uuid.New().String()[:8]
		r.tasks[id] = &runTask{name: name, host: p.offer.GetHostname(), agent: p.offer.GetAgentId().GetValue()}
		p.tasks = append(p.tasks, &mesos.TaskInfo{
			Name: &name, TaskId: &mesos.TaskID{Value: &id}, AgentId: p.offer.GetAgentId(),
			Resources: need.Proto(), Command: r.command, Container: r.o.container(), Labels: r.o.taskLabels(),
		})
	}
}

// handleUpdate processes a status update. A task that was dropped before it started is launched again.
func (r *run) handleUpdate(ctx context.Context, s *client.Session, status *mesos.TaskStatus) error {
	id := status.GetTaskId().GetValue()
	t := r.tasks[id]
	state := status.GetState()
	if t == nil || slices.Contains(t.states, state) {
		return nil
	}
	started := slices.Contains(t.states, mesos.TaskState_TASK_RUNNING)
	t.states = append(t.states, state)
	if !r.o.isInteractive() || state != mesos.TaskState_TASK_FINISHED { // the container's status is not the command's
		r.out.update(t, status)
	}
	switch {
	case state == mesos.TaskState_TASK_RUNNING && r.o.isInteractive():
		r.running <- status
	case state == mesos.TaskState_TASK_RUNNING && r.o.follow:
		r.follow(s, t, id)
	case state == mesos.TaskState_TASK_DROPPED && !started:
		delete(r.tasks, id)
		r.waiting = append(r.waiting, t.name)
		return s.Revive(ctx)
	case state.Terminal():
		if r.output != nil {
			r.output.MarkDone(id)
		}
		r.ended++
		if state != mesos.TaskState_TASK_FINISHED {
			r.failed++
		}
	}
	if r.ended == r.o.instances {
		return client.ErrDone
	}
	return nil
}

// follow copies the task's output until the task has terminated. It is the user's own command, so nothing is escaped.
func (r *run) follow(s *client.Session, t *runTask, id string) {
	if r.output == nil {
		c := *r.cmd
		if r.out.json { // keep standard output valid JSON
			c.SetOut(r.cmd.ErrOrStderr())
		}
		r.output = logs.Attach(&c, r.nodes)
	}
	sandbox := logsource.SandboxPath(s.FrameworkID().GetValue(), id)
	r.output.Add(logs.Source{Task: id, Agent: t.agent, Sandbox: sandbox, Name: t.name})
}

// stopFollowing waits for the remaining output of the tasks.
func (r *run) stopFollowing(ctx context.Context) {
	if r.output == nil {
		return
	}
	if err := r.output.Close(); err != nil && ctx.Err() == nil {
		r.out.note("failed to follow the output: %v", cli.DescribeError(err, r.nodes))
	}
}
