// Package ui serves the web UI. Its TypeScript sources are in web, and the built files in dist are embedded in the
// daemon. The UI depends only on the node that serves it. It uses the same endpoints as other tools, mostly those of
// node/api/browse.
package ui
