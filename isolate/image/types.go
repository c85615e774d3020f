package image

import "muster/isolate/image/format"

// The descriptions of images.
type (
	Contents = format.Contents
	Summary  = format.Summary
)
