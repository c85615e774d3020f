package compose

import (
	"os"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"muster/cmd/muster/cli"
	"muster/cmd/muster/output"
	"muster/cmd/muster/resolve"
	"muster/cmd/muster/taskclient"
	"muster/isolate/session"
	"muster/node/client"
	"muster/node/frameworks/services/marathon"
)

// sessionFlags are the flags that exec and run have in common.
type sessionFlags struct {
	env                     []string
	user, dir               string
	interactive, tty, noTTY bool
}

func (f *sessionFlags) add(c *cobra.Command) {
	flags := c.Flags()
	flags.SetInterspersed(false) // flags after SERVICE belong to COMMAND
	flags.StringArrayVarP(&f.env, "env", "e", nil, "set a variable as NAME=value, or pass on the local variable NAME")
	flags.StringVarP(&f.user, "user", "u", "", "run as USER or USER:GROUP of the container")
	flags.StringVarP(&f.dir, "workdir", "w", "", "working directory of the command")
	flags.BoolVarP(&f.interactive, "interactive", "i", true, "forward standard input")
	flags.BoolVarP(&f.tty, "tty", "t", true, "allocate a terminal if standard input and output are terminals")
	flags.BoolVarP(&f.noTTY, "no-tty", "T", false, "do not allocate a terminal")
	flags.BoolVar(&f.noTTY, "no-TTY", false, "same as --no-tty")
	flags.Lookup("no-TTY").Hidden = true
}

// variables returns the values of --env as NAME=value.
func (f *sessionFlags) variables() (env []string) {
	for _, v := range f.env {
		if strings.Contains(v, "=") {
			env = append(env, v)
		} else if value, ok := os.LookupEnv(v); ok {
			env = append(env, v+"="+value)
		}
	}
	return env
}

// session returns a session that runs session.Exec or session.Run with this process's input and output.
func (f *sessionFlags) session(c *cobra.Command, builtIn string, args []string) taskclient.Session {
	s := taskclient.Session{
		BuiltIn: builtIn, Args: slices.Concat([]string{f.dir}, args), User: f.user, Env: f.variables(),
		Terminal: f.interactive && f.tty && !f.noTTY && output.IsTerminal(os.Stdin) && output.IsTerminal(os.Stdout),
		Stdout:   c.OutOrStdout(), Stderr: c.ErrOrStderr(),
	}
	if f.interactive {
		s.Stdin = c.InOrStdin()
	}
	return s
}

// commandOf returns the arguments after SERVICE and an optional "--".
func commandOf(args []string) []string {
	if len(args) > 2 && args[1] == "--" {
		return args[2:]
	}
	return args[1:]
}

func execCommand(files *projectFiles) *cobra.Command {
	var f sessionFlags
	var number int
	run := func(c *cobra.Command, nodes *client.Client, args []string) error {
		list, err := findRunning(c, nodes, files, args[0], number)
		if err != nil {
			return err
		}
		if f.user != "" && list[0].addsGroups {
			warnf(c, "services.%s.group_add: does not apply with --user", args[0])
		}
		return pickFirst(c, list).run(c, nodes, f.session(c, session.Exec, commandOf(args)))
	}
	c := cli.ServiceCommand("exec [flags] SERVICE COMMAND [ARG…]", "Run a command in a service's running container",
		cobra.MinimumNArgs(2), run)
	c.Long = "Exits with the exit code of COMMAND, which is killed if this command is interrupted."
	c.Example = `  muster compose exec db psql -U postgres
  muster compose exec -T db pg_dump -U postgres shop > shop.sql`
	f.add(c)
	c.Flags().IntVar(&number, "index", 0, "number of the replica, from 1 (default: the first that is running)")
	resolve.AddSelectors(c)
	return c
}

// startTimeout is how long exec and cp wait for containers that are starting.
const startTimeout = time.Minute

// findRunning calls deployed.running. It first waits for new containers, because `up --detach` does not.
func findRunning(c *cobra.Command, nodes *client.Client, files *projectFiles, name string, n int) ([]container, error) {
	d, err := selectDeployed(c, nodes, files, []string{name})
	if err != nil {
		return nil, err
	}
	starting := func(a *marathon.App) bool {
		failing := a.LastFailure != nil && a.LastFailure.Version >= a.Version
		return len(a.Deployments) > 0 && !failing && len(currentTasks(a))+len(a.Exited) < min(a.Instances, max(n, 1))
	}
	if slices.ContainsFunc(d.services, starting) {
		output.Notef(c, "waiting for %s to start", name)
		project, deadline := d.project(), time.Now().Add(startTimeout)
		err := cli.AwaitForever(c.Context(), func() (done bool, err error) {
			if d, err = fetchDeployed(c.Context(), nodes, project); err != nil {
				return false, err
			}
			return !slices.ContainsFunc(d.named([]string{name}).services, starting) || time.Now().After(deadline), nil
		})
		if err != nil {
			return nil, err
		}
	}
	list, err := d.running(name, n)
	if err != nil {
		return nil, err
	}
	return selectByNode(c, nodes, name, list)
}

func (c container) run(cmd *cobra.Command, nodes *client.Client, s taskclient.Session) error {
	target, err := taskclient.FindContainer(cmd, nodes, c.ID)
	if err != nil {
		return err
	}
	return taskclient.ExitStatus(target.Run(cmd.Context(), s))
}
