package volumes

import (
	"fmt"
	"os/exec"
	"regexp"
	"strings"
	"testing"

	"muster/deploy/e2e"
)

func TestEraseCoversOnlyTheCopiesOfDeletedVolumes_Long(t *testing.T) {
	if e2e.RerunIsolated(t) {
		return
	}
	store := t.TempDir()
	config := e2e.ComposeConfig(e2e.Binary)
	config.Args = append(config.Args, "--host-path-volumes", store)
	e2e.StartClusterWith(t, config)
	e2e.CLI(t, "image", "push", e2e.ComposeImage(t))
	expectOnlyKept := func(copies int) {
		t.Helper()
		list := strings.TrimSpace(string(e2e.CLI(t, "volume", "list")))
		if strings.Count(list, "\n") != copies || strings.Count(list, "/shop/compose/kept") != copies {
			t.Fatalf("want only %d copies of the volume that the file no longer uses:\n%s", copies, list)
		}
	}

	p := e2e.NewComposeProject(t)
	p.Up(fmt.Sprintf(`db: {<<: *box, volumes: ["data:/v", "files:/f", "kept:/k"], `+
		`x-muster: {shutdownDelaySeconds: 0, backup: {schedule: "0 0 29 2 *", to: %s}}}, `+
		`web: {<<: *box, volumes: ["files:/f:ro", "kept:/k:ro"]}`, store), "data: {}, files: {}, kept: {}")
	p.Expect("db", ">/v/table >/f/upload >/k/file", "")
	var backup struct{ Location string }
	e2e.ParseJSON(t, e2e.CLI(t, "volume", "backup", "shop/db", "-o", "json"), &backup)
	for range 2 { // the second restore makes the first one's copies diverged
		e2e.CLI(t, "volume", "restore", "shop/db", "node:"+backup.Location)
	}

	copyOf := func(volume string) string {
		t.Helper()
		list := string(e2e.CLI(t, "volume", "list"))
		match := regexp.MustCompile(`(\w+) +copy +/shop/compose/` + volume + ` .* retained`).FindStringSubmatch(list)
		if match == nil {
			t.Fatalf("%s has no retained copy:\n%s", volume, list)
		}
		return match[1]
	}
	awaitTrash := func() {
		t.Helper()
		e2e.Await(t, "the copy in the trash", func() bool {
			list := string(e2e.CLI(t, "volume", "list"))
			return strings.Contains(list, "trashed") && !strings.Contains(list, "wiping")
		})
	}
	e2e.CLI(t, "volume", "rm", copyOf("files"))
	awaitTrash()

	p.Write(`db: {<<: *box, volumes: ["data:/v", "files:/f"]}, web: *box`, "data: {}, files: {}")
	down := func(flags ...string) string {
		t.Helper()
		args := append([]string{"compose", "-f", p.File, "down", "--volumes", "--erase"}, flags...)
		out, err := exec.Command(e2e.Binary, args...).CombinedOutput()
		if err != nil {
			t.Fatalf("%v: %s", err, out)
		}
		return string(out)
	}
	if plan := down("--dry-run"); strings.Count(plan, "erase the retained copy") != 3 {
		t.Errorf("want two copies of data and one of files:\n%s", plan)
	}

	out := down()
	remains := regexp.MustCompile("remains: .*`muster (.*)`").FindAllStringSubmatch(out, -1)
	if len(remains) != 1 {
		t.Fatalf("want only the earlier entry of the trash to be listed:\n%s", out)
	}
	e2e.CLI(t, strings.Fields(remains[0][1])...)
	expectOnlyKept(3)

	e2e.CLI(t, "volume", "rm", copyOf("kept"), "--erase")
	expectOnlyKept(2)

	retained := copyOf("kept")
	e2e.CLI(t, "volume", "rm", retained)
	awaitTrash()
	for _, command := range [][]string{{"verify", retained}, {"backup", retained, "-"}} {
		_, err := e2e.TryCLI(append([]string{"volume"}, command...)...)
		if !strings.Contains(fmt.Sprint(err), "in the trash: first run `muster volume undelete "+retained) {
			t.Errorf("%s: got %v", command[0], err)
		}
	}
	if _, err := e2e.TryCLI("volume", "show", "/shop/unused"); !strings.Contains(fmt.Sprint(err), "has no copies") {
		t.Errorf("got %v for a volume without copies", err)
	}
	if _, err := e2e.TryCLI("volume", "undelete", "shop"); !strings.Contains(fmt.Sprint(err), "has no volume") {
		t.Errorf("got %v, want the copy of an existing volume to stay in the trash", err)
	}
	e2e.CLI(t, "volume", "undelete", retained)
	if got := copyOf("kept"); got != retained {
		t.Errorf("got the retained copy %s, want %s", got, retained)
	}
	expectOnlyKept(2)
}
