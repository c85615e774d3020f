package far

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"muster/deploy/e2e/browser"
	"muster/deploy/testbed"
	"muster/deploy/testbed/relay"
)

// pageArguments holds the rest of the address of each page that shows one object.
var pageArguments = map[string]string{
	"project": "/project$N", "service": "/shop/web", "job": "/sweep$N", "role": "/*",
	"node": "/$AGENT", "framework": "/$FRAMEWORK", "task": "/$FRAMEWORK/$TASK",
}

// listPages returns the address of each page in the web UI's router, after the overview.
func listPages(repository string) ([]string, error) {
	source, err := os.ReadFile(filepath.Join(repository, "node/api/ui/web/src/app.tsx"))
	pages := []string{"#/"}
	for _, match := range regexp.MustCompile(`case "([a-z-]+)":`).FindAllStringSubmatch(string(source), -1) {
		pages = append(pages, "#/"+match[1]+pageArguments[match[1]])
	}
	return pages, err
}

// pageVariables returns the IDs that pageArguments needs, each after its variable.
func (l *laptop) pageVariables(ctx context.Context) ([]string, error) {
	var list struct {
		Tasks []struct {
			ID        string
			Framework string `json:"framework_id"`
			Agent     string `json:"slave_id"`
		}
	}
	if err := l.leader.GetJSON(ctx, "/tasks?limit=10000", &list); err != nil {
		return nil, err
	}
	for _, t := range list.Tasks {
		if strings.HasPrefix(t.ID, "shop_web") {
			return []string{"$TASK", t.ID, "$FRAMEWORK", t.Framework, "$AGENT", t.Agent}, nil
		}
	}
	return nil, errors.New("the service /shop/web has no task")
}

// window is a browser with its own link. That has no TLS, so each new connection takes one round trip less.
type window struct {
	*browser.Browser
	*cluster
	link *relay.Relay
}

// measurePages opens the first page with an empty cache, and then navigates to the others.
func (l *laptop) measurePages(ctx context.Context, pages []string, expand func(string) string) (_ []cost, err error) {
	variables, err := l.pageVariables(ctx)
	if err != nil {
		return nil, err
	}
	w := window{cluster: l.cluster}
	w.link, err = l.startRelay(relay.Config{RoundTrip: RoundTrip, PlainHTTP: true})
	if err != nil {
		return nil, err
	}
	defer w.link.Close()
	if w.Browser, err = browser.Start(ctx, 1400, 900); err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, w.Browser.Close()) }()

	signIn := map[string]any{"source": `sessionStorage.setItem("credentials", "Bearer ` + l.AdminToken + `")`}
	err = errors.Join(w.DevTools("Page.addScriptToEvaluateOnNewDocument", signIn, nil),
		w.DevTools("Performance.enable", map[string]any{}, nil))
	if err != nil {
		return nil, err
	}

	var costs []cost
	for _, page := range pages {
		c, err := w.measure(ctx, strings.NewReplacer(variables...).Replace(expand(page)))
		if err != nil {
			return nil, err
		}
		costs = append(costs, c)
	}
	return costs, nil
}

// measure returns the cost of a page until its link is first quiet. That may include a poll of the navigation bar.
func (w window) measure(ctx context.Context, page string) (c cost, err error) {
	const quiet = 400 * time.Millisecond
	busy, err := w.BusyTime()
	if err != nil {
		return c, err
	}
	w.link.Reset()
	began, before := time.Now(), w.cpuTime()
	if err := errors.Join(w.Open(w.link.URL+"/"+page), w.WaitForTextIn("main")); err != nil {
		return c, err
	}

	shown := time.Now()
	err = testbed.Await(ctx, "the requests of "+page+" to end", func() bool {
		c.Traffic = w.link.Traffic()
		return min(time.Since(c.Last), time.Since(shown)) > quiet
	})
	if err != nil {
		return c, err
	}
	c.elapsed = slices.MaxFunc([]time.Time{shown, c.Last}, time.Time.Compare).Sub(began)
	c.nodesCPU = w.cpuTime() - before
	c.clientCPU, err = w.BusyTime()
	c.clientCPU = max(0, c.clientCPU-busy) // a new document starts at 0
	return c, err
}
