package tasks

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"regexp"
	"strings"

	"muster/cmd/muster/cli"
	"muster/cmd/muster/resolve"
	"muster/node/client"
	"muster/offers/extension/pool"
	"muster/offers/extension/tasklabel"
	"muster/offers/mesos"
	"muster/offers/resource"
)

// runOptions holds the options of `muster run`.
type runOptions struct {
	argv      []string
	cpus, mem float64
	disk      float64 // 0 requests no disk
	name      string
	instances int
	env       []string
	user      string // user to run as; defaults to the framework's user or the image's user
	owner     string // the framework's user
	role      string
	pools     []string
	node      string
	target    resolve.Target // the agent of node
	image     string
	network   string
	shell     bool
	follow    bool
	stdin     bool
	terminal  bool
	revocable bool
	cpuClass  string

	detach bool     // run as a service; required for ports and check
	ports  []string // NAME or NAME=NUMBER
	check  string
}

// resolveNode finds the agent that --node names. The node may be in any pool.
func (o *runOptions) resolveNode(ctx context.Context, nodes *client.Client) (err error) {
	if o.node == "" {
		return nil
	}
	if len(o.pools) == 0 {
		o.pools = []string{pool.All}
	}
	if o.target, err = resolve.Agent(ctx, nodes, o.node); err == nil && o.target.Hostname == "" {
		err = fmt.Errorf("--node %s has no registered agent: see `muster node list`", o.node)
	}
	return cli.DescribeError(err, nodes)
}

// taskResources returns the resources that each task requires.
func (o runOptions) taskResources() (resource.Set, error) {
	need, err := resource.Parse(fmt.Sprintf("cpus:%g;mem:%g;disk:%g", o.cpus, o.mem, o.disk))
	if err != nil || !o.revocable {
		return need, err
	}
	return need.Quantities().AsRevocable(), nil
}

func (o runOptions) checkCPUClass() error {
	if o.cpuClass == "" {
		return nil
	}
	if o.cpuClass != tasklabel.ServiceClass && o.cpuClass != tasklabel.BatchClass {
		return fmt.Errorf("invalid --cpu-class %q: expecting service or batch", o.cpuClass)
	}
	if o.revocable {
		return fmt.Errorf("--cpu-class %s cannot be combined with --revocable", o.cpuClass)
	}
	return nil
}

// taskLabels returns the tasks' labels, or nil if they have none.
func (o runOptions) taskLabels() *mesos.Labels {
	if o.cpuClass == "" {
		return nil
	}
	return &mesos.Labels{Labels: []*mesos.Label{{Key: new(tasklabel.CPUClass), Value: &o.cpuClass}}}
}

// frameworkName returns the name of the framework: the task name, followed by @host if the host name is known.
func (o runOptions) frameworkName() string {
	name := o.taskName()
	if host, err := os.Hostname(); err == nil {
		name += "@" + host
	}
	return name
}

// taskName returns the value of --name if it is set. Otherwise it derives a name from the command, or from the image if
// there is no command.
func (o runOptions) taskName() string {
	switch {
	case o.name != "":
		return o.name
	case len(o.argv) > 0 && o.shell:
		return taskName(leadingAssignments.ReplaceAllString(strings.Join(o.argv, " "), ""))
	case len(o.argv) > 0:
		return taskName(o.argv[0])
	}
	image := o.image[strings.LastIndex(o.image, "/")+1:]
	return taskName(image[:strings.IndexAny(image+":", ":@")])
}

// leadingAssignments matches the NAME=value words that start a shell command. It stops before one that has a
// substitution such as $(…), whose end only a shell can find.
var leadingAssignments = regexp.MustCompile(
	`^\s*(\w+=('[^']*'|"(\\.|[^"\\({\x60])*"|\\.|[^\s;&|'"\\({\x60])*[\s;&]+)*`)

// taskName derives a task name from the first word of a command. It never uses an assignment, because that may hold a
// password, and viewers can read the name.
func taskName(word string) string {
	word = strings.Fields(word + " task")[0] // word may be a whole shell command line
	if strings.Contains(word, "=") {
		return "task"
	}
	word = word[strings.LastIndex(word, "/")+1:]
	name := strings.Map(func(c rune) rune {
		if c >= 'a' && c <= 'z' || c >= 'A' && c <= 'Z' || c >= '0' && c <= '9' || c == '-' || c == '_' {
			return c
		}
		return -1
	}, word)
	return cmp.Or(name, "task")
}

func (o runOptions) command() (*mesos.CommandInfo, error) {
	c := &mesos.CommandInfo{Shell: new(o.shell)}
	if o.user != "" {
		c.User = &o.user
	}
	if o.shell {
		c.Value = new(strings.Join(o.argv, " "))
	} else if len(o.argv) > 0 {
		c.Value, c.Arguments = new(o.argv[0]), o.argv
	}
	for _, pair := range o.env {
		name, value, ok := strings.Cut(pair, "=")
		if !ok || name == "" {
			return nil, fmt.Errorf("invalid --env %q: expecting NAME=value", pair)
		}
		c.Environment = cmp.Or(c.Environment, &mesos.Environment{})
		c.Environment.Variables = append(c.Environment.Variables, &mesos.Environment_Variable{Name: &name, Value: &value})
	}
	return c, nil
}

// container returns the tasks' ContainerInfo, or nil if they have no image and name no network.
func (o runOptions) container() *mesos.ContainerInfo {
	network := o.taskNetwork()
	if network == "" {
		return nil
	}
	if o.image != "" && o.isInteractive() {
		return o.sessionContainer()
	}
	c := &mesos.ContainerInfo{Type: mesos.ContainerInfo_MESOS.Enum()}
	if o.image != "" {
		c.Mesos = &mesos.ContainerInfo_MesosInfo{Image: &mesos.Image{
			Type: mesos.Image_DOCKER.Enum(), Docker: &mesos.Image_Docker{Name: &o.image},
		}}
	}
	// An entry without a name selects the host's network. Without any entry, a group's default would apply instead.
	c.NetworkInfos = []*mesos.NetworkInfo{{}}
	if network != hostNetwork {
		c.NetworkInfos[0].Name = &network
	}
	return c
}
