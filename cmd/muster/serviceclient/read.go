package serviceclient

import (
	"net/url"
	"time"

	"github.com/spf13/cobra"

	"muster/node/client"
	"muster/node/frameworks/definition"
	"muster/node/frameworks/services/marathon"
)

// AppPath returns the API path of a service. "shop/web" and "/shop/web" are equivalent.
func AppPath(id string) string {
	return (&url.URL{Path: "/v2/apps" + definition.Path(id, "/")}).String()
}

// WithPods is a query string that makes the API list pods as if they were apps, each with its pod definition attached.
const WithPods = "?pods=true"

// GetApp returns a service or pod with its tasks.
func GetApp(c *cobra.Command, nodes *client.Client, id string) (*marathon.App, error) {
	var answer struct{ App *marathon.App }
	err := nodes.GetJSON(c.Context(), AppPath(id)+WithPods+"&embed=assessment", &answer)
	return answer.App, err
}

// GetVolumes returns the volumes of a service, or of all services if id is empty.
func GetVolumes(c *cobra.Command, nodes *client.Client, id string) ([]marathon.VolumeSet, error) {
	return listVolumes(c, nodes, url.Values{"service": {id}})
}

// GetAllVolumes is like GetVolumes, but includes the copies of the service's group volumes, if the cluster tracks them.
func GetAllVolumes(c *cobra.Command, nodes *client.Client, id string) ([]marathon.VolumeSet, error) {
	return listVolumes(c, nodes, url.Values{"service": {id}, "related": {"true"}})
}

func listVolumes(c *cobra.Command, nodes *client.Client, query url.Values) ([]marathon.VolumeSet, error) {
	var response struct{ Volumes []marathon.VolumeSet }
	query.Set("groupVolumes", "true")
	err := nodes.GetJSON(c.Context(), "/v2/volumes?"+query.Encode(), &response)
	return response.Volumes, err
}

// ParseTime parses a timestamp of the service API.
func ParseTime(stamp string) time.Time {
	t, _ := time.Parse(time.RFC3339Nano, stamp) // the API always uses this format
	return t
}
