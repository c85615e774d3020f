package qos

import (
	"bufio"
	"flag"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"
)

var update = flag.Bool("update", false, "rewrite the expected output of the scenarios")

// TestScenarios runs the scenarios in testdata/*.txt. See testdata/README.md for the format.
func TestScenarios(t *testing.T) {
	files, err := filepath.Glob("testdata/*.txt")
	if err != nil || len(files) == 0 {
		t.Fatal("found no scenario files", err)
	}
	for _, file := range files {
		t.Run(strings.TrimSuffix(filepath.Base(file), ".txt"), func(t *testing.T) {
			want, err := os.ReadFile(file)
			if err != nil {
				t.Fatal(err)
			}
			got := play(t, string(want))
			if *update {
				if err := os.WriteFile(file, []byte(got), 0o644); err != nil {
					t.Fatal(err)
				}
			} else if got != string(want) {
				t.Errorf("got:\n%s", got)
			}
		})
	}
}

// machine is the simulated machine of a scenario.
type machine struct {
	sample  Sample
	demand  map[string]float64 // CPUs that each revocable task would use without a limit
	c       *Controller
	targets map[string]Target
	out     strings.Builder
}

func play(t *testing.T, text string) string {
	m := &machine{c: New(Config{}), demand: map[string]float64{}, targets: map[string]Target{}}
	m.sample.Window = 100 * time.Millisecond
	for scan := bufio.NewScanner(strings.NewReader(text)); scan.Scan(); {
		line := scan.Text()
		if strings.HasPrefix(line, ">") || strings.HasPrefix(line, "#") || line == "" {
			fmt.Fprintln(&m.out, line)
		}
		if cmd, ok := strings.CutPrefix(line, "> "); ok {
			if err := m.do(strings.Fields(cmd)); err != nil {
				t.Fatalf("%s: %v", line, err)
			}
		}
	}
	return m.out.String()
}

// do executes one scenario command.
func (m *machine) do(f []string) error {
	args := map[string]float64{}
	rest := f[1:]
	name := ""
	if slices.Contains([]string{"firm", "revocable", "gone"}, f[0]) {
		name, rest = f[1], f[2:]
	}
	for i := 0; i+1 < len(rest); i += 2 {
		v, err := strconv.ParseFloat(rest[i+1], 64)
		if err != nil {
			return err
		}
		args[rest[i]] = v
	}
	switch f[0] {
	case "machine":
		set(args, "cpus", &m.sample.Capacity)
		set(args, "system", &m.sample.System)
		setMB(args, "mem", &m.sample.MemTotal)
		setMB(args, "used", &m.sample.MemUsed)
	case "firm":
		i := slices.IndexFunc(m.sample.NonRevocable, func(x NonRevocable) bool { return x.ID == name })
		if i < 0 {
			m.sample.NonRevocable, i = append(m.sample.NonRevocable, NonRevocable{ID: name}), len(m.sample.NonRevocable)
		}
		set(args, "cpus", &m.sample.NonRevocable[i].CPUs)
		if v, ok := args["waits"]; ok {
			m.sample.NonRevocable[i].Waited = time.Duration(v * float64(time.Millisecond))
		}
	case "revocable":
		i := slices.IndexFunc(m.sample.Revocable, func(x Revocable) bool { return x.ID == name })
		if i < 0 {
			i = len(m.sample.Revocable)
			m.sample.Revocable = append(m.sample.Revocable, Revocable{ID: name, Order: uint64(i + 1)})
		}
		r := &m.sample.Revocable[i]
		set(args, "request", &r.Request)
		setMB(args, "mem", &r.Mem)
		if v, ok := args["wants"]; ok {
			m.demand[name] = v
		}
	case "gone":
		m.remove(name)
	case "pass":
		d, err := time.ParseDuration(f[1])
		m.sample.At += d
		return err
	case "back":
		d, err := time.ParseDuration(f[1])
		m.sample.At -= d
		return err
	case "run":
		d, err := time.ParseDuration(f[1])
		if err != nil {
			return err
		}
		for end := m.sample.At + d; m.sample.At < end; {
			m.window()
		}
		m.status()
	default:
		return fmt.Errorf("unknown command %q", f[0])
	}
	return nil
}

func set(args map[string]float64, key string, to *float64) {
	if v, ok := args[key]; ok {
		*to = v
	}
}

func setMB(args map[string]float64, key string, to *uint64) {
	if v, ok := args[key]; ok {
		*to = uint64(v) << 20
	}
}

func (m *machine) remove(name string) {
	m.sample.Revocable = slices.DeleteFunc(m.sample.Revocable, func(r Revocable) bool { return r.ID == name })
	m.sample.NonRevocable = slices.DeleteFunc(m.sample.NonRevocable, func(r NonRevocable) bool { return r.ID == name })
}

// window simulates one measurement window, during which the revocable tasks obey the controller's previous decision.
func (m *machine) window() {
	m.sample.At += m.sample.Window
	for i := range m.sample.Revocable {
		r := &m.sample.Revocable[i]
		r.CPUs = m.demand[r.ID]
		if t, ok := m.targets[r.ID]; ok {
			r.CPUs = min(r.CPUs, t.CPUs)
			if t.Frozen {
				r.CPUs = 0
			}
		}
	}
	d := m.c.Step(m.sample)
	for _, a := range d.Actions {
		fmt.Fprintf(&m.out, "%6s %s", m.sample.At.Round(time.Millisecond), a.Kind)
		if a.Task != "" {
			fmt.Fprintf(&m.out, " %s", a.Task)
		}
		fmt.Fprintf(&m.out, ": %s\n", a.Reason)
	}
	clear(m.targets)
	for _, t := range d.Targets {
		m.targets[t.ID] = t
		if t.Evict {
			for _, r := range m.sample.Revocable {
				if r.ID == t.ID {
					m.sample.MemUsed -= min(m.sample.MemUsed, r.Mem)
				}
			}
			m.remove(t.ID)
		}
	}
}

func (m *machine) status() {
	fmt.Fprintf(&m.out, "%6s %s, quota %s", m.sample.At.Round(time.Millisecond), m.c.level, cpus(m.c.quota))
	if m.c.withhold {
		fmt.Fprint(&m.out, ", offers withheld")
	}
	for _, r := range m.sample.Revocable {
		t := m.targets[r.ID]
		fmt.Fprintf(&m.out, "; %s %s", r.ID, cpus(t.CPUs))
		if t.Frozen {
			fmt.Fprint(&m.out, " frozen")
		}
	}
	fmt.Fprintln(&m.out)
}

func cpus(v float64) string {
	if math.IsInf(v, 1) {
		return "none"
	}
	return fmt.Sprintf("%.2f", v)
}
