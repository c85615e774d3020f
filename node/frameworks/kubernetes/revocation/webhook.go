package revocation

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"slices"
	"strings"
	"time"

	"muster/node/frameworks/kubernetes/kubeapi"
)

// A node's request waits for the first list, because the API server caches a denial. listTimeout is below the API
// server's timeout of 30 s, after which it would skip the webhook.
const listTimeout, listPollInterval = 20 * time.Second, 100 * time.Millisecond

// Kubeconfig returns the file with which an API server finds the webhook.
func Kubeconfig(webhook net.Addr) []byte {
	return fmt.Appendf(nil, `apiVersion: v1
kind: Config
clusters: [{name: muster, cluster: {server: "http://%s"}}]
contexts: [{name: muster, context: {cluster: muster}}]
current-context: muster
`, webhook)
}

// Serve runs the webhook until ctx is canceled.
func Serve(ctx context.Context, listener net.Listener, api kubeapi.Client) error {
	hook := startWebhook(ctx, api)
	defer hook.Stop()
	server := &http.Server{Handler: hook, ReadHeaderTimeout: time.Minute}
	defer context.AfterFunc(ctx, func() { server.Close() })()
	if err := server.Serve(listener); !errors.Is(err, http.ErrServerClosed) {
		return fmt.Errorf("serve the authorization webhook: %w", err)
	}
	return nil
}

type webhook struct{ *kubeapi.Cache[list] }

func startWebhook(ctx context.Context, api kubeapi.Client) webhook {
	return webhook{kubeapi.StartCache[list](ctx, api, configMaps+"?fieldSelector=metadata.name%3D"+listName, nil)}
}

// ServeHTTP responds to a SubjectAccessReview. It never allows a request, so the other authorizers decide the rest.
func (h webhook) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	var review struct{ Spec struct{ Groups []string } }
	if err := json.NewDecoder(r.Body).Decode(&review); err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	reason := ""
	for _, group := range review.Spec.Groups {
		if hash, ok := strings.CutPrefix(group, groupPrefix); ok && reason == "" {
			reason = h.denialOf(r.Context(), hash)
		}
	}
	w.Header().Set("Content-Type", "application/json")
	_ = json.NewEncoder(w).Encode(kubeapi.Object{ // fails only if the API server has gone
		"apiVersion": "authorization.k8s.io/v1", "kind": "SubjectAccessReview",
		"status": kubeapi.Object{"allowed": false, "denied": reason != "", "reason": reason},
	})
}

// denialOf returns why a member's requests are denied, or "".
func (h webhook) denialOf(ctx context.Context, hash string) string {
	ctx, cancel := context.WithTimeout(ctx, listTimeout)
	defer cancel()
	for !h.Snapshot().Listed {
		select {
		case <-ctx.Done():
			return fmt.Sprint("failed to read the list of removed members: ", h.Snapshot().Err)
		case <-time.After(listPollInterval):
		}
	}
	if slices.ContainsFunc(h.Snapshot().Objects, func(l *list) bool { return strings.Contains(l.Data.Members, hash) }) {
		return "the node was removed from the muster cluster"
	}
	return ""
}
