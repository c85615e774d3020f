package node

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"muster/isolate"
	"muster/node/admin"
	"muster/node/frameworks/placement"
	"muster/node/frameworks/services"
	"muster/offers/mesos"
	"muster/offers/registry"
	"muster/p2p/identity"
)

// prefetchPath is where the leader asks a node to pull the images of an update. It is served only to members. The body
// is a TaskGroupInfo in protobuf encoding, and the response is a stream of ImageEvents.
const prefetchPath = imagesPath + "/prefetch"

// pullCheckInterval is how often the leader checks that a running pull is still needed.
const pullCheckInterval = 2 * time.Second

func newServiceScheduler(seed [32]byte, entries map[string][]byte, p placement.Policy) (*services.Scheduler, error) {
	s, err := services.New(seed, entries, p)
	if err == nil {
		s.EnablePulls()
	}
	return s, err
}

// publishServiceEvents starts the pulls among the service scheduler's events, and publishes the other events.
func (n *Node) publishServiceEvents(all []services.Event) {
	var public []services.Event
	for _, e := range all {
		switch {
		case e.Pull != nil:
			n.services.inTerm(func(ctx context.Context) { n.runPull(ctx, e.Pull) })
		case e.VolumeWork:
			n.services.volumes.Wake()
		case e.Type == services.UsageWanted:
			n.services.inTerm(n.autoscale)
		default:
			public = append(public, e)
		}
	}
	n.services.api.Publish(public)
}

// runPull executes a pull and reports the result to the scheduler. It returns early when the scheduler no longer needs
// the pull, or has stopped.
func (n *Node) runPull(ctx context.Context, p *services.Pull) {
	ctx, cancel := context.WithCancel(ctx)
	result := make(chan error, 1)
	go func() { defer close(result); result <- n.prefetchOn(ctx, p.Agent, p.Tasks) }()
	defer func() { cancel(); <-result }()
	tick := time.NewTicker(pullCheckInterval)
	defer tick.Stop()
	errUnwanted := errors.New("the pull is no longer needed")
	for {
		select {
		case failure := <-result:
			// If the scheduler has stopped, the next one repeats the pull.
			_ = n.services.run.Do(ctx, func(s *services.Scheduler, now time.Time) error {
				s.FinishPull(now, p, failure)
				return nil
			})
			return
		case <-tick.C:
		}
		err := n.services.run.Do(ctx, func(s *services.Scheduler, _ time.Time) error {
			if !s.WantsPull(p) {
				return errUnwanted
			}
			return nil
		})
		if err != nil {
			return
		}
	}
}

// prefetchOn pulls the images of tasks on an agent's node. It does nothing if that node runs an earlier release.
func (n *Node) prefetchOn(ctx context.Context, agent string, tasks []*mesos.TaskInfo) error {
	tasks, err := n.secrets.WithPullCredentials(tasks)
	if err != nil {
		return err
	}
	var peer identity.PeerID
	n.quorum.Read(func(s *registry.State) { peer = identity.PeerID(s.Agent(agent).GetPeerId()) })
	if peer == n.mesh.ID() {
		return n.prefetch(ctx, tasks)
	}
	to, known := n.mesh.Directory().Node(peer)
	if !known {
		return errors.New("the node is not connected")
	}
	body, err := proto.Marshal(&mesos.TaskGroupInfo{Tasks: tasks})
	if err != nil {
		return err
	}
	response, err := n.peers.Post(ctx, &url.URL{Path: prefetchPath}, bytes.NewReader(body), to)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	switch response.StatusCode {
	case http.StatusOK:
	case http.StatusNotFound, http.StatusMethodNotAllowed:
		return nil
	default:
		return fmt.Errorf("the node responded with %s", response.Status)
	}
	for events := json.NewDecoder(response.Body); ; {
		var e ImageEvent
		switch err := events.Decode(&e); {
		case err != nil:
			return fmt.Errorf("lost the connection to the node: %w", err)
		case e.Error != "":
			return errors.New(e.Error)
		case e.ID != "":
			return nil
		}
	}
}

// servePrefetch serves prefetchPath. Only a node that may lead can call it, because the tasks can refer to secrets and
// to files on this node.
func (n *Node) servePrefetch(w http.ResponseWriter, r *http.Request) {
	if !n.mayVote(admin.Forwarder(r.Context())) {
		http.Error(w, "only the leader may request this", http.StatusForbidden)
		return
	}
	var group mesos.TaskGroupInfo
	body, err := io.ReadAll(http.MaxBytesReader(w, r.Body, maxServiceCall))
	if err == nil {
		err = proto.Unmarshal(body, &group)
	}
	if err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	streamImageEvents(w, r, prefetchEventInterval, func(ctx context.Context, _ func(int64, int64)) (string, error) {
		return "pulled", n.prefetch(ctx, group.GetTasks())
	})
}

// prefetchEventInterval is the time between the events that keep the response open. They cross the node's uplink.
const prefetchEventInterval = 10 * time.Second

func (n *Node) prefetch(ctx context.Context, tasks []*mesos.TaskInfo) error {
	if n.machine.Images == nil {
		return nil // the launch reports that this node cannot run images
	}
	for _, t := range tasks {
		err := n.machine.Images.Prefetch(ctx, &isolate.Spec{
			Container: t.GetContainer(), Command: t.GetCommand(), User: t.GetCommand().GetUser(),
			Workload: isolate.WorkloadName("marathon", t),
		})
		if err != nil {
			return errors.New(strings.Replace(err.Error(), isolate.ErrStart.Error()+": ", "", 1))
		}
	}
	return nil
}
