package compose

import (
	"context"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"muster/deploy/e2e"
	"muster/deploy/testbed"
)

// flakyFile has a web server that passes its health check, and fails the page whose number is FAILING.
const flakyFile = `
services:
  web:
    image: box
    init: true
    command: [httpd, -f, -h, /www]
    environment: {FAILING: "%s"}
    configs: [{source: page, target: /www/cgi-bin/page, mode: 0755}]
    healthcheck: {test: [CMD, wget, -qO-, "http://127.0.0.1/cgi-bin/page"], interval: 1m, start_interval: 100ms}
    deploy: {update_config: {order: start-first}}
    x-muster: {shutdownDelaySeconds: 0.1, expose: [{host: shop.test, port: 80}]}
configs:
  page:
    content: |
      #!/bin/sh
      [ "$$QUERY_STRING" = "$$FAILING" ] && printf 'Status: 500 Failed\r\n'
      printf 'Content-Type: text/plain\r\n\r\nfailing: %%s' "$$FAILING"
`

func TestReleaseThatFailsRequestsIsUndone_Long(t *testing.T) {
	if e2e.RerunIsolated(t) {
		return
	}
	t.Setenv(e2e.MinReadyTimeVariable, "2m") // the first report may be late on a busy machine
	config := e2e.ComposeConfig(e2e.Binary)
	config.Args = append(config.Args, "--ingress")
	node := e2e.StartClusterWith(t, config).Nodes[0]
	e2e.CLI(t, "image", "push", e2e.ComposeImage(t))
	admin := node.As(node.Token)
	ann := node.As(admin.Must("user", "add", "ann", "--role", "deployer", "--group", "/shop"))

	file := filepath.Join(t.TempDir(), "compose.yaml")
	up := func(failing string) []string {
		e2e.NoError(t, os.WriteFile(file, fmt.Appendf(nil, flakyFile, failing), 0o644))
		return []string{"compose", "-p", "shop/prod", "-f", file, "up", "--timeout", "3m"}
	}
	client := e2e.IngressClient(t, &e2e.Machine{Address: "127.0.0.1"}, nil)
	ann.Must(up("none")...)
	e2e.AwaitBody(t, client, "http://shop.test/cgi-bin/page", "failing: none")

	var served atomic.Int64
	ctx, stop := context.WithCancel(t.Context())
	var load sync.WaitGroup
	defer load.Wait()
	defer stop()
	load.Go(func() {
		for n := 0; testbed.Pause(ctx, 20*time.Millisecond) == nil; n++ {
			response, err := client.Get(fmt.Sprint("http://shop.test/cgi-bin/page?", n%5))
			if err != nil {
				continue
			}
			e2e.BodyOrError(response, nil)
			if response.StatusCode == http.StatusOK {
				served.Add(1)
			}
		}
	})
	e2e.Await(t, "the first release to serve requests", func() bool { return served.Load() >= 10 })

	out, err := ann.Try(up("3")...)
	out = fmt.Sprint(out, err)
	for _, want := range []string{"requests to shop.test with 5xx, and the old one", "Release 2 is undone"} {
		if err == nil || !strings.Contains(out, want) {
			t.Errorf("up did not fail with %q: %s", want, out)
		}
	}
	e2e.AwaitBody(t, client, "http://shop.test/cgi-bin/page?3", "failing: none")
}
