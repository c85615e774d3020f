// Package draft describes a planned release of a Compose project. Package compose makes one, and `muster apply` shows
// and deploys it. Neither imports the other, because both define commands.
package draft
