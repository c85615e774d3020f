package compose

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"uuid"

	"github.com/mattn/go-shellwords"
	"github.com/spf13/cobra"

	"muster/cmd/muster/cli"
	"muster/cmd/muster/compose/dockercli"
	"muster/cmd/muster/compose/translate"
	"muster/cmd/muster/output"
	"muster/cmd/muster/resolve"
	"muster/cmd/muster/taskclient"
	"muster/isolate/session"
	"muster/node/client"
)

type runFlags struct {
	sessionFlags
	up     upFlags
	spec   translate.OneOff
	detach bool
}

func runCommand(files *projectFiles) *cobra.Command {
	var f runFlags
	run := func(c *cobra.Command, nodes *client.Client, args []string) error {
		if looksLikePort(files.name) {
			return fmt.Errorf("-p selects the project, and cannot publish %s: %s", files.name, dockercli.PublishAdvice)
		}
		if f.spec.Command = commandOf(args); f.spec.Entrypoint != nil && len(f.spec.Entrypoint)+len(f.spec.Command) == 0 {
			return errors.New("an empty --entrypoint needs a COMMAND")
		}
		on, err := resolve.Select(c, nodes)
		if err != nil {
			return err
		} else if len(on.Rows) > 1 {
			return fmt.Errorf("the selectors match %d nodes: choose one with --node", len(on.Rows))
		}
		f.up.oneOff = args[0]
		u, err := prepareUpdate(c, nodes, files, args[:1], f.up.updateFlags)
		if err != nil {
			return err
		}
		return (&oneOffRun{update: u, flags: f, on: on, suffix: "run-" + uuid.New().String()[:8]}).run()
	}
	c := cli.ServiceCommand("run [flags] SERVICE [COMMAND [ARG…]]", "Run a one-off command with a service's definition",
		cobra.MinimumNArgs(1), run)
	c.Long = `Deploys the dependencies of SERVICE, and runs COMMAND in a new container with the service's image, entrypoint,
environment, volumes and networks. Exits with the exit code of COMMAND. The container is always removed afterwards.

Only one container can mount a volume with the scope instance. If such a service is running, COMMAND runs in its
existing container.`
	c.Example = `  muster compose run --rm web ./manage.py migrate`
	f.sessionFlags.add(c)
	f.up.updateFlags.add(c)
	f.up.addStartFlags(c)
	resolve.AddSelectors(c)
	cli.AddYesFlag(c) // for --remove-orphans
	c.Flags().Bool("rm", true, "has no effect, because it is the default")
	c.Flags().BoolVar(&f.up.noBuild, "no-build", false, "use the deployed images instead of building them")
	c.Flags().BoolVarP(&f.detach, "detach", "d", false, "print the container's task ID, and leave it running")
	c.Flags().BoolVarP(&f.spec.Ports, "service-ports", "P", false, "publish the service's ports")
	c.Flags().Func("entrypoint", "replace the entrypoint with this `command`", func(text string) error {
		words, err := shellwords.Parse(text)
		f.spec.Entrypoint = append([]string{}, words...)
		return err
	})
	return c
}

// looksLikePort distinguishes 8080:80 and 53/udp from project names such as team-a/blog.
func looksLikePort(name string) bool {
	number, _, _ := strings.Cut(name, "/")
	return strings.Contains(name, ":") || number != "" && strings.Trim(number, "0123456789") == ""
}

// oneOffRun is one invocation of `muster compose run`.
type oneOffRun struct {
	*update
	flags  runFlags
	on     *resolve.Selection // at most one node
	suffix string
}

// unit returns the service to run. Each translation replaces it.
func (r *oneOffRun) unit() *translate.Unit {
	return r.units[slices.IndexFunc(r.units, func(unit *translate.Unit) bool { return unit.Name == r.oneOff })]
}

const sharedScopeAdvice = "give its volumes `x-muster: {scope: shared}`"

func (r *oneOffRun) run() (err error) {
	switch {
	case len(r.storage.Moves) > 0:
		return fmt.Errorf("run `muster compose up` first, to %s", describeMove("move", r.storage.Moves[0]))
	case r.flags.detach && r.unit().HasExclusiveData():
		return fmt.Errorf("--detach: %s has a volume that only one container can mount: %s", r.oneOff, sharedScopeAdvice)
	}
	if hosts := r.nodesWithOwnData(); len(hosts) > 1 && cli.IsInteractive(r.cmd) {
		return fmt.Errorf("%s has its own data on each node: choose one of %s with --node",
			r.oneOff, output.JoinTruncated(hosts, ", "))
	}
	if err := r.provide(r.flags.up); err != nil {
		return err
	}
	if err := errors.Join(r.startDependencies(), r.uncopied); err != nil {
		return err
	}
	if r.current, err = fetchDeployed(r.cmd.Context(), r.nodes, r.project.Name); err != nil {
		return err
	}
	spec, unit := &r.flags.spec, r.unit()
	if spec.Entrypoint == nil && len(spec.Command) > 0 { // the definition has only the entrypoint's first word
		spec.Entrypoint = r.input.Project.Services[unit.Name].Entrypoint
		if j, ok := r.input.Project.Jobs[unit.Name]; ok {
			spec.Entrypoint = j.Entrypoint
		}
	}
	switch a := r.current.service(unit.ID); {
	case !unit.HasExclusiveData():
		return r.runCopy()
	case a == nil || len(a.Exited) >= a.Instances && !a.IsGlobal():
		return r.runInPlace()
	case a.Running == 0 || a.Labels[replacedLabel] != "":
		return r.volumeInUse("is restarting, or in use by another run")
	}
	return r.runInExistingContainer()
}

// nodesWithOwnData returns the nodes that could run the service, if it is global and has data on each.
func (r *oneOffRun) nodesWithOwnData() (names []string) {
	if r.on.Filtered || !r.unit().HasNodeData {
		return nil
	}
	canRun := r.canRun(r.unit())
	for _, t := range r.targets {
		if canRun(t) {
			names = append(names, t.Name)
		}
	}
	return names
}

func (r *oneOffRun) volumeInUse(reason string) error {
	return fmt.Errorf("%s has a volume that only one container can mount, and its container %s: "+
		"run `muster compose stop %[1]s` first, or %[3]s", r.oneOff, reason, sharedScopeAdvice)
}

func (r *oneOffRun) runInExistingContainer() error {
	if changed, err := r.restarting(); err != nil {
		return err
	} else if slices.Contains(changed, r.unit().ID) {
		return r.volumeInUse("differs from the file")
	}
	if err := r.on.Check(r.oneOff, resolve.AgentsOf(r.current.service(r.unit().ID))); err != nil {
		return err
	}
	warnf(r.cmd, "running the command in the existing container of %s, because only that can mount its volumes; "+
		"for a new container, stop the service or %s", r.oneOff, sharedScopeAdvice)
	existing, err := r.awaitContainer(r.unit())
	if err != nil {
		return err
	}
	spec := r.flags.spec
	s := r.flags.session(r.cmd, session.Run, spec.Command)
	if spec.Entrypoint != nil {
		s = r.flags.session(r.cmd, session.Exec, slices.Concat(spec.Entrypoint, spec.Command))
	}
	s.GracePeriod = taskclient.InterruptGrace
	return existing.run(r.cmd, r.nodes, s)
}
