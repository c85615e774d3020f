// Workqueue is a small framework. It runs each line of its input as a shell command in a container, with three attempts.
//
//	muster framework proxy &
//	go run . -image busybox <commands.txt
package main

import (
	"bufio"
	"context"
	"flag"
	"fmt"
	"log"
	"os"
	"os/signal"
	"strings"

	"muster/node/client"
	"muster/offers/mesos"
	"muster/offers/mesos/scheduler"
	"muster/offers/resource"
)

const maxAttempts = 3

var (
	address   = flag.String("master", "127.0.0.1:5050", "the proxy; or a node, with $MUSTER_CA and $MUSTER_TOKEN")
	image     = flag.String("image", "busybox", "container image")
	resources = flag.String("resources", "cpus:0.5;mem:64", "resources of each task")
)

type item struct {
	command  string
	failures int
}

// queue is the scheduler. client.Run passes it one event at a time, so it needs no locks.
type queue struct {
	need             resource.Set
	waiting          []*item
	running          map[string]*item // by task ID
	launches, failed int
}

func main() {
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	defer stop()
	if err := run(ctx); err != nil {
		log.Fatal(err)
	}
}

func run(ctx context.Context) error {
	need, err := resource.Parse(*resources)
	if err != nil {
		return err
	}
	q, lines := &queue{need: need, running: map[string]*item{}}, bufio.NewScanner(os.Stdin)
	for lines.Scan() {
		if command := strings.TrimSpace(lines.Text()); command != "" {
			q.waiting = append(q.waiting, &item{command: command})
		}
	}
	if lines.Err() != nil || len(q.waiting) == 0 {
		return lines.Err()
	}
	node, err := client.New(client.Config{Address: *address, CA: os.Getenv("MUSTER_CA"), Token: os.Getenv("MUSTER_TOKEN")})
	if err != nil {
		return err
	}
	// Run acknowledges status updates. After a failure, it subscribes again and reconciles the tasks.
	err = client.Run(ctx, client.Framework{
		Info:   &mesos.FrameworkInfo{Name: new("workqueue"), User: new("root"), FailoverTimeout: new(300.0)},
		Handle: q.handle, Learn: true, Teardown: true, Lost: func(err error) { log.Print("reconnecting: ", err) },
	}, node)
	if err == nil && q.failed > 0 {
		return fmt.Errorf("failed commands: %d", q.failed)
	}
	return err
}

func (q *queue) handle(ctx context.Context, s *client.Session, e *scheduler.Event) error {
	switch e.GetType() {
	case scheduler.Event_SUBSCRIBED:
		return s.Revive(ctx) // an earlier call may have been lost
	case scheduler.Event_OFFERS:
		return q.useOffers(ctx, s, e.GetOffers().GetOffers())
	case scheduler.Event_UPDATE:
		return q.applyStatus(ctx, s, e.GetUpdate().GetStatus())
	}
	return nil
}

// useOffers launches as many items as fit. The rest of each offer goes to other frameworks for a second.
func (q *queue) useOffers(ctx context.Context, s *client.Session, offers []*mesos.Offer) error {
	for _, o := range offers {
		var tasks []*mesos.TaskInfo
		free := resource.Of(o.GetResources()...).Unallocate()
		for ; len(q.waiting) > 0 && free.Contains(q.need); free = free.Sub(q.need) {
			tasks = append(tasks, q.nextTask(o.GetAgentId()))
		}
		if err := s.Accept(ctx, 1, []*mesos.OfferID{o.GetId()}, client.Launch(tasks...)); err != nil {
			return err
		}
	}
	if len(q.waiting) == 0 {
		return s.Suppress(ctx)
	}
	return nil
}

func (q *queue) nextTask(agent *mesos.AgentID) *mesos.TaskInfo {
	q.launches++
	id, next := fmt.Sprintf("workqueue-%d.%d", os.Getpid(), q.launches), q.waiting[0]
	q.running[id], q.waiting = next, q.waiting[1:]
	return &mesos.TaskInfo{
		Name: &id, TaskId: &mesos.TaskID{Value: &id}, AgentId: agent, Resources: q.need.Proto(),
		Command: &mesos.CommandInfo{Value: &next.command},
		Container: &mesos.ContainerInfo{
			Type: mesos.ContainerInfo_DOCKER.Enum(), Docker: &mesos.ContainerInfo_DockerInfo{Image: image},
		},
	}
}

// applyStatus handles the end of a task. A status can arrive twice.
func (q *queue) applyStatus(ctx context.Context, s *client.Session, status *mesos.TaskStatus) error {
	id, state := status.GetTaskId().GetValue(), status.GetState()
	ended := q.running[id]
	if ended == nil || !state.Terminal() {
		return nil
	}
	delete(q.running, id)
	log.Printf("%s %s %q: %s", id, state, ended.command, status.GetMessage())
	if state != mesos.TaskState_TASK_FINISHED {
		if ended.failures++; ended.failures < maxAttempts {
			q.waiting = append(q.waiting, ended)
			return s.Revive(ctx)
		}
		q.failed++
	}
	if len(q.waiting)+len(q.running) == 0 {
		return client.ErrDone
	}
	return nil
}
