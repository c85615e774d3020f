package auth

import (
	"fmt"
	"net/http"
	"net/url"
	"strings"

	"muster/node/users"
)

const voucherScheme = "Muster-Voucher "

// Voucher is a voter's statement of who made a request. It replaces the credentials in a request to a confined node.
// It holds no secret: it is valid only because of the member that sends it.
type Voucher struct {
	Principal string
	Token     string // the ID of the API token, for the audit log
	Via       string // the node that the client contacted, if that is not the voter

	grant string // the user's role and group; "" for other principals
}

// Vouch returns the Authorization header that replaces the verified credentials of r.
func (c *Authenticator) Vouch(r *http.Request, principal, via string) string {
	return voucherScheme + url.Values{
		"principal": {principal}, "grant": {c.describeGrant(principal)},
		"token": {users.TokenID(APIToken(r))}, "via": {via},
	}.Encode()
}

// VoucherOf returns the voucher of a request, if it has one and a voter of a secured cluster has sent it.
func (c *Authenticator) VoucherOf(r *http.Request) (v Voucher, ok bool) {
	text, sent := strings.CutPrefix(r.Header.Get("Authorization"), voucherScheme)
	if !sent || !FromMesh(r) || !c.Secured() || !c.TrustsRootOf(r.RemoteAddr) {
		return v, false
	}
	q, err := url.ParseQuery(text)
	v = Voucher{Principal: q.Get("principal"), Token: q.Get("token"), Via: q.Get("via"), grant: q.Get("grant")}
	return v, err == nil && v.Principal != ""
}

// acceptVoucher requires both nodes to agree on the user's role. Otherwise this node would treat a user that it does
// not know yet as a principal without limits.
func (c *Authenticator) acceptVoucher(v Voucher) (string, error) {
	if v.grant != c.describeGrant(v.Principal) {
		return "", fmt.Errorf("%w: the latest change of user %.64q has not reached all nodes: try again",
			ErrToken, v.Principal)
	}
	return v.Principal, nil
}

func (c *Authenticator) describeGrant(principal string) string {
	if g, isUser := c.Users.Grant(principal); isUser {
		return string(g.Role) + ":" + g.Group
	}
	return ""
}
