package login

import (
	"net"
	"net/url"
	"strings"
)

// The paths that the ingress reserves on every host.
const (
	CallbackPath = "/.muster/login"
	SignOutPath  = "/.muster/logout"
)

// maxPathLength limits the path and query to which a browser returns.
const maxPathLength = 4096

// Request asks for a ticket. It travels from the proxy through the web UI to the leader, so the browser can change it.
type Request struct {
	Host      string `json:"host"`
	Port      string `json:"port"` // on which the browser reaches the host over HTTPS
	Path      string `json:"path"` // the path and query to return to
	Group     string `json:"group"`
	Challenge string `json:"challenge"`
}

// Response is the leader's response to a Request.
type Response struct {
	URL string `json:"url"` // see Request.CallbackURL
}

// SignInURL returns the page of the web UI at base that sends the request to the leader.
func (r Request) SignInURL(base string) string {
	query := url.Values{
		"host": {r.Host}, "port": {r.Port}, "path": {LocalPath(r.Path)}, "group": {r.Group}, "challenge": {r.Challenge},
	}
	return base + "/#/ingress-login?" + query.Encode()
}

// CallbackURL returns the address that delivers a ticket to the host. The ticket is in the fragment, which appears in
// no log and in no Referer header.
func (r Request) CallbackURL(ticket string) string {
	fragment := url.Values{"ticket": {ticket}, "path": {LocalPath(r.Path)}}
	return Origin(r.Host, r.Port) + CallbackPath + "#" + fragment.Encode()
}

// Origin returns the HTTPS origin of a host, as browsers write it.
func Origin(host, port string) string {
	if port == "443" {
		return "https://" + host
	}
	return "https://" + net.JoinHostPort(host, port)
}

// LocalPath returns path if it can be appended to an origin without changing that origin, and "/" otherwise.
func LocalPath(path string) string {
	isControl := func(r rune) bool { return r <= ' ' || r == 0x7f }
	if !strings.HasPrefix(path, "/") || len(path) > maxPathLength || strings.ContainsFunc(path, isControl) {
		return "/"
	}
	return path
}
