package main

import (
	"context"
	"errors"
	"fmt"
	"net"
	"time"

	"muster/deploy/bench/sim"
	"muster/deploy/e2e/browser"
)

const (
	pageLoads  = 5
	watchPages = 10 * time.Second // how long each view is observed while it updates
)

// pageViews lists the pages of the web UI that show the whole cluster.
var pageViews = []string{"", "tasks", "nodes"}

// painted is a script that records when a view is first rendered with cluster data.
const painted = `new MutationObserver((_, o) => {
	if (!document.querySelector("tbody tr, .tiles")) return;
	o.disconnect();
	requestAnimationFrame(() => setTimeout(() => { window.painted = performance.now() }));
}).observe(document, { childList: true, subtree: true })`

// openLargeCluster opens a browser on a cluster of 10,000 agents and 100,000 tasks, of which 100 change each second.
func openLargeCluster(do func(b *browser.Browser, address string) (workloadResult, error)) (out workloadResult, err error) {
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Minute)
	defer cancel()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return out, err
	}
	served := make(chan error, 1)
	go func() {
		w := sim.WebUI{Agents: 10_000, Tasks: 10, Frameworks: 100, Changes: 100}
		served <- w.Serve(ctx, l)
	}()
	defer func() { cancel(); err = errors.Join(err, <-served) }()
	b, err := browser.Start(ctx, 1400, 900)
	if err != nil {
		return out, err
	}
	defer func() { err = errors.Join(err, b.Close()) }()
	address := "http://" + l.Addr().String() + "/"
	// wait for the cluster and warm up the browser
	if err := errors.Join(b.Open(address), b.WaitForText("10,000")); err != nil {
		return out, err
	}
	return do(b, address)
}

// firstPaint measures the time in ms from navigation until a view shows cluster data. Nothing is cached from the
// previous load.
func firstPaint(b *browser.Browser, address string) (out workloadResult, err error) {
	if err := b.DevTools("Page.addScriptToEvaluateOnNewDocument", map[string]any{"source": painted}, nil); err != nil {
		return out, err
	}
	for range pageLoads {
		for _, view := range pageViews {
			var at float64
			err := errors.Join(b.DevTools("Network.clearBrowserCache", map[string]any{}, nil), b.Open("about:blank"), b.Open(address+"#/"+view),
				b.Run(`while (!window.painted) await new Promise(r => setTimeout(r, 10)); return window.painted`, &at))
			if err != nil {
				return out, err
			}
			out.Samples = append(out.Samples, at)
		}
	}
	return out, nil
}

// largestPoll is a script that returns the size in bytes of the largest API response so far, as transferred.
const largestPoll = `return Math.max(...performance.getEntriesByType("resource")
	.filter(r => r.initiatorType === "fetch").map(r => r.transferSize))`

// pageUpdate measures how busy the browser's main thread is while the page receives updates, in ms per second.
func pageUpdate(b *browser.Browser, address string) (out workloadResult, err error) {
	for _, view := range pageViews {
		if err := errors.Join(b.Open("about:blank"), b.Open(address+"#/"+view), b.DevTools("Performance.enable", map[string]any{}, nil), b.WaitForText("node-")); err != nil {
			return out, err
		}
		before, err := b.BusyTime()
		if err != nil {
			return out, err
		}
		began := time.Now()
		time.Sleep(watchPages)
		after, err := b.BusyTime()
		if err != nil {
			return out, err
		}
		out.Samples = append(out.Samples, (after-before).Seconds()*1e3/time.Since(began).Seconds())
		var largest float64
		if err := b.Run(largestPoll, &largest); err != nil {
			return out, err
		}
		out.Notes = append(out.Notes, fmt.Sprintf("largest poll of #/%s %.0f bytes", view, largest))
	}
	return out, nil
}
