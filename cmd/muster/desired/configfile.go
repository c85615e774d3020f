package desired

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"path/filepath"
	"strconv"
	"strings"
	"unicode/utf8"

	"muster/cmd/muster/secretclient"
	"muster/node/secrets/catalog"
)

// maxInlineText limits the content in an exported definition, which must stay below deffile.MaxSize with escapes.
const maxInlineText = 256 << 10

// configFile is the definition of a config.
type configFile struct {
	Name  string         `json:"name"`
	Scope *catalog.Scope `json:"scope,omitempty"` // nil keeps the scope
	source
	Files []treeEntry `json:"files,omitempty"`
}

// source is the content of a config or of one of its files.
type source struct {
	Mode string  `json:"mode,omitempty"` // octal
	Text *string `json:"text,omitempty"`
	From string  `json:"from,omitempty"` // relative to the top directory
}

type treeEntry struct {
	Path string `json:"path"`
	Dir  bool   `json:"dir,omitempty"`
	source
}

// newConfigFile returns the definition of a config. It refers to large and binary files by their hashes, and adds them
// to attachments unless that is nil.
func newConfigFile(name string, scope catalog.Scope, content catalog.Content, attachments map[string][]byte) configFile {
	file, budget := configFile{Name: name, Scope: &scope}, maxInlineText
	for _, f := range content.Sorted() {
		var s source
		if f.Mode != 0 {
			s.Mode = fmt.Sprintf("%04o", f.Mode)
		}
		switch {
		case f.Dir:
		case len(f.Data) <= budget && utf8.Valid(f.Data):
			s.Text, budget = new(string(f.Data)), budget-len(f.Data)
		default:
			if s.From = fmt.Sprintf("%s/%x", filesDir, sha256.Sum256(f.Data)); attachments != nil {
				attachments[s.From] = f.Data
			}
		}
		if content.IsDir() {
			file.Files = append(file.Files, treeEntry{f.Path, f.Dir, s})
		} else {
			file.source = s
		}
	}
	return file
}

func (file configFile) content(dir string) (all catalog.Content, err error) {
	if len(file.Files) == 0 {
		return file.read(dir)
	}
	if file.source != (source{}) {
		return nil, errors.New("files: cannot be used together with text, from or mode")
	}
	for _, e := range file.Files {
		if e.Dir && e.Text == nil {
			e.Text = new("")
		}
		one, err := e.read(dir)
		if err == nil && one.IsDir() {
			err = fmt.Errorf("from: %q is a directory", e.From)
		}
		if err != nil {
			return nil, fmt.Errorf("file %q: %w", e.Path, err)
		}
		one[0].Path, one[0].Dir = e.Path, e.Dir
		all = append(all, one[0])
	}
	return all, nil
}

func (s source) read(dir string) (content catalog.Content, err error) {
	switch {
	case (s.Text == nil) == (s.From == ""):
		return nil, errors.New("set either text or from")
	case s.Text != nil:
		content = catalog.Value([]byte(*s.Text))
	default:
		if content, err = readInside(dir, s.From); err != nil {
			return nil, fmt.Errorf("from: %w", err)
		}
	}
	if s.Mode != "" {
		mode, err := strconv.ParseUint(strings.TrimPrefix(s.Mode, "0o"), 8, 9)
		if err != nil || content.IsDir() {
			return nil, fmt.Errorf("mode: got %q, expected the octal permissions of one file, such as 0755", s.Mode)
		}
		content[0].Mode = uint32(mode)
	}
	return content, nil
}

// readInside reads a file or a tree in dir. A pull request must not be able to print or upload other files of the
// machine that checks it, which include the credentials in .git.
func readInside(dir, name string) (catalog.Content, error) {
	root, err := filepath.Abs(dir)
	if err == nil {
		root, err = filepath.EvalSymlinks(root)
	}
	if err != nil {
		return nil, err
	}
	target, err := filepath.EvalSymlinks(filepath.Join(root, strings.ReplaceAll(name, `\`, "/")))
	if err != nil {
		return nil, err
	}
	if relative, err := filepath.Rel(filepath.Join(root, filesDir), target); err != nil || !filepath.IsLocal(relative) {
		return nil, fmt.Errorf("%q is outside %s", name, filepath.Join(dir, filesDir))
	}
	return secretclient.ReadContent(target)
}
