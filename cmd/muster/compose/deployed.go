package compose

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"net/url"
	"path"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"muster/cmd/muster/compose/translate"
	"muster/cmd/muster/output"
	"muster/node/client"
	"muster/node/frameworks/projects"
	"muster/node/frameworks/services/marathon"
	"muster/offers/mesos"
)

// deployed holds the services and jobs that a project has in the cluster.
type deployed struct {
	services []*marathon.App
	jobs     []*job
	foreign  []string // IDs in the project's group that belong to something else

	siblings *deployed // of other projects with the same group, such as my_app and my-app
	oneOffs  *deployed // created by `run`; may be nil
}

// fetchDeployed reads the current state of a project.
func fetchDeployed(ctx context.Context, nodes *client.Client, project string) (*deployed, error) {
	group := projects.Group(project)
	var list struct{ Apps []*marathon.App }
	if err := nodes.GetJSON(ctx, "/v2/apps?embed=apps.failures&embed=apps.assessment&pods=true&id="+group+"/", &list); err != nil {
		return nil, err
	}
	var allJobs []*job
	query := url.Values{"embed": {"activeRuns,schedules,history"}, "prefix": {strings.ReplaceAll(group[1:], "/", ".") + "."}}
	if err := nodes.GetJSON(ctx, "/v1/jobs?"+query.Encode(), &allJobs); err != nil {
		return nil, err
	}
	d := &deployed{siblings: &deployed{}}
	for _, a := range list.Apps {
		if path.Dir(a.ID) != group { // the filter matches anywhere in an ID
			continue
		}
		if a.Labels[translate.ProjectLabel] == project {
			d.services = append(d.services, a)
		} else {
			d.foreign = append(d.foreign, a.ID)
			if projects.Group(a.Labels[translate.ProjectLabel]) == group {
				d.siblings.services = append(d.siblings.services, a)
			}
		}
	}
	for _, j := range allJobs {
		if !projects.InGroup(project, j.ID) {
			continue
		}
		if j.Labels[translate.ProjectLabel] != project {
			d.foreign = append(d.foreign, j.ID)
			if projects.Group(j.Labels[translate.ProjectLabel]) == group {
				d.siblings.jobs = append(d.siblings.jobs, j)
			}
			continue
		}
		d.jobs = append(d.jobs, j)
	}
	slices.SortFunc(d.services, func(a, b *marathon.App) int { return strings.Compare(a.ID, b.ID) })
	return d.separateOneOffs(), nil
}

func (d *deployed) service(id string) *marathon.App {
	if at := slices.IndexFunc(d.services, func(a *marathon.App) bool { return a.ID == id }); at >= 0 {
		return d.services[at]
	}
	return nil
}

func (d *deployed) job(id string) *job {
	if at := slices.IndexFunc(d.jobs, func(j *job) bool { return j.ID == id }); at >= 0 {
		return d.jobs[at]
	}
	return nil
}

// summary returns the labels and the volume size of every service and job, by ID.
func (d *deployed) summary() map[string]translate.Deployed {
	all := map[string]translate.Deployed{}
	for _, a := range d.services {
		one := translate.Deployed{Labels: a.Labels, Restarts: a.RestartsAfterExit(true)}
		one.Local = a.Locality != ""
		for i := 0; a.Container != nil && i < len(a.Container.Volumes); i++ {
			if v := a.Container.Volumes[i]; v.Persistent != nil && v.ContainerPath == translate.PersistentPath {
				one.VolumeSize = v.Persistent.Size
			}
		}
		all[a.ID] = one
	}
	for _, j := range d.jobs {
		all[j.ID] = translate.Deployed{Labels: j.Labels}
	}
	return all
}

// where returns the services and jobs for whose ID and labels keep returns true.
func (d *deployed) where(keep func(id string, labels map[string]string) bool) *deployed {
	if d == nil {
		return nil
	}
	return &deployed{
		siblings: d.siblings, oneOffs: d.oneOffs.where(keep),
		services: slices.DeleteFunc(slices.Clone(d.services), func(a *marathon.App) bool { return !keep(a.ID, a.Labels) }),
		jobs:     slices.DeleteFunc(slices.Clone(d.jobs), func(j *job) bool { return !keep(j.ID, j.Labels) }),
	}
}

// currentTasks returns the running tasks that have the service's current configuration.
func currentTasks(a *marathon.App) (tasks []marathon.Task) {
	for _, t := range *a.Tasks {
		if t.Version >= a.VersionInfo.LastConfigChange && t.State == mesos.TaskState_TASK_RUNNING.String() {
			tasks = append(tasks, t)
		}
	}
	return tasks
}

// convert converts between two types that have the same JSON form.
func convert(from, to any) error {
	text, err := json.Marshal(from)
	if err != nil {
		return err
	}
	return json.Unmarshal(text, to)
}

// selectDeployed returns the deployed services and jobs with the given Compose names, or all if there are no names.
func selectDeployed(c *cobra.Command, nodes *client.Client, files *projectFiles, names []string) (*deployed, error) {
	project, err := files.projectName(c, nodes)
	if err != nil {
		return nil, err
	}
	d, err := fetchDeployed(c.Context(), nodes, project)
	if err != nil {
		return nil, err
	}
	known := slices.Compact(d.withOneOffs().names())
	if known == nil {
		output.Notef(c, "the project %s is not deployed", project)
	}
	for _, name := range names {
		if !slices.Contains(known, name) && !files.defines(c, name) {
			return nil, fmt.Errorf("the project %s has no service %q: it has %s", project, name,
				cmp.Or(strings.Join(known, ", "), "none"))
		}
	}
	return d.where(func(_ string, labels map[string]string) bool {
		return len(names) == 0 || slices.Contains(names, labels[translate.ServiceLabel])
	}), nil
}
