package proxy

import (
	"context"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"regexp"
	"strings"
	"testing"

	"muster/node/api/logsource"
	"muster/node/netmap"
	"muster/node/network/ingress/accesslog"
)

func TestAccessLogHasNoSecretsAndCanBeTurnedOff(t *testing.T) {
	dir := t.TempDir()
	p := New(Config{Dir: dir}, nil, slog.New(slog.DiscardHandler))
	quiet := netmap.Route{Host: "quiet.test"}
	quiet.NoAccessLog = true
	m := &netmap.Map{Self: "self", Services: map[string]*netmap.Service{
		"web": {ID: "/shop/web", Routes: []netmap.Route{{Host: "shop.test"}, quiet}},
	}}
	p.accessLog.Update(m)
	p.table.Store(newTable(m, p.table.Load()))

	stop := p.startAccessLog()
	for _, host := range []string{"shop.test", "quiet.test", "unknown.test"} {
		r := httptest.NewRequest(http.MethodGet, "http://me:secret@"+host+"/a%2Fb%0A;id=secret?key=secret", nil)
		r.SetBasicAuth("secret", "secret")
		r.Header.Set("Cookie", "session=secret")
		r.Header.Set("Referer", "http://shop.test/?key=secret")
		r.Header.Set("X-Forwarded-For", "198.51.100.1")
		p.ServeHTTP(httptest.NewRecorder(), r)
	}
	stop()

	page, err := accesslog.Read(accesslog.Dir(dir), "/shop/web", logsource.Selection{}, nil)
	want := regexp.MustCompile(`^\S+ 192\.0\.2\.1 GET http://shop\.test/a%2Fb%0A; \S+ status=503 bytes=\d+ \S+ms$`)
	if got := strings.Join(page.Lines, "\n"); err != nil || !want.MatchString(got) {
		t.Errorf("got %q, %v", got, err)
	}
}

func TestAccessLogShowsThatClientLeft(t *testing.T) {
	dir := t.TempDir()
	p := New(Config{Dir: dir}, nil, slog.New(slog.DiscardHandler))
	m := &netmap.Map{Self: "self", Services: map[string]*netmap.Service{
		"web": {ID: "/shop/web", Routes: []netmap.Route{{Host: "shop.test"}}},
	}}
	p.accessLog.Update(m)
	p.table.Store(newTable(m, p.table.Load()))

	stop := p.startAccessLog()
	ctx, leave := context.WithCancel(t.Context())
	leave()
	p.ServeHTTP(httptest.NewRecorder(), httptest.NewRequestWithContext(ctx, http.MethodGet, "http://shop.test/", nil))
	stop()

	page, err := accesslog.Read(accesslog.Dir(dir), "/shop/web", logsource.Selection{}, nil)
	if got := strings.Join(page.Lines, "\n"); err != nil || !strings.Contains(got, "status=499 bytes=0 ") {
		t.Errorf("got %q, %v", got, err)
	}
}
