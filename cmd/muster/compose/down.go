package compose

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"muster/cmd/muster/cli"
	"muster/cmd/muster/compose/storage"
	"muster/cmd/muster/compose/translate"
	"muster/cmd/muster/output"
	"muster/cmd/muster/volumeclient"
	"muster/node/apitypes"
	"muster/node/client"
	"muster/node/frameworks/definition"
	"muster/node/frameworks/services/marathon"
	"muster/node/secrets/catalog"
	"muster/offers/extension/composelabel"
)

func downCommand(files *projectFiles) *cobra.Command {
	var volumes, allVolumes bool
	var timeout stopTimeout
	run := func(c *cobra.Command, nodes *client.Client, args []string) error {
		if err := volumeclient.CheckErase(c, volumes || allVolumes, "--volumes"); err != nil {
			return err
		}
		if len(args) > 0 && (volumes || allVolumes) {
			return errors.New("--volumes applies to the whole project: omit SERVICE, or use `muster volume rm`")
		} else if len(args) > 0 {
			return downServices(c, nodes, files, args, timeout)
		}
		if !volumes && !allVolumes {
			project, err := files.projectName(c, nodes)
			if err != nil {
				return err
			}
			return files.down(c, nodes, project, nil, timeout)
		}
		project, deletion, err := files.deletion(c, nodes, allVolumes)
		if err != nil {
			return err
		}
		scope := func(v apitypes.Volume) bool { return ownsVolume(project, v) }
		return volumeclient.Delete(c, nodes, scope, func() error { return files.down(c, nodes, project, deletion, timeout) })
	}
	c := cli.ServiceCommand("down [SERVICE…]", "Stop and remove a project, or some of its services",
		cobra.ArbitraryArgs, run)
	c.Long = `Removes the project's services, jobs, secrets and configs. A service or job that has volumes is only stopped,
so that "up" finds its data again. External volumes are never deleted.`
	c.Example = `  muster compose down
  muster compose down --volumes`
	c.Flags().BoolVarP(&volumes, "volumes", "v", false, "also delete the named and anonymous volumes that the file uses")
	c.Flags().BoolVar(&allVolumes, "all-volumes", false,
		"like --volumes, but also delete bind mounts and the volumes that the file no longer uses")
	timeout.add(c, "timeout")
	volumeclient.AddEraseFlag(c)
	c.Flags().Bool("remove-orphans", true, "has no effect, because it is the default")
	_ = c.Flags().MarkHidden("remove-orphans") // cannot fail: the flag is defined above
	return cli.MarkDestructive(c)
}

func downServices(c *cobra.Command, nodes *client.Client, files *projectFiles, names []string, t stopTimeout) error {
	s, err := newSelection(c, nodes, files, names)
	if err != nil {
		return err
	}
	d := s.all.named(names)
	if err := approveDown(c, nodes, s.project, d, nil); err != nil {
		return err
	}
	if err := takeDown(c, nodes, d, t); err != nil {
		return err
	}
	if err := deleteItems(c.Context(), nodes, s.project, d); err != nil {
		return err
	}
	return output.Show(c, downResult{Kept: sortedKeys(d.withVolumes(true).summary())}, func(*output.Printer) {})
}

// takeDown removes services and jobs with their one-off containers, but keeps their volumes.
func takeDown(c *cobra.Command, nodes *client.Client, d *deployed, timeout stopTimeout) error {
	if err := removeOneOffs(c, nodes, d); err != nil {
		return err
	}
	if timeout != "" {
		if err := stop(c, nodes, d.active(), timeout, suspended); err != nil {
			return err
		}
	}
	return remove(c, nodes, d, true)
}

func (p *projectFiles) down(
	c *cobra.Command, nodes *client.Client, project string, deletion *storage.Deletion, t stopTimeout,
) error {
	d, err := fetchDeployed(c.Context(), nodes, project)
	if err != nil {
		return err
	}
	if len(d.summary()) == 0 {
		if err := p.checkMissing(project); err != nil && len(d.withOneOffs().summary()) == 0 {
			return err
		}
		output.Notef(c, "the project %s is not deployed", project)
		if len(d.siblings.summary()) > 0 { // any unrecorded volumes belong to the other project
			deletion = nil
		}
	}
	if err := approveDown(c, nodes, project, d, deletion); err != nil {
		return err
	}
	if err := takeDown(c, nodes, d, t); err != nil {
		return err
	}
	result := downResult{Kept: sortedKeys(d.withVolumes(true).summary())}
	if deletion != nil {
		if result, err = deleteVolumes(c, nodes, project, *deletion); err != nil {
			return err
		}
	} else if len(result.Kept) > 0 {
		output.Notef(c, "the volumes are kept: `muster compose down --volumes` deletes them")
	}
	if err := deleteItems(c.Context(), nodes, project, d); err != nil {
		return err
	}
	return output.Show(c, result, func(*output.Printer) {})
}

// withVolumes returns the services and jobs that have volumes, or those that have none.
func (d *deployed) withVolumes(have bool) *deployed {
	return d.where(func(id string, labels map[string]string) bool {
		a := d.service(id)
		labeled := labels[translate.VolumesLabel] != "" || labels[translate.HostPathsLabel] != ""
		return (labeled || a != nil && a.IsResident()) == have
	})
}

// active omits the services and jobs that are stopped and exist only for their volumes.
func (d *deployed) active() *deployed {
	return d.where(func(_ string, labels map[string]string) bool { return labels[stoppedLabel] == "" })
}

// withContainers is like active, but includes the services that stoppedForRestart has stopped.
func (d *deployed) withContainers() *deployed {
	return d.where(func(_ string, labels map[string]string) bool { return labels[stoppedLabel] != "true" })
}

// stoppedLabel marks a service or job that has been removed, but is kept for its volumes.
const stoppedLabel = composelabel.Stopped

// stopped returns a definition that runs nothing and occupies no port, but keeps the service's volumes.
func stopped(a *marathon.App) *definition.App {
	next := a.Stopped()
	next.Publish, next.Expose, next.Backup, next.Labels = nil, nil, nil, maps.Clone(a.Labels)
	next.Labels[stoppedLabel] = "true"
	delete(next.Labels, composelabel.StopTimeout)
	return next
}

// stoppedForRestart is like stopped, but the containers keep their files.
func stoppedForRestart(a *marathon.App) *definition.App {
	next := stopped(a)
	next.Labels[stoppedLabel] = "restarting"
	return next
}

// remove deletes services and jobs, and waits until their containers have exited. If keepVolumes is set, it only stops
// those that have volumes.
func remove(c *cobra.Command, nodes *client.Client, d *deployed, keepVolumes bool) error {
	for _, group := range d.stopOrder() {
		if err := removeTogether(c, nodes, group, keepVolumes); err != nil {
			return err
		}
	}
	return nil
}

func removeTogether(c *cobra.Command, nodes *client.Client, d *deployed, keepVolumes bool) error {
	ctx, deleted, kept := c.Context(), d, &deployed{}
	if keepVolumes {
		deleted, kept = d.withVolumes(false), d.withVolumes(true).withContainers()
	}
	for _, j := range deleted.jobs {
		if err := deleteJob(ctx, nodes, j.ID); err != nil {
			return err
		}
	}
	for _, j := range kept.jobs {
		if err := suspendJob(ctx, nodes, j); err != nil {
			return err
		}
	}
	var definitions []any
	for _, a := range kept.services {
		definitions = append(definitions, stopped(a))
	}
	ids := url.Values{"force": {"true"}}
	for _, a := range deleted.services {
		ids.Add("id", a.ID)
	}
	if ids.Has("id") {
		if err := nodes.SendJSON(ctx, http.MethodDelete, "/v2/apps?"+ids.Encode(), nil, nil); err != nil {
			return err
		}
	}
	if definitions != nil {
		if _, err := putServices(ctx, nodes, definitions...); err != nil {
			return err
		}
	}
	if err := awaitJobsStopped(ctx, nodes, d.jobs); err != nil {
		return err
	}
	if err := awaitStopped(c, nodes, d); err != nil {
		return err
	}
	deleted.report(c, "removed")
	kept.report(c, "stopped")
	return nil
}

func (d *deployed) report(c *cobra.Command, event string) {
	all := d.summary()
	for _, id := range sortedKeys(all) {
		output.Notef(c, "%s: %s", all[id].Labels[translate.ServiceLabel], event)
	}
}

func suspendJob(ctx context.Context, nodes *client.Client, j *job) error {
	next := *j.Job
	next.Labels = maps.Clone(j.Labels)
	next.Labels[stoppedLabel] = "true"
	delete(next.Labels, digestLabel)
	if err := replaceJob(ctx, nodes, j.ID, next); err != nil { // without its schedule
		return err
	}
	return stopRuns(ctx, nodes, j)
}

func stopRuns(ctx context.Context, nodes *client.Client, j *job) error {
	for _, run := range j.ActiveRuns {
		err := nodes.SendJSON(ctx, http.MethodPost, "/v1/jobs/"+j.ID+"/runs/"+run.ID+"/actions/stop", nil, nil)
		if err != nil && !cli.HasStatus(err, http.StatusNotFound) {
			return err
		}
	}
	return nil
}

// awaitStopped waits until no deployment is stopping the services.
func awaitStopped(c *cobra.Command, nodes *client.Client, d *deployed) error {
	announced := false
	return cli.AwaitForever(c.Context(), func() (bool, error) {
		var deployments []marathon.Deployment
		err := nodes.GetJSON(c.Context(), "/v2/deployments", &deployments)
		busy := false
		for i := 0; i < len(deployments) && !busy && err == nil; i++ {
			busy, err = isStopping(c.Context(), nodes, deployments[i], d)
		}
		if busy && !announced {
			announced = true
			output.Notef(c, "waiting for the containers to stop")
		}
		return !busy, err
	})
}

// isStopping reports whether a deployment has yet to stop one of the services. A forced deployment inherits the
// unfinished work of the one that it overrides, so it never finishes if another service cannot start.
func isStopping(ctx context.Context, nodes *client.Client, one marathon.Deployment, d *deployed) (bool, error) {
	if !slices.ContainsFunc(one.AffectedApps, func(id string) bool { return d.service(id) == nil }) {
		return len(one.AffectedApps) > 0, nil
	}
	for i, step := range one.Steps {
		for _, action := range step.Actions {
			if i+1 < one.CurrentStep || d.service(action.App) == nil {
				continue
			}
			if i+1 > one.CurrentStep || action.Action == "StopApplication" {
				return true, nil
			}
			var list struct{ Tasks []marathon.Task }
			if err := nodes.GetJSON(ctx, "/v2/apps"+action.App+"/tasks", &list); err != nil || len(list.Tasks) > 0 {
				return true, err
			}
		}
	}
	return false, nil
}

// deleteItems deletes the secrets and configs that the project has stored, unless they are still in use.
func deleteItems(ctx context.Context, nodes *client.Client, project string, d *deployed) error {
	var own []string
	for _, one := range d.summary() {
		own = append(own, translate.SplitLabel(one.Labels[translate.ItemsLabel])...)
	}
	for _, kind := range []catalog.Kind{catalog.Secret, catalog.Config} {
		var list catalog.List
		if err := nodes.GetJSON(ctx, kind.Path(), &list); err != nil {
			return err
		}
		for _, item := range list.Items {
			bind := kind == catalog.Config && strings.HasPrefix(item.Name, translate.Group(project)+"/"+translate.BindPrefix)
			if len(item.UsedBy) > 0 || !bind && !slices.Contains(own, string(kind)+":"+item.Name) {
				continue
			}
			if err := nodes.SendJSON(ctx, http.MethodDelete, kind.Path()+item.Name, nil, nil); err != nil {
				return fmt.Errorf("delete %s: %w", item.Item, err)
			}
		}
	}
	return nil
}
