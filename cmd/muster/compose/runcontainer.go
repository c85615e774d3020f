package compose

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"path"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"muster/cmd/muster/cli"
	"muster/cmd/muster/compose/translate"
	"muster/cmd/muster/deffile"
	"muster/cmd/muster/output"
	"muster/cmd/muster/taskclient"
	"muster/isolate/session"
	"muster/node/frameworks/projects"
	"muster/node/frameworks/services/marathon"
	"muster/node/secrets/catalog"
)

// cleanupTimeout limits the removal of a one-off container, which an interrupt does not cancel.
const cleanupTimeout = 30 * time.Second

// startNotice is how long a one-off container may take to start before the command says what it waits for.
const startNotice = 10 * time.Second

// runCopy runs the command in a copy of the service or job.
func (r *oneOffRun) runCopy() error {
	unit := r.unit()
	labels := unit.Definition["labels"].(map[string]any)
	_, exists := r.current.summary()[unit.ID]
	stores := slices.ContainsFunc([]string{translate.ItemsLabel, translate.HostPathsLabel, translate.VolumesLabel},
		func(name string) bool { return labels[name] != nil })
	if !exists && stores { // later commands find the secrets, configs and the node through these labels
		if err := r.create(r.cmd.Context(), r.idleDefinition()); err != nil {
			return err
		}
	}
	id := unit.ID + "-" + r.suffix
	err := r.runContainer(id, oneOffLabel)
	if err != nil || !r.flags.detach {
		r.cleanUp(func(c *cobra.Command, d *deployed) error {
			return removeOneOffs(c.Context(), r.nodes, d.where(func(other string, _ map[string]string) bool { return other == id }))
		})
	}
	return err
}

// runInPlace runs the command as the only instance of a stopped service, and leaves the service stopped.
func (r *oneOffRun) runInPlace() error {
	id := r.unit().ID
	defer r.cleanUp(func(c *cobra.Command, d *deployed) error {
		if a := d.service(id); a == nil || a.Labels[replacedLabel] != r.suffix || a.Labels[stoppedLabel] != "" {
			return nil // another command has changed it
		}
		if err := r.create(c.Context(), r.idleDefinition()); err != nil {
			return err
		}
		return awaitDeployments(c.Context(), r.nodes, id)
	})
	return r.runContainer(id, replacedLabel)
}

// idleDefinition returns the file's definition as `stop` leaves it or, if it was not deployed, as `down` does.
func (r *oneOffRun) idleDefinition() map[string]any {
	if a := r.current.active().service(r.unit().ID); a != nil {
		return r.unit().Idle(map[string]string{suspendedLabel: projects.Suspended(a.App, a.FileAgents()).Labels[suspendedLabel]})
	}
	d := r.unit().Idle(map[string]string{stoppedLabel: "true"})
	for _, field := range []string{"publish", "expose", "backup"} {
		delete(d, field)
	}
	return d
}

func (r *oneOffRun) create(ctx context.Context, definition map[string]any) error {
	if err := deffile.Check(ctx, r.nodes, definition); err != nil {
		return err
	}
	if r.unit().Kind != translate.Service {
		r.refreshJobImage(r.unit())
		return createJob(ctx, r.nodes, definition)
	}
	path := fmt.Sprintf("/v2/apps?force=true&partialUpdate=false&pull=%t", r.pulls(r.unit()))
	return r.nodes.SendJSON(ctx, http.MethodPut, path, []any{definition}, nil)
}

// cleanUp calls undo with the project's state. A failure is only a warning, so that the command's exit code is kept.
func (r *oneOffRun) cleanUp(undo func(*cobra.Command, *deployed) error) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(r.cmd.Context()), cleanupTimeout)
	defer cancel()
	c := redirected(r.cmd, r.cmd.OutOrStdout())
	c.SetContext(ctx)
	err := cli.Await(ctx, func() (bool, error) {
		d, err := fetchDeployed(ctx, r.nodes, r.project.Name)
		if err != nil {
			return false, err
		}
		return true, undo(c, d)
	})
	if err != nil {
		warnf(r.cmd, "failed to remove the one-off container, which is left to `muster compose up`: %v", err)
	}
}

// runContainer deploys a container that waits, and runs the command as a session in it. The node kills a session whose
// client disconnects, and the container then exits. If the cluster replaces the container, the command does not rerun.
func (r *oneOffRun) runContainer(id, label string) error {
	ctx, f := r.cmd.Context(), r.flags
	f.spec.ID, f.spec.Labels, f.spec.Attached = id, map[string]string{label: r.suffix}, !f.detach
	f.spec.User, f.spec.Dir = f.user, f.dir
	if f.detach { // otherwise only the session has them, so that they are not stored
		f.spec.Env = f.variables()
	}
	f.spec.Env = append(f.spec.Env, "MUSTER_COMPOSE_RUN="+r.suffix) // an unchanged definition would stay exited
	unit := r.unit().OneOff(f.spec)
	for _, n := range r.on.View.Nodes {
		if r.on.Includes(n.AgentID) && unit.Node == "" {
			unit.PinToNode(n.Hostname, n.Hostname)
		} else if r.on.Includes(n.AgentID) {
			unit.RequireNode(n.Hostname)
		}
	}
	if err := r.pinItems(unit.Definition); err != nil {
		return err
	}
	err := r.create(ctx, unit.Definition)
	if err == nil && unit.Kind != translate.Service {
		err = startJob(ctx, r.nodes, id)
	}
	if err != nil {
		return err
	}
	started, err := r.awaitContainer(unit)
	if err != nil {
		return err
	}
	if f.detach {
		return output.Show(r.cmd, started, func(out *output.Printer) { out.Line("%s", started.ID) })
	}
	target, err := taskclient.FindContainer(r.cmd, r.nodes, started.ID)
	if err != nil {
		return err
	}
	f.user, f.dir = "", ""
	return target.RunOneOff(ctx, f.session(r.cmd, session.Run, nil))
}

// pinItems selects the uploaded versions of the project's secrets and configs, and the current ones of all others. A
// new version would otherwise replace the container, which kills an attached command and repeats a detached one.
func (r *oneOffRun) pinItems(definition map[string]any) error {
	if run, isJob := definition["run"].(map[string]any); isJob {
		definition = run
	}
	for field, kind := range map[string]catalog.Kind{"secrets": catalog.Secret, "configs": catalog.Config} {
		entries, _ := definition[field].(map[string]any)
		if len(entries) == 0 {
			continue
		}
		var list catalog.List
		if err := r.nodes.GetJSON(r.cmd.Context(), kind.Path(), &list); err != nil {
			return err
		}
		for _, entry := range entries {
			ref, _ := entry.(map[string]any)
			source, _ := ref["source"].(string)
			at := slices.IndexFunc(list.Items, func(item catalog.Status) bool { return item.Name == path.Join("/", source) })
			if at >= 0 && ref["version"] == nil {
				ref["version"] = cmp.Or(r.versions[string(kind)+":"+list.Items[at].Name], list.Items[at].Current)
			}
		}
	}
	return nil
}

// stillRuns reports whether a service has instances, and has the definition of the same run as unit, or of none.
func stillRuns(a *marathon.App, unit *translate.Unit) bool {
	run, _ := unit.Definition["labels"].(map[string]any)[replacedLabel].(string)
	return a.Labels[replacedLabel] == run && (a.Instances > 0 || a.IsGlobal())
}

// awaitContainer returns the first container of a unit when it has started.
func (r *oneOffRun) awaitContainer(unit *translate.Unit) (found container, err error) {
	since, reported := time.Now(), ""
	err = cli.AwaitForever(r.cmd.Context(), func() (bool, error) {
		d, err := fetchDeployed(r.cmd.Context(), r.nodes, r.project.Name)
		if err != nil {
			return false, err
		}
		d = d.withOneOffs().where(func(id string, _ map[string]string) bool { return id == unit.ID }).active()
		var status, failure string
		if a, j := d.service(unit.ID), d.job(unit.ID); a != nil && stillRuns(a, unit) {
			*a.Tasks = currentTasks(a)
			status = a.Assessment.Details()
			failure = describeFailedStart(a)
		} else if j != nil {
			status = j.state()
			if len(j.ActiveRuns) == 0 && j.lastRun() != nil {
				failure = cmp.Or(j.lastRun().Message, status)
			}
		} else {
			return false, fmt.Errorf("another command has stopped or replaced %s", unit.ID)
		}
		for _, found = range d.containers() {
			if found.State == stateRunning && r.on.Includes(found.agent) || found.State == stateExited && r.flags.detach {
				return true, nil
			}
		}
		switch {
		case failure != "":
			return false, fmt.Errorf("%s failed to start: %s", unit.Name, failure)
		case time.Since(since) > startNotice && status != reported:
			reported = status
			output.Notef(r.cmd, "%s: %s", unit.Name, status)
		}
		return false, nil
	})
	if err == nil && r.unit().HasNodeData {
		output.Notef(r.cmd, "using the data of %s on %s", r.oneOff, found.Node)
	}
	return found, err
}

// describeFailedStart returns why a service will not get a running container, or "".
func describeFailedStart(a *marathon.App) string {
	switch e, v := a.Exited.Failure(), a.Assessment.Verdict; {
	case e != nil:
		return fmt.Sprintf("%s (on %s)", e.Message, e.Host)
	case len(a.Exited) >= max(a.Instances, 1):
		return "exited with status 0"
	case v.HasSpecificRemedy():
		return v.Cause + "; " + v.Remedy
	case v.Failed():
		return v.Cause
	}
	return a.Quarantine
}
