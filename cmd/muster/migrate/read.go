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

// mesosFlag is a flag read from a Mesos configuration.
type mesosFlag struct {
	name, value string
	agent       bool   // the flag is for mesos-agent rather than mesos-master
	from        string // where the flag was found
}

// defaultPaths are the flag directories and environment files that Mesos packages use.
var defaultPaths = []string{"/etc/mesos", "/etc/mesos-master", "/etc/mesos-slave", "/etc/mesos-agent", "/etc/default/mesos", "/etc/default/mesos-master", "/etc/default/mesos-slave", "/etc/default/mesos-agent"}

// isAgentName reports whether a file or binary name refers to the Mesos agent.
func isAgentName(name string) bool {
	return strings.Contains(filepath.Base(name), "slave") || strings.Contains(filepath.Base(name), "agent")
}

// read reads a directory with one file per flag, or a file of variables or command lines.
func read(path string) ([]mesosFlag, error) {
	info, err := os.Stat(path)
	if err != nil {
		return nil, err
	}
	if !info.IsDir() {
		text, err := os.ReadFile(path)
		if err != nil {
			return nil, err
		}
		return parseLines(path, string(mesos.Text(text))), nil
	}
	entries, err := os.ReadDir(path)
	if err != nil {
		return nil, err
	}
	var out []mesosFlag
	for _, e := range entries {
		g := mesosFlag{name: e.Name(), agent: isAgentName(path), from: filepath.Join(path, e.Name())}
		if e.IsDir() { // a file attributes/rack that contains "a" means --attributes=rack:a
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
		out = append(out, g.normalize())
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

// normalize converts no-x to x=false and a bare x to x=true, and canonicalizes the name.
func (g mesosFlag) normalize() mesosFlag {
	if rest, ok := strings.CutPrefix(g.name, "no-"); ok && g.value == "" {
		g.name, g.value = rest, "false"
	} else if g.value == "" {
		g.value = "true"
	}
	g.name = canonical(g.name)
	return g
}

// parseLines parses variable assignments such as MESOS_QUORUM=2, and command lines such as those in systemd units.
func parseLines(from, text string) (out []mesosFlag) {
	s := bufio.NewScanner(strings.NewReader(strings.NewReplacer("\\\n", " ", "\\\r\n", " ").Replace(text)))
	s.Buffer(nil, 1<<20)
	for s.Scan() {
		line := strings.TrimSpace(strings.TrimPrefix(strings.TrimSpace(s.Text()), "export "))
		if strings.HasPrefix(line, "#") {
			continue
		}
		name, value, assigned := strings.Cut(line, "=")
		if rest, ok := strings.CutPrefix(name, "MESOS_"); assigned && ok {
			out = append(out, mesosFlag{name: rest, value: unquoted(value), agent: isAgentName(from), from: from}.normalize())
			continue
		}
		// Mesosphere's init scripts accept a few names without the MESOS_ prefix.
		if assigned && slices.Contains([]string{"IP", "PORT", "CLUSTER", "ATTRIBUTES", "HOSTNAME"}, name) {
			out = append(out, mesosFlag{name: name, value: unquoted(value), agent: isAgentName(from), from: from}.normalize())
			continue
		}
		out = append(out, commandLine(from, fields(line))...)
	}
	return out
}

// commandLine returns the flags in a command's arguments.
func commandLine(from string, words []string) (out []mesosFlag) {
	agent := isAgentName(from)
	for _, w := range words {
		if strings.HasPrefix(filepath.Base(w), "mesos-") {
			agent = isAgentName(w)
		}
		if flag, ok := strings.CutPrefix(w, "--"); ok && flag != "" {
			name, value, _ := strings.Cut(flag, "=")
			out = append(out, mesosFlag{name: name, value: unquoted(value), agent: agent, from: from}.normalize())
		}
	}
	return out
}

// fields splits a line into words, honoring quotes. A shell parser would be wrong for systemd units, in which the
// semicolons and parentheses of --resources=cpus(web):2;mem:1024 are ordinary characters.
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

// discoverFlags returns the Mesos flags in this machine's default paths and in the environment.
func discoverFlags(environ []string) (out []mesosFlag, err error) {
	for _, path := range defaultPaths {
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
			out = append(out, mesosFlag{name: strings.TrimPrefix(name, "MESOS_"), value: value, from: "$" + name}.normalize())
		}
	}
	if len(out) == 0 {
		return nil, fmt.Errorf("no Mesos flags found in %s … or in the environment: specify files or directories, or pass the flags after --", defaultPaths[0])
	}
	return out, nil
}
