//go:build release

package main

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"testing"
	"time"

	"muster/deploy/e2e/browser"
	"muster/isolate/isolatetest"
	"muster/node/fleet/selector"
)

// The browser must run in the rig's network namespace, so the test is a phase of the re-executed test binary.
func init() { optionalPhases = append(optionalPhases, phase{"web-ui", (*rig).useWebUI}) }

func TestWebUIFindsFailingShopAmong500(t *testing.T) {
	isolatetest.NeedRoot(t)
	args := []string{"-muster", "../../../bin/muster", "-nodes", "500", "-site-size", "1", "-phases", "web-ui"}
	if err := run(t.Context(), args); err != nil {
		t.Fatal(err)
	}
}

const nodeNames = ".nodes td.main > a"

func (r *rig) useWebUI(ctx context.Context) (err error) {
	if err := r.deployShops(ctx); err != nil {
		return err
	}
	b, err := browser.Start(ctx, 1400, 900)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, b.Close()) }()
	home := "http://" + r.voters.Machines[0].API() + "/"
	err = errors.Join(b.Open(home), b.Fill("[name=secret]", r.voters.AdminToken), b.Click("Sign in"),
		b.WaitForText("Service /shop/till keeps crashing on 4 nodes"))
	if err != nil {
		return err
	}
	began := time.Now()
	err = errors.Join( // one action on each line
		b.Click("Nodes"), b.WaitForText(fmt.Sprint("of ", r.opts.nodes+voterCount)),
		b.Fill(".nodes [type=search]", "country=no till"), b.WaitForList(nodeNames, "rig10", "rig21"),
		b.Click("/shop/till"), b.WaitForText("crashed on rig10"),
	)
	if err != nil {
		return err
	}
	r.record("find-log", time.Since(began).Seconds(), "s")
	return r.labelAcrossPages(b, home)
}

// deployShops puts three tenths of the workers in Norway. The till crashes in two shops there and in two elsewhere.
func (r *rig) deployShops(ctx context.Context) error {
	norway := selector.Selector{Pools: []string{poolName(0), poolName(1), poolName(2)}}
	change := map[string]any{"selector": norway, "labels": map[string]string{"country": "no"}}
	if err := r.send(ctx, http.MethodPatch, "/muster/v1/members", change, new(any)); err != nil {
		return err
	}
	faults := map[string]fault{"rig10": crashing, "rig21": crashing, "rig13": crashing, "rig14": crashing}
	if _, err := r.queryHosts(hostQuery{Faults: faults}); err != nil {
		return err
	}
	till := newGlobalService("till", 1, false)
	till["cmd"] = fragileCommand
	if err := r.createService(ctx, till, r.opts.nodes-len(faults)); err != nil {
		return err
	}
	return r.awaitTasks(ctx)
}

// labelAcrossPages labels the shops in Norway, which are more than fit on one page, and no other node.
func (r *rig) labelAcrossPages(b *browser.Browser, home string) error {
	count := strconv.Itoa(r.opts.nodes * 3 / poolCount)
	matched := fmt.Sprint(count, " of ", r.opts.nodes+voterCount)
	return errors.Join(
		b.Open(home+"#/nodes?label=country%3Dno"), b.Click("Select all "+count), b.Click("Labels and pool"),
		b.Fill("[name=labels]", "currency=nok"), b.Click("Change "+count+" nodes"), b.WaitForText("Changed "+count),
		b.Open("about:blank"), b.Open(home+"#/nodes?label=currency%3Dnok,country%3Dno"), b.WaitForList(".count", matched),
		b.Open("about:blank"), b.Open(home+"#/nodes?label=currency%3Dnok"), b.WaitForList(".count", matched),
	)
}
