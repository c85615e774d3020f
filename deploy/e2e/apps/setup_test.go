package apps

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"go.yaml.in/yaml/v3"

	"muster/deploy/e2e"
	"muster/deploy/e2e/recipe"
	"muster/deploy/testbed"
)

const (
	stepTimeout    = 4 * e2e.Timeout // for a step that runs once, such as up
	retryTimeout   = 2 * e2e.Timeout // for an application to accept a write or to return its records
	attemptTimeout = e2e.Timeout
)

var (
	testdataDir = e2e.SourcePath("deploy/e2e/apps/testdata")
	setupsDir   = filepath.Join(testdataDir, "setups")

	disruptionFunction = regexp.MustCompile(`(?m)^disrupt_(\w+)\(\)`)
	batchVariable      = regexp.MustCompile(`(?m)^batch=(\w+)`)
	recordPattern      = regexp.MustCompile(`record(-[a-z0-9]+)+`)
)

// setup is a directory with a compose.yaml and a test.sh. One goroutine uses it at a time.
type setup struct {
	name, batch string
	services    []string
	images      []string // directories of the built images
	disruptions []string // those that affect only this project

	t       *testing.T
	dir     string // a copy of the directory, in which the scripts run
	env     []string
	records []string // acknowledged writes
	err     error    // the first failure
}

// load reads the set-up's files and builds its images.
func (s *setup) load(builder *recipe.Builder) error {
	script, err := os.ReadFile(filepath.Join(setupsDir, s.name, "test.sh"))
	if err != nil {
		return err
	}
	if match := batchVariable.FindSubmatch(script); match != nil {
		s.batch = string(match[1])
	}
	s.disruptions = []string{"restart", "update"}
	for _, match := range disruptionFunction.FindAllSubmatch(script, -1) {
		s.disruptions = append(s.disruptions, string(match[1]))
	}
	text, err := os.ReadFile(filepath.Join(setupsDir, s.name, "compose.yaml"))
	if err != nil {
		return err
	}
	var project struct {
		Services map[string]struct{ Image string }
	}
	if err := yaml.Unmarshal(text, &project); err != nil {
		return fmt.Errorf("compose.yaml: %w", err)
	}
	for name, service := range project.Services {
		image, err := builder.Build(strings.TrimPrefix(service.Image, recipe.Prefix))
		if err != nil {
			return fmt.Errorf("build the image of %s: %w", name, err)
		}
		s.services, s.images = append(s.services, name), append(s.images, image)
	}
	return nil
}

func (s *setup) createProject(t *testing.T, parent string, env []string) {
	s.t, s.dir, s.env = t, filepath.Join(parent, s.name), env
	e2e.NoError(t, os.CopyFS(s.dir, os.DirFS(filepath.Join(setupsDir, s.name))))
	t.Cleanup(func() {
		_, err := s.output(context.Background(), "clean_up")
		e2e.NoError(t, err)
	})
}

func (s *setup) deployAndDisrupt() error {
	start := time.Now()
	if err := s.run("up"); err != nil {
		return err
	}
	if err := s.retry("initialize"); err != nil {
		return err
	}
	for _, name := range s.disruptions {
		if err := s.writeAndRun(name, "disrupt_"+name); err != nil {
			return err
		}
		if err := s.verify(); err != nil {
			return fmt.Errorf("after %s: %w", name, err)
		}
	}
	s.t.Logf("%s: passed %v in %v", s.name, s.disruptions, time.Since(start).Round(time.Second))
	return nil
}

// write writes the record that precedes a disruption.
func (s *setup) write(disruption string) error {
	record := "record-" + strings.ReplaceAll(disruption, "_", "-")
	if err := s.retry("write " + record); err != nil {
		return err
	}
	s.records = append(s.records, record)
	return nil
}

func (s *setup) writeAndRun(disruption, command string) error {
	if err := s.write(disruption); err != nil {
		return err
	}
	return s.run(command)
}

// verify waits until the application returns all records.
func (s *setup) verify() error { return s.retry("read_all", s.records...) }

func (s *setup) verifyAfter(command string) error {
	if err := s.retry(command); err != nil {
		return err
	}
	return s.verify()
}

// retry repeats a command until it succeeds and prints the given records.
func (s *setup) retry(command string, records ...string) error {
	for start := time.Now(); ; {
		err := s.attempt(command, records)
		waited := time.Since(start)
		if err == nil || waited > retryTimeout {
			return err
		}
		if err := testbed.Pause(s.t.Context(), time.Second/2+waited/5); err != nil {
			return err
		}
	}
}

func (s *setup) attempt(command string, records []string) error {
	ctx, cancel := context.WithTimeout(s.t.Context(), attemptTimeout)
	defer cancel()
	out, err := s.output(ctx, command)
	if err != nil {
		return err
	}
	found := recordPattern.FindAllString(out, -1)
	for _, record := range records {
		if !slices.Contains(found, record) {
			return fmt.Errorf("%s: %s is missing from %q", command, record, tail(out))
		}
	}
	return nil
}

func (s *setup) run(command string) error {
	_, err := s.output(s.t.Context(), command)
	return err
}

// output runs a shell command with the functions of common.sh and test.sh, and returns its standard output.
func (s *setup) output(ctx context.Context, command string) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, stepTimeout)
	defer cancel()
	cmd := exec.CommandContext(ctx, "bash", "-euo", "pipefail", "-c", `. "$0"; . ./test.sh; `+command,
		filepath.Join(testdataDir, "common.sh"))
	cmd.Dir, cmd.SysProcAttr = s.dir, &syscall.SysProcAttr{Setpgid: true}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }
	cmd.Env = slices.Concat(s.env, []string{
		"SERVICES=" + strings.Join(s.services, " "), "RECORDS=" + strings.Join(s.records, " "),
		"IMAGES=" + strings.Join(s.images, " "),
	})
	out, err := testbed.Output(ctx, nil, cmd)
	if err != nil {
		err = fmt.Errorf("%s: %w\n%s", command, err, tail(string(out)))
	}
	return string(out), err
}

func tail(text string) string { return text[max(0, len(text)-1500):] }
