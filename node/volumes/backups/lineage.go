package backups

import (
	"crypto/sha256"
	"encoding/hex"
	"slices"
	"strings"
)

// A lineage consists of an origin, which identifies the empty volume that the data descends from, and a branch.
const (
	originDigits = 10
	branchDigits = 6
)

// LineageOrigin returns the part of a lineage that a restore preserves.
func LineageOrigin(lineage string) string { return lineage[:min(len(lineage), originDigits)] }

// BranchLineage returns the lineage of a volume that is restored from a backup. It differs from the backup's, because
// the source may have newer backups, or may still be running in another cluster. Retention must not delete those.
func BranchLineage(lineage, volumeID string) string {
	return LineageOrigin(lineage) + digest(lineage, volumeID)[:branchDigits]
}

// CombineLineages returns the lineage of a backup of one or more volumes. It changes if that of any volume does.
func CombineLineages(lineages []string) string {
	if len(lineages) == 1 {
		return lineages[0]
	}
	sorted := slices.Sorted(slices.Values(lineages))
	prefix := inferredPrefix
	var origins []string
	for _, lineage := range sorted {
		if origins = append(origins, LineageOrigin(lineage)); !strings.HasPrefix(lineage, inferredPrefix) {
			prefix = "1"
		}
	}
	return LineageOrigin(prefix+digest(origins...)) + digest(sorted...)[:branchDigits]
}

func digest(parts ...string) string {
	sum := sha256.Sum256([]byte(strings.Join(parts, " ")))
	return hex.EncodeToString(sum[:])
}
