package compose

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"muster/cmd/muster/cli"
	"muster/cmd/muster/compose/translate"
	"muster/node/apitypes"
	"muster/node/frameworks/app"
	"muster/node/frameworks/services/marathon"
)

const inspectTimeout = 30 * time.Second

// applyImageVolumes reads the VOLUME paths of the units' images, and translates the project again.
func (u *update) applyImageVolumes(units []*translate.Unit) error {
	u.inspectImages(units)
	if err := u.translate(); err != nil || len(u.input.Undisturbed) == 0 {
		return err
	}
	restarting, err := u.restarting()
	if err != nil {
		return err
	}
	for _, id := range restarting {
		delete(u.input.Undisturbed, id)
	}
	return u.translate()
}

func (u *update) inspectImages(units []*translate.Unit) {
	units = slices.DeleteFunc(slices.Clone(units), func(unit *translate.Unit) bool {
		return unit.Kind != translate.Service
	})
	results, failures := make([]apitypes.ImageVolumes, len(units)), make([]error, len(units))
	var queries errgroup.Group
	queries.SetLimit(maxNodeQueries)
	for i, unit := range units {
		queries.Go(func() error {
			ctx, cancel := context.WithTimeout(u.cmd.Context(), inspectTimeout)
			defer cancel()
			path := cli.NodePath(apitypes.ImageVolumesPath, u.nodeWithImage(unit), url.Values{"name": {unit.Image()}})
			failures[i] = u.nodes.GetJSON(ctx, path, &results[i])
			return nil
		})
	}
	_ = queries.Wait() // the functions return no errors
	for i, unit := range units {
		if failures[i] == nil {
			u.input.ImageVolumes[unit.ID] = results[i].Volumes
		} else {
			u.warnOnce(fmt.Sprintf("services.%s.image: cannot check whether %s has a VOLUME, whose files would be lost "+
				"unless the file mounts a volume there: %v", unit.Name, unit.Image(), failures[i]))
		}
	}
}

// nodeWithImage returns a node that runs a service, and so needs no image registry, or else any node.
func (u *update) nodeWithImage(unit *translate.Unit) (peer string) {
	a := u.current.service(unit.ID)
	for _, t := range u.targets {
		runsHere := func(task marathon.Task) bool { return task.Host == t.properties.Host }
		if peer == "" || a != nil && slices.ContainsFunc(*a.Tasks, runsHere) {
			peer = string(t.Peer)
		}
	}
	return peer
}

// mayLackVolumes returns the running services that an earlier release may have deployed without a volume for a VOLUME.
func (d *deployed) mayLackVolumes() map[string]bool {
	ids := map[string]bool{}
	for _, a := range d.active().services {
		if a.Labels[translate.ImageVolumesLabel] != translate.NoImageVolumes && a.Instances > 0 {
			ids[a.ID] = true
		}
	}
	return ids
}

// restarting returns the deployed services whose containers the update replaces.
func (u *update) restarting() (ids []string, err error) {
	items, err := u.storeItems(true)
	if err != nil {
		return nil, err
	}
	for _, item := range items {
		ids = append(ids, item.Restarts...)
	}
	changes, err := u.serviceChanges(items)
	for _, c := range changes {
		var before, after app.App
		if err = errors.Join(err, convert(c.Before, &before), convert(c.After, &after)); !before.SameRunSpec(&after) {
			ids = append(ids, c.ID)
		}
	}
	return ids, err
}
