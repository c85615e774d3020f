//go:build release

package compose

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"muster/deploy/e2e"
	"muster/deploy/testbed"
	"muster/isolate/isolatetest"
)

// TestComposeEditsKeepSameDataAsDocker applies random edits to a project in muster and in Docker. After each edit it
// compares the files behind all mount points, and adds a file to each. COMPOSE_SEEDS selects the sequences [1-200].
func TestComposeEditsKeepSameDataAsDocker(t *testing.T) {
	if out, err := exec.Command("../testdata/install-docker.sh").CombinedOutput(); err != nil {
		t.Fatalf("install Docker: %v: %s", err, out)
	}
	if isolatetest.RerunInNetworkNamespace(t) {
		return
	}
	var first, last uint64
	if _, err := fmt.Sscanf(cmp.Or(os.Getenv("COMPOSE_SEEDS"), "1-200"), "%d-%d", &first, &last); err != nil {
		t.Fatalf("COMPOSE_SEEDS: %v: expected a range such as 1-200", err)
	}
	e2e.StartComposeCluster(t)
	docker, database := e2e.StartDocker(t), e2e.ComposeImageWith(t, "database", "/image")
	e2e.CLI(t, "image", "push", database)
	for _, archive := range []string{e2e.ComposeImage(t), database} {
		e2e.NoError(t, docker.Command("usr/bin/docker", "load", "--input", archive).Run())
	}
	var mu sync.Mutex
	var sequences errgroup.Group
	sequences.SetLimit(3 * runtime.NumCPU())
	totals := map[string]int{}
	for seed := first; seed <= last; seed++ {
		sequences.Go(func() error {
			s, outcome := &editSequence{counts: map[string]int{}}, "sequences that match"
			if !t.Run(fmt.Sprint(seed), func(t *testing.T) { s.run(t, docker, seed) }) {
				outcome = "sequences that FAIL"
			} else if s.refused {
				outcome = "sequences with a refusal that match otherwise"
			}
			mu.Lock()
			defer mu.Unlock()
			totals[outcome]++
			for name, n := range s.counts {
				totals[name] += n
			}
			return nil
		})
	}
	e2e.NoError(t, sequences.Wait())
	for _, name := range slices.Sorted(maps.Keys(totals)) {
		t.Logf("%6d %s", totals[name], name)
	}
}

// composeEngine runs a project in muster or in Docker.
type composeEngine struct {
	command func(args ...string) *exec.Cmd
	dir     string
	keys    string // of every service
	tag     string // digits that identify the containers
}

// roots returns the root directories of a service's containers. Reading them is much faster than running a command.
func (e composeEngine) roots(service int) (roots []string) {
	processes, _ := filepath.Glob("/proc/[0-9]*") // the pattern is valid
	for _, p := range processes {
		if testbed.CommandLine(p) == fmt.Sprintf("sleep %s 999%d", e.tag, service) {
			roots = append(roots, p+"/root")
		}
	}
	return roots
}

type editSequence struct {
	t              *testing.T
	muster, docker composeEngine
	log            strings.Builder
	counts         map[string]int
	refused        bool
	written        int // number of files
}

// composeRefusal matches the errors with which muster rejects an update that would hide data.
var composeRefusal = regexp.MustCompile(`belongs to the project|would not get the data|would lack the data`)

func (s *editSequence) run(t *testing.T, docker *e2e.Docker, seed uint64) {
	const edits = 6
	s.t = t
	s.muster = composeEngine{
		func(args ...string) *exec.Cmd {
			return exec.Command(e2e.Binary, append([]string{"compose"}, args...)...)
		},
		t.TempDir(),
		`x-muster: {shutdownDelaySeconds: 0, cpus: 0.01}, healthcheck: {test: [CMD, sleep, "0"], interval: 9m}`,
		fmt.Sprintf("%d.%d1", os.Getpid(), seed),
	}
	s.docker = composeEngine{
		func(args ...string) *exec.Cmd { return docker.Command("compose/bin/docker-compose", args...) },
		t.TempDir(), "network_mode: host, pull_policy: never", fmt.Sprintf("%d.%d2", os.Getpid(), seed),
	}
	r := rand.New(rand.NewPCG(seed, 0))
	file := newEditedFile(fmt.Sprint("p", seed), r)
	projects := map[string]bool{file.project: true}
	defer s.removeProjects(projects)
	s.must(s.muster, file, "up", "--timeout=2m")
	s.must(s.docker, file, "up", "--detach")
	s.compare(file, file)
	for n := range edits + 1 {
		next, edit := file, ""
		if n < edits {
			edit = next.edit(r)
		} else {
			edit = next.mountEverything()
		}
		projects[next.project] = true
		file = s.apply(r, file, next, edit)
	}
}

// apply deploys an edit, sometimes after `down`. It returns the previous file if muster refuses the edit.
func (s *editSequence) apply(r *rand.Rand, previous, next editedFile, edit string) editedFile {
	fmt.Fprintf(&s.log, "\n--- %s\n%s", edit, next.text(func(int) string { return "" }))
	surviving := previous // the containers whose anonymous volumes Docker either passes on or deletes
	switch n := r.IntN(7); {
	case n == 0 || next.project != previous.project:
		s.down(previous)
		surviving = editedFile{}
	case n == 1:
		s.down(next, "--volumes")
	}
	out, err := s.try(s.muster, next, "up", "--remove-orphans", "--timeout=2m")
	outcome := "edits that match: " + edit
	if reason := composeRefusal.FindString(out); err != nil && reason != "" {
		next, outcome, s.refused = previous, "edits refused: "+reason, true
		_, err = s.try(s.muster, next, "up", "--remove-orphans", "--timeout=2m")
	}
	e2e.NoError(s.t, err)
	s.must(s.docker, next, "up", "--remove-orphans", "--detach")
	s.compare(surviving, next)
	s.counts[outcome]++
	return next
}

func (s *editSequence) down(f editedFile, flags ...string) {
	args := append([]string{"down", "--remove-orphans"}, flags...)
	s.must(s.muster, f, args...)
	s.must(s.docker, f, args...)
	s.counts[strings.Join(args, " ")]++
}

func (s *editSequence) try(e composeEngine, f editedFile, args ...string) (string, error) {
	name := filepath.Join(e.dir, "compose.yaml")
	text := f.text(func(service int) string {
		return fmt.Sprintf(`command: [sleep, "%s", "999%d"], restart: always, stop_signal: SIGKILL, %s`,
			e.tag, service, e.keys)
	})
	// Each sequence has its own paths, so that a concurrent one does not look like a renamed directory.
	text = strings.ReplaceAll(text, "./data", "./data"+e.tag)
	e2e.NoError(s.t, os.WriteFile(name, []byte(text), 0o644))
	cmd := e.command(append([]string{"--file", name}, args...)...)
	start := time.Now()
	out, err := cmd.CombinedOutput()
	s.counts["milliseconds in "+filepath.Base(cmd.Path)] += int(time.Since(start).Milliseconds())
	fmt.Fprintf(&s.log, "$ %s %s\n%s", filepath.Base(cmd.Path), strings.Join(args, " "), out)
	return string(out), err
}

func (s *editSequence) must(e composeEngine, f editedFile, args ...string) {
	_, err := s.try(e, f, args...)
	e2e.NoError(s.t, err)
}

func (s *editSequence) removeProjects(projects map[string]bool) {
	if s.t.Failed() {
		s.t.Log(s.log.String())
	}
	for name := range projects {
		e2e.CLI(s.t, "compose", "-p", name, "down", "--all-volumes")
		e2e.NoError(s.t, s.docker.command("-p", name, "down", "--volumes").Run())
	}
}

// compare checks that all mount points have the same files in both engines, and then writes to them.
func (s *editSequence) compare(surviving, f editedFile) {
	var writes []string
	for n, service := range f.services {
		var ours, theirs []string
		e2e.Await(s.t, fmt.Sprintf("%d containers of s%d", service.replicas, n), func() bool {
			ours, theirs = s.muster.roots(n), s.docker.roots(n)
			return len(ours) == service.replicas && len(theirs) == service.replicas
		})
		write := func(dir string, roots ...string) {
			s.written++
			for _, root := range roots {
				writes = append(writes, fmt.Sprintf("%s%s/file%d", root, dir, s.written))
			}
		}
		for at, m := range service.mounts {
			for replica := 0; m.source != "" && replica < service.replicas; replica++ {
				dir := fmt.Sprint("/m", at)
				if s.compareFiles(n, dir, ours[replica:replica+1], theirs[replica:replica+1], false); !m.readOnly {
					write(dir, ours[replica], theirs[replica])
				}
			}
		}
		before := surviving.services[n]
		anonymous := func(dir string, has, had bool) {
			if has {
				s.compareFiles(n, dir, ours, theirs, !had || before.replicas != service.replicas)
				write(dir, slices.Concat(ours, theirs)...)
			}
		}
		anonymous("/anonymous", service.anonymous, before.anonymous)
		anonymous("/image", service.imageVolume, before.imageVolume)
	}
	for _, name := range writes {
		e2e.NoError(s.t, os.WriteFile(name, nil, 0o644))
	}
}

// compareFiles compares a directory of some containers. Docker abandons an anonymous volume with its container, whereas
// muster mounts it again. If that is expected, the additional files are counted and deleted.
func (s *editSequence) compareFiles(service int, dir string, ours, theirs []string, abandoned bool) {
	got, want := s.list(dir, ours), s.list(dir, theirs)
	if abandoned && len(got) > len(want) {
		s.counts["anonymous volumes that only muster mounts again"]++
		for _, root := range ours {
			for _, name := range got {
				if !slices.Contains(want, name) {
					e2e.NoError(s.t, os.RemoveAll(filepath.Join(root, dir, name)))
				}
			}
		}
		got = s.list(dir, ours)
	}
	if s.counts["files compared"] += len(want); !slices.Equal(got, want) {
		s.t.Fatalf("s%d:%s has %v in muster, but %v in Docker", service, dir, got, want)
	}
}

func (s *editSequence) list(dir string, roots []string) (files []string) {
	for _, root := range roots {
		err := fs.WalkDir(os.DirFS(root+dir), ".", func(name string, e fs.DirEntry, err error) error {
			if err == nil && !e.IsDir() {
				files = append(files, name)
			}
			return err
		})
		if !errors.Is(err, fs.ErrNotExist) { // muster does not mount a missing directory that nothing writes to
			e2e.NoError(s.t, err)
		}
	}
	slices.Sort(files)
	return slices.Compact(files)
}
