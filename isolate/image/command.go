package image

import (
	"cmp"
	"fmt"
	"maps"
	"path"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"
	"google.golang.org/protobuf/proto"

	"muster/isolate"
	"muster/isolate/image/format"
	"muster/offers/mesos"
)

// command returns the command to run in a container of the image.
//
// For containers of type MESOS, a shell command or an explicit command value is used unchanged. Otherwise the image's
// entrypoint runs, with the task's arguments if it has any and with the image's arguments if not. Mesos:
// src/slave/containerizer/mesos/isolators/docker/runtime.cpp.
//
// For containers of type DOCKER, the task's value and arguments are passed to the entrypoint, as in `docker run`.
// Mesos: src/docker/docker.cpp, Docker::RunOptions::create.
func (r Run) command(c *mesos.CommandInfo, docker bool) (*mesos.CommandInfo, error) {
	if c.GetShell() {
		if c == nil || c.Value == nil {
			return nil, fmt.Errorf("%w: a shell command needs a value; set command.shell to false to run the image's default command", isolate.ErrStart)
		}
		return c, nil
	}
	own := c.Value != nil
	if own && !docker {
		return c, nil
	}
	arguments := c.GetArguments()
	if own {
		arguments = append([]string{c.GetValue()}, arguments...)
	}
	argv := slices.Clone(r.Entrypoint)
	if len(argv) == 1 && argv[0] == "" { // some images use [""] to clear the entrypoint of their base image
		argv = nil
	}
	switch {
	case len(argv) > 0 && len(arguments) == 0:
		argv = append(argv, r.Cmd...)
	case len(argv) > 0 || len(arguments) > 0 && (docker || replacesCmd(c)):
		argv = append(argv, arguments...)
	case len(r.Cmd) > 0 && len(arguments) > 0:
		argv = append(argv, r.Cmd[0])
		argv = append(argv, arguments...)
	default:
		argv = append(argv, r.Cmd...)
	}
	if len(argv) == 0 || argv[0] == "" {
		return nil, fmt.Errorf("%w: no command to run: the task sets none, and the image has no entrypoint and no command", isolate.ErrStart)
	}
	out := proto.CloneOf(c)
	if out == nil {
		out = &mesos.CommandInfo{}
	}
	out.Shell, out.Value, out.Arguments = new(false), &argv[0], argv
	return out, nil
}

func replacesCmd(c *mesos.CommandInfo) bool {
	return slices.ContainsFunc(c.GetEnvironment().GetVariables(), func(v *mesos.Environment_Variable) bool {
		return v.GetName() == format.ReplaceCmdVariable && v.GetValue() == "true"
	})
}

// isInit reports whether the command is a known init system, judging by its name. Many public images use systemd or
// s6-overlay, which exit immediately unless they run as PID 1.
func isInit(c *mesos.CommandInfo) bool {
	name := path.Base(c.GetValue())
	return !c.GetShell() && (name == "init" || name == "systemd")
}

// environment returns the environment for a container that runs the image. From highest to lowest precedence, it
// combines the task's variables, the agent's MESOS_ variables, the image's variables, and the other variables in base.
// The arguments user and home are defaults for USER and HOME, and are ignored if empty. home is set only for containers
// of type DOCKER.
func (r Run) environment(base []string, c *mesos.CommandInfo, user, home string) []string {
	ours := map[string]bool{}
	for _, v := range c.GetEnvironment().GetVariables() {
		ours[v.GetName()] = true
	}
	env := map[string]string{}
	for _, v := range base {
		name, value, _ := strings.Cut(v, "=")
		env[name] = value
	}
	if user != "" && !ours["USER"] {
		env["USER"] = user
	}
	if home != "" && !ours["HOME"] {
		env["HOME"] = home
	}
	for _, v := range r.Env {
		name, value, ok := strings.Cut(v, "=")
		_, has := env[name]
		if ok && name != "" && !ours[name] && !(has && strings.HasPrefix(name, "MESOS_")) {
			env[name] = value
		}
	}
	return environ(env)
}

// parseSignal parses a signal in the forms that images use: SIGQUIT, QUIT, 3 or SIGRTMIN+3.
func parseSignal(text string) (int, error) {
	if text == "" {
		return 0, nil
	}
	const firstRealTime = 34 // the C library reserves the kernel's first two real-time signals
	name := "SIG" + strings.TrimPrefix(strings.ToUpper(text), "SIG")
	n, err := strconv.Atoi(text)
	if after, found := strings.CutPrefix(name, "SIGRTMIN"); found {
		n, err = strconv.Atoi(cmp.Or(after, "0"))
		n += firstRealTime
	} else if err != nil {
		n, err = int(unix.SignalNum(name)), nil
	}
	if err != nil || n < 1 || n > 64 {
		return 0, fmt.Errorf("%w: %q is not a valid stop signal", isolate.ErrStart, text)
	}
	return n, nil
}

func environ(env map[string]string) []string {
	list := make([]string, 0, len(env))
	for name, value := range env {
		list = append(list, name+"="+value)
	}
	slices.Sort(list)
	return list
}

// overrideEnv returns env with the variables in more added or replaced.
func overrideEnv(env []string, more map[string]string) []string {
	all := map[string]string{}
	for _, v := range env {
		name, value, _ := strings.Cut(v, "=")
		all[name] = value
	}
	maps.Copy(all, more)
	return environ(all)
}
