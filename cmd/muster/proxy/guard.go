package proxy

import (
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"os"
	"path"
	"regexp"
	"strings"

	"muster/cmd/muster/cli"
)

// mesosPaths matches the routes that frameworks use. It omits the list of nodes, so that clients stay with the proxy.
var mesosPaths = regexp.MustCompile(`^(/master)?/(api/v1(/scheduler)?|health|version|redirect|teardown|` +
	`(state|state-summary|slaves|frameworks|tasks|roles)(\.json)?|muster/v1/variables)$`)

// guard passes on only the requests of this user's frameworks.
func guard(next http.Handler, report func(error)) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch err := checkClient(r); {
		case err != nil:
			report(fmt.Errorf("rejected a request from %s: %w", r.RemoteAddr, err))
			http.Error(w, err.Error(), http.StatusForbidden)
		case !mesosPaths.MatchString(r.URL.Path):
			http.Error(w, "the proxy serves only the Mesos master API", http.StatusNotFound)
		case path.Base(r.URL.Path) == "redirect":
			http.Redirect(w, r, "//"+r.Host, http.StatusTemporaryRedirect)
		default:
			next.ServeHTTP(w, r)
		}
	})
}

func checkClient(r *http.Request) error {
	// A page can neither remove these headers nor choose Host, which reveals DNS rebinding. An old browser sends
	// neither header when it loads a script, but cannot hide its name then.
	if r.Header.Get("Origin")+r.Header.Get("Sec-Fetch-Site") != "" || strings.HasPrefix(r.UserAgent(), "Mozilla/") ||
		!cli.IsLoopback(&url.URL{Host: r.Host}) {
		return errors.New("the proxy does not serve web pages, nor host names other than localhost")
	}
	from, err := net.ResolveTCPAddr("tcp", r.RemoteAddr)
	if err != nil {
		return err
	}
	switch uid, err := socketOwner(from, r.Context().Value(http.LocalAddrContextKey).(*net.TCPAddr)); {
	case err != nil:
		return fmt.Errorf("cannot identify the client's user: %w", err)
	case uid != os.Geteuid():
		return errors.New("the proxy serves only the user who started it")
	}
	return nil
}
