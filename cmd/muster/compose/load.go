package compose

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	composecli "github.com/compose-spec/compose-go/v2/cli"
	"github.com/compose-spec/compose-go/v2/errdefs"
	"github.com/compose-spec/compose-go/v2/paths"
	"github.com/compose-spec/compose-go/v2/types"
	"github.com/sirupsen/logrus"
	"github.com/spf13/cobra"

	"muster/cmd/muster/compose/translate"
	"muster/cmd/muster/imageclient"
	"muster/cmd/muster/output"
	"muster/cmd/muster/secretclient"
	"muster/node/client"
	"muster/node/frameworks/document"
	"muster/node/secrets/catalog"
)

// projectFiles holds the flags that select a Compose project. They have the same meaning as in Docker Compose.
type projectFiles struct {
	files, envFiles, profiles []string
	name, dir                 string
	parent                    string // the group of a project whose name comes from its files; see draft.Source

	isUsersGroup bool // the user is limited to the selected project; set by qualify
}

func (p *projectFiles) addFlags(c *cobra.Command) {
	f := c.PersistentFlags()
	f.StringArrayVarP(&p.files, "file", "f", nil,
		"Compose file; repeat to merge several (default $COMPOSE_FILE, or compose.yaml with its override file)")
	f.StringVarP(&p.name, "project-name", "p", "",
		"project `name`, or GROUP/NAME (default: the file's key name, or its directory's name)")
	f.StringVar(&p.dir, "project-directory", "", "directory for relative paths (default: that of the first file)")
	f.StringArrayVar(&p.envFiles, "env-file", nil, "file with variables for the Compose file (default: .env)")
	f.StringArrayVar(&p.profiles, "profile", nil, "also run the services of this profile (default $COMPOSE_PROFILES)")
}

func (p *projectFiles) options(more ...composecli.ProjectOptionsFn) (*composecli.ProjectOptions, error) {
	_, name := p.splitName()
	return composecli.NewProjectOptions(p.files, append([]composecli.ProjectOptionsFn{
		composecli.WithWorkingDirectory(p.dir), composecli.WithOsEnv,
		// The .env of the current directory may set COMPOSE_FILE, which in turn selects the project's own .env.
		composecli.WithEnvFiles(p.envFiles...), composecli.WithDotEnv,
		composecli.WithConfigFileEnv, composecli.WithDefaultConfigPath,
		composecli.WithEnvFiles(p.envFiles...), composecli.WithDotEnv,
		composecli.WithDefaultProfiles(p.profiles...), composecli.WithName(name),
		composecli.WithLoadOptions(limitPortRanges, limitExpandedText),
		composecli.WithConsistency(false), // see checkConsistency
	}, more...)...)
}

// load reads the project, and returns it as input for the translation. It activates the profiles of the given services.
func (p *projectFiles) load(c *cobra.Command, services []string) (translate.Input, error) {
	in := translate.Input{Read: readLocal, Stat: statLocal, IsFile: isRegularFile}
	in.Parent, _ = p.splitName()
	warnings := captureWarnings()
	project, err := p.loadProject(c.Context(), composecli.WithoutEnvironmentResolution)
	if loaded := project; err == nil {
		project, err = limitMemory(c.Context(), func() (*types.Project, error) {
			enabled, err := loaded.WithServicesEnabled(services...)
			if err != nil {
				return nil, err
			}
			return resolveEnvironment(disableUnloadable(enabled, services))
		})
	}
	if err == nil {
		in.Project = project
		in.Relative, err = p.relativeBinds(c.Context(), project)
	}
	for _, text := range warnings() {
		warnf(c, "%s", text)
	}
	return in, err
}

// loadForCluster is like load, but also finds the project's parent group.
func (p *projectFiles) loadForCluster(c *cobra.Command, nodes *client.Client, names []string) (translate.Input, error) {
	in, err := p.load(c, names)
	if err != nil {
		return in, err
	}
	project, err := p.qualify(c.Context(), nodes, in.Project.Name)
	if err != nil {
		return in, err
	}
	in.Parent = path.Dir("/" + project)
	in.ParentIsHidden = p.isUsersGroup && in.Parent != "/"

	images, err := imageclient.FetchNames(c.Context(), nodes)
	in.ExpandImage = images.Expand
	return in, err
}

func (p *projectFiles) loadProject(ctx context.Context, more ...composecli.ProjectOptionsFn) (*types.Project, error) {
	return limitMemory(ctx, func() (*types.Project, error) { return p.readProject(ctx, more) })
}

func (p *projectFiles) readProject(ctx context.Context, more []composecli.ProjectOptionsFn) (*types.Project, error) {
	options, err := p.options(more...)
	if err != nil {
		return nil, err
	}
	project, err := loadWithinLimits(ctx, options)
	if errors.Is(err, errdefs.ErrNotFound) && len(options.ConfigPaths) == 0 {
		return nil, errors.New("there is no compose.yaml or docker-compose.yml in this directory or above: use --file")
	}
	if err != nil && strings.HasPrefix(err.Error(), "invalid spec:") { // the loader does not name this key
		return nil, fmt.Errorf("volumes: %w", err)
	}
	if err != nil {
		return nil, explainSyntaxError(err, options.ConfigPaths)
	}
	if err := checkConsistency(project); err != nil {
		return nil, err
	}
	return project, nil
}

// explainSyntaxError replaces a YAML error of the loader with one that names the file.
func explainSyntaxError(err error, files []string) error {
	if !strings.HasPrefix(err.Error(), "yaml: ") {
		return err
	}
	for _, file := range files {
		text, _ := os.ReadFile(file) // standard input cannot be read again, and keeps the loader's error
		if detailed := document.CheckSyntax(file, text); detailed != nil {
			return detailed
		}
	}
	return err
}

// disableUnloadable disables the services that lack an env_file, unless the selected services need them.
func disableUnloadable(project *types.Project, selected []string) *types.Project {
	if len(selected) == 0 {
		return project
	}
	needed, err := project.WithSelectedServices(selected)
	if err != nil {
		return project // a job, or an unknown name that the caller reports
	}
	return project.WithServicesDisabled(slices.DeleteFunc(project.ServiceNames(), func(name string) bool {
		_, isNeeded := needed.Services[name]
		return isNeeded || checkEnvFiles(project, name) == nil
	})...)
}

func checkEnvFiles(project *types.Project, service string) error {
	for _, f := range project.Services[service].EnvFiles {
		if _, err := os.Stat(f.Path); err != nil && f.Required {
			return fmt.Errorf("services.%s.env_file: %w", service, err)
		}
	}
	return nil
}

// resolveEnvironment reads the services' env_file entries. Unlike the loader, it names the key of a missing file.
func resolveEnvironment(project *types.Project) (*types.Project, error) {
	for _, name := range project.ServiceNames() {
		if err := checkEnvFiles(project, name); err != nil {
			return nil, err
		}
	}
	project, err := project.WithServicesEnvironmentResolved(false)
	if err != nil {
		return nil, fmt.Errorf("env_file: %w", err)
	}
	for name, job := range project.Jobs { // the loader resolves only the environment of services
		single := types.Project{Environment: project.Environment}
		single.Services = types.Services{name: {ContainerSpec: job.ContainerSpec}}
		resolved, err := single.WithServicesEnvironmentResolved(false)
		if err != nil {
			return nil, fmt.Errorf("jobs.%s.env_file: %w", name, err)
		}
		job.Environment = resolved.Services[name].Environment
		project.Jobs[name] = job
	}
	return project, nil
}

// relativeBinds returns the sources of the bind mounts that are written as relative paths, such as ../shared or ~/data.
func (p *projectFiles) relativeBinds(ctx context.Context, project *types.Project) (map[string]bool, error) {
	relative := map[string]bool{}
	if slices.Contains(p.files, "-") {
		return relative, nil // standard input cannot be read again
	}
	written, err := p.loadProject(ctx, composecli.WithResolvedPaths(false), composecli.WithoutEnvironmentResolution,
		composecli.WithoutLabelsResolution)
	if err != nil {
		return nil, err
	}
	var volumes []types.ServiceVolumeConfig
	for _, service := range written.AllServices() {
		volumes = append(volumes, service.Volumes...)
	}
	for _, job := range written.AllJobs() {
		volumes = append(volumes, job.Volumes...)
	}
	for _, v := range volumes {
		if strings.HasPrefix(v.Source, "~") {
			relative[paths.ExpandUser(v.Source)] = true
		} else if v.Type == types.VolumeTypeBind && !filepath.IsAbs(v.Source) {
			relative[filepath.Join(project.WorkingDir, v.Source)] = true
		}
	}
	return relative, nil
}

// projectName returns the qualified name of the selected project. It needs no file if the name is given.
func (p *projectFiles) projectName(c *cobra.Command, nodes *client.Client) (string, error) {
	if _, name := p.splitName(); name != "" {
		if _, err := composecli.NewProjectOptions(nil, composecli.WithName(name)); err != nil {
			return "", err
		}
		return p.qualify(c.Context(), nodes, name)
	}
	defer captureWarnings()() // they concern only deployments
	project, err := p.loadProject(c.Context(), composecli.WithoutEnvironmentResolution)
	if err != nil {
		return "", fmt.Errorf("%w\nTo select a project without its files, use --project-name", err)
	}
	return p.qualify(c.Context(), nodes, project.Name)
}

// readLocal reads a file or directory tree. Only a missing top-level path counts as fs.ErrNotExist.
func readLocal(path string) (catalog.Content, error) {
	if _, err := os.Stat(path); err != nil {
		return nil, err
	}
	content, err := secretclient.ReadContent(path)
	if errors.Is(err, fs.ErrNotExist) { // a dangling symbolic link
		err = errors.New(err.Error())
	}
	return content, err
}

func isRegularFile(path string) bool {
	info, err := os.Stat(path)
	return err == nil && info.Mode().IsRegular()
}

// warningHook collects the warnings of compose-go, which logs them with the global logger of logrus.
type warningHook struct {
	mu       sync.Mutex
	warnings []string
}

func (*warningHook) Levels() []logrus.Level { return []logrus.Level{logrus.WarnLevel} }

func (h *warningHook) Fire(e *logrus.Entry) error {
	h.mu.Lock()
	defer h.mu.Unlock()
	// The key version has no meaning in the Compose specification, so there is nothing to support.
	if !slices.Contains(h.warnings, e.Message) && !strings.Contains(e.Message, "`version` is obsolete") {
		h.warnings = append(h.warnings, e.Message)
	}
	return nil
}

// captureWarnings starts collecting compose-go's warnings. The returned function stops that, and returns them sorted.
func captureWarnings() (stop func() []string) {
	hook, logger := &warningHook{}, logrus.StandardLogger()
	hooks, out := logger.ReplaceHooks(logrus.LevelHooks{logrus.WarnLevel: {hook}}), logger.Out
	logger.SetOutput(io.Discard)
	return func() []string {
		logger.ReplaceHooks(hooks)
		logger.SetOutput(out)
		return slices.Sorted(slices.Values(hook.warnings))
	}
}

// translateProject translates a project and prints the warnings.
func translateProject(c *cobra.Command, in translate.Input) (*translate.Project, error) {
	project, err := translate.Translate(in)
	for _, text := range project.Warnings {
		warnf(c, "%s", text)
	}
	return project, err
}

// printNotes explains the translation. A deployment leaves that out, so that its warnings stand out.
func printNotes(c *cobra.Command, project *translate.Project) {
	for _, text := range project.Notes {
		output.Notef(c, "note: %s", text)
	}
}
