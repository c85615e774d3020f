package compose

import (
	"cmp"
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"muster/cmd/muster/compose/translate"
	"muster/cmd/muster/output"
	"muster/cmd/muster/resolve"
	"muster/node/client"
	"muster/node/frameworks/jobs"
	"muster/node/frameworks/projects"
	"muster/node/frameworks/services"
	"muster/node/frameworks/services/marathon"
	"muster/offers/mesos"
)

// The states of a container, as Docker names them.
const (
	stateCreated    = "created"
	stateRunning    = "running"
	stateRestarting = "restarting"
	stateExited     = "exited"
)

// container is a replica of a service, or a task of a job. The fields are those of `docker compose ps --format json`.
type container struct {
	ID                    string // of the task; empty if the replica has none
	Name, Names           string
	Project, Service      string
	Image                 string
	State, Status, Health string
	ExitCode              int
	Ports                 string
	Publishers            []publisher
	Node                  string

	agent      string // empty if unknown
	number     int    // the replica's index plus one
	addsGroups bool   // the service has group_add
	stopping   bool   // it still runs, but accepts no exec
	global     bool   // the service is global, and has several nodes
}

type publisher struct {
	URL                       string
	TargetPort, PublishedPort int
	Protocol                  string
}

// containers returns the containers of the services and jobs that `down` has not removed.
func (d *deployed) containers() (all []container) {
	add := func(labels map[string]string, list []container) {
		for _, c := range list {
			c.Project, c.Service = labels[translate.ProjectLabel], labels[translate.ServiceLabel]
			c.Name = path.Base(c.Project) + "-" + c.Service + "-" + cmp.Or(labels[oneOffLabel], fmt.Sprint(c.number))
			c.Names, c.Status = c.Name, c.describe()
			all = append(all, c)
		}
	}
	for _, a := range d.active().services {
		add(a.Labels, serviceContainers(a))
	}
	for _, j := range d.active().jobs {
		add(j.Labels, j.containers())
	}
	slices.SortStableFunc(all, func(a, b container) int {
		return cmp.Or(strings.Compare(a.Service, b.Service), a.number-b.number)
	})
	return all
}

func (c container) describe() string {
	switch {
	case c.State == stateExited:
		return fmt.Sprintf("Exited (%d)", c.ExitCode)
	case c.State != stateRunning:
		return strings.ToUpper(c.State[:1]) + c.State[1:]
	case c.Health != "":
		return "Up (" + c.Health + ")"
	}
	return "Up"
}

func serviceContainers(a *marathon.App) (list []container) {
	add := func(c container) {
		for n := 1; c.number == 0; n++ { // the API has only the indexes of current tasks
			if !slices.ContainsFunc(list, func(other container) bool { return other.number == n }) {
				c.number = n
			}
		}
		c.Image = a.Image()
		list = append(list, c)
	}
	for _, t := range *a.Tasks {
		if !slices.ContainsFunc(a.Exited, func(e *services.Exit) bool { return e.Task == t.ID }) {
			add(taskContainer(a, t))
		}
	}
	for _, e := range a.Exited {
		code := exitCode(e.Failed, e.Code)
		add(container{ID: e.Task, Node: e.Host, agent: e.Agent, State: stateExited, ExitCode: code})
	}
	wanted, state := a.Instances, stateCreated
	if s, ok := projects.SuspensionOf(a.App); ok {
		wanted, state = s.Instances, stateExited
	} else if a.LastFailure != nil {
		state = stateRestarting
	}
	for len(list) < wanted {
		add(container{State: state})
	}
	return list
}

func taskContainer(a *marathon.App, t marathon.Task) container {
	c := container{ID: t.ID, Node: t.Host, agent: t.SlaveID, State: stateCreated, Ports: formatPorts(a)}
	c.stopping = t.State == mesos.TaskState_TASK_KILLING.String()
	c.global = a.IsGlobal() && a.Instances > 1
	if a.Container != nil && a.Container.Docker != nil {
		for _, p := range a.Container.Docker.Parameters {
			c.addsGroups = c.addsGroups || p.Key == "group-add"
		}
	}
	if t.Index != nil {
		c.number = *t.Index + 1
	}
	if t.State != mesos.TaskState_TASK_RUNNING.String() && t.State != mesos.TaskState_TASK_KILLING.String() {
		return c
	}
	switch c.State = stateRunning; {
	case len(a.HealthChecks) == 0:
	case t.Ready(a.App):
		c.Health = "healthy"
	case t.FailingCheck() == nil:
		c.Health = "starting"
	default:
		c.Health = "unhealthy"
	}
	c.Publishers = hostPorts(a, t)
	for _, p := range a.Publish {
		c.Publishers = append(c.Publishers, publisher{cmp.Or(p.Address, "0.0.0.0"), p.TargetPort, p.Port, p.Protocol})
	}
	return c
}

func (j *job) containers() (list []container) {
	c := container{State: stateRunning}
	if last := j.lastRun(); len(j.ActiveRuns) == 0 && last != nil {
		c.State, c.ExitCode = stateExited, exitCode(!last.succeeded, last.ExitCode)
	} else if len(j.ActiveRuns) > 0 && j.ActiveRuns[0].Status != jobs.Active {
		c.State = stateCreated
	}
	if j.Run.Docker != nil {
		c.Image = j.Run.Docker.Image
	}
	agents := map[string]string{}
	for _, r := range j.ActiveRuns {
		for _, t := range r.Tasks {
			agents[t.ID] = t.AgentID
		}
	}
	for _, c.ID = range j.tasks() {
		c.number, c.agent = c.number+1, agents[c.ID]
		list = append(list, c)
	}
	return list
}

// exitCode returns the code that the API has reported. A failure without an exit code counts as 1.
func exitCode(failed bool, reported int) int {
	if !failed {
		return 0
	}
	return cmp.Or(reported, 1)
}

// running returns the running containers of a service. Unless number is 0, it returns only that replica.
// It omits containers that are stopping, unless there are no others.
func (d *deployed) running(name string, number int) ([]container, error) {
	list := slices.DeleteFunc(d.containers(), func(c container) bool {
		return c.Service != name || c.State != stateRunning || number != 0 && c.number != number
	})
	staying := slices.DeleteFunc(slices.Clone(list), func(c container) bool { return c.stopping })
	switch {
	case len(staying) > 0:
		return staying, nil
	case len(list) > 0:
		return list, nil
	case number != 0:
		return nil, fmt.Errorf("--index: service %q has no running container %d", name, number)
	}
	return nil, fmt.Errorf("service %q is not running: see `muster compose ps`", name)
}

// pickFirst returns the first of a service's containers. It names the node if the containers are not interchangeable.
func pickFirst(c *cobra.Command, list []container) container {
	if first := list[0]; first.global && !resolve.Selectors(c).NamesOneNode() {
		output.Notef(c, "using the container of %s on %s: select another with --node", first.Service, first.Node)
	}
	return list[0]
}

// selectByNode applies a command's selectors to the containers of subject. It fails if they match none.
func selectByNode(c *cobra.Command, nodes *client.Client, subject string, list []container) ([]container, error) {
	on, err := resolve.Select(c, nodes)
	if err != nil {
		return nil, err
	}
	var agents []string
	for _, one := range list {
		agents = append(agents, one.agent)
	}
	return slices.DeleteFunc(list, func(one container) bool { return !on.Includes(one.agent) }), on.Check(subject, agents)
}
