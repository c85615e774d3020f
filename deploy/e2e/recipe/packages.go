package recipe

import (
	"context"
	"fmt"
	"maps"
	"os/exec"
	"path"
	"slices"
	"strings"

	"muster/deploy/testbed"
)

// packageIndex describes the available Debian packages. Unlike apt, it can omit a dependency, such as one that only an
// installation script needs.
type packageIndex struct {
	files     map[string]string   // NAME_VERSION_ARCHITECTURE, as apt-get download names the file
	depends   map[string][]string // each element has alternatives, as in "a (>= 1) | b"
	providers map[string][]string // of virtual packages
}

func readPackageIndex(ctx context.Context) (packageIndex, error) {
	out, err := testbed.Output(ctx, nil, exec.Command("sh", "-ec", "apt-get update -qq >&2; apt-cache dumpavail"))
	return parsePackageIndex(string(out)), err
}

func parsePackageIndex(text string) packageIndex {
	index := packageIndex{map[string]string{}, map[string][]string{}, map[string][]string{}}
	var name string
	for line := range strings.SplitSeq(text, "\n") {
		switch field, value, _ := strings.Cut(line, ": "); field {
		case "Package":
			name = value
		case "Version":
			index.files[name] = name + "_" + strings.ReplaceAll(value, ":", "%3a") + index.files[name]
		case "Architecture":
			index.files[name] += "_" + value
		case "Depends", "Pre-Depends":
			index.depends[name] = append(index.depends[name], strings.Split(value, ", ")...)
		case "Provides":
			for virtual := range strings.SplitSeq(value, ", ") {
				index.providers[packageName(virtual)] = append(index.providers[packageName(virtual)], name)
			}
		}
	}
	return index
}

// packageName removes the version and the architecture from a dependency.
func packageName(dependency string) string {
	return dependency[:strings.IndexAny(dependency+" ", " :")]
}

// resolve returns the wanted packages and their dependencies. It does not follow those that match a pattern in omit.
func (x packageIndex) resolve(wanted, omit []string) ([]string, error) {
	selected := map[string]bool{}
	isSatisfied := func(name string) bool {
		return selected[name] || slices.ContainsFunc(omit, func(pattern string) bool {
			matched, err := path.Match(pattern, name)
			return err == nil && matched
		})
	}
	for queue := slices.Clone(wanted); len(queue) > 0; queue = queue[1:] {
		var candidates []string
		for alternative := range strings.SplitSeq(queue[0], " | ") {
			name := packageName(alternative)
			candidates = append(append(candidates, name), x.providers[name]...)
		}
		if selected[queue[0]] || !slices.Contains(wanted, queue[0]) && slices.ContainsFunc(candidates, isSatisfied) {
			continue
		}
		i := slices.IndexFunc(candidates, func(name string) bool { return x.files[name] != "" })
		if i < 0 {
			return nil, fmt.Errorf("unknown Debian package %q", queue[0])
		}
		if name := candidates[i]; !selected[name] {
			selected[name], queue = true, append(queue, x.depends[name]...)
		}
	}
	return slices.Sorted(maps.Keys(selected)), nil
}
