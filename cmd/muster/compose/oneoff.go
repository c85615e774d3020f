package compose

import (
	"context"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"muster/cmd/muster/cli"
	"muster/node/client"
	"muster/node/frameworks/projects"
	"muster/node/frameworks/services/marathon"
	"muster/offers/extension/composelabel"
)

const (
	// oneOffLabel marks a copy of a service or job that `run` has created. It holds the suffix of the copy's ID.
	oneOffLabel = composelabel.OneOff
	// replacedLabel marks a stopped service whose definition `run` has replaced, to mount its persistent volume.
	replacedLabel = composelabel.ReplacedBy
)

// separateOneOffs moves the one-off containers to the field oneOffs.
func (d *deployed) separateOneOffs() *deployed {
	isOneOff := func(id string, labels map[string]string) bool {
		a := d.service(id)
		return projects.IsOneOff(id, labels, a != nil && a.IsResident())
	}
	rest := d.where(func(id string, labels map[string]string) bool { return !isOneOff(id, labels) })
	rest.foreign, rest.oneOffs = d.foreign, d.where(isOneOff)
	return rest
}

func (d *deployed) withOneOffs() *deployed {
	return &deployed{services: slices.Concat(d.services, d.oneOffs.services), jobs: slices.Concat(d.jobs, d.oneOffs.jobs)}
}

// removeOneOffs deletes the one-off containers of d, and waits until those of services have exited. They are no part of
// any release, so this needs no operation of the project.
func removeOneOffs(ctx context.Context, nodes *client.Client, d *deployed) error {
	for _, j := range d.oneOffs.jobs {
		if err := deleteJob(ctx, nodes, j.ID); err != nil {
			return err
		}
	}
	for _, a := range d.oneOffs.services {
		err := nodes.SendJSON(ctx, http.MethodDelete, "/v2/apps?"+url.Values{"id": {a.ID}}.Encode(), nil, nil)
		if err != nil && !cli.HasStatus(err, http.StatusNotFound) { // its own client may have deleted it
			return err
		}
		if err := awaitDeployments(ctx, nodes, a.ID); err != nil {
			return err
		}
	}
	return nil
}

// awaitDeployments waits until no deployment changes only the given service.
func awaitDeployments(ctx context.Context, nodes *client.Client, id string) error {
	return cli.AwaitForever(ctx, func() (bool, error) {
		var all []marathon.Deployment
		err := nodes.GetJSON(ctx, "/v2/deployments", &all)
		return !slices.ContainsFunc(all, func(d marathon.Deployment) bool { return slices.Equal(d.AffectedApps, []string{id}) }), err
	})
}

// checkActiveRuns fails if the update would kill the command of a `run`, or has to move a volume that one mounts.
func (u *update) checkActiveRuns() error {
	for _, unit := range u.units {
		if a := u.current.service(unit.ID); a != nil && a.Labels[replacedLabel] != "" && a.Running > 0 {
			return fmt.Errorf("`muster compose run` is using the volume of %s: wait for it, or kill it with "+
				"`muster compose stop %[1]s`", unit.Name)
		}
	}
	return u.current.checkNoOneOffRuns(u.storage.MustStopForMove)
}

// checkNoOneOffRuns fails if a service or job for whose ID mustStop returns true has an active one-off container.
func (d *deployed) checkNoOneOffRuns(mustStop func(id string) bool) error {
	copies := d.oneOffs.where(func(id string, labels map[string]string) bool {
		return mustStop(strings.TrimSuffix(id, "-"+labels[oneOffLabel]))
	})
	for _, c := range copies.containers() {
		if c.State != stateExited {
			return fmt.Errorf("the one-off container %s mounts a volume that has to change: wait for it, or run "+
				"`muster compose down %s`", c.Name, c.Service)
		}
	}
	return nil
}

// removeExitedOneOffs deletes the definitions that detached runs and killed clients have left.
func (u *update) removeExitedOneOffs() error {
	return removeOneOffs(u.cmd.Context(), u.nodes, u.current.where(func(id string, _ map[string]string) bool {
		a, j := u.current.oneOffs.service(id), u.current.oneOffs.job(id)
		return a != nil && len(a.Exited) > 0 || j != nil && len(j.ActiveRuns) == 0 && j.lastRun() != nil
	}))
}
