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
	"muster/cmd/muster/output"
	"muster/node/client"
	"muster/node/frameworks/definition"
	"muster/node/frameworks/services/marathon"
	"muster/node/secrets/catalog"
)

// IsProjectFile reports whether a file's name is one of the default names of a Compose file.
func IsProjectFile(name string) bool { return slices.Contains(composecli.DefaultFileNames, name) }

// Source is a project in a directory of `muster apply`.
type Source struct {
	Dir     string   // contains the Compose file
	Parent  string   // the group that contains the project, such as /team-a; "" selects the user's default
	Prune   bool     // remove the services and jobs that are no longer in the file, unless they have volumes
	Assumed []string // the configs that will be stored before the release, as config:NAME
}

// Draft is the release that `up` would submit for a Source.
type Draft struct {
	Project string // the qualified name
	IsNew   bool

	Units   []string                    // IDs of the file's services and jobs
	Configs []string                    // names of the file's own configs
	Changes []marathon.DefinitionChange // of services and jobs
	Removed []string                    // IDs of the services and jobs that the release removes
	Kept    []string                    // IDs of those that stay, although they are no longer in the file

	plan   plan
	files  projectFiles
	flags  updateFlags
	isIdle bool // a release would neither change nor wait for anything
}

// Prepare loads a project, and has the leader plan its release. It changes nothing.
func (s Source) Prepare(c *cobra.Command, nodes *client.Client) (*Draft, error) {
	files, err := s.projectFiles()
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

	d := &Draft{
		Project: u.project.Name, IsNew: len(u.current.withContainers().summary()) == 0,
		Changes: p.Changes, Removed: sortedKeys(u.obsolete().summary()),
		plan: p, files: files, flags: updateFlags{prune: s.Prune, warned: u.warned, isConfirmed: true},
	}
	d.Kept = slices.DeleteFunc(sortedKeys(u.orphans.summary()), func(id string) bool {
		return slices.Contains(d.Removed, id)
	})
	for _, unit := range u.units {
		d.Units = append(d.Units, unit.ID)
	}
	for _, item := range u.project.Items {
		if item.Kind == catalog.Config {
			d.Configs = append(d.Configs, item.Name)
		}
	}
	d.isIdle = d.ignoreCompleted(u.current) || p.Idle
	return d, nil
}

// ignoreCompleted clears the plan if it would only restart services that have exited with status 0, and reports that.
// Such a project would otherwise never match its file.
func (d *Draft) ignoreCompleted(current *deployed) bool {
	isDue := func(id string) bool {
		a := current.service(id)
		return a == nil || a.Exited.Failure() != nil
	}
	if len(d.plan.Runs) == 0 || d.plan.hasEdits() || slices.ContainsFunc(d.plan.Runs, isDue) {
		return false
	}
	d.plan.Runs = []string{}
	return true
}

// projectFiles selects the files that a Compose command would select in the project's directory.
func (s Source) projectFiles() (projectFiles, error) {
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

// Differs reports whether the release is known to change something. Only a build shows whether an image changes.
func (d *Draft) Differs() bool { return d.plan.hasEdits() || len(d.plan.Runs) > 0 }

// Details returns the JSON value that `up --dry-run` prints.
func (d *Draft) Details() any { return d.plan }

// Print prints the changes as `up --dry-run` does.
func (d *Draft) Print(out *output.Printer) { d.plan.print(out) }

// Deploy is `up`, but writes nothing to standard output, and asks for no confirmation. It does nothing if the project
// is ready and matches its files. It translates them again, because the nodes and configs may have changed.
func (d *Draft) Deploy(c *cobra.Command, nodes *client.Client) error {
	if d.isIdle && !d.Differs() && len(d.plan.Builds) == 0 {
		return nil
	}
	defer c.SetOut(c.OutOrStdout())
	c.SetOut(io.Discard)

	u, err := prepareUpdate(c, nodes, &d.files, nil, d.flags)
	if err != nil {
		return err
	}
	for id := range u.obsolete().summary() {
		if !slices.Contains(d.Removed, id) {
			return errors.New("another command has changed the project in the meantime: apply again")
		}
	}
	return u.up(upFlags{noWait: !cli.Waits(c)})
}
