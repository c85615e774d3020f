package secretclient

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"unicode/utf8"

	"github.com/spf13/cobra"
	"golang.org/x/term"

	"muster/cmd/muster/output"
	"muster/node/secrets/catalog"
)

// ReadInput reads the content to store from a file, from standard input, or from a prompt.
func ReadInput(c *cobra.Command, kind catalog.Kind, file string) (catalog.Content, error) {
	if file != "" && file != "-" {
		if kind == catalog.Config {
			return ReadContent(file)
		}
		data, err := ReadFile(file, kind)
		return catalog.Value(data), err
	}
	if in, ok := c.InOrStdin().(*os.File); ok && term.IsTerminal(int(in.Fd())) {
		if kind == catalog.Secret {
			return prompt(c, in)
		}
		output.Notef(c, "Reading the config from the terminal. Finish with Ctrl-D.")
	}
	data, err := readLimited(c.InOrStdin(), "standard input", kind)
	if err == nil && len(data) == 0 {
		err = errors.New("standard input is empty: pipe the value in, or use --from-file")
	}
	return catalog.Value(data), err
}

func prompt(c *cobra.Command, terminal *os.File) (catalog.Content, error) {
	var answers [2][]byte
	for i, question := range []string{"Value: ", "Repeat the value: "} {
		_, _ = output.Fprintf(c.ErrOrStderr(), "%s", question) // reading works without the prompt
		answer, err := term.ReadPassword(int(terminal.Fd()))
		output.Notef(c, "")
		if err != nil {
			return nil, err
		}
		answers[i] = answer
	}
	if !bytes.Equal(answers[0], answers[1]) {
		return nil, errors.New("the values do not match: nothing was stored; for several lines, use --from-file")
	}
	return catalog.Value(answers[0]), nil
}

// ReadFile reads a file, up to the size limit of a kind.
func ReadFile(name string, kind catalog.Kind) ([]byte, error) {
	f, err := os.Open(name)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	return readLimited(f, name, kind)
}

func readLimited(r io.Reader, source string, kind catalog.Kind) ([]byte, error) {
	data, err := io.ReadAll(io.LimitReader(r, int64(kind.MaxSize())+1))
	if err == nil && len(data) > kind.MaxSize() {
		err = tooLarge(source, kind)
	}
	return data, err
}

func tooLarge(source string, kind catalog.Kind) error {
	return fmt.Errorf("%s is larger than %d MiB, the limit for a %s", source, kind.MaxSize()>>20, kind)
}

// ReadContent reads a file or a directory tree as a config. It follows symbolic links, but in a tree only those that
// stay inside it. Of each file's mode, it keeps only whether the file is executable, because the container's users
// differ from this machine's.
func ReadContent(name string) (catalog.Content, error) {
	info, err := os.Stat(name)
	if err != nil {
		return nil, err
	}
	if !info.IsDir() {
		data, err := ReadFile(name, catalog.Config)
		return catalog.Content{{Mode: modeOf(info), Data: data}}, err
	}
	t := tree{name: name}
	if t.root, err = filepath.Abs(name); err == nil {
		t.root, err = filepath.EvalSymlinks(t.root)
	}
	if err == nil {
		err = t.add(".", nil)
	}
	return t.content, err
}

// modeOf returns 0, the default mode, for a file that is not executable.
func modeOf(info fs.FileInfo) uint32 {
	if info.Mode().IsRegular() && info.Mode()&0o100 != 0 {
		return 0o755
	}
	return 0
}

// tree collects the files below a directory.
type tree struct {
	name    string // as the user wrote it
	root    string // absolute, without symbolic links
	content catalog.Content
	size    int
}

// add adds the file or directory at a slash-separated path in the tree. parents holds the directories above it.
func (t *tree) add(relative string, parents []string) error {
	shown := filepath.Join(t.name, relative)
	target, err := filepath.EvalSymlinks(filepath.Join(t.root, relative))
	if err != nil {
		return fmt.Errorf("%s: %w", shown, err)
	}
	info, err := os.Stat(target)
	switch below, outside := filepath.Rel(t.root, target); {
	case err != nil:
		return err
	case outside != nil || !filepath.IsLocal(below):
		return fmt.Errorf("%s is a symbolic link that leads outside %s", shown, t.name)
	case slices.Contains(parents, target):
		return fmt.Errorf("%s is a symbolic link to a directory that contains it", shown)
	case !utf8.ValidString(relative):
		return fmt.Errorf("the name of %q is not valid UTF-8", shown)
	case len(t.content) >= catalog.MaxFiles:
		return fmt.Errorf("%s has more than %d files, the limit for a config", t.name, catalog.MaxFiles)
	case info.IsDir():
		return t.addDirectory(relative, append(parents, target))
	case !info.Mode().IsRegular():
		return fmt.Errorf("%s is neither a regular file nor a directory", shown)
	}
	data, err := ReadFile(shown, catalog.Config)
	if t.size += len(data); err == nil && t.size > catalog.MaxConfigSize {
		err = tooLarge(t.name, catalog.Config)
	}
	t.content = append(t.content, catalog.File{Path: relative, Mode: modeOf(info), Data: data})
	return err
}

func (t *tree) addDirectory(relative string, parents []string) error {
	entries, err := os.ReadDir(filepath.Join(t.name, relative))
	if err != nil {
		return err
	}
	if len(entries) == 0 {
		t.content = append(t.content, catalog.File{Path: relative, Dir: true})
	}
	for _, e := range entries {
		if err := t.add(path.Join(relative, e.Name()), parents); err != nil {
			return err
		}
	}
	return nil
}
