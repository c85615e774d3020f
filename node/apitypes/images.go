package apitypes

import (
	"time"

	"muster/isolate/image/format"
)

// MaxImageChunk is the size limit of one upload request, in bytes.
const MaxImageChunk = 4 << 20

// ImageEvent is one line of the response to a pull or a push. The last line has either ID or Error.
type ImageEvent struct {
	Done  int64  `json:"done"`  // bytes
	Total int64  `json:"total"` // bytes; 0 if unknown
	ID    string `json:"id,omitempty"`
	Error string `json:"error,omitempty"`

	Unavailable bool `json:"unavailable,omitempty"` // before the response had begun, Error would have had the status 503
}

// ImagesView is the response of GET /muster/v1/images: the images that are cached on a node.
type ImagesView struct {
	Node   string           `json:"node"`
	Images []format.Summary `json:"images"`
}

// PruneResult is the response to a prune request. It lists the images that remain.
type PruneResult struct {
	ImagesView
	Error string `json:"error,omitempty"` // why some unused images were not removed
}

// PushedImage is an element of the response of GET /muster/v1/images/pushed. It has the JSON form of
// pushed.ImageStatus.
type PushedImage struct {
	Name string `json:"name"`
	format.Contents
	Pushed  time.Time `json:"pushed"`
	Holders []string  `json:"holders"`           // peer IDs of the nodes that have all blobs
	Pending []string  `json:"pending,omitempty"` // peer IDs of the nodes that are fetching them

	ShortName bool `json:"short_name,omitempty"` // the users of its group may omit the group from its name

	Size   int64    `json:"size"`   // compressed bytes
	Nodes  []string `json:"nodes"`  // names of the holders that are up
	Wanted int      `json:"wanted"` // the number of copies that the nodes that are up allow
}

// Lost reports whether no node that is up stores the image.
func (i PushedImage) Lost() bool { return len(i.Nodes) == 0 }

// ReleaseRepository holds the pushed images in which `muster upgrade` stores releases.
const ReleaseRepository = "muster.invalid/release"

// ExpireImagesPath is the route that deletes old, unused tags. It takes the parameters tags and keep, and either
// name for one repository or group for all repositories of a group.
const ExpireImagesPath = "/muster/v1/images/pushed/expire"

// ExpiredImages is the response of POST ExpireImagesPath.
type ExpiredImages struct {
	Removed []string `json:"removed"`
	InUse   []string `json:"in_use"` // old tags that were kept
}
