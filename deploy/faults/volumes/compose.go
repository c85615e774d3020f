package main

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"runtime"
	"slices"
	"strings"
)

// composeWriter runs on node1 between rounds, which is never lost, because this writer has no backups.
const composeWriter instance = "shop"

// composeFile has its own directory. A mount of the journal inside the project would become a config.
const composeFile = "shop/compose.yaml"

// project is a version of the Compose file. In Docker, all versions use the same data.
type project struct {
	revision                   int
	renamed, sidecar, external bool
	movable                    bool
}

func (p project) writer() string {
	if p.renamed {
		return "renamed"
	}
	return "writer"
}

func (p project) has(service string) bool {
	return service == p.writer() || service == "sidecar" && p.sidecar
}

func (p project) file(side string) []byte {
	const service = `
  %s:
    image: faults/busybox:1
    command: %s
    restart: always
    network_mode: host
    stop_grace_period: 1s
    environment: {SEED_FILES: 10, REVISION: %d}
    volumes: ["data:/data", "%s:/side"]
    deploy: {placement: {constraints: [%s]}}`
	volume := "{x-muster: {size: 100m}}"
	if p.external {
		volume = "{external: true, name: shop_data}"
	}
	constraint := "node.hostname == node1"
	if p.movable {
		volume += ", side: {driver_opts: {type: none, o: bind, device: " + side + "}, x-muster: {scope: node}}"
		side, constraint = "side", ""
	}
	text := fmt.Appendf(nil, "name: shop\nvolumes: {data: %s}\nservices:", volume)
	text = fmt.Appendf(text, service, p.writer(), "sh /side/writer.sh shop /data", p.revision, side, constraint)
	if p.sidecar {
		text = fmt.Appendf(text, service, "sidecar", "sleep 100000", 0, side, constraint)
	}
	return text
}

// imageScript writes busybox.tar, a Docker archive for the architecture $1.
const imageScript = `mkdir -p shop image/bin && cd image
cp "$(command -v busybox)" bin
for applet in $(busybox --list | grep -vx busybox); do ln -s busybox "bin/$applet"; done
tar -cf layer.tar bin
printf '{"os":"linux","architecture":"%s","config":{},"rootfs":{"type":"layers","diff_ids":["sha256:%.64s"]}}' \
	"$1" "$(sha256sum layer.tar)" >config.json
echo '[{"Config":"config.json","RepoTags":["faults/busybox:1"],"Layers":["layer.tar"]}]' >manifest.json
tar -cf ../busybox.tar manifest.json config.json layer.tar`

func (t *trial) deployCompose(ctx context.Context) error {
	build := exec.CommandContext(ctx, "sh", "-ec", imageScript, "sh", runtime.GOARCH)
	build.Dir = t.dir
	if out, err := build.CombinedOutput(); err != nil {
		return fmt.Errorf("build the image: %w: %s", err, out)
	}
	if err := t.insist(ctx, "image push %s", t.path("busybox.tar")); err != nil {
		return err
	}
	t.project.sidecar = t.chance(2) // decides between a group volume and a persistent volume
	return retry(ctx, func() error { return t.composeUp(ctx, t.project) })
}

func (t *trial) composeUp(ctx context.Context, p project) error {
	if err := os.WriteFile(t.path(composeFile), p.file(t.path("side")), 0o644); err != nil {
		return err
	}
	_, err := t.command(ctx, "compose -f %s up --detach --remove-orphans", t.path(composeFile))
	if err == nil {
		t.project = p
	}
	return err
}

// editCompose deploys a random edit. If muster rejects the edit, the operator goes back to the previous file.
func (t *trial) editCompose(ctx context.Context) error {
	next := t.project
	next.revision++
	edited := pick(t, []*bool{&next.renamed, &next.sidecar, &next.external, new(bool)})
	*edited = !*edited
	logf("the Compose file becomes %+v", next)
	if t.chance(3) || edited == &next.renamed { // two services may share a volume, so stop the old name first
		if err := t.insist(ctx, "compose -f %s down", t.path(composeFile)); err != nil {
			return err
		}
	}
	return retry(ctx, func() error {
		if t.composeUp(ctx, next) == nil {
			return nil
		}
		return t.composeUp(ctx, t.project)
	})
}

// justifiedRefusal matches the obstacles to a move that earlier rounds can leave: a disk that orphans have filled, and
// the stopped service of the writer's other name.
var justifiedRefusal = regexp.MustCompile(`disk: \d+ of \d+ are free|uses the volume, and has data in a host path`)

// moveShared moves the writer's shared volume to another machine, deploys the file again there, and moves it back.
func (t *trial) moveShared(ctx context.Context) error {
	t.try(ctx, "upgrade finish")
	next, writer := t.project, "shop/"+t.project.writer()
	next.sidecar, next.movable = true, true
	up := func() error { return retry(ctx, func() error { return t.composeUp(ctx, next) }) }
	if err := up(); err != nil {
		return err
	}
	for _, to := range []*machine{pick(t, t.machines[1:]), t.machines[0]} {
		refused := false
		if err := retry(ctx, func() error {
			if err := t.confirmRelated(ctx, writer); err != nil {
				return err
			}
			_, err := t.command(ctx, "service move %s --to %s", writer, to.Name)
			if refused = err != nil && to != t.machines[0] && justifiedRefusal.MatchString(err.Error()); refused {
				return nil
			}
			return t.requireSharedVolume(ctx, to)
		}); err != nil {
			return err
		}
		if refused {
			t.counts["shared-moves-refused"]++
			next.movable = false
			return up()
		}
		t.counts["shared-moves"]++
		next.movable = to != t.machines[0]
		if err := up(); err != nil {
			return err
		}
	}
	return nil
}

func (t *trial) requireSharedVolume(ctx context.Context, on *machine) error {
	volumes, err := t.list(ctx, "volumes")
	if err == nil && !slices.ContainsFunc(volumes, func(v item) bool {
		return strings.HasPrefix(v.ServiceID, "/shop/@") && v.State == "in use" && v.Host == on.Name
	}) {
		return fmt.Errorf("the shared volume is not in use on %s: %+v", on.Name, volumes)
	}
	return err
}
