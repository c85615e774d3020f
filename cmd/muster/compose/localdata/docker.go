package localdata

import (
	"archive/tar"
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"muster/cmd/muster/compose/storage"
	"muster/isolate/filecopy"
	"muster/node/volumes/archive"
)

const queryTimeout = 30 * time.Second

// Docker lists the volumes and containers of the user's Docker or Podman. The zero value has none.
type Docker struct {
	tool, project string
	volumes       []string
	containers    []container
}

type container struct {
	Name   string
	State  struct{ Running bool }
	Config struct{ Labels map[string]string }
	Mounts []struct {
		Name, Source, Destination string
		RW                        bool
	}
}

func (c container) label(name string) string { return c.Config.Labels["com.docker.compose."+name] }

// InspectDocker returns the first engine that responds. It fails for an engine that may have volumes, but does not list
// them. It is not an error if there is only a client, or none.
func InspectDocker(ctx context.Context, project string) (Docker, error) {
	for _, tool := range []string{"docker", "podman"} {
		d := Docker{tool: tool, project: project}
		err := d.list(ctx)
		if err == nil {
			return d, nil
		}
		if !errors.Is(err, exec.ErrNotFound) && d.hasEngine(err) {
			return Docker{}, err
		}
	}
	return Docker{}, nil
}

// hasEngine reports whether a client that has failed with err has an engine that hangs, denies access or is stopped.
func (d *Docker) hasEngine(err error) bool {
	// The clients exit with the same status in all cases, but quote the system's error.
	denied := strings.Contains(strings.ToLower(err.Error()), "permission denied")
	if denied || len(d.volumes) > 0 || errors.Is(err, context.DeadlineExceeded) {
		return true
	}
	return d.tool == "docker" && os.Getenv("DOCKER_HOST") == "" && slices.ContainsFunc(dockerDataDirs, func(dir string) bool {
		_, err := os.Stat(os.ExpandEnv(dir))
		return err == nil
	})
}

// dockerDataDirs are the default data directories of Docker Engine, rootless Docker, and Docker Desktop.
var dockerDataDirs = []string{
	"/var/lib/docker", "$HOME/.local/share/docker",
	"$HOME/.docker/desktop", "$HOME/Library/Containers/com.docker.docker", "$LOCALAPPDATA/Docker/wsl",
}

func (d *Docker) list(ctx context.Context) error {
	names, err := d.query(ctx, nil, "volume", "ls", "--quiet")
	if err != nil {
		return err
	}
	d.volumes, d.containers = strings.Fields(names), nil
	ids, err := d.query(ctx, nil, "ps", "--all", "--quiet")
	if err != nil || ids == "" {
		return err
	}
	// The command fails if a container has just been removed, but still describes the others.
	text, err := d.query(ctx, nil, append([]string{"container", "inspect"}, strings.Fields(ids)...)...)
	if invalid := json.Unmarshal([]byte(text), &d.containers); invalid != nil || len(d.containers) == 0 {
		return errors.Join(err, invalid)
	}
	return nil
}

func (d *Docker) query(ctx context.Context, in io.Reader, args ...string) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, queryTimeout)
	defer cancel()
	var out strings.Builder
	err := d.run(ctx, in, &out, args...)
	return strings.TrimSpace(out.String()), err
}

func (d *Docker) run(ctx context.Context, in io.Reader, out io.Writer, args ...string) error {
	var message strings.Builder
	cmd := exec.CommandContext(ctx, d.tool, args...)
	cmd.Stdin, cmd.Stdout, cmd.Stderr = in, out, &message
	if err := cmd.Run(); err != nil {
		return fmt.Errorf("%s %s: %w: %s", d.tool, args[0], cmp.Or(ctx.Err(), err), strings.TrimSpace(message.String()))
	}
	return nil
}

// FindVolume returns Docker's name for a named or anonymous volume of the project, or "".
func (d *Docker) FindVolume(source storage.Source) string {
	if source.Kind == storage.Named && slices.Contains(d.volumes, source.Name) {
		return source.Name
	}
	for _, c := range d.containers {
		for _, m := range c.Mounts {
			if c.label("project") == d.project && c.label("oneoff") != "True" &&
				source == (storage.Source{Kind: storage.Anonymous, Name: c.label("service") + ":" + m.Destination}) {
				return m.Name
			}
		}
	}
	return ""
}

// CheckStopped fails if a running container can write to a volume, or to an absolute path. It ignores unrelated
// containers that mount a parent of the path, such as a development container.
func (d *Docker) CheckStopped(source string) error {
	for _, c := range d.containers {
		for _, m := range c.Mounts {
			mounted := strings.TrimPrefix(m.Source, "/host_mnt") // the prefix of Docker Desktop
			if resolved, err := filepath.EvalSymlinks(mounted); err == nil {
				mounted = resolved
			}
			overlaps := contains(source, mounted) || contains(mounted, source) && c.label("project") == d.project
			if c.State.Running && m.RW && (m.Name == source || filepath.IsAbs(source) && overlaps) {
				return fmt.Errorf("the container %s is using it: run `%s compose stop` first",
					strings.TrimPrefix(c.Name, "/"), d.tool)
			}
		}
	}
	return nil
}

// WriteVolume adds a volume's entries to an archive. The engine may run in a virtual machine, so they are read through
// a container, which has an empty image and never starts.
func (d *Docker) WriteVolume(ctx context.Context, volume string, add archive.AddFunc) (err error) {
	helper := "muster-import-" + strings.ToLower(rand.Text())
	remove := func(kind string) {
		_, failure := d.query(context.WithoutCancel(ctx), nil, kind, "rm", helper)
		err = errors.Join(err, failure)
	}
	emptyArchive := bytes.NewReader(make([]byte, 1024))
	if _, err := d.query(ctx, emptyArchive, "import", "-", helper); err != nil {
		return err
	}
	defer remove("image")
	_, err = d.query(ctx, nil, "create", "--name", helper, "--network=none", "--volume", volume+":/v:ro", helper, "none")
	if err != nil {
		return err
	}
	defer remove("container")
	err = filecopy.Pipe(func(w io.Writer) error { return d.run(ctx, nil, w, "cp", helper+":/v", "-") },
		func(r io.Reader) error { return copyEntries(r, add) })
	if err != nil {
		return err
	}
	return errors.Join(d.list(ctx), d.CheckStopped(volume))
}

// copyEntries copies a tar file without its top-level directory's name, and without devices.
func copyEntries(in io.Reader, add archive.AddFunc) error {
	for r := tar.NewReader(in); ; {
		h, err := r.Next()
		if err == io.EOF {
			_, err = io.Copy(io.Discard, in)
			return err
		} else if err != nil {
			return err
		}
		if _, h.Name, _ = strings.Cut(h.Name, "/"); h.Typeflag == tar.TypeLink {
			_, h.Linkname, _ = strings.Cut(h.Linkname, "/")
		}
		if h.Typeflag != tar.TypeChar && h.Typeflag != tar.TypeBlock {
			if err := add(h, r); err != nil {
				return err
			}
		}
	}
}
