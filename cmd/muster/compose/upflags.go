package compose

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/compose-spec/compose-go/v2/types"
	"github.com/spf13/cobra"

	"muster/cmd/muster/compose/translate"
	"muster/node/frameworks/definition"
	"muster/node/frameworks/projects"
)

// dockerFlags select what an update deploys and recreates.
type dockerFlags struct {
	noDeps, noRecreate, recreate, recreateDeps bool

	scale  []string // SERVICE=N
	oneOff string   // the service of `run`, which gets its image, storage and dependencies, but is not deployed
}

// addDockerFlags adds Docker Compose's flags of up.
func (f *upFlags) addDockerFlags(c *cobra.Command) {
	flags := c.Flags()
	flags.BoolVar(&f.recreate, "force-recreate", false, "replace the containers of SERVICE even if nothing has changed")
	flags.BoolVar(&f.recreateDeps, "always-recreate-deps", false, "replace the containers of the dependencies of SERVICE")
	flags.BoolVar(&f.noRecreate, "no-recreate", false, "only start and scale the services that are already deployed")
	flags.StringArrayVar(&f.scale, "scale", nil, "run N replicas of a service, as SERVICE=N")
	flags.Var(upTimeout{f}, "timeout", "stop waiting after a time such as 5m; a number above 0 means --stop-timeout")
	flags.Func("wait-timeout", "stop waiting after this many `seconds` (default: never)", func(text string) error {
		n, err := strconv.ParseUint(text, 10, 31)
		f.timeout = time.Duration(n) * time.Second
		return err
	})
	f.stopTimeout.add(c, "stop-timeout")
	f.addStartFlags(c)
	c.MarkFlagsMutuallyExclusive("no-recreate", "force-recreate")
	c.MarkFlagsMutuallyExclusive("no-recreate", "always-recreate-deps")
}

// addStartFlags adds the flags that up and run have in common.
func (f *updateFlags) addStartFlags(c *cobra.Command) {
	c.Flags().BoolVar(&f.noDeps, "no-deps", false, "do not deploy or wait for the dependencies of SERVICE")
	c.Flags().Func("pull", "override pull_policy with the `policy` always, missing or never", func(text string) error {
		switch text {
		case types.PullPolicyAlways, types.PullPolicyMissing, types.PullPolicyNever:
			f.pull = text
		case "policy":
		default:
			return errors.New("expected always, missing or never")
		}
		return nil
	})
}

// upTimeout is the value of `up --timeout`. Docker Compose's flag is a number, and muster's own is a duration.
type upTimeout struct{ flags *upFlags }

func (upTimeout) Type() string   { return "duration" }
func (upTimeout) String() string { return "" }

func (t upTimeout) Set(text string) error {
	d, err := time.ParseDuration(text)
	if err == nil {
		t.flags.timeout = d
	} else if t.flags.stopTimeout.Set(text) == nil {
		return nil
	}
	return err
}

func (f *updateFlags) applyScale(project *types.Project) error {
	for _, text := range f.scale {
		name, number, _ := strings.Cut(text, "=")
		n, err := strconv.ParseUint(number, 10, 31)
		s, known := project.Services[name]
		if err != nil || !known {
			return fmt.Errorf("--scale: got %q, expected SERVICE=N with one of %s", text,
				strings.Join(project.ServiceNames(), ", "))
		}
		if extra, _ := s.Extensions["x-muster"].(map[string]any); extra["mode"] == definition.Global ||
			s.Deploy != nil && s.Deploy.Mode == definition.Global {
			return fmt.Errorf("--scale: %s is global: change its placement, or use `muster compose stop %[1]s`", name)
		}
		s.SetScale(int(n))
		project.Services[name] = s
	}
	return nil
}

// scalesToZero reports whether the last --scale for a service is 0.
func (f *dockerFlags) scalesToZero(service string) bool {
	for _, text := range slices.Backward(f.scale) {
		if number, ok := strings.CutPrefix(text, service+"="); ok {
			n, err := strconv.Atoi(number)
			return err == nil && n == 0
		}
	}
	return false
}

// omitDependencies applies --no-deps to a unit.
func (u *update) omitDependencies(unit *translate.Unit) {
	if u.noDeps && len(u.selected) > 0 {
		unit.Needs = slices.DeleteFunc(unit.Needs, func(need translate.Dependency) bool {
			return !slices.Contains(u.selected, need.Unit.Name)
		})
	}
}

// recreates reports whether the flags require new containers for a unit.
func (u *update) recreates(unit *translate.Unit) bool {
	if len(u.selected) == 0 || slices.Contains(u.selected, unit.Name) {
		return u.recreate
	}
	return u.recreateDeps
}

// recreated returns the IDs of the deployed services for which the flags or depends_on require new containers.
func (u *update) recreated() (ids []string) {
	for _, unit := range u.units {
		if (u.recreates(unit) || slices.Contains(u.dependents, unit.ID)) && u.current.service(unit.ID) != nil {
			ids = append(ids, unit.ID)
		}
	}
	return ids
}

// keepsDeployed reports whether --no-recreate applies to a unit.
func (u *update) keepsDeployed(unit *translate.Unit) bool {
	if !u.noRecreate {
		return false
	}
	current, ok := u.current.active().summary()[unit.ID]
	return ok && current.Labels[replacedLabel] == ""
}

// checkRestartable fails if the flags keep the update from stopping services or jobs, or from starting them again.
func (u *update) checkRestartable(d *deployed) error {
	for _, name := range d.names() {
		if u.noRecreate || name == u.oneOff && d.named([]string{name}).mayRun() {
			return fmt.Errorf("%s would have to restart: run `muster compose up %[1]s` first", name)
		}
	}
	return nil
}

// useDeployedDefinitions applies --no-recreate: only the number of replicas comes from the file.
func (u *update) useDeployedDefinitions() error {
	for _, unit := range u.units {
		a := u.current.service(unit.ID)
		if a == nil || !u.keepsDeployed(unit) {
			continue
		}
		if u.storage.MustStopForMove(a.ID) {
			return fmt.Errorf("--no-recreate: %s has to restart, because one of its volumes moves", unit.Name)
		}
		kept, replicas := projects.Resumed(a.App), unit.Definition["instances"]
		unit.Definition = nil
		if err := convert(kept, &unit.Definition); err != nil {
			return err
		}
		if replicas != nil && !kept.CountIsManaged() {
			unit.Definition["instances"] = replicas
		}
	}
	return nil
}
