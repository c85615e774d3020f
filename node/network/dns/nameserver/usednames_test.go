package nameserver

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/miekg/dns"

	"muster/node/netmap"
)

func TestOnlyExistingNamesOfLocalClientsAreKept(t *testing.T) {
	m := largerMap()
	m.Nodes["n100"].Hostname, m.Nodes["n100"].Machine = "depot", ip("192.168.1.77")
	for _, c := range []struct {
		from client
		name string
		want netmap.Key
	}{
		{localTask, "POS.till.muster.", "name/pos.till.muster"},
		{localTask, "sql.shop.muster.", "name/sql.shop.muster"},
		{localTask, "77.large.muster.", "name/77.large.muster"},
		{localTask, "large.marathon.mesos.", "mesos/large"},
		{localTask, "depot.", "host/depot"},
		{localTask, "missing.muster.", ""},
		{localTask, "missing.marathon.mesos.", ""},
		{lanClient, "large.marathon.mesos.", ""},
	} {
		for _, h := range []*handler{partialHandler(t, m), exampleHandler(t.TempDir(), m, exampleRecords(1))} {
			var got netmap.Key
			h.sources.keep = func(k netmap.Key) { got += k }
			if h.reply(c.from, question(c.name, dns.TypeA)); got != c.want {
				t.Errorf("%s from %+v: kept %q, want %q", c.name, c.from, got, c.want)
			}
		}
	}
}

func TestUseReportsAreLimitedAndWaitForTheDaemon(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, back, sent := newUseReporter(), time.Now().Add(time.Hour), make(chan netmap.Key, 4*maxUseReports)
		go r.run(t.Context(), func(_ context.Context, k netmap.Key) error {
			if time.Now().Before(back) {
				return io.EOF
			}
			sent <- k
			return nil
		}, slog.New(slog.DiscardHandler))
		for range 3 * maxUseReports {
			r.add("busy")
			time.Sleep(time.Second)
		}
		r.add("rare")
		if time.Sleep(time.Hour); len(sent) != 2 {
			t.Fatalf("got %d reports after the daemon's return, want 2", len(sent))
		}
		for i := range 2 * maxUseReports {
			r.add(netmap.Key(fmt.Sprint(i)))
			synctest.Wait()
		}
		if got := len(sent) - 2; got != maxUseReports {
			t.Errorf("got %d reports in one interval, want %d", got, maxUseReports)
		}
	})
}
