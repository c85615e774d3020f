package settings

import (
	"errors"

	"muster/node/config"
	"muster/node/users"
	"muster/offers/registry"
	"muster/p2p/identity"
)

// apiPolicy says which sources other than the node itself may open its API to other machines.
type apiPolicy struct {
	unprotected error // why neither a profile nor the default may open it; nil if they may
	byDefault   bool  // the node opens it unless a setting says otherwise
}

// apiPolicyKeys are the settings that apiPolicyOf needs. None of them is storable.
var apiPolicyKeys = []string{"dir", "role", "listen", "secrets", "authenticate_http_readonly"}

// apiPolicyOf derives the policy from the node's membership, so it does not matter how the node became a member.
func apiPolicyOf(own config.Config) apiPolicy {
	member, err := identity.LoadCertificate(own.IdentityDir())
	switch {
	case err != nil:
		return apiPolicy{unprotected: err}
	case !member.Secured && !users.IsMarkedSecured(own.UsersFile()):
		return apiPolicy{unprotected: errors.New("the cluster is not secured: run `muster cluster secure` first")}
	case own.AllowsAnonymousReads():
		return apiPolicy{unprotected: errors.New("other machines could read without credentials: " +
			"remove authenticate_http_readonly from the node's settings first")}
	}
	mayVote := registry.MayVote(member.Role) && registry.MayVote(own.Role)
	return apiPolicy{byDefault: mayVote && !config.IsLoopback(own.MeshListen()[0])}
}
