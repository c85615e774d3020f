package e2e

import (
	"context"
	"fmt"
	"io"
	"math/rand/v2"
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

	"muster/isolate/isolatetest"
)

const site = "../examples/site/"

// The manual's web service, nightly job and database run on three machines with default settings. An update drops no
// requests, and a machine failure loses no data.
func TestExampleSiteSurvivesUpdateAndFailure_Long(t *testing.T) {
	t.Parallel()
	if isolatetest.InOwnNetwork(t) {
		return
	}
	all := machines(t, []string{"--agent-ping-timeout", "1s"}, "koeln", "bonn", "aachen")
	settle(t, all)
	all[0].must("service", "run", "--in-turn", site+"db.yaml", site+"proxy.yaml")
	all[1].must("service", "run", web(t, "Welcome"))
	all[2].must("job", "run", site+"backup.yaml")
	visitor := func(m *machine) int { return (&visits{m: m}).visitor(t) }
	visitor(all[0])

	updateUnderLoad(t, all)

	count := visitor(all[0])
	var db struct{ App service }
	if err := all[0].daemon.JSON(t.Context(), "/v2/apps/db", &db); err != nil {
		t.Fatal(err)
	}
	dies := all[slices.IndexFunc(all, func(m *machine) bool { return m.name == db.App.Tasks[0].Host })]
	rest := slices.DeleteFunc(slices.Clone(all), func(m *machine) bool { return m == dies })
	if err := dies.Kill(""); err != nil {
		t.Fatal(err)
	}
	await(t, "three instances on the machines that are left", func() bool {
		var web struct{ App service }
		return rest[0].daemon.JSON(t.Context(), "/v2/apps/web", &web) == nil && web.App.Healthy == 3 &&
			!slices.ContainsFunc(web.App.Tasks, func(i instance) bool { return i.Host == dies.name && i.State == "TASK_RUNNING" })
	})
	_ = dies.cmd.Wait() // the error only reports the kill
	dies.begin("--agent-ping-timeout", "1s")
	await(t, "the database to be healthy", func() bool { return rest[0].daemon.JSON(t.Context(), "/v2/apps/db", &db) == nil && db.App.Healthy == 1 })
	if next := visitor(rest[1]); next <= count {
		t.Errorf("the counter was %d before the database's machine failed and %d afterwards, want an increase",
			count, next)
	}
	rest[0].must("job", "start", "backup")
	await(t, "a complete backup", func() bool {
		return strings.Contains(rest[1].runWithInput("", "job", "logs", "backup"), "PostgreSQL database dump complete")
	})
}

// web returns a copy of the example service definition with a different greeting. It also raises the example's 10 s
// time limit, because a request can take longer than that on a busy test machine.
func web(t *testing.T, greeting string) (file string) {
	t.Helper()
	text, err := os.ReadFile(site + "web.yaml")
	if err != nil {
		t.Fatal(err)
	}
	file = filepath.Join(t.TempDir(), "web.yaml")
	changed := strings.NewReplacer("Welcome", greeting, "shutdownDelaySeconds: 10", "shutdownDelaySeconds: 30").Replace(string(text))
	if err := os.WriteFile(file, []byte(changed), 0o644); err != nil {
		t.Fatal(err)
	}
	return file
}

// updateUnderLoad deploys a new version of the web service while clients call it through DNS and through a proxy.
func updateUnderLoad(t *testing.T, all []*machine) {
	t.Helper()
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	var clients sync.WaitGroup
	asked := make([]visits, 2*len(all))
	for i := range asked {
		asked[i].m, asked[i].proxied = all[i/2], i%2 == 1
		await(t, "a successful response", func() bool { _, err := asked[i].get(); return err == nil }) // the proxy must discover the instances first
		clients.Go(func() { asked[i].load(ctx) })
	}
	var before, now struct{ App service }
	if err := all[0].daemon.JSON(t.Context(), "/v2/apps/web", &before); err != nil {
		t.Fatal(err)
	}
	all[0].must("service", "run", "--detach", web(t, "Hello"))
	old := func(states ...string) bool { // reports whether an old instance is in a state that is not listed
		now.App = service{}
		return all[0].daemon.JSON(t.Context(), "/v2/apps/web", &now) != nil || slices.ContainsFunc(now.App.Tasks, func(i instance) bool {
			return !slices.Contains(states, i.State) && slices.ContainsFunc(before.App.Tasks, func(b instance) bool { return b.ID == i.ID })
		})
	}
	await(t, "the new instances to be healthy", func() bool { return !old("TASK_KILLING") })
	await(t, "the old instances to stop", func() bool { return !old() })
	stop()
	clients.Wait()
	for _, v := range asked {
		if text, err := v.get(); err != nil || !strings.HasPrefix(text, "Hello, ") || len(v.failed) > 0 || len(v.answers) == 0 {
			t.Errorf("%s (proxy: %t): want no failed requests; got responses %v, failures %q, last response %q, %v",
				v.m.name, v.proxied, v.answers, v.failed, text, err)
		}
	}
}

// visits records the requests of one web client, which caches DNS answers for their TTL.
type visits struct {
	m       *machine
	proxied bool // connect through the machine's proxy
	at      []string
	until   time.Time
	answers map[string]int // number of responses, by their first word
	failed  []string
}

const answersHold = 5 * time.Second // the TTL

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
	await(t, "a successful response", func() bool { // DNS records may be a few seconds stale
		text, err := v.get()
		if found := number.FindStringSubmatch(text); err == nil && found != nil {
			n, err = strconv.Atoi(found[1])
		}
		return err == nil && n > 0
	})
	return n
}

func (v *visits) get() (string, error) {
	if v.proxied {
		v.at = []string{"127.0.0.1:31080"}
	} else if time.Now().After(v.until) {
		if err := v.find(); err != nil {
			return "", err
		}
	}
	client := http.Client{Timeout: testTimeout, Transport: &http.Transport{DialContext: v.m.daemon.Dial, DisableKeepAlives: true}}
	answer, err := client.Get("http://" + v.at[rand.IntN(len(v.at))])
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

// find looks up the service's addresses and ports at the machine's DNS server.
func (v *visits) find() error {
	dns := net.Resolver{PreferGo: true, Dial: func(ctx context.Context, network, _ string) (net.Conn, error) {
		return v.m.daemon.Dial(ctx, network, "127.0.0.1:53")
	}}
	_, ports, err := dns.LookupSRV(context.Background(), "", "", "_http._web._tcp.marathon.mesos.")
	if err != nil {
		return err
	}
	v.at = nil
	for _, p := range ports {
		addresses, err := dns.LookupHost(context.Background(), p.Target)
		if err != nil {
			return err
		}
		v.at = append(v.at, net.JoinHostPort(addresses[0], strconv.Itoa(int(p.Port))))
	}
	v.until = time.Now().Add(answersHold)
	return nil
}
