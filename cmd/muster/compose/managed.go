package compose

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"

	composecli "github.com/compose-spec/compose-go/v2/cli"
	"github.com/compose-spec/compose-go/v2/consts"
	"github.com/spf13/cobra"

	"muster/cmd/muster/cli"
	"muster/cmd/muster/compose/draft"
	"muster/node/client"
	"muster/node/frameworks/definition"
	"muster/node/secrets/catalog"
)

// PlanRelease is the draft.Planner of `muster apply`.
func PlanRelease(c *cobra.Command, nodes *client.Client, s draft.Source) (*draft.Release, error) {
	files, err := filesOf(s)
	if err != nil {
		return nil, err
	}
	u, err := prepareUpdate(c, nodes, &files, nil, updateFlags{prune: s.Prune, assumed: s.Assumed})
	if err != nil {
		return nil, err
	}
	// The nodes may get the missing settings from the same directory, so only the release can fail for them.
	if err := u.checkSettings(); err != nil && cli.IsDryRun(c) {
		u.warnInLines(err.Error())
	}
	p, err := u.plan()
	if err != nil {
		return nil, err
	}
	if u.onlyRestartsCompleted(p) { // such a project would otherwise never match its file
		p.Runs = []string{}
		p.Idle = true
	}

	r := u.describeRelease(p)
	r.Deploy = func() error {
		if p.Idle && !r.Differs && len(p.Builds) == 0 {
			return nil
		}
		return u.upAgain(&files, r.Removed)
	}
	return r, nil
}

// onlyRestartsCompleted reports whether a plan does nothing but restart services that have exited with status 0.
func (u *update) onlyRestartsCompleted(p plan) bool {
	isDue := func(id string) bool {
		a := u.current.service(id)
		return a == nil || a.Exited.Failure() != nil
	}
	return len(p.Runs) > 0 && !p.hasEdits() && !slices.ContainsFunc(p.Runs, isDue)
}

func (u *update) describeRelease(p plan) *draft.Release {
	r := &draft.Release{
		Project: u.project.Name, IsNew: len(u.current.withContainers().summary()) == 0,
		Differs: p.hasEdits() || len(p.Runs) > 0, Changes: p.Changes, Removed: sortedKeys(u.obsolete().summary()),
		Details: p, Print: p.print,
	}
	r.Kept = slices.DeleteFunc(sortedKeys(u.orphans.summary()), func(id string) bool {
		return slices.Contains(r.Removed, id)
	})
	for _, unit := range u.units {
		r.Units = append(r.Units, unit.ID)
	}
	for _, item := range u.project.Items {
		if item.Kind == catalog.Config {
			r.Configs = append(r.Configs, item.Name)
		}
	}
	return r
}

// upAgain deploys a new translation of the files, because the nodes and configs may have changed since the plan. It
// removes only the services and jobs whose IDs are in mayRemove.
func (u *update) upAgain(files *projectFiles, mayRemove []string) error {
	c := u.cmd
	defer c.SetOut(c.OutOrStdout())
	c.SetOut(io.Discard)

	next, err := prepareUpdate(c, u.nodes, files, nil, updateFlags{prune: u.prune, warned: u.warned, isConfirmed: true})
	if err != nil {
		return err
	}
	for id := range next.obsolete().summary() {
		if !slices.Contains(mayRemove, id) {
			return errors.New("another command has changed the project in the meantime: apply again")
		}
	}
	return next.up(upFlags{noWait: !cli.Waits(c)})
}

// filesOf selects the files that a Compose command would select in the project's directory.
func filesOf(s draft.Source) (projectFiles, error) {
	files := projectFiles{dir: s.Dir, parent: s.Parent}
	for _, name := range []string{consts.ComposeFilePath, consts.ComposeProjectName} {
		if os.Getenv(name) != "" {
			return files, fmt.Errorf("$%s would apply to every project: set it in the project's .env instead", name)
		}
	}
	if s.Parent != "" {
		if problem := definition.CheckGroupID(s.Parent); problem != "" {
			return files, fmt.Errorf("the group %s is invalid: %s", s.Parent, problem)
		}
	}

	// The loader would resolve the .env file's COMPOSE_FILE against the current directory.
	options, err := composecli.NewProjectOptions(nil, composecli.WithWorkingDirectory(s.Dir), composecli.WithOsEnv,
		composecli.WithEnvFiles(), composecli.WithDotEnv)
	if err != nil {
		return files, err
	}
	separator := options.Environment[consts.ComposePathSeparator]
	if separator == "" {
		separator = string(os.PathListSeparator)
	}
	for name := range strings.SplitSeq(options.Environment[consts.ComposeFilePath], separator) {
		if filepath.IsAbs(name) {
			files.files = append(files.files, name)
		} else if name != "" {
			files.files = append(files.files, filepath.Join(s.Dir, name))
		}
	}
	return files, nil
}
