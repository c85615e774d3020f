package service

import (
	"context"
	"errors"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"muster/node/client"
	"muster/node/frameworks/services/marathon"
)

const (
	maxPollsPerSecond = 4
	maxQueryLength    = 4000 // bytes; proxies reject much longer URLs
)

// Watcher polls deployments and their services. Its request rate does not depend on their number.
type Watcher struct {
	cmd   *cobra.Command
	nodes *client.Client
	polls [maxPollsPerSecond]time.Time // when the latest requests ended, oldest first
}

// NewWatcher returns a Watcher that prints to the command's standard error.
func NewWatcher(c *cobra.Command, nodes *client.Client) *Watcher {
	return &Watcher{cmd: c, nodes: nodes}
}

// poll makes one request as soon as the rate limit allows.
func (w *Watcher) poll(request func() error) error {
	if err := w.sleep(time.Until(w.polls[0].Add(time.Second))); err != nil {
		return err
	}
	err := request()
	copy(w.polls[:], append(w.polls[1:], time.Now()))
	return err
}

func (w *Watcher) sleep(d time.Duration) error {
	select {
	case <-w.cmd.Context().Done():
		return context.Cause(w.cmd.Context())
	case <-time.After(d):
		return nil
	}
}

// Deployments returns the running deployments.
func (w *Watcher) Deployments() (list []marathon.Deployment, err error) {
	err = w.poll(func() error { return w.nodes.GetJSON(w.cmd.Context(), "/v2/deployments", &list) })
	return list, err
}

func (w *Watcher) pollApps(ids []string) (apps appsByID, err error) {
	err = w.poll(func() error {
		apps, err = getApps(w.cmd, w.nodes, ids)
		return err
	})
	return apps, err
}

func (w *Watcher) pollWaitReasons() (reasons map[string]WaitReason, err error) {
	err = w.poll(func() error {
		reasons = WaitReasons(w.cmd, w.nodes)
		return nil
	})
	return reasons, err
}

// WaitsOnlyFor reports whether a deployment includes one of the given services, and all its other services are ready.
func (w *Watcher) WaitsOnlyFor(d marathon.Deployment, ids []string) bool {
	if !includesAny(d, ids) {
		return false
	}
	apps, err := w.pollApps(servicesOf(d))
	return err == nil && waitsOnlyFor(d, apps, ids)
}

func servicesOf(d marathon.Deployment) []string { return slices.Concat(d.AffectedApps, d.AffectedPods) }

func includesAny(d marathon.Deployment, ids []string) bool {
	return slices.ContainsFunc(servicesOf(d), func(id string) bool { return slices.Contains(ids, id) })
}

func waitsOnlyFor(d marathon.Deployment, apps appsByID, ids []string) bool {
	blocks := func(id string) bool { return !slices.Contains(ids, id) && (apps[id] == nil || !fullyReady(apps[id])) }
	return includesAny(d, ids) && d.CurrentStep >= d.TotalSteps && !slices.ContainsFunc(servicesOf(d), blocks)
}

// appsByID has an entry for each requested service. It is nil if the leader has reported that the service does not exist.
type appsByID map[string]*marathon.App

// getApps reads services with their tasks, in at most one request. The IDs must be absolute.
func getApps(c *cobra.Command, nodes *client.Client, ids []string) (appsByID, error) {
	switch len(ids) {
	case 0:
		return nil, nil
	case 1:
		a, err := getApp(c, nodes, ids[0])
		if status, ok := errors.AsType[*client.StatusError](err); ok && status.Code == http.StatusNotFound {
			err = nil
		}
		return appsByID{ids[0]: a}, err
	}
	apps, prefix := appsByID{}, ids[0]
	for _, id := range ids {
		apps[id] = nil
		for !strings.HasPrefix(id, prefix) {
			prefix = prefix[:len(prefix)-1]
		}
	}
	// The filters only shorten the response. Earlier releases ignore exactId.
	query := url.Values{"pods": {"true"}, "embed": {"apps.failures"}, "id": {prefix}, "exactId": ids}
	if len(query.Encode()) > maxQueryLength {
		query.Del("exactId")
	}
	var list struct{ Apps []*marathon.App }
	if err := nodes.GetJSON(c.Context(), "/v2/apps?"+query.Encode(), &list); err != nil {
		return nil, err
	}
	for _, a := range list.Apps {
		if _, requested := apps[a.ID]; requested {
			apps[a.ID] = a
		}
	}
	return apps, nil
}
