package compose

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"muster/deploy/e2e"
)

const tillsFile = `
name: retail
services:
  till:
    image: box
    init: true
    restart: always
    command: [sh, -c, "echo open >>/data/log; cat /data/log; sleep 1000"]
    volumes: ["sales:/data"]
    deploy: {mode: global}
volumes: {sales: {}}
`

func TestPrintedNamesAreAcceptedByEveryCommand_Long(t *testing.T) {
	if e2e.RerunIsolated(t) {
		return
	}
	all := e2e.StartMachines(t, nil, "shop1", "shop2")
	e2e.AwaitLeader(t, all)
	file, backup := e2e.NewComposeProject(t).File, filepath.Join(t.TempDir(), "sales.tar.zst")
	e2e.NoError(t, os.WriteFile(file, []byte(tillsFile), 0o644))
	args := func(line string) []string {
		return strings.Fields(strings.Replace(line, "compose ", "compose -f "+file+" ", 1))
	}
	run := func(line string, more ...string) string { return string(all[0].CLI(append(args(line), more...)...)) }
	expect := func(pattern, line string, more ...string) {
		t.Helper()
		if got := all[0].RunWithInput("", append(args(line), more...)...); !regexp.MustCompile(pattern).MatchString(got) {
			t.Errorf("%s %q: got %q, want %q", line, more, got, pattern)
		}
	}
	// cell returns a column of a table's row for shop2.
	cell := func(line, column string) string {
		t.Helper()
		rows := strings.Split(run(line), "\n")
		row := slices.IndexFunc(rows, func(row string) bool { return slices.Contains(strings.Fields(row), "shop2") })
		if row < 0 || !strings.Contains(rows[0], column) {
			t.Fatalf("%s has no %s of shop2: %q", line, column, rows)
		}
		text, _, _ := strings.Cut(string([]rune(rows[row])[strings.Index(rows[0], column):]), "  ")
		return text
	}
	awaitLogs := func(want string) {
		t.Helper()
		e2e.Await(t, want, func() bool { return run("compose logs") == want })
	}
	run("image push", e2e.ComposeImage(t))
	run("compose up")
	awaitLogs("till-shop1 | open\ntill-shop2 | open\n")

	site, volume := cell("network", "SITE"), cell("volume list", "VOLUME")
	node, task := cell("task list", "HOST"), cell("task list", "TASK")
	if other := cell("node list -o wide --node shop2", "SITE"); other != site {
		t.Errorf("the site is %q in the network and %q in the node table", site, other)
	}
	expect("shop2  open", "service logs retail/till --in-site", site)
	for line, want := range map[string]string{
		"task list": "^TASK.*\n" + task + ".*\n$", "task usage": "^TASK.*\n(" + task + ".*\n)?$",
		"task logs retail/till --tail 1": "^open\n$", "service logs retail/till --tail 1": "^shop2  open\n$",
		"compose logs --tail 1": `^till-shop2 \| open` + "\n$", "compose ps -q": "^" + task + "\n$",
		"volume show " + volume: "^VOLUME.*\n" + volume + ".*shop2.*\n$",
	} {
		expect(want, line, "--node", node)
		if !strings.HasPrefix(line, "volume") {
			expect("shop3; nodes to select: shop1, shop2", line, "--node", "shop3")
		}
	}
	expect("pool typo; pools to select: default", "service restart retail/till --in-pool typo")
	run("compose exec --node shop2 till sh -c", "echo sale >/data/sale")
	expect("^sale\n$", "task exec --node shop2 retail/till cat /data/sale")
	expect("(?m)^sale$", "compose run --node shop2 till cat /data/sale")
	for _, name := range []string{volume, "retail/till"} {
		expect("backed up "+volume+" on shop2", "volume backup --node shop2", name, backup)
	}

	want := "till-shop1 | open\ntill-shop2 | open\n"
	for n, line := range []string{"service restart retail/till", "compose restart till", "task stop retail/till"} {
		run(line, "--node", node)
		want += strings.Repeat("till-shop2 | open\n", n+2)
		awaitLogs(want)
	}
}
