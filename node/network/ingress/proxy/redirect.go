package proxy

import (
	"cmp"
	"net"
	"net/http"
	"net/url"
	"strconv"
	"strings"
)

// redirectToHTTPS sends the client to the same URL over HTTPS.
func (p *Proxy) redirectToHTTPS(x *exchange) {
	host := hostName(x.request.Host)
	if p.cfg.HTTPSPort != 443 && !x.from.proxied { // a load balancer has its own ports
		host = net.JoinHostPort(host, strconv.Itoa(int(p.cfg.HTTPSPort)))
	}
	http.Redirect(x, x.request, "https://"+host+x.request.URL.RequestURI(), http.StatusPermanentRedirect)
}

// redirectToTarget sends the client to the route's RedirectTo, followed by the request's path and query.
func redirectToTarget(x *exchange) {
	location := x.route.RedirectTo
	if rest := x.remainingPath(); rest != "" {
		location = strings.TrimRight(location, "/") + rest
	}
	if query := x.request.URL.RawQuery; query != "" {
		location += "?" + query
	}
	http.Redirect(x, x.request, location, http.StatusPermanentRedirect)
}

// remainingPath returns the request's escaped path, without the route's path if StripPath is set. It is empty or starts
// with a slash.
func (x *exchange) remainingPath() string {
	rest := x.request.URL.EscapedPath()
	if !x.route.StripPath {
		return rest
	}

	for range len(x.route.Path) { // the client may have escaped any of its bytes
		if rest[0] == '%' {
			rest = rest[len("%41"):]
		} else {
			rest = rest[1:]
		}
	}
	if rest != "" && rest[0] != '/' { // an escaped slash
		rest = "/" + rest[len("%2F"):]
	}
	return rest
}

// stripPath removes the route's path from the URL for the backend, if the route asks for that.
func (x *exchange) stripPath(out *url.URL) {
	if x.route.StripPath {
		out.RawPath = cmp.Or(x.remainingPath(), "/")
		out.Path = cmp.Or(x.request.URL.Path[len(x.route.Path):], "/")
	}
}
