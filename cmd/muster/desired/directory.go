package desired

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"muster/cmd/muster/compose/draft"
	"muster/cmd/muster/deffile"
)

// filesDir is the subdirectory for the content of configs.
const filesDir = "files"

// readDirectory returns the definitions by kind.dir. A kind without a subdirectory has no entry.
//
// Anything that may be a misplaced or damaged definition is an error, because skipping it would prune its object.
func readDirectory(dir string, kinds []kind) (map[string][]declaration, error) {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return nil, err
	}
	for _, e := range entries { // first, because the project's own directories would look like misplaced definitions
		if draft.IsProjectFile(e.Name()) {
			return nil, errMisplacedProject(filepath.Join(dir, e.Name()))
		}
	}

	var names []string
	for _, k := range kinds {
		names = append(names, k.dir)
	}
	all, expected := map[string][]declaration{}, strings.Join(append(names, projectsDir), ", ")
	for _, e := range entries {
		name := filepath.Join(dir, e.Name())
		switch at := slices.Index(names, e.Name()); {
		case at >= 0:
			if all[e.Name()], err = kinds[at].readAll(name); err != nil {
				return nil, err
			}
		case isIgnored(e.Name()), e.Name() == filesDir:
		case e.Name() == projectsDir:
			all[projectsDir] = nil // see findProjects
		case e.IsDir(), isDefinitionFile(e.Name()):
			return nil, fmt.Errorf("%s is unexpected: definitions belong in the subdirectories %s, and other files in %s",
				name, expected, filesDir)
		}
	}
	if len(all) == 0 {
		return nil, fmt.Errorf("%s has none of the subdirectories %s: `muster export DIR` creates them", dir, expected)
	}
	return all, nil
}

func errMisplacedProject(name string) error {
	return fmt.Errorf("%s is a Compose file: move it with its other files to %s/NAME, or run `muster compose up`",
		name, projectsDir)
}

func isDefinitionFile(name string) bool {
	return slices.Contains([]string{".yaml", ".yml", ".json"}, strings.ToLower(path.Ext(name)))
}

// isIgnored reports whether a file is hidden, is documentation, or comes from an editor or a file manager.
func isIgnored(name string) bool {
	name = strings.ToLower(name)
	return strings.HasPrefix(name, ".") || strings.HasSuffix(name, "~") || path.Ext(name) == ".md" ||
		name == "thumbs.db" || name == "desktop.ini"
}

func (k kind) readAll(dir string) (all []declaration, err error) {
	err = fs.WalkDir(os.DirFS(dir), ".", func(name string, e fs.DirEntry, err error) error {
		switch ignored := name != "." && isIgnored(path.Base(name)); {
		case err != nil:
			return fmt.Errorf("%s: %w", dir, err)
		case ignored && e.IsDir():
			return fs.SkipDir
		case ignored || e.IsDir():
			return nil
		}
		list, err := k.readFile(filepath.Join(dir, name))
		all = append(all, list...)
		return err
	})
	slices.SortStableFunc(all, func(a, b declaration) int { return strings.Compare(a.id, b.id) })
	for i := 1; i < len(all) && err == nil; i++ {
		if all[i].id == all[i-1].id {
			err = fmt.Errorf("%s: %s %s is already defined at %s", all[i].Position(), k.noun, all[i].id, all[i-1].Position())
		}
	}
	return all, err
}

func (k kind) readFile(name string) (all []declaration, err error) {
	if !isDefinitionFile(name) {
		return nil, fmt.Errorf("%s is not a .yaml, .yml or .json file: rename it, or move it to %s", name, filesDir)
	}
	text, err := deffile.ReadFile(name)
	if err != nil {
		return nil, err
	}
	list, err := k.schema.Parse(name, text)
	if err != nil {
		return nil, err
	}
	if len(list) == 0 {
		return nil, fmt.Errorf("%s defines no %s: delete the file if that is intended", name, k.noun)
	}
	if draft.IsProjectFile(filepath.Base(name)) && list[0].Fields["services"] != nil {
		return nil, errMisplacedProject(name)
	}
	if problems := k.schema.DescribeUnknownFields(list); len(problems) > 0 {
		return nil, errors.New(strings.Join(problems, "\n"))
	}
	for _, def := range list {
		if k.expand != nil {
			k.expand(def.Fields)
		}
		id, _ := def.Fields[k.idField].(string)
		if id == "" {
			return nil, fmt.Errorf("%s: the %s has no field %q", def.Position(), k.noun, k.idField)
		}
		if k.rooted {
			id = path.Clean("/" + id)
		}
		def.Fields[k.idField] = id
		all = append(all, declaration{def, id})
	}
	return all, nil
}
