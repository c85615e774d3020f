package executor

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net/http"
	"net/url"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"muster/isolate/image/registryconfig"
	"muster/isolate/lib/backoff"
	"muster/node/frameworks/kubernetes/protocol"
)

const (
	registryHostsDir = configDir + "/registries"
	// kubeletDockerDir is one of the directories in which the kubelet looks for config.json. It links to
	// registryHostsDir, so that the credentials stay in memory.
	kubeletDockerDir = "/.docker"

	registryInterval = 5 * time.Minute // the kubelet caches credentials for as long
	registryRetry    = 10 * time.Second
	registryTimeout  = 2 * time.Minute // the agent may run credential helpers
)

// registryFiles maintains the files that containerd and the kubelet read for a pull. Once updateLoop runs, it owns
// all fields except the channels.
type registryFiles struct {
	env       environment
	dir       string
	pushedURL string
	mirrors   map[string]string
	settings  registryconfig.Settings
	log       *slog.Logger

	received chan protocol.Mirrors
	stale    chan struct{}
}

func newRegistryFiles(env environment, mirrors map[string]string, log *slog.Logger) *registryFiles {
	return &registryFiles{
		env: env, dir: registryHostsDir, mirrors: mirrors, log: log,
		received: make(chan protocol.Mirrors, 1), stale: make(chan struct{}, 1),
	}
}

// receive passes new mirrors to updateLoop. It never blocks, because the scheduler repeats its message.
func (r *registryFiles) receive(m protocol.Mirrors) {
	select {
	case r.received <- m:
	default:
	}
}

// invalidate makes updateLoop request the agent's settings.
func (r *registryFiles) invalidate() { backoff.Wake(r.stale) }

// install writes the first files. The node starts even without the agent's settings.
func (r *registryFiles) install(ctx context.Context, pushedURL string) error {
	r.pushedURL = pushedURL
	if r.fetchSettings(ctx) != nil {
		r.invalidate() // updateLoop tries again, and logs a failure
	}
	if err := r.write(); err != nil {
		return err
	}
	if err := os.RemoveAll(kubeletDockerDir); err != nil {
		return err
	}
	return os.Symlink(r.dir, kubeletDockerDir)
}

func (r *registryFiles) updateLoop(ctx context.Context, send messageSender) {
	for refresh := time.After(registryInterval); ; {
		var err error
		select {
		case <-ctx.Done():
			return
		case m := <-r.received:
			r.mirrors = m.URLs
			if err = r.write(); err == nil {
				err = send(ctx, protocol.Message{Mirrors: &m})
			}
		case <-r.stale:
			refresh = time.After(0)
		case <-refresh:
			refresh, err = time.After(registryInterval), errors.Join(r.fetchSettings(ctx), r.write())
		}
		if err != nil && ctx.Err() == nil {
			r.log.Warn("failed to update the image registry settings", "err", err)
			refresh = time.After(registryRetry)
		}
	}
}

func (r *registryFiles) fetchSettings(ctx context.Context) error {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+agentHost+registryconfig.Path, nil)
	if err != nil {
		return err
	}
	request.Close = true
	request.Header.Set("Authorization", "Bearer "+r.env.token)
	response, err := (&http.Client{Transport: r.env.agentTransport(), Timeout: registryTimeout}).Do(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return fmt.Errorf("the agent responded with %s", response.Status)
	}
	var settings registryconfig.Settings
	if err := json.NewDecoder(response.Body).Decode(&settings); err != nil {
		return fmt.Errorf("decode the agent's settings: %w", err)
	}
	r.replaceSettings(settings)
	return nil
}

// replaceSettings retains the credentials of registries whose credential helper failed.
func (r *registryFiles) replaceSettings(next registryconfig.Settings) {
	if next.Auths == nil {
		next.Auths = map[string]registryconfig.Account{}
	}
	for _, registry := range next.Unavailable {
		if previous, ok := r.settings.Auths[registry]; ok {
			next.Auths[registry] = previous
		}
	}
	r.settings = next
}

// write updates the files, and removes the directories of registries that no longer have settings.
func (r *registryFiles) write() error {
	credentials, err := json.Marshal(registryconfig.Settings{Auths: r.settings.Auths})
	if err != nil {
		return err
	}
	if err := errors.Join(writeFile(r.caPath(), []byte(r.settings.CAs)),
		writeFile(filepath.Join(r.dir, "config.json"), credentials)); err != nil {
		return err
	}
	hosts := slices.Concat([]string{"_default"}, r.settings.Insecure, slices.Collect(maps.Keys(r.mirrors)))
	for _, host := range hosts {
		if !filepath.IsLocal(host) {
			return fmt.Errorf("image registry %q is not a host name", host)
		}
		if host != "*" {
			err = errors.Join(err, writeFile(filepath.Join(r.dir, host, "hosts.toml"), []byte(r.hostsFile(host))))
		}
	}
	entries, listErr := os.ReadDir(r.dir)
	for _, e := range entries {
		if e.IsDir() && !slices.Contains(hosts, e.Name()) {
			err = errors.Join(err, os.RemoveAll(filepath.Join(r.dir, e.Name())))
		}
	}
	return errors.Join(err, listErr)
}

func (r *registryFiles) caPath() string { return filepath.Join(r.dir, "_ca.pem") }

// hostsFile makes containerd try the pushed images first, then the mirror, and then the image's own registry.
func (r *registryFiles) hostsFile(host string) string {
	mirror, hasPrefix := apiRootOf(cmp.Or(r.mirrors[host], r.mirrors["*"]))
	sources := []string{r.pushedURL, mirror}
	if slices.Contains(r.settings.Insecure, host) {
		sources = append(sources, "https://"+host, "http://"+host)
	}
	var text strings.Builder
	text.WriteString(r.tlsOption("https://" + host))
	for i, source := range sources {
		if source == "" || slices.Contains(sources[:i], source) {
			continue
		}
		fmt.Fprintf(&text, "[host.%q]\ncapabilities = [\"pull\", \"resolve\"]\n%s", source, r.tlsOption(source))
		if source == mirror && hasPrefix {
			text.WriteString("override_path = true\n") // otherwise containerd appends /v2
		}
	}
	return text.String()
}

// apiRootOf converts a mirror's URL with the path /PREFIX to one with /v2/PREFIX, and reports whether it did. A path
// that ends in /v2 is already the API's root, as for a registry behind a reverse proxy.
func apiRootOf(mirror string) (root string, hasPrefix bool) {
	u, err := url.Parse(mirror)
	if err != nil || registryconfig.PrefixOf(u) == "" || path.Base(u.Path) == "v2" {
		return mirror, false
	}
	u.Path = "/v2/" + registryconfig.PrefixOf(u)
	return u.String(), true
}

func (r *registryFiles) tlsOption(source string) string {
	switch u, err := url.Parse(source); {
	case err != nil || u.Scheme != "https":
	case slices.Contains(r.settings.Insecure, u.Host):
		return "skip_verify = true\n"
	case strings.Contains(r.settings.CAs, "BEGIN CERTIFICATE"): // containerd rejects an empty bundle
		return fmt.Sprintf("ca = %q\n", r.caPath())
	}
	return ""
}
