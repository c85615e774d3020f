package agentapi

import (
	"net/http"
	"slices"

	"muster/isolate/image/registryconfig"
	"muster/node/agent/state"
	"muster/node/api"
	"muster/node/users/auth"
	"muster/offers/mesos"
)

// NewSocket returns the handler of the unix socket for executors in container networks. It serves the executor API,
// the calls about nested containers, and images below /v2/. Every request needs the token of a running executor, even
// if authentication is off, and has only that executor's rights. The handler images also serves registryconfig.Path.
func NewSocket(cfg api.Config, a LocalAgent, images http.Handler) http.Handler {
	asExecutor := func(serve func(*agentAPI, http.ResponseWriter, *http.Request) error) api.Handler {
		return func(w http.ResponseWriter, r *http.Request) error {
			token, _ := auth.BearerToken(r)
			container, known := a.TokenOwner(token)
			if !known {
				w.Header().Set("WWW-Authenticate", executorChallenge)
				return errNoExecutorToken
			}
			return serve(&agentAPI{cfg: cfg, agent: a, executor: container}, w, r)
		}
	}
	root := http.NewServeMux()
	root.Handle("/api/v1/executor", asExecutor((*agentAPI).executorCall))
	root.Handle("/api/v1", asExecutor((*agentAPI).call))
	root.Handle("/v2/", asExecutor(func(_ *agentAPI, w http.ResponseWriter, r *http.Request) error {
		images.ServeHTTP(api.WithWriteDeadlines(w), r)
		return nil
	}))
	root.Handle("GET "+registryconfig.Path, asExecutor(func(caller *agentAPI, w http.ResponseWriter, r *http.Request) error {
		// A privileged container could read the credentials from the machine anyway.
		if slices.ContainsFunc(a.State().Executors, func(e *state.Executor) bool {
			return e.ContainerID == caller.executor && isPrivileged(e.Info.GetContainer())
		}) {
			images.ServeHTTP(w, r)
		} else {
			http.Error(w, "only a privileged executor may read the image registry settings", http.StatusForbidden)
		}
		return nil
	}))
	return api.LimitBodies(root)
}

func isPrivileged(c *mesos.ContainerInfo) bool {
	return c.GetType() == mesos.ContainerInfo_DOCKER && c.GetDocker().GetPrivileged()
}
