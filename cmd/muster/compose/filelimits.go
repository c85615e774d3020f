package compose

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"

	composecli "github.com/compose-spec/compose-go/v2/cli"
	"github.com/compose-spec/compose-go/v2/dotenv"
	"github.com/compose-spec/compose-go/v2/interpolation"
	"github.com/compose-spec/compose-go/v2/loader"
	"github.com/compose-spec/compose-go/v2/template"
	"github.com/compose-spec/compose-go/v2/types"
	"go.yaml.in/yaml/v3"
)

// compose-go takes quadratic time in each of these numbers.
const (
	maxAliases = 5000 // of one anchor
	maxNesting = 100  // levels of lists and mappings, of included files, and of extends
)

// fileChecker applies the limits to a project's files before compose-go reads them, because it has no hook for that.
// The checker skips whatever it cannot read or parse, so that the loader reports those errors.
type fileChecker struct {
	checked map[string]bool // by path
}

// fileScope is the context in which the loader reads a file.
type fileScope struct {
	dir   string // the base of relative paths
	env   types.Mapping
	depth int // the number of files that lead to this one
}

func (s fileScope) resolve(path string) string {
	if filepath.IsAbs(path) {
		return path
	}
	return filepath.Join(s.dir, path)
}

// loadWithinLimits loads a project unless one of its files exceeds a limit.
func loadWithinLimits(ctx context.Context, options *composecli.ProjectOptions) (*types.Project, error) {
	dir, err := options.GetWorkingDir()
	if err != nil {
		return nil, err
	}
	c, scope := fileChecker{checked: map[string]bool{}}, fileScope{dir: dir, env: options.Environment}
	for _, file := range options.ConfigPaths {
		if err := c.checkFile(file, scope); err != nil {
			return nil, err
		}
	}
	if !slices.Contains(options.ConfigPaths, "-") {
		return options.LoadProject(ctx)
	}

	text, err := io.ReadAll(os.Stdin)
	if err != nil {
		return nil, err
	}
	if err := c.checkText("<stdin>", text, scope); err != nil {
		return nil, err
	}
	restore, err := replaceStdin(text)
	if err != nil {
		return nil, err
	}
	defer restore()
	return options.LoadProject(ctx)
}

// replaceStdin makes os.Stdin, which the loader reads itself, return the text.
func replaceStdin(text []byte) (restore func(), err error) {
	r, w, err := os.Pipe()
	if err != nil {
		return nil, err
	}
	go func() {
		defer w.Close()
		_, _ = w.Write(text) // fails only if the loader has stopped reading
	}()
	original := os.Stdin
	os.Stdin = r
	return func() {
		os.Stdin = original
		_ = r.Close() // it was only read
	}, nil
}

func (c fileChecker) checkFile(path string, scope fileScope) error {
	if c.checked[path] || !isRegularFile(path) { // other files cannot be read twice
		return nil
	}
	c.checked[path] = true
	if scope.depth > maxNesting {
		return fmt.Errorf("%s: include and extends are nested more than %d levels deep", path, maxNesting)
	}
	text, _ := os.ReadFile(path)
	return c.checkText(path, text, scope)
}

func (c fileChecker) checkText(name string, text []byte, scope fileScope) error {
	var root yaml.Node
	for d := yaml.NewDecoder(bytes.NewReader(text)); d.Decode(&root) == nil; {
		shape := documentShape{aliases: map[*yaml.Node]int{}, heights: map[*yaml.Node]int{}}
		if _, err := shape.measure(&root, 0); err != nil {
			return fmt.Errorf("%s:%w", name, err)
		}
		if err := c.checkReferences(name, &root, scope); err != nil {
			return err
		}
	}
	return nil
}

// documentShape measures a YAML document without expanding its aliases. The keys are anchored nodes.
type documentShape struct{ aliases, heights map[*yaml.Node]int }

// measure returns the number of levels below a node at the given depth. An error starts with the line number.
func (s documentShape) measure(n *yaml.Node, depth int) (height int, err error) {
	if n.Kind == yaml.AliasNode {
		s.aliases[n.Alias]++
		if s.aliases[n.Alias] > maxAliases {
			return 0, fmt.Errorf("%d: the anchor %.40q has more than %d aliases", n.Line, n.Value, maxAliases)
		}
		height = s.heights[n.Alias] // 0 in a cycle, which the loader rejects
	}
	if depth+height > maxNesting {
		return 0, fmt.Errorf("%d: nested more than %d levels deep", n.Line, maxNesting)
	}
	for _, child := range n.Content {
		below, err := s.measure(child, depth+1)
		if err != nil {
			return 0, err
		}
		height = max(height, below+1)
	}
	if n.Anchor != "" {
		s.heights[n] = height
	}
	return height, nil
}

// references are the parts of a Compose file that refer to other files or services.
type references struct {
	Include        []any
	Services, Jobs map[string]struct{ Extends any }
}

// checkReferences checks the files that a document includes or extends.
func (c fileChecker) checkReferences(name string, root *yaml.Node, scope fileScope) error {
	var refs references
	_ = root.Decode(&refs) // it decodes the valid parts
	for _, entry := range refs.Include {
		if err := c.checkInclude(scope.expand(entry, "path"), scope); err != nil {
			return err
		}
	}
	for _, section := range []map[string]struct{ Extends any }{refs.Services, refs.Jobs} {
		bases := map[string]string{} // those in the same file
		for _, service := range sortedKeys(section) {
			extends := scope.expand(section[service].Extends, "service")
			if file, ok := extends["file"].(string); ok {
				path := scope.resolve(file)
				if err := c.checkFile(path, fileScope{filepath.Dir(path), scope.env, scope.depth + 1}); err != nil {
					return err
				}
			} else if base, ok := extends["service"].(string); ok {
				bases[service] = base
			}
		}
		if service := findLongChain(bases); service != "" {
			return fmt.Errorf("%s: the extends of %.80q are nested more than %d levels deep", name, service, maxNesting)
		}
	}
	return nil
}

// expand returns an entry of include or extends in its long form, with its variables substituted. A string is short for
// a mapping with the given key.
func (s fileScope) expand(entry any, key string) map[string]any {
	fields, isLong := entry.(map[string]any)
	if !isLong {
		fields = map[string]any{key: entry}
	}
	options := interpolation.Options{Substitute: template.Substitute, LookupValue: s.env.Resolve}
	limitExpandedText(&loader.Options{Interpolate: &options})
	expanded, _ := interpolation.Interpolate(fields, options)
	return expanded
}

// checkInclude resolves an entry of include as loader.ApplyInclude does.
func (c fileChecker) checkInclude(entry map[string]any, parent fileScope) error {
	var include types.IncludeConfig
	if loader.Transform(entry, &include) != nil || len(include.Path) == 0 {
		return nil
	}
	dir := parent.resolve(cmp.Or(include.ProjectDirectory, filepath.Dir(include.Path[0])))
	envFiles := []string{filepath.Join(dir, ".env")}
	if len(include.EnvFile) > 0 {
		envFiles = nil
		for _, file := range include.EnvFile {
			envFiles = append(envFiles, parent.resolve(file))
		}
	}
	envFiles = slices.DeleteFunc(envFiles, func(file string) bool { return !isRegularFile(file) })
	env, _ := dotenv.GetEnvFromFile(parent.env, envFiles)

	scope := fileScope{dir, parent.env.Clone().Merge(env), parent.depth + 1}
	for _, path := range include.Path {
		if err := c.checkFile(parent.resolve(path), scope); err != nil {
			return err
		}
	}
	return nil
}

// findLongChain returns a service with more than maxNesting distinct bases, or "".
func findLongChain(bases map[string]string) string {
	for _, service := range sortedKeys(bases) {
		chain := map[string]bool{}
		for base := bases[service]; base != "" && !chain[base]; base = bases[base] {
			chain[base] = true
			if len(chain) > maxNesting {
				return service
			}
		}
	}
	return ""
}
