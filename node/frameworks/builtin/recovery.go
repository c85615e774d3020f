package builtin

import (
	"context"
	"errors"
	"net/http"
	"slices"
	"strings"
	"time"

	"muster/node/feature"
	"muster/node/frameworks/apierror"
	"muster/node/frameworks/definition"
	"muster/node/frameworks/kubernetes/clusters"
	"muster/node/frameworks/recovery"
	"muster/node/frameworks/runner"
	"muster/node/frameworks/services"
	"muster/node/images"
	"muster/node/volumes/csi"
)

func (b *Schedulers) serveDifferences(r *http.Request) (any, error) {
	machines, all := b.Machines(r.Context()), []recovery.Difference{}
	if err := b.Services.Do(r.Context(), func(s *services.Scheduler, _ time.Time) error {
		all = append(all, s.Differences(machines)...)
		return nil
	}); err != nil {
		return nil, feature.WithDefaultStatus(err, http.StatusServiceUnavailable)
	}
	images, err := b.cfg.Images.List(r.Context())
	if err != nil {
		return nil, feature.Errorf(http.StatusServiceUnavailable, "list the pushed images: %w", err)
	}
	notice := slices.IndexFunc(all, func(d recovery.Difference) bool { return d.Kind == recovery.LaterPushes })
	if names := b.cfg.Images.LaterPushes(); notice >= 0 && len(names) > 0 {
		all[notice].What += "; the nodes have reported " + strings.Join(names, ", ")
	}
	return services.RecoveryReport{Differences: append(all, describeLostImages(images)...)}, nil
}

func describeLostImages(images []images.ImageStatus) (all []recovery.Difference) {
	for _, image := range images {
		if len(image.Nodes) == 0 {
			d := recovery.NewDifference(recovery.LostImage, image.Name,
				"no node that is up has the image %s", image.Name)
			d.Remedy = "start a node that has it, or push it again with `muster image push`"
			all = append(all, d)
		}
	}
	return all
}

// serveResolution returns the handler that confirms or discards a difference.
func (b *Schedulers) serveResolution(confirm bool) feature.Handler {
	return func(w http.ResponseWriter, r *http.Request) error {
		resolved, err := b.resolveDifference(r.Context(), r.PathValue("id"), confirm)
		switch {
		case err == nil:
			return feature.WriteJSON(w, resolved)
		case errors.Is(err, definition.ErrUnknown):
			return apierror.Translate(err)
		case feature.Status(err) == http.StatusServiceUnavailable:
			feature.JSONErrors.Write(w, err) // as when there is no leader
			return nil
		}
		return &feature.Error{Status: http.StatusConflict, Err: err}
	}
}

func (b *Schedulers) resolveDifference(ctx context.Context, id string, confirm bool) (*recovery.Difference, error) {
	machines := b.Machines(ctx)
	if confirm {
		if err := b.resumeDeletion(ctx, id); err != nil {
			return nil, err
		}
	}
	var resolved recovery.Difference
	return &resolved, b.Services.Do(ctx, func(s *services.Scheduler, now time.Time) (err error) {
		resolved, err = s.ResolveDifference(now, id, confirm, machines)
		return err
	})
}

// resumeDeletion executes a held operation of Kubernetes or CSI. It does nothing for other differences.
func (b *Schedulers) resumeDeletion(ctx context.Context, id string) error {
	var held recovery.HeldOperation
	if err := b.Services.Do(ctx, func(s *services.Scheduler, _ time.Time) error {
		confirmable := func(d recovery.Difference) bool { return d.ID == id && d.Confirm != "" }
		for _, h := range s.HeldOperations() {
			if h.ID() == id && slices.ContainsFunc(s.Differences(nil), confirmable) {
				held = h
			}
		}
		return nil
	}); err != nil {
		return err
	}
	switch supervisor, catalog := b.Kubernetes.Supervisor(), b.cfg.CSI.Catalog(); {
	case supervisor == nil || catalog == nil:
		return runner.ErrNotLeader
	case held.Kind == clusters.HeldDeletion:
		return supervisor.ResumeDeletion(ctx, held.Target)
	case held.Kind == csi.HeldDeletion:
		return catalog.Delete(ctx, held.Target, true)
	}
	return nil
}
