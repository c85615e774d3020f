package services

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"muster/deploy/e2e"
)

const site = "../../examples/site/"

// The example's web service, nightly job and database run on three machines. An update drops no requests, a machine
// failure loses no data, and a backup can be restored on another machine.
func TestExampleSiteSurvivesUpdateAndFailure_Long(t *testing.T) {
	if e2e.RerunIsolated(t) {
		return
	}
	backups := t.TempDir()
	flags := []string{"--agent-ping-timeout", "1s", "--ingress", "--host-path-volumes", backups}
	all := e2e.StartMachines(t, flags, "koeln", "bonn", "aachen")
	e2e.AwaitLeader(t, all)
	all[0].RunWithInput("a password\n", "secret", "set", "/shop/db-password")
	all[1].CLI("service", "run", "--in-turn", siteFile(t, "db.yaml", "/mnt/backups", backups), web(t, "Welcome"))
	all[2].CLI("job", "run", site+"report.yaml")
	visitor := func(m *e2e.Machine) int { return (&visits{m: m}).visitor(t) }
	visitor(all[0])

	updateUnderLoad(t, all)

	count := visitor(all[0])
	all[0].CLI("volume", "backup", "shop/db")
	var db struct{ App e2e.Service }
	if err := all[0].Node.GetJSON(t.Context(), "/v2/apps/shop/db", &db); err != nil {
		t.Fatal(err)
	}
	dies := all[slices.IndexFunc(all, func(m *e2e.Machine) bool { return m.Name == db.App.Tasks[0].Host })]
	rest := slices.DeleteFunc(slices.Clone(all), func(m *e2e.Machine) bool { return m == dies })
	if err := dies.Kill(""); err != nil {
		t.Fatal(err)
	}
	e2e.Await(t, "three instances on the machines that are left", func() bool {
		var web struct{ App e2e.Service }
		return rest[0].Node.GetJSON(t.Context(), "/v2/apps/shop/web", &web) == nil && web.App.Healthy == 3 &&
			!slices.ContainsFunc(web.App.Tasks, func(i e2e.Instance) bool { return i.Host == dies.Name && i.State == "TASK_RUNNING" })
	})
	dies.Node.Kill()
	dies.Start(flags...)
	e2e.Await(t, "the database to be healthy", func() bool {
		return rest[0].Node.GetJSON(t.Context(), "/v2/apps/shop/db", &db) == nil && db.App.Healthy == 1
	})
	if next := visitor(rest[1]); next <= count {
		t.Errorf("the counter was %d before the database's machine failed and %d afterwards, want an increase",
			count, next)
	}
	rest[0].CLI("job", "start", "shop.report")
	e2e.Await(t, "the report", func() bool {
		return regexp.MustCompile(`\d+ visits`).MatchString(rest[1].RunWithInput("", "job", "logs", "shop.report"))
	})
	rest[0].CLI("volume", "restore", "shop/db", "--to", rest[0].Name)
	if next := visitor(rest[1]); next != count+1 {
		t.Errorf("got visitor %d after restoring a backup of %d visits", next, count)
	}
}

// web returns a copy of the example service definition with a different greeting. It also raises the example's 10 s
// time limit, because a request can take longer than that on a busy test machine.
func web(t *testing.T, greeting string) (file string) {
	t.Helper()
	return siteFile(t, "web.yaml", "Welcome", greeting, "shutdownDelaySeconds: 10", "shutdownDelaySeconds: 20")
}

// siteFile returns a copy of one of the example's files, with pairs of old and new text replaced.
func siteFile(t *testing.T, name string, replacements ...string) (file string) {
	t.Helper()
	text, err := os.ReadFile(site + name)
	if err != nil {
		t.Fatal(err)
	}
	file = filepath.Join(t.TempDir(), name)
	changed := strings.NewReplacer(replacements...).Replace(string(text))
	if err := os.WriteFile(file, []byte(changed), 0o644); err != nil {
		t.Fatal(err)
	}
	return file
}

// updateUnderLoad deploys a new version of the web service while clients call it through each ingress.
func updateUnderLoad(t *testing.T, all []*e2e.Machine) {
	t.Helper()
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	var clients sync.WaitGroup
	asked := make([]visits, len(all))
	for i := range asked {
		asked[i].m = all[i]
		e2e.Await(t, "a successful response", func() bool { _, err := asked[i].get(); return err == nil })
		clients.Go(func() { asked[i].load(ctx) })
	}
	var before, now struct{ App e2e.Service }
	if err := all[0].Node.GetJSON(t.Context(), "/v2/apps/shop/web", &before); err != nil {
		t.Fatal(err)
	}
	all[0].CLI("service", "run", "--wait=false", web(t, "Hello"))
	old := func(states ...string) bool { // reports whether an old instance is in a state that is not listed
		now.App = e2e.Service{}
		return all[0].Node.GetJSON(t.Context(), "/v2/apps/shop/web", &now) != nil || slices.ContainsFunc(now.App.Tasks, func(i e2e.Instance) bool {
			return !slices.Contains(states, i.State) && slices.ContainsFunc(before.App.Tasks, func(b e2e.Instance) bool { return b.ID == i.ID })
		})
	}
	e2e.Await(t, "the new instances to be healthy", func() bool { return !old("TASK_KILLING") })
	e2e.Await(t, "the old instances to stop", func() bool { return !old() })
	stop()
	clients.Wait()
	for _, v := range asked {
		if text, err := v.get(); err != nil || !strings.HasPrefix(text, "Hello, ") || len(v.failed) > 0 || len(v.answers) == 0 {
			t.Errorf("%s: want no failed requests; got responses %v, failures %q, last response %q, %v",
				v.m.Name, v.answers, v.failed, text, err)
		}
	}
}

// visits records the requests of one client of a machine's ingress.
type visits struct {
	m       *e2e.Machine
	answers map[string]int // number of responses, by their first word
	failed  []string
}

// load sends a few requests per second until ctx is done.
func (v *visits) load(ctx context.Context) {
	v.answers = map[string]int{}
	pace := time.NewTicker(300 * time.Millisecond)
	defer pace.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-pace.C:
		}
		text, err := v.get()
		if err != nil {
			v.failed = append(v.failed, err.Error())
			continue
		}
		greeting, _, _ := strings.Cut(text, ",")
		v.answers[greeting]++
	}
}

var number = regexp.MustCompile(`visitor (\d+)`)

func (v *visits) visitor(t *testing.T) int {
	t.Helper()
	var n int
	e2e.Await(t, "a successful response", func() bool {
		text, err := v.get()
		if found := number.FindStringSubmatch(text); err == nil && found != nil {
			n, err = strconv.Atoi(found[1])
		}
		return err == nil && n > 0
	})
	return n
}

func (v *visits) get() (string, error) {
	dial := func(ctx context.Context, network, _ string) (net.Conn, error) {
		return v.m.Node.Dial(ctx, network, v.m.Address+":80")
	}
	client := http.Client{Timeout: e2e.Timeout, Transport: &http.Transport{DialContext: dial, DisableKeepAlives: true}}
	answer, err := client.Get("http://shop.example.org/")
	if err != nil {
		return "", err
	}
	defer answer.Body.Close()
	text, err := io.ReadAll(answer.Body)
	if err == nil && answer.StatusCode != http.StatusOK {
		err = fmt.Errorf("%s: %s", answer.Status, text)
	}
	return string(text), err
}
