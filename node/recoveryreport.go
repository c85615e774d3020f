package node

import (
	"context"
	"errors"
	"net/http"
	"slices"
	"time"

	"muster/node/admin"
	"muster/node/frameworks/kubernetes/clusters"
	"muster/node/frameworks/runner"
	"muster/node/frameworks/services"
	"muster/node/peers"
	"muster/node/pushed"
	"muster/node/storage"
	"muster/offers/acl"
)

const (
	recoveryRoute = "GET " + services.RecoveryPath
	confirmRoute  = "POST " + services.RecoveryPath + "/{id}/confirm"
	discardRoute  = "POST " + services.RecoveryPath + "/{id}/discard"
)

// recoveryAPI serves `muster recovery` on the leader.
func (n *Node) recoveryAPI() http.Handler {
	mux := http.NewServeMux()
	mux.HandleFunc(recoveryRoute, n.serveDifferences)
	mux.HandleFunc(confirmRoute, n.resolveDifference)
	mux.HandleFunc(discardRoute, n.resolveDifference)
	return mux
}

func (n *Node) serveDifferences(w http.ResponseWriter, r *http.Request) {
	machines, all := n.machines(r.Context()), []services.Difference{}
	if err := n.services.run.Do(r.Context(), func(s *services.Scheduler, _ time.Time) error {
		all = append(all, s.Differences(machines)...)
		return nil
	}); err != nil {
		writeUnavailable(w, err.Error())
		return
	}
	images, err := n.images.List(r.Context())
	if err != nil {
		writeUnavailable(w, "list the pushed images: "+err.Error())
		return
	}
	peers.WriteJSON(w, services.RecoveryReport{Differences: append(all, describeLostImages(images)...)})
}

func describeLostImages(images []pushed.Listed) (all []services.Difference) {
	for _, image := range images {
		if len(image.Nodes) == 0 {
			d := services.NewDifference(services.LostImage, image.Name,
				"no node that is up has the image %s", image.Name)
			d.Remedy = "start a node that has it, or push it again with `muster image push`"
			all = append(all, d)
		}
	}
	return all
}

func (n *Node) resolveDifference(w http.ResponseWriter, r *http.Request) {
	err := n.acls.Authorize(r.Header.Get(principalHeader), acl.ManageCluster)
	if err != nil {
		http.Error(w, err.Error(), http.StatusForbidden)
		return
	}
	id, confirm, machines := r.PathValue("id"), r.Pattern == confirmRoute, n.machines(r.Context())
	if confirm {
		err = n.resumeDeletion(r.Context(), id)
	}
	var resolved services.Difference
	if err == nil {
		err = n.services.run.Do(r.Context(), func(s *services.Scheduler, now time.Time) (err error) {
			resolved, err = s.Resolve(now, id, confirm, machines)
			return err
		})
	}
	switch {
	case err == nil:
		peers.WriteJSON(w, resolved)
	case errors.Is(err, services.ErrUnknown):
		http.Error(w, err.Error(), http.StatusNotFound)
	case errors.Is(err, runner.ErrNotLeader), errors.Is(err, runner.ErrNotStored), errors.Is(err, admin.ErrNotLeading):
		writeUnavailable(w, err.Error())
	default:
		http.Error(w, err.Error(), http.StatusConflict)
	}
}

// resumeDeletion executes a held operation of Kubernetes or CSI. It does nothing for other differences.
func (n *Node) resumeDeletion(ctx context.Context, id string) error {
	var held services.HeldOperation
	if err := n.services.run.Do(ctx, func(s *services.Scheduler, _ time.Time) error {
		confirmable := func(d services.Difference) bool { return d.ID == id && d.Confirm != "" }
		for _, h := range s.HeldOperations() {
			if h.ID() == id && slices.ContainsFunc(s.Differences(nil), confirmable) {
				held = h
			}
		}
		return nil
	}); err != nil {
		return err
	}
	switch supervisor, csi := n.services.clusters.Load(), n.csi.Catalog(); {
	case supervisor == nil || csi == nil:
		return admin.ErrNotLeading
	case held.Kind == clusters.HeldDeletion:
		return supervisor.ResumeDeletion(ctx, held.Target)
	case held.Kind == storage.HeldDeletion:
		return csi.Delete(ctx, held.Target, true)
	}
	return nil
}
