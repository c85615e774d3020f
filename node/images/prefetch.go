package images

import (
	"context"
	"errors"
	"io"
	"net/http"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"muster/isolate"
	"muster/node/feature"
	"muster/offers/extension/tasklabel"
	"muster/offers/mesos"
	"muster/offers/registry"
	"muster/p2p/identity"
)

// prefetchEventInterval is the time between the events that keep the response open. They cross the node's uplink.
const prefetchEventInterval = 10 * time.Second

// PrefetchOn pulls the images of tasks on an agent's node. It must be called on the leader.
func (f *Feature) PrefetchOn(ctx context.Context, agent string, tasks []*mesos.TaskInfo) error {
	tasks, err := f.cfg.Credentials.WithPullCredentials(tasks)
	if err != nil {
		return err
	}
	var peer string
	f.cfg.Terms.Read(func(s *registry.State) { peer = s.Agent(agent).GetPeerId() })
	if _, known := f.cfg.Mesh.Directory().Node(identity.PeerID(peer)); !known {
		return errNotConnected
	}
	for _, t := range tasks {
		f.leases.add(peer, imagesOf(t.GetContainer())...)
	}
	body, err := proto.Marshal(&mesos.TaskGroupInfo{Tasks: tasks})
	if err != nil {
		return err
	}
	events, err := f.cfg.Client.Send(ctx, feature.Request{Method: http.MethodPost, Path: prefetchPath, Peer: peer}, body)
	if err != nil {
		return err
	}
	return resultOf(events)
}

// servePrefetch pulls the images of a TaskGroupInfo in protobuf encoding.
func (f *Feature) servePrefetch(w http.ResponseWriter, r *http.Request) error {
	var group mesos.TaskGroupInfo
	body, err := io.ReadAll(r.Body)
	if err == nil {
		err = proto.Unmarshal(body, &group)
	}
	if err != nil {
		return &feature.Error{Status: http.StatusBadRequest, Err: err}
	}
	return streamEvents(w, r, prefetchEventInterval, func(ctx context.Context, _ func(int64, int64)) (string, error) {
		return "pulled", f.prefetch(ctx, group.GetTasks())
	})
}

func (f *Feature) prefetch(ctx context.Context, tasks []*mesos.TaskInfo) error {
	if f.cfg.Cache == nil {
		return nil // the launch reports that this node cannot run images
	}
	for _, t := range tasks {
		if err := f.cfg.Cache.Prefetch(ctx, f.specOf(t)); err != nil {
			return errors.New(trimStartError(err.Error()))
		}
	}
	return nil
}

// specOf converts a result of placement.ImageTasks.
func (f *Feature) specOf(t *mesos.TaskInfo) *isolate.Spec {
	return &isolate.Spec{
		Container: t.GetContainer(), Command: t.GetCommand(), User: t.GetCommand().GetUser(),
		Workload: isolate.WorkloadName("marathon", t), Egress: f.cfg.Egress(t.GetTaskId().GetValue()),
		ImagePins: tasklabel.ImagePinsOf(t.GetLabels()),
	}
}

func trimStartError(text string) string {
	return strings.Replace(text, isolate.ErrStart.Error()+": ", "", 1)
}
