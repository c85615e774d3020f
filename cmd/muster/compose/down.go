package compose

import (
	"context"
	"errors"
	"fmt"
	"net/http"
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
	"muster/node/frameworks/projects"
	"muster/node/frameworks/projects/projectapi"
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
	c.Long = `Removes the project's services, jobs, secrets, configs and history. A service or job that has volumes is only
stopped, so that "up" finds its data again. External volumes are never deleted.`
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
	if _, err := executeCommand(c, nodes, s.project, projects.Down, d.withOneOffs(), projects.Command{Timeout: t.seconds}); err != nil {
		return err
	}
	if err := deleteItems(c.Context(), nodes, s.project, d); err != nil {
		return err
	}
	return output.Show(c, downResult{Kept: sortedKeys(d.withVolumes(true).summary())}, func(*output.Printer) {})
}

// takeDown removes a project's services, jobs, one-off containers and history, but keeps its volumes.
func takeDown(c *cobra.Command, nodes *client.Client, project string, d *deployed, timeout stopTimeout) error {
	var started projectapi.Started
	path := projectPath(project, string(projects.Down))
	err := nodes.SendJSON(c.Context(), http.MethodPost, path, projects.Command{Timeout: timeout.seconds}, &started)
	if cli.HasStatus(err, http.StatusNotFound) && len(d.withOneOffs().summary()) == 0 {
		return nil
	}
	if err != nil {
		return explainMissingAPI(err)
	}
	return (&follower{cmd: c, nodes: nodes}).follow(c.Context(), started)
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
	if err := takeDown(c, nodes, project, d, t); err != nil {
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
		return projects.HasData(labels, a != nil && a.IsResident()) == have
	})
}

// active omits the services and jobs that are stopped and exist only for their volumes.
func (d *deployed) active() *deployed {
	return d.where(func(_ string, labels map[string]string) bool { return labels[stoppedLabel] == "" })
}

// withContainers is like active, but includes the services that are stopped until their next update.
func (d *deployed) withContainers() *deployed {
	return d.where(func(_ string, labels map[string]string) bool { return labels[stoppedLabel] != "true" })
}

// stoppedLabel marks a service or job that has been removed, but is kept for its volumes.
const stoppedLabel = composelabel.Stopped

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
			bind := kind == catalog.Config && strings.HasPrefix(item.Name, projects.Group(project)+"/"+translate.BindPrefix)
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
