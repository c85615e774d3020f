package doctor

import (
	"errors"
	"net/http"

	"github.com/spf13/cobra"

	"muster/cmd/muster/output"
	"muster/node/apitypes"
	"muster/node/client"
)

// examineImages reports the pushed images that have no copy, or too few.
func examineImages(c *cobra.Command, nodes *client.Client) []finding {
	var all []apitypes.PushedImage
	err := nodes.GetJSON(c.Context(), "/muster/v1/images/pushed", &all)
	if status, ok := errors.AsType[*client.StatusError](err); ok && status.Code == http.StatusNotFound {
		return nil // the leader runs an earlier release
	}
	if err != nil {
		return []finding{{Check: "images", Verdict: warning, What: "not checked: " + err.Error()}}
	}
	return evaluateImages(all)
}

func evaluateImages(all []apitypes.PushedImage) (found []finding) {
	var lost, scarce []string
	for _, img := range all {
		if img.Lost() {
			lost = append(lost, img.Name)
		} else if len(img.Nodes) < img.Wanted {
			scarce = append(scarce, img.Name)
		}
	}
	if lost != nil {
		found = append(found, finding{
			Check: "images", Verdict: trouble, What: "no node that is up has a copy of " + output.Abridge(lost, ", "),
			Do: "push each image again with `muster image push`, or remove it with `muster image rm`",
		})
	}
	if scarce != nil {
		found = append(found, finding{
			Check: "images", Verdict: warning, What: "too few copies of " + output.Abridge(scarce, ", "),
			Do: "if this lasts for more than a few minutes, check the free disk space of the nodes",
		})
	}
	return found
}
