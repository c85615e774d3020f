package definition

import (
	"cmp"
	"net/netip"
	"path"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"unicode"
)

const (
	maxExposed   = 100
	maxAllowFrom = 1000
	maxHostName  = 253
	maxHostLabel = 63
)

func (a *App) validateExpose(v *violations) {
	if !v.atMost("/expose", len(a.Expose), maxExposed) {
		return
	}
	addresses, certificates := map[string]bool{}, map[string]string{}
	for i, e := range a.Expose {
		at := item("/expose", i)
		a.validateExposedPort(at+"/port", e.Port, v)
		if !v.exactlyOne(at, "host and listen", e.Host != "", e.Listen != 0) {
			continue
		}
		v.unique(at, e.Address(), addresses)
		v.allowedAddresses(at+"/allowAddresses", e.AllowAddresses)
		if e.Listen != 0 {
			v.tcpListener(at, e)
			continue
		}
		v.httpRoute(at, e)
		v.routeAccess(at, e)
		v.routeForwarding(at, e)
		certificate := e.CertificateSource()
		switch first := cmp.Or(certificates[e.Host], certificate); first {
		case certificate:
			certificates[e.Host] = certificate
		case "secret":
			v.add(at+"/certificateSecret", "is missing: repeat that of the earlier entry for %s", quote(e.Host))
		default:
			v.add(at+"/certificate", "got %q, but an earlier entry for %s has %q", certificate, quote(e.Host), first)
		}
	}
}

func (a *App) validateExposedPort(path string, ref PortRef, v *violations) {
	if _, ok := a.TCPPort(ref); ok {
		return
	}
	var known []string
	for _, p := range a.tcpPorts() {
		if p.Name != "" {
			known = append(known, quote(p.Name))
		}
		if p.declared != 0 {
			known = append(known, strconv.Itoa(p.declared))
		}
	}
	switch {
	case ref == "":
		v.add(path, "the service declares no TCP port")
	case len(known) == 0:
		v.add(path, "got %s, but the service declares no TCP port with a name or a number", quote(string(ref)))
	default:
		v.add(path, "got %s, expected one of the service's TCP ports: %s", quote(string(ref)),
			strings.Join(known[:min(len(known), 10)], ", "))
	}
}

func (v *violations) tcpListener(at string, e Expose) {
	if v.between(at+"/listen", float64(e.Listen), 1, maxPort); e.Listen == 80 || e.Listen == 443 {
		v.add(at+"/listen", "got %d, which the ingress uses for HTTP: set host instead", e.Listen)
	}
	if !reflect.DeepEqual(e, Expose{Listen: e.Listen, Port: e.Port, AllowAddresses: e.AllowAddresses}) {
		v.add(at, "listen forwards plain TCP and can be combined only with port and allowAddresses")
	}
}

func (v *violations) httpRoute(at string, e Expose) {
	name, wildcard := strings.CutPrefix(e.Host, "*.")
	tooLong := func(label string) bool { return len(label) > maxHostLabel }
	if _, err := netip.ParseAddr(name); err == nil || len(e.Host) > maxHostName || !idSegment.MatchString(name) ||
		slices.ContainsFunc(strings.Split(name, "."), tooLong) {
		v.add(at+"/host", "got %s, expected a DNS name such as shop.example.org or *.example.org", quote(e.Host))
	}
	reserved := func(r rune) bool { return strings.ContainsRune("?#%* ", r) || !unicode.IsPrint(r) }
	clean := path.Clean("/"+e.Path) == e.Path
	if e.Path != "" && (!clean || len(e.Path) > maxPath || strings.ContainsFunc(e.Path, reserved)) {
		v.add(at+"/path", "got %s, expected a path prefix such as /api, without wildcards, escapes or a query",
			quote(e.Path))
	}
	if wildcard && e.Certificate == "acme" {
		v.add(at+"/certificate", `got "acme", which is not available for the wildcard %s`, quote(e.Host))
	}
	if e.RedirectHTTP && e.Certificate == "none" {
		v.add(at+"/redirectHttp", `requires HTTPS, but certificate is "none"`)
	}
	if e.CertificateSecret != "" && e.Certificate != "" {
		v.add(at+"/certificateSecret", "cannot be combined with certificate %s: remove one of them", quote(e.Certificate))
	}
}

func (a *App) validateAllowFrom(v *violations) {
	if a.AllowAll && len(a.AllowFrom) > 0 {
		v.add("/allowAll", "got true, but allowFrom restricts the clients: remove one of the two")
	}
	if !v.atMost("/allowFrom", len(a.AllowFrom), maxAllowFrom) {
		return
	}
	for i, id := range a.AllowFrom {
		if Path(id, "/") != id {
			v.add(item("/allowFrom", i), "got %s, expected the absolute ID of a service or group, such as /shop/web",
				quote(id))
		} else if reason := CheckID(id); reason != "" && id != "/" {
			v.add(item("/allowFrom", i), "%s", reason)
		}
	}
}
