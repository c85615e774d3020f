package marathon

import (
	"net/http"

	"muster/node/feature"
	"muster/node/frameworks/definition"
	"muster/offers/acl/mask"
)

// masks reports whether the caller gets masked definitions.
func (a *API) masks(r *http.Request) bool { return mask.Applies(a.info.ACLs, feature.Principal(r)) }

// shown returns a definition as the caller may see it. Each definition in the response to a GET request must pass
// through it.
func (a *API) shown(r *http.Request, d *definition.App) *definition.App {
	if a.masks(r) {
		return d.Masked()
	}
	return d
}
