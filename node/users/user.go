package users

import (
	"net/http"
	"regexp"
	"slices"
	"time"

	"muster/node/feature"
	"muster/offers/acl"
)

// Paths of the API.
const (
	Path       = "/muster/v1/users"
	WhoamiPath = "/muster/v1/whoami"

	OwnTokensPath   = WhoamiPath + "/tokens"
	CredentialsPath = "/muster/v1/credentials"
	TokenPolicyPath = "/muster/v1/token-policy"
)

// User is a person or program that may use the API.
type User struct {
	Name string `json:"name"`
	acl.Grant
	Created time.Time `json:"created"` // for a removed user, the time of the removal
	Tokens  []Token   `json:"tokens"`
	AddedBy string    `json:"addedBy,omitempty"`

	Origin Origin `json:"origin,omitzero"` // only for external users
	// WasAdmin marks an external user who has lost the role admin without a Review, as when its login has expired.
	WasAdmin bool `json:"wasAdmin,omitempty"`
}

func (u User) indexOfToken(id string) int {
	return slices.IndexFunc(u.Tokens, func(t Token) bool { return t.ID == id })
}

// Token describes an API token. The token itself is not stored.
type Token struct {
	ID          string    `json:"id"`
	Description string    `json:"description,omitempty"`
	Created     time.Time `json:"created"`
	Expires     time.Time `json:"expires,omitzero"`
	Hash        []byte    `json:"hash,omitempty"` // SHA-256 of the token; never in API responses

	Issuer   string    `json:"issuer,omitempty"`  // empty if it is unknown
	Replaced time.Time `json:"replaced,omitzero"` // when its holder last exchanged it

	ReplacedBy string `json:"replacedBy,omitempty"` // the ID of its successor; see Store.ReplaceToken
}

// Expired reports whether the token has expired.
func (t Token) Expired(now time.Time) bool { return !t.Expires.IsZero() && !now.Before(t.Expires) }

// AddRequest is the body of POST /muster/v1/users.
type AddRequest struct {
	Name string `json:"name"`
	acl.Grant
	TokenRequest
	// Force adds the first user even if that locks out running frameworks.
	Force bool `json:"force,omitempty"`
}

// TokenRequest is the body of POST /muster/v1/users/{name}/tokens.
type TokenRequest struct {
	Description string  `json:"description,omitempty"`
	TTLSeconds  float64 `json:"ttlSeconds,omitempty"` // 0 means the longest allowed lifetime
	Caller      Caller  `json:"-"`
}

// IssuedToken is the response to a request that creates a token. It is the only place where the token appears.
type IssuedToken struct {
	User    string    `json:"user"`
	ID      string    `json:"id"`
	Token   string    `json:"token"`
	Expires time.Time `json:"expires,omitzero"`
	First   bool      `json:"firstUser,omitempty"` // the request added the cluster's first user

	Replaces string `json:"replaces,omitempty"` // the ID of the token that the client should now revoke
}

// Identity is the response of GET /muster/v1/whoami.
type Identity struct {
	Name          string      `json:"name"`
	Authenticated bool        `json:"authenticated"`
	acl.Grant                 // empty unless the caller is a user of the cluster
	May           Permissions `json:"may"`

	// GroupRuns is true if the caller has a group. Without it, `muster run` of 0.7.0 ignores that group.
	GroupRuns bool `json:"groupRuns,omitempty"`
}

// Permissions summarizes a caller's permissions, so that a user interface can hide the rest.
type Permissions struct {
	Deploy        bool `json:"deploy"`
	Exec          bool `json:"exec"`
	ReadFiles     bool `json:"readFiles"` // sandbox files other than logs
	ViewCluster   bool `json:"viewCluster"`
	ManageCluster bool `json:"manageCluster"`
	ManageUsers   bool `json:"manageUsers"`
}

// IdentityOf returns the identity of a principal, which is "" if authentication is disabled.
func IdentityOf(rules *acl.Rules, principal string) Identity {
	g, _ := rules.Grant(principal)
	manages := rules.Allows(principal, acl.ManageCluster, "")
	return Identity{Name: principal, Authenticated: principal != "", Grant: g, May: Permissions{
		Deploy:      rules.AllowsSome(principal, acl.RunTasks),
		Exec:        rules.AllowsSome(principal, acl.RunTasks) && rules.AllowsSome(principal, acl.LaunchSessionUnder),
		ReadFiles:   g.Role != acl.Viewer && rules.AllowsSome(principal, acl.AccessSandboxes),
		ViewCluster: g.Group == "", ManageCluster: manages, ManageUsers: manages,
	}}
}

func invalid(format string, args ...any) error {
	return feature.Errorf(http.StatusBadRequest, format, args...)
}

func forbidden(format string, args ...any) error {
	return feature.Errorf(http.StatusForbidden, format, args...)
}

func notFound(format string, args ...any) error {
	return feature.Errorf(http.StatusNotFound, format, args...)
}

const (
	namePattern  = `^[A-Za-z0-9][A-Za-z0-9._@-]*$`
	groupPattern = `^(/[a-z0-9]([a-z0-9.-]*[a-z0-9])?)+$`
	maxName      = 64
	maxText      = 200 // limit on groups and descriptions, in bytes
)

func checkName(name string) error {
	if len(name) > maxName || !regexp.MustCompile(namePattern).MatchString(name) {
		return invalid("name: %.80q must have 1 to %d letters, digits and the characters . _ @ -, "+
			"and begin with a letter or digit", name, maxName)
	}
	return nil
}

func checkGrant(g acl.Grant) error {
	switch {
	case g.Role != acl.Admin && g.Role != acl.Deployer && g.Role != acl.Viewer:
		return invalid("role: %.40q must be admin, deployer or viewer", g.Role)
	case g.Group == "":
		return nil
	case g.Role == acl.Admin:
		return invalid("group: an admin cannot be limited to a group: use the role deployer")
	case len(g.Group) > maxText || !regexp.MustCompile(groupPattern).MatchString(g.Group):
		return invalid("group: %.80q must be a service group such as /shop", g.Group)
	}
	return nil
}
