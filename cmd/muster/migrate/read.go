package migrate

import (
	"bufio"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"muster/offers/mesos"
)

// given is a flag as it was found.
type given struct {
	name, value string
	agent       bool   // it is an agent's, not a master's
	from        string // where it was found
}

// folders are where Mesos's packages have flags, a file each, and files of variables.
var folders = []string{"/etc/mesos", "/etc/mesos-master", "/etc/mesos-slave", "/etc/mesos-agent", "/etc/default/mesos", "/etc/default/mesos-master", "/etc/default/mesos-slave", "/etc/default/mesos-agent"}

// ofAgent: a file or program with such a name is about agents.
func ofAgent(name string) bool {
	return strings.Contains(filepath.Base(name), "slave") || strings.Contains(filepath.Base(name), "agent")
}

// read reads folders of flags, and files of variables or command lines.
func read(path string) ([]given, error) {
	info, err := os.Stat(path)
	if err != nil {
		return nil, err
	}
	if !info.IsDir() {
		text, err := os.ReadFile(path)
		if err != nil {
			return nil, err
		}
		return lines(path, string(mesos.Text(text))), nil
	}
	entries, err := os.ReadDir(path)
	if err != nil {
		return nil, err
	}
	var out []given
	for _, e := range entries {
		g := given{name: e.Name(), agent: ofAgent(path), from: filepath.Join(path, e.Name())}
		if e.IsDir() { // attributes/rack holds a
			if g.value, err = parts(g.from); err != nil {
				return nil, err
			}
		} else {
			text, err := os.ReadFile(g.from)
			if err != nil {
				return nil, err
			}
			g.value = strings.TrimSpace(string(mesos.Text(text)))
		}
		if bare, ok := strings.CutPrefix(g.name, "?"); ok { // ?no-switch_user is a flag without a value
			g.name, g.value = bare, ""
		}
		out = append(out, g.plain())
	}
	return out, nil
}

func parts(dir string) (string, error) {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return "", err
	}
	var all []string
	for _, e := range entries {
		text, err := os.ReadFile(filepath.Join(dir, e.Name()))
		if err != nil {
			return "", err
		}
		all = append(all, e.Name()+":"+strings.TrimSpace(string(mesos.Text(text))))
	}
	return strings.Join(all, ";"), nil
}

// plain reads no-x as x that is off, and x without a value as on.
func (g given) plain() given {
	if rest, ok := strings.CutPrefix(g.name, "no-"); ok && g.value == "" {
		g.name, g.value = rest, "false"
	} else if g.value == "" {
		g.value = "true"
	}
	g.name = canonical(g.name)
	return g
}

// lines reads MESOS_QUORUM=2, as in files of variables, and command lines, as in units of systemd.
func lines(from, text string) (out []given) {
	s := bufio.NewScanner(strings.NewReader(strings.ReplaceAll(text, "\\\n", " ")))
	s.Buffer(nil, 1<<20)
	for s.Scan() {
		line := strings.TrimSpace(strings.TrimPrefix(strings.TrimSpace(s.Text()), "export "))
		if strings.HasPrefix(line, "#") {
			continue
		}
		name, value, assigned := strings.Cut(line, "=")
		if rest, ok := strings.CutPrefix(name, "MESOS_"); assigned && ok {
			out = append(out, given{name: rest, value: unquoted(value), agent: ofAgent(from), from: from}.plain())
			continue
		}
		// Mesosphere's scripts know a few names without MESOS_.
		if assigned && slices.Contains([]string{"IP", "PORT", "CLUSTER", "ATTRIBUTES", "HOSTNAME"}, name) {
			out = append(out, given{name: name, value: unquoted(value), agent: ofAgent(from), from: from}.plain())
			continue
		}
		out = append(out, commandLine(from, fields(line))...)
	}
	return out
}

// commandLine reads the flags of a program's arguments.
func commandLine(from string, words []string) (out []given) {
	agent := ofAgent(from)
	for _, w := range words {
		if strings.HasPrefix(filepath.Base(w), "mesos-") {
			agent = ofAgent(w)
		}
		if flag, ok := strings.CutPrefix(w, "--"); ok && flag != "" {
			name, value, _ := strings.Cut(flag, "=")
			out = append(out, given{name: name, value: unquoted(value), agent: agent, from: from}.plain())
		}
	}
	return out
}

// fields splits a line where a shell would.
func fields(line string) (out []string) {
	var word strings.Builder
	quote := rune(0)
	for _, c := range line {
		switch {
		case quote != 0 && c == quote:
			quote = 0
		case quote == 0 && (c == '"' || c == '\''):
			quote = c
		case quote == 0 && (c == ' ' || c == '\t'):
			if word.Len() > 0 {
				out = append(out, word.String())
				word.Reset()
			}
		default:
			word.WriteRune(c)
		}
	}
	if word.Len() > 0 {
		out = append(out, word.String())
	}
	return out
}

func unquoted(value string) string {
	value = strings.TrimSpace(value)
	if len(value) > 1 && (value[0] == '"' || value[0] == '\'') && value[len(value)-1] == value[0] {
		return value[1 : len(value)-1]
	}
	return value
}

// found are the flags of this machine: of its packages, and of the environment.
func found(environ []string) (out []given, err error) {
	for _, path := range folders {
		flags, err := read(path)
		if errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err != nil {
			return nil, err
		}
		out = append(out, flags...)
	}
	for _, v := range environ {
		if name, value, _ := strings.Cut(v, "="); strings.HasPrefix(name, "MESOS_") {
			out = append(out, given{name: strings.TrimPrefix(name, "MESOS_"), value: value, from: "$" + name}.plain())
		}
	}
	if len(out) == 0 {
		return nil, fmt.Errorf("no Mesos flags found in %s … or in the environment: specify files or directories, or pass the flags after --", folders[0])
	}
	return out, nil
}
